import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { describe, it } from "node:test";
import type { HostIdentity } from "../../../providers/formats/addresses.ts";
import { parseServerStats } from "../../../providers/formats/haproxy/stats.ts";
import { fc } from "../../support/fast-check.ts";
import { samples } from "../../support/samples.ts";
import {
  dropServers,
  expectedAfterRestore,
  hasHost,
  restoreServers,
  serversFor,
  serversOf,
  setDisabled,
} from "./one-file.ts";

const fixture = (name: string): string =>
  readFileSync(new URL(`../../fixtures/haproxy/${name}`, import.meta.url), "utf8");
const host = (name: string, ...addresses: string[]): HostIdentity => ({ name, addresses });
const leaving = host("master-1.example.com", "192.168.55.12");
const refusal = (message: RegExp): { name: string; message: RegExp } => ({ name: "Refusal", message });

/** Builds a backend named `api` with the given lines. In most cases, the leaving server is on line 2. */
const backend = (...lines: string[]): string => ["backend api", ...lines, ""].join("\n");
const leavingLine = "  server m1 192.168.55.12:8443 check";
const stays = "  server m2 192.168.55.13:8443 check";

function linesExcept(text: string, ...numbers: number[]): string {
  return text
    .split(/(?<=\n)/)
    .filter((_, at) => !numbers.includes(at + 1))
    .join("");
}

