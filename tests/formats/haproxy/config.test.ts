/** Tests that haproxy's files are parsed only once, no matter how many callers use them. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { isReachable } from "../../../providers/formats/facts.ts";
import { HaproxyConfig } from "../../../providers/formats/haproxy/config.ts";
import { disableHostServers, dropHostServers, serverEntries } from "../../../providers/formats/haproxy/edit.ts";
import { recordServerLines, restoreHostServers } from "../../../providers/formats/haproxy/recorded-lines.ts";
import { preflightTexts as judge } from "../../support/preflight.ts";
import { mastersOf, removalPlanOf } from "../../support/world.ts";

const configOf = (text: string): HaproxyConfig => new HaproxyConfig([{ path: "/etc/haproxy/haproxy.cfg", text }]);

describe("a HaproxyConfig", () => {
  const api = configOf("backend api\n  server m1 10.0.0.1:8443\n  server m2 10.0.0.2:8443\n");
  const [there, elsewhere] = ["10.0.0.1", "10.9.9.9"].map((address) => ({ name: "x", addresses: [address] }));
  assert.ok(there && elsewhere);

  it("stays the same object when an edit changes nothing", () => {
    assert.equal(dropHostServers(api, elsewhere).config, api);
    assert.equal(disableHostServers(api, elsewhere, true).config, api);
    assert.equal(disableHostServers(api, there, false).config, api);
    assert.equal(restoreHostServers(api, recordServerLines(api, [there]), there).config, api);
  });

  it("becomes a new object with the new lines when an edit changes a file", () => {
    const { config } = dropHostServers(api, there);
    assert.notEqual(config, api);
    assert.deepEqual(
      [api, config].map((entry) => serverEntries(entry).map(({ server }) => server)),
      [["m1", "m2"], ["m2"]],
    );
  });

  it("refuses an invalid server line every time that its servers are accessed", () => {
    const odd = configOf("backend api\n  server m1\n");
    const refusal = { name: "Refusal", message: /no name or no address.* line 2\b/ };
    assert.throws(() => serverEntries(odd), refusal);
    assert.throws(() => serverEntries(odd), refusal);
  });

  it("has only `files` as an enumerable property, even after its lines were parsed", () => {
    assert.equal(serverEntries(api).length, 2);
    assert.deepEqual(Object.keys(api), ["files"]);
  });
});

it("Preflight splits each haproxy file into lines only once", (test) => {
  const { world, change } = removalPlanOf(4, [3]);
  const texts = Object.values(world.balancers).flatMap((facts) =>
    isReachable(facts) ? facts.config.files.map(({ text }) => text) : [],
  );
  const { mock } = test.mock.method(String.prototype, "indexOf");
  judge(world, change, mastersOf(4));
  mock.restore();
  // Splitting a text starts with a search for its first newline, so count those calls.
  const split = mock.calls.flatMap(({ this: text, arguments: [wanted, from] }) =>
    wanted === "\n" && from === 0 && /^backend /m.test(String(text)) ? [String(text)] : [],
  );
  assert.equal(texts.length, 2);
  for (const text of texts) assert.ok(split.includes(text));
  // These are the two original texts, and the two texts without the leaving master.
  assert.deepEqual([split.length, new Set(split).size], [4, 4]);
});
