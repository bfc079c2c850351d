/** Tests adding server lines for a master that is not in any pool yet. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import type { HostIdentity } from "../../../providers/formats/addresses.ts";
import { HaproxyConfig } from "../../../providers/formats/haproxy/config.ts";
import { dropHostServers } from "../../../providers/formats/haproxy/edit.ts";
import { addHostServers } from "../../../providers/formats/haproxy/new-servers.ts";

const hostOf = (n: number): HostIdentity => ({ name: `m-${n}.example.com`, addresses: [`192.0.2.1${n}`] });
const [host, others] = [hostOf(3), [hostOf(1), hostOf(2)]];
const configOf = (text: string): HaproxyConfig => new HaproxyConfig([{ path: "/etc/haproxy/haproxy.cfg", text }]);
const pool = (line: (n: number) => string, title = "api"): string =>
  `listen ${title}\n  bind *:8443\n${line(1)}\n${line(2)}\n`;
const stock = (n: number): string => `  server master${n} 192.0.2.1${n}:8443 check`;
const added = (text: string, whom = host): string => addHostServers(configOf(text), whom, others).files[0]?.text ?? "";

describe("the new line is modeled on the lines of the other masters", () => {
  const cases: [string, (n: number) => string, string][] = [
    ["the next number", stock, "  server master3 192.0.2.13:8443 check"],
    [
      "leading zeros, tabs",
      (n) => `\tserver\tapi0${n}\t192.0.2.1${n}:8443\tcheck inter 1s`,
      "\tserver\tapi03\t192.0.2.13:8443\tcheck inter 1s",
    ],
    [
      "full names",
      (n) => `  server m-${n}.example.com m-${n}.example.com:8443 check`,
      "  server m-3.example.com 192.0.2.13:8443 check",
    ],
    ["short names, no port", (n) => `  server m-${n} 192.0.2.1${n} check`, "  server m-3 192.0.2.13 check"],
    [
      "names that follow no pattern",
      (n) => `  server ${n === 1 ? "left" : "right"} 192.0.2.1${n}:8443`,
      "  server m-3 192.0.2.13:8443",
    ],
    ["no comment", (n) => `${stock(n)} # rack ${n}`, "  server master3 192.0.2.13:8443 check"],
    [
      "the marker left by a killed restart is not copied",
      (n) => `${stock(n)}${n === 2 ? " disabled #openshift-masters" : ""}`,
      "  server master3 192.0.2.13:8443 check",
    ],
  ];
  for (const [what, line, wanted] of cases) it(what, () => assert.equal(added(pool(line)), `${pool(line)}${wanted}\n`));

  it("skips a server name that is taken, and puts an IPv6 address in brackets", () => {
    const text = `${pool(stock)}  server master3 192.0.2.99:8443 check backup\n`;
    assert.match(
      added(text, { ...host, addresses: ["2001:db8::3"] }),
      /\n {2}server master4 \[2001:db8::3\]:8443 check\n {2}server master3/,
    );
  });

  it("uses the file's line endings, even without a final newline, and removing the line restores the file", () => {
    const text = pool(stock).replaceAll("\n", "\r\n");
    assert.equal(added(text.trimEnd()), `${text}${stock(3)}`);
    assert.equal(dropHostServers(configOf(added(text)), host).config.files[0]?.text, text);
  });
});

it("adds the host to every API pool that has all other masters, but not to a router pool or a single master's pool", () => {
  const rest = `${pool((n) => stock(n).replace("8443", "443"), "router")}listen first\n  bind *:9443\n${stock(1)}\n`;
  const [api, internal] = [pool(stock), pool(stock, "internal")];
  assert.equal(added(api + rest + internal), `${api}${stock(3)}\n${rest}${internal}${stock(3)}\n`);
});

describe("refuses when the new line cannot be derived with certainty", () => {
  const cases: [string, string, RegExp][] = [
    [
      "options differ",
      pool((n) => `${stock(n)} weight ${n}`),
      /line 4 \(listen api\)\. .* Line 3, for m-1\.example\.com, has different options/,
    ],
    ["an option of one server", pool((n) => `${stock(n)} cookie a`), /has an option that is only valid for one server/],
    ["a condition", `listen api\n${stock(1)}\n.if true\n${stock(2)}\n.endif\n`, /is between `\.if` and `\.endif`/],
    [
      "no pool has all other masters",
      `listen api\n${stock(1)}\n`,
      /API backend that lists all the other masters\. No backend lists all of them/,
    ],
  ];
  for (const [what, text, pattern] of cases) it(what, () => assert.throws(() => added(text), pattern));

  it("if the other masters are reached over another network", () => {
    const dualHomed = others.map((other, at) => ({ ...other, addresses: [`10.0.0.${at}`, ...other.addresses] }));
    assert.throws(
      () => addHostServers(configOf(pool(stock)), host, dualHomed),
      /does not use the address that \S+ has in the stack configuration/,
    );
  });

  it("if the new master's API is on another port", () =>
    assert.throws(() => added(pool(stock), { ...host, apiPort: 443 }), /uses API port 8443, but \S+ uses port 443/));
});