describe("dropServers removes exactly the host's lines", () => {
  const files: { file: string; who: HostIdentity; lines: number[] }[] = [
    { file: "stock.cfg", who: host("ose-a.example.com", "192.168.55.8"), lines: [51] },
    { file: "stock.cfg", who: host("ose-b.example.com", "192.168.55.80"), lines: [52] },
    { file: "stock.cfg", who: host("ose-c.example.com", "192.168.55.9"), lines: [53] },
    { file: "stock.cfg", who: host("ose-d.example.com", "192.168.55.1"), lines: [] },
    { file: "crlf.cfg", who: host("ose-c.example.com", "192.168.55.9"), lines: [53] },
    { file: "vendor.cfg", who: leaving, lines: [16] },
    { file: "vendor.cfg", who: host("master-1.example.com"), lines: [16] },
    { file: "vendor.cfg", who: host("other", "192.168.55.120"), lines: [18] },
    { file: "vendor.cfg", who: host("master-1", "192.168.55.1"), lines: [] },
    { file: "listen.cfg", who: leaving, lines: [19, 26] },
    { file: "listen.cfg", who: host("MASTER-3.example.com", "10.1.1.1"), lines: [23, 27] },
    { file: "listen.cfg", who: host("m-2", "FD00:0:0::13"), lines: [22] },
    { file: "listen.cfg", who: host("infra-2", "192.168.55.4"), lines: [] },
  ];
  for (const { file, who, lines } of files) {
    it(`${file} without ${who.name} ${who.addresses.join(" ")}`, () => {
      const config = fixture(file);
      const { text, dropped } = dropServers(config, who);
      assert.deepEqual(
        dropped.map(({ line }) => line),
        lines,
      );
      assert.equal(text, linesExcept(config, ...lines));
      assert.equal(hasHost(config, who), lines.length > 0);
      assert.equal(hasHost(text, who), false);
    });
  }

  it("reports the section, server and line", () => {
    assert.deepEqual(dropServers(fixture("listen.cfg"), leaving).dropped, [
      { section: "listen api", server: "master-1.example.com", line: 19 },
      { section: "backend konnectivity", server: "a", line: 26 },
    ]);
  });

  const written = [
    "server m1 192.168.55.12",
    "\tserver\tm1\t192.168.55.12:8443\tcheck",
    "server m1 ipv4@192.168.55.12:8443",
    "server m1 tcp4@192.168.55.12:8443",
    'server m1 "192.168.55.12:8443" check',
    "server m1 '192.168.55.12':8443 check",
    "server m1 192.168.55.12:8443#the first",
    "server m1 192.168.55.12:+1000",
    "server m1 master-1.example.com:8443",
    "server m1 Master-1.Example.COM:8443",
    "server m1 [fd00::12]:8443",
    "server m1 ipv6@[FD00:0::12]",
    "server m1 fd00::12:8443",
    "server master-1.example.com 172.16.0.1:8443",
    "server master-1.example.com unix@/run/master-1.sock",
    "   server m1 192.168.55.12:8443 check   \r",
  ];
  for (const line of written) {
    it(`matches ${JSON.stringify(line)}`, () => {
      const who = host("master-1.example.com", ...(line.includes("172.16") ? [] : ["192.168.55.12", "fd00::12"]));
      const config = backend(line, stays);
      assert.equal(dropServers(config, who).text, backend(stays));
    });
  }

  const others = [
    "# server m1 192.168.55.12:8443",
    "#server m1 192.168.55.12:8443",
    "  option httpchk # server m1 192.168.55.12:8443",
    "server m1 192.168.55.120:8443",
    "server m1 92.168.55.12:8443",
    "server m1 1192.168.55.12:8443",
    "server m1 192.168.55.1:2",
    "server m1 192.168.55.13:8443 source 192.168.55.12",
    "server m1 unix@/run/192.168.55.12",
    "server master-1 192.168.55.13:8443",
    "server master-1.example.com.au 192.168.55.13:8443",
    "server xmaster-1.example.com 192.168.55.13:8443",
    "default-server inter 2s",
    "server-template m 3 masters.example.com:8443 check",
    "use-server m2 if { src 192.168.55.12 }",
    'bad "quote 192.168.55.12',
  ];
  for (const line of others) {
    it(`keeps ${JSON.stringify(line)}`, () => {
      const config = backend(line, stays);
      assert.deepEqual(dropServers(config, leaving), { text: config, dropped: [] });
    });
  }

  it("searches only backend and listen sections", () => {
    const config = `peers p\n server master-1.example.com 192.168.55.12:1024\nring r\n${leavingLine}\n${backend(leavingLine, stays)}`;
    assert.deepEqual(
      dropServers(config, leaving).dropped.map(({ line }) => line),
      [6],
    );
  });

  it("does not identify a host by a default server name such as master1", () => {
    const config = backend(
      "server master0 10.0.0.11:8443",
      "server master1 10.0.0.12:8443",
      "server master2 10.0.0.13:8443",
    );
    const who = host("master1", "10.0.0.11");
    const { text, dropped } = dropServers(config, who);
    assert.deepEqual(dropped, [{ section: "backend api", server: "master0", line: 2 }]);
    assert.deepEqual(dropServers(text, who).dropped, []);
  });

  it("handles a file without a final newline and an empty one", () => {
    assert.equal(dropServers(`${backend(stays)}${leavingLine}`, leaving).text, backend(stays));
    assert.equal(dropServers(`${backend(leavingLine)}${stays}`, leaving).text, `backend api\n${stays}`);
    assert.deepEqual(dropServers("", leaving), { text: "", dropped: [] });
  });
});

