/** Tests a haproxy that binds the virtual IP of a keepalived pair: where it is probed, and what Preflight reports. */
import assert from "node:assert/strict";
import { it } from "node:test";
import { parseBalancerFacts } from "../../../providers/cluster/haproxy/facts.ts";
import { probeBalancerApi } from "../../../providers/engine/model/api-ports.ts";
import { preflightTexts } from "../../support/preflight.ts";
import {
  type FakePart,
  balancerParts,
  haproxyText,
  mastersOf,
  probeOutput,
  removalPlanOf,
  replaceOrThrow,
  withBalancer,
} from "../../support/world.ts";

const [name, shared] = ["lb-0.example.com", "192.168.55.7:8443"];
const noResponse = { through: "healthz/ready\n\n000\n" };
const standby = { standby: "192.168.55.7\n" };

/** @param places for each address, the parts that differ from a healthy response; other addresses do not respond */
async function probeAndCheck(bind: string, places: Record<string, Record<string, FakePart>>) {
  const { world, change } = removalPlanOf(4, [3]);
  const entry = change.settings.loadBalancers[name];
  assert.ok(entry?.kind === "haproxy");
  const parts = { ...balancerParts(name, 4), "config:1": replaceOrThrow(haproxyText(4, false), "*:8443", bind) };
  const facts = await probeBalancerApi(entry, change, (api) =>
    Promise.resolve(
      parseBalancerFacts(probeOutput({ ...parts, ...(places[api ?? ""] ?? noResponse) }), entry.config, api),
    ),
  );
  const { refusals, transient, notes } = preflightTexts(withBalancer(world, name, facts), change, mastersOf(4));
  return {
    api: facts.api,
    refused: [...refusals, ...transient].join(),
    note: notes.find((note) => note.includes("standby")),
  };
}

for (const [bind, api] of [
  [shared, shared],
  ["192.168.55.7:443 transparent", "192.168.55.7:443"],
  ["fd00::7:8443", "[fd00::7]:8443"],
  ["api.example.com:8443", "api.example.com:8443"],
  [":::443", "192.168.55.5:443"],
] as const)
  it(`probes \`bind ${bind}\` at ${api}`, async () =>
    assert.deepEqual(await probeAndCheck(bind, { [api]: {} }), { api, refused: "", note: undefined }));

for (const [what, places, listening] of [
  ["answers", { "192.168.55.8:9443": {} }, true],
  ["does not answer", { "192.168.55.8:9443": { ...noResponse, listening: "" } }, false],
] as const)
  it(`does not mistake a master's own API for its haproxy, which ${what}`, async () => {
    const { change } = removalPlanOf(4, [3]);
    const entry = change.settings.loadBalancers[name];
    assert.ok(entry?.kind === "haproxy");
    const parts = { ...balancerParts(name, 4), "config:1": replaceOrThrow(haproxyText(4, false), "*:8443", "*:9443") };
    const facts = await probeBalancerApi({ ...entry, address: "192.168.55.8" }, change, (api) => {
      const differences = api === "192.168.55.8:9443" ? places[api] : {};
      return Promise.resolve(parseBalancerFacts(probeOutput({ ...parts, ...differences }), entry.config, api));
    });
    assert.deepEqual([facts.api, facts.listening, facts.through.ready], ["192.168.55.8:9443", listening, listening]);
  });

it("accepts the standby, and the preview says how it is verified", async () => {
  const { refused, note = "" } = await probeAndCheck(shared, { [shared]: standby });
  assert.equal(refused, "");
  assert.match(
    note,
    /is a standby load balancer that does not hold the virtual IP 192\.168\.55\.7, .* checks haproxy's statistics instead\.$/,
  );
  const without = await probeAndCheck(shared, { [shared]: { ...standby, stats: ["", 1] } });
  assert.match(without.note ?? "", /only verifies that haproxy is running and listening\.$/);
});
it("prefers an address that the host holds to its partner's address", async () => {
  const api = "10.0.0.5:8443";
  assert.deepEqual(await probeAndCheck(`${shared},${api}`, { [shared]: standby, [api]: {} }), {
    api,
    refused: "",
    note: undefined,
  });
});
it("reports the bind line if the virtual IP does not respond", async () => {
  assert.match(
    (await probeAndCheck(shared, {})).refused,
    /haproxy binds 192\.168\.55\.7:8443 in \S+haproxy\.cfg line \d+\. Repair the load balancer/,
  );
  const { refused } = await probeAndCheck(shared, { [shared]: { ...standby, ...noResponse } });
  assert.match(refused, /does not currently hold the virtual IP 192\.168\.55\.7\. Check keepalived/);
});
it("asks for the `api` setting if the bind address is an environment variable", async () =>
  assert.match(
    (await probeAndCheck('"${VIP}:8443"', {})).refused,
    /haproxy binds .*VIP.* line \d+\. Set `\S+\.api` to the host:port/,
  ));
