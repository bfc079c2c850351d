import assert from "node:assert/strict";
import { describe, it } from "node:test";
import type { HostIdentity } from "../../../providers/formats/addresses.ts";
import { HaproxyConfig } from "../../../providers/formats/haproxy/config.ts";
import { disableHostServers, dropHostServers } from "../../../providers/formats/haproxy/edit.ts";
import type { ConfigFile } from "../../../providers/formats/haproxy/lines.ts";
import { recordServerLines, restoreHostServers } from "../../../providers/formats/haproxy/recorded-lines.ts";
import { cpuMilliseconds } from "../../support/cpu-time.ts";

const leaving: HostIdentity = { name: "master-1.example.com", addresses: ["192.168.55.12"] };
const everywhere: HostIdentity = { name: "m1", addresses: [] };
const hosts: HostIdentity[] = [1, 2, 3].map((n) => ({ name: `other-${n}`, addresses: [`10.0.0.${n}`] }));

/** 2,000 backends of ten lines, each with a reference to one of its servers. Three of them contain the host. */
const lines = Array.from({ length: 2_000 }, (_, n) => [
  `backend b${n}`,
  "  balance source",
  `  # the ${n}th`,
  ...[0, 1, 2].map((s) => `  server m${s} 10.${s}.${n >> 8}.${n & 255}:8443 check inter 2s`),
  ...([10, 900, 1_999].includes(n) ? ["  server m3 192.168.55.12:8443 check"] : []),
  "  use-server m2 if { srv_conn(m2) lt 100 }",
  "",
  `  option httpchk GET /healthz HTTP/1.0\\r\\nHost:\\ b${n}`,
  "  timeout server 300s",
]).flat();
const longFiles: ConfigFile[] = [{ path: "/etc/haproxy/haproxy.cfg", text: lines.map((line) => `${line}\n`).join("") }];
/** Returns an unparsed configuration, so that every measurement includes the parsing. */
const unparsed = (some: readonly ConfigFile[]): HaproxyConfig => new HaproxyConfig(some);
const firstText = (them: readonly ConfigFile[]): string => them[0]?.text ?? "";
const mark = (line: string): string =>
  line.includes(" 192.168.55.12:") ? `${line} disabled #openshift-masters` : line;
const linesWithout = (part: string): string[] => lines.filter((line) => !line.includes(part));
const joinedLines = (some: readonly string[]): string => some.map((line) => `${line}\n`).join("");

/** The time limits are several times the usual duration, since machines differ. Worse than linear time exceeds them. */
describe("20,000 lines", () => {
  const knownLines = recordServerLines(unparsed(longFiles), [leaving, ...hosts]);
  const lost = [
    { ...longFiles[0], path: "/etc/haproxy/haproxy.cfg", text: joinedLines(linesWithout("192.168.55.12")) },
  ];

  it("are edited at the right places", () => {
    assert.ok(lines.length > 20_000);
    assert.equal(firstText(dropHostServers(unparsed(longFiles), leaving).config.files), firstText(lost));
    assert.equal(
      firstText(disableHostServers(unparsed(longFiles), leaving, true).config.files),
      joinedLines(lines.map(mark)),
    );
    assert.equal(firstText(restoreHostServers(unparsed(lost), knownLines, leaving).config.files), firstText(longFiles));
    assert.deepEqual(
      Object.keys(knownLines).map((key) => key.split(" ").at(-1)),
      ["b1", "b2", "b3", "b10", "b900", "b1999"],
    );
  });

  const benchmarks: [string, () => unknown][] = [
    ["dropFrom", () => dropHostServers(unparsed(longFiles), leaving)],
    ["disableIn", () => disableHostServers(unparsed(longFiles), leaving, true)],
    ["recordServerLines", () => recordServerLines(unparsed(longFiles), [leaving, ...hosts])],
    ["restoreIn", () => restoreHostServers(unparsed(lost), knownLines, leaving)],
  ];
  for (const [name, work] of benchmarks) {
    it(`${name} takes less than 200 ms`, (test) => {
      const duration = cpuMilliseconds(200, work);
      test.diagnostic(`${duration.toFixed(1)} ms`);
      assert.ok(duration < 200, `${duration} ms`);
    });
  }

  it("[slow] are edited in less than 2 s when every section contains the host", (test) => {
    const all = recordServerLines(unparsed(longFiles), [everywhere]);
    const after = dropHostServers(unparsed(longFiles), everywhere).config.files;
    assert.equal(firstText(after), joinedLines(linesWithout("server m1")));
    assert.equal(firstText(restoreHostServers(unparsed(after), all, everywhere).config.files), firstText(longFiles));
    const duration = [
      cpuMilliseconds(2000, () => dropHostServers(unparsed(longFiles), everywhere)),
      cpuMilliseconds(2000, () => recordServerLines(unparsed(longFiles), [everywhere])),
      cpuMilliseconds(2000, () => restoreHostServers(unparsed(after), all, everywhere)),
    ];
    test.diagnostic(duration.map((each) => `${each.toFixed(1)} ms`).join(", "));
    assert.ok(Math.max(...duration) < 2000, `${duration.join(" ms, ")} ms`);
  });
});