describe("dropServers refuses", () => {
  const cases: { why: string; lines: string[]; message: RegExp }[] = [
    {
      why: "an empty backend",
      lines: [leavingLine],
      message: /line 2 \(backend api\).*no active server to receive traffic\. Add or enable/,
    },
    {
      why: "only disabled servers left",
      lines: [leavingLine, `${stays} disabled`],
      message: /line 2 .*Not active in that backend: m2 \(disabled\)/,
    },
    {
      why: "only servers disabled by default left",
      lines: ["default-server disabled", `${leavingLine} enabled`, stays],
      message: /line 3 .*Not active in that backend: m2 \(disabled\)/,
    },
    {
      why: "only backups left",
      lines: [leavingLine, `${stays} backup`],
      message: /line 2 .*m2 \(backup server\)/,
    },
    {
      why: "only weight 0 left",
      lines: [leavingLine, `${stays} weight 0`],
      message: /line 2 .*m2 \(weight 0\)/,
    },
    { why: "only a template left", lines: [leavingLine, "server-template t 3 x.example.com:1"], message: /line 2 / },
    {
      why: "use-server",
      lines: [leavingLine, stays, "use-server m1 if TRUE"],
      message: /line 4 \(backend api\)\. .* is the server m1 .* refers to that server/,
    },
    { why: "a stick rule", lines: [leavingLine, stays, "stick on src if m1"], message: /line 4 / },
    {
      why: "an acl in a frontend",
      lines: [leavingLine, stays, "frontend f", "acl up srv_is_up(api/m1)"],
      message: /line 5 \(frontend f\)/,
    },
    {
      why: "an acl of its own",
      lines: [leavingLine, stays, "http-request deny if { srv_conn(m1) gt 1 }"],
      message: /line 4 /,
    },
    {
      why: "track",
      lines: [leavingLine, stays, "backend b", "server x 10.0.0.1 track api/m1"],
      message: /line 5 \(backend b\)/,
    },
    { why: "track in its own backend", lines: [leavingLine, `${stays} track m1`], message: /line 3 / },
    { why: "a template", lines: [stays, "server-template m 3 master-1.example.com:8443"], message: /line 3 / },
    {
      why: "a condition",
      lines: [stays, ".if defined(X)", leavingLine, ".endif"],
      message: /line 4 \(backend api\).*\.if/,
    },
    { why: "an unclosed condition", lines: [".endif", stays, ".if defined(X)", leavingLine], message: /line 5 / },
    {
      why: "a continued line",
      lines: [stays, `${leavingLine} \\`, "  weight 3"],
      message: /ends with a backslash.* line 3 /,
    },
    {
      why: "an unclosed quote",
      lines: [stays, 'server m1 "192.168.55.12:8443'],
      message: /unclosed quote.* line 3 \(backend api\)/,
    },
    { why: "a nameless line", lines: [stays, "server m1"], message: /no name or no address.* line 3 / },
    { why: "an environment variable", lines: [stays, 'server m1 "${M1}:8443"'], message: /line 3 .*environment/ },
    {
      why: "a name and an address that conflict",
      lines: ["server master-1.example.com 10.9.9.9:8443", leavingLine, stays],
      message: /line 2 .* Line 3 \(server m1\) already points to master-/,
    },
  ];
  for (const { why, lines, message } of cases) {
    it(why, () => assert.throws(() => dropServers(backend(...lines), leaving), refusal(message)));
  }

  it("but not for a server with the same name in another backend, an unused default or nbsrv", () => {
    const more = "backend b\nserver m1 10.0.0.1\nserver m9 10.0.0.9 track m1\nuse-server m1 if { nbsrv(api) lt 2 }\n";
    const config = backend(leavingLine, stays, "acl few nbsrv(api) lt 2") + more;
    assert.equal(dropServers(config, leaving).dropped.length, 1);
  });

  it("but not when the referring line is removed too", () => {
    const config = `${backend(leavingLine, stays)}backend b\nserver a 192.168.55.12:1 track api/m1\nserver b 10.0.0.1:1\n`;
    assert.equal(dropServers(config, leaving).dropped.length, 2);
  });
});

describe("serversFor", () => {
  const config = `${backend("server m0 10.0.0.1:8443\nserver x master-1.example.com:8443 disabled\nserver m1 192.168.55.12:8443 check")}listen b\nserver master-1.example.com 192.168.55.12:22623\nserver m12 192.168.55.120:1\n`;
  const host = { name: "master-1.example.com", addresses: ["192.168.55.12"] };
  it("returns every line of the host, matched by name and by address, in file order", () =>
    assert.deepEqual(
      serversFor(config, host).map(({ section, server, disabled }) => `${section}/${server} ${disabled}`),
      ["backend api/x true", "backend api/m1 false", "listen b/master-1.example.com false"],
    ));
  it("returns the same entries as serversOf, and none of another host", () => {
    const all = serversOf(config);
    for (const entry of serversFor(config, host))
      assert.deepEqual(
        entry,
        all.find(({ line }) => line === entry.line),
      );
    assert.deepEqual(serversFor(config, { name: "m2", addresses: ["192.168.55.1"] }), []);
  });
});

describe("serversOf", () => {
  it("lists the servers of backend and listen sections in file order", () => {
    assert.deepEqual(
      serversOf(fixture("stock.cfg")).map((each) => [
        each.section,
        each.server,
        each.address,
        each.line,
        each.disabled,
      ]),
      [
        ["backend atomic-openshift-api", "master0", "192.168.55.8:8443", 51, false],
        ["backend atomic-openshift-api", "master1", "192.168.55.80:8443", 52, false],
        ["backend atomic-openshift-api", "master2", "192.168.55.9:8443", 53, false],
      ],
    );
    const [first] = serversOf(fixture("listen.cfg"));
    assert.equal(first?.address, "ipv4@192.168.55.12:8443");
  });

  const marks: [string, boolean][] = [
    ["server a 10.0.0.1 disabled", true],
    ["server a 10.0.0.1 'disabled'", true],
    ["server a 10.0.0.1 disabled enabled", false],
    ["server a 10.0.0.1 enabled disabled", true],
    ["server a 10.0.0.1 cookie disabled", false],
    ["server a 10.0.0.1 # disabled", false],
    ['server a 10.0.0.1 cookie "a#b" disabled', true],
    ["server a 10.0.0.1 cookie a\\#b disabled", true],
    ["server a 10.0.0.1 cookie a#b disabled", false],
    ["server disabled 10.0.0.1", false],
    ["default-server disabled\nserver a 10.0.0.1", true],
    ["default-server disabled\nserver a 10.0.0.1 enabled", false],
    ["server a 10.0.0.1\ndefault-server disabled", false],
  ];
  for (const [lines, disabled] of marks) {
    it(`${JSON.stringify(lines)} is ${disabled ? "disabled" : "enabled"}`, () => {
      assert.equal(serversOf(backend(lines))[0]?.disabled, disabled);
    });
  }

  it("inherits from the defaults section above", () => {
    const config = `defaults\ndefault-server disabled\n${backend(stays)}defaults\ndefault-server enabled\nlisten b\n${stays}\n`;
    assert.deepEqual(
      serversOf(config).map(({ disabled }) => disabled),
      [true, false],
    );
  });
});

describe("setDisabled", () => {
  const mark = " disabled #openshift-masters";
  const cases: [string, string][] = [
    [leavingLine, `${leavingLine}${mark}`],
    [`${leavingLine} # first`, `${leavingLine}${mark} # first`],
    [`${leavingLine}\t#first`, `${leavingLine}${mark}\t#first`],
    [`${leavingLine}  \r`, `${leavingLine}${mark}  \r`],
    ["\tserver m1 192.168.55.12:8443", `\tserver m1 192.168.55.12:8443${mark}`],
  ];
  for (const [before, after] of cases) {
    it(`adds the mark to ${JSON.stringify(before)} and removes it again`, () => {
      const on = setDisabled(backend(stays, before), leaving, true);
      assert.deepEqual(on, {
        text: backend(stays, after),
        changed: [{ section: "backend api", server: "m1", line: 3 }],
      });
      assert.deepEqual(setDisabled(on.text, leaving, true), { text: on.text, changed: [] });
      assert.equal(setDisabled(on.text, leaving, false).text, backend(stays, before));
    });
  }

  it("refuses to disable the last enabled server", () => {
    for (const rest of [[], [`${stays} disabled`], [`${stays} weight 0`]]) {
      assert.throws(
        () => setDisabled(backend(leavingLine, ...rest), leaving, true),
        refusal(/last enabled server of haproxy's `backend api`.* line 2 /),
      );
    }
    assert.equal(setDisabled(backend(leavingLine, `${stays} backup`), leaving, true).changed.length, 1);
  });

  it("refuses a line inside an .if block", () => {
    assert.throws(
      () => setDisabled(backend(stays, ".if 1", leavingLine, ".endif"), leaving, true),
      refusal(/line 4 .*\.if/),
    );
  });
});

describe("property tests", () => {
  const noise = fc.constantFrom(
    "",
    "\t",
    "    # m",
    "#  server m1 192.168.55.12:8443",
    "  mode tcp",
    "\toption tcplog # x",
    " ",
  );
  const address = fc.constantFrom(
    "192.168.55.12",
    "192.168.55.120",
    "10.0.0.12",
    "[fd00::12]",
    "master-1.example.com",
    "master-10.example.com",
  );
  const tail = fc.constantFrom("", " check", "\tcheck inter 2s  ", " check # disabled", " weight 5");
  const section = fc.record({
    kind: fc.constantFrom("backend", "listen"),
    body: fc.array(fc.oneof(noise, fc.tuple(address, tail)), { maxLength: 12 }),
  });
  const config = fc
    .record({ sections: fc.array(section, { maxLength: 3 }), eol: fc.constantFrom("\n", "\r\n"), final: fc.boolean() })
    .map(({ sections, eol, final }) => {
      const lines = sections.flatMap(({ kind, body }, index) => [
        `${kind} s${index}`,
        "  server keep 10.9.9.9:1",
        ...body.map((each, at) => (typeof each === "string" ? each : `  server s${at} ${each[0]}:8443${each[1]}`)),
      ]);
      return lines.join(eol) + (final ? eol : "");
    });
  const who = host("master-1.example.com", "192.168.55.12", "fd00::12");

  it("removal deletes only whole lines, is idempotent, and can be undone exactly", () => {
    fc.assert(
      fc.property(config, (text) => {
        const once = dropServers(text, who);
        assert.equal(once.text, linesExcept(text, ...once.dropped.map(({ line }) => line)));
        assert.deepEqual(dropServers(once.text, who), { text: once.text, dropped: [] });
        assert.deepEqual(restoreServers(once.text, text, who), {
          text: expectedAfterRestore(once.text, text),
          restored: once.dropped,
        });
        assert.deepEqual(
          serversOf(once.text).map(({ server }) => server),
          serversOf(text)
            .filter(({ line }) => !once.dropped.some((each) => each.line === line))
            .map(({ server }) => server),
        );
      }),
      { numRuns: samples(500) },
    );
  });

  it("a drain marks only the host's lines and is undone byte for byte", () => {
    fc.assert(
      fc.property(config, (text) => {
        const drained = setDisabled(text, who, true);
        const changed = drained.changed.map(({ line }) => line);
        assert.deepEqual(
          changed,
          dropServers(text, who).dropped.map(({ line }) => line),
        );
        assert.equal(linesExcept(drained.text, ...changed), linesExcept(text, ...changed));
        assert.ok(serversOf(drained.text).every(({ line, disabled }) => disabled === changed.includes(line)));
        assert.equal(setDisabled(drained.text, who, false).text, text);
      }),
      { numRuns: samples(500) },
    );
  });
});

describe("parsing the output of show stat", () => {
  it("reads haproxy 1.5 and 2.6", () => {
    const expected = [
      { backend: "atomic-openshift-api", server: "master0", status: "UP", sessions: 12, check: "" },
      { backend: "atomic-openshift-api", server: "master1", status: "DOWN 1/2", sessions: 0, check: "L4CON" },
      { backend: "atomic-openshift-api", server: "master2", status: "MAINT", sessions: 3, check: "" },
    ];
    assert.deepEqual(parseServerStats(fixture("show-stat-1.5.csv")), expected);
    assert.deepEqual(parseServerStats(fixture("show-stat-2.6.csv")), expected);
  });

  it("finds columns by name, and reads quoted fields", () => {
    const csv = '# pxname,svname,last_chk,status,scur,\napi,m0,"refused, ""no"" route",UP,4,\n\n';
    assert.deepEqual(parseServerStats(csv), [{ backend: "api", server: "m0", status: "UP", sessions: 4, check: "" }]);
  });

  it("refuses output that is not a table, or is truncated", () => {
    assert.throws(
      () => parseServerStats("Unknown command. Please enter one of:\n"),
      refusal(/header .* is missing.*Unknown command/),
    );
    assert.throws(() => parseServerStats(""), refusal(/header .* is missing/));
    assert.throws(() => parseServerStats("# pxname,svname,scur,status\napi,m0,4\n"), refusal(/Line 2 .*truncated/));
  });
});
