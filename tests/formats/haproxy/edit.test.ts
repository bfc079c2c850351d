import assert from "node:assert/strict";
import { describe, it } from "node:test";
import type { HostIdentity } from "../../../providers/formats/addresses.ts";
import { bindsReachingHosts } from "../../../providers/formats/haproxy/binds.ts";
import { HaproxyConfig } from "../../../providers/formats/haproxy/config.ts";
import {
  disableHostServers,
  dropHostServers,
  hostServerEntries,
  serverEntries,
} from "../../../providers/formats/haproxy/edit.ts";
import { fc } from "../../support/fast-check.ts";
import { samples } from "../../support/samples.ts";
import { dropServers, serversOf } from "./one-file.ts";

const leaving: HostIdentity = { name: "master-1.example.com", addresses: ["192.168.55.12", "api-1.internal"] };
const refusal = (message: RegExp): { name: string; message: RegExp } => ({ name: "Refusal", message });
const leavingServer = "  server m1 192.168.55.12:8443 check";
const stays = "  server m2 192.168.55.13:8443 check";
const api = ["backend api", leavingServer, stays];

/** Builds a configuration of the files `/etc/haproxy/0.cfg`, `1.cfg`, … with these lines. */
const configOf = (...texts: string[][]): HaproxyConfig =>
  new HaproxyConfig(
    texts.map((lines, at) => ({ path: `/etc/haproxy/${at}.cfg`, text: lines.map((line) => `${line}\n`).join("") })),
  );

describe("a configuration with several files", () => {
  it("loses the host's lines in every file, and keeps unchanged files as the same objects", () => {
    const config = configOf(
      ["global"],
      api,
      ["listen b", stays, "  server x api-1.internal:22623"],
      ["backend c", stays],
    );
    const { config: after, dropped } = dropHostServers(config, leaving);
    assert.deepEqual(dropped, [
      { file: "/etc/haproxy/1.cfg", section: "backend api", server: "m1", line: 2 },
      { file: "/etc/haproxy/2.cfg", section: "listen b", server: "x", line: 3 },
    ]);
    assert.deepEqual(after, configOf(["global"], ["backend api", stays], ["listen b", stays], ["backend c", stays]));
    assert.equal(after.files[0], config.files[0]);
    assert.equal(after.files[3], config.files[3]);
    assert.deepEqual(dropHostServers(after, leaving), { config: after, dropped: [] });
  });

  it("does not continue a section in the next file", () => {
    const config = configOf(["backend api", stays], [leavingServer, "backend b", stays]);
    assert.deepEqual(hostServerEntries(config, leaving), []);
    assert.deepEqual(dropHostServers(config, leaving).config, config);
  });

  it("applies defaults to later files, but ends an .if block with its file", () => {
    const config = configOf(["defaults", "  default-server disabled", ".if 1"], api, ["defaults", "  mode tcp"], api);
    assert.deepEqual(
      serverEntries(config).map(({ file, disabled }) => `${file} ${disabled}`),
      ["1 true", "1 true", "3 false", "3 false"].map((each) => `/etc/haproxy/${each.replace(" ", ".cfg ")}`),
    );
    assert.equal(dropHostServers(configOf([".if 1"], api), leaving).dropped.length, 1);
  });

  it("resolves named defaults sections", () => {
    const named = ["defaults off", "  default-server disabled", "defaults on", "backend a from off", stays];
    const derived = ["defaults more from off", "backend b", stays, "backend from", stays, "backend c from on", stays];
    const nameless = ["defaults from off", "backend d", stays];
    assert.deepEqual(
      serverEntries(configOf(named, derived, nameless)).map(({ section, disabled }) => `${section} ${disabled}`),
      ["backend a true", "backend b true", "backend from true", "backend c false", "backend d true"],
    );
  });

  it("treats sections with the same title as separate sections", () => {
    const config = configOf(api, ["backend api", leavingServer]);
    assert.throws(
      () => dropHostServers(config, leaving),
      refusal(/remove the host's server line from \/etc\/haproxy\/1\.cfg line 2 \(backend api\).*no active server/),
    );
  });

  it("reports the port of each server line as it is written", () => {
    const written = ["10.0.0.1:8443", "10.0.0.1", "10.0.0.1:+1000", "[fd00::1]:22623", "[fd00::1]", "fd00::1:80"];
    const more = ["unix@/run/a:1", 'ipv4@"a.example.com:443"', "a.example.com:https"];
    assert.deepEqual(
      serverEntries(configOf(["backend a", ...[...written, ...more].map((each) => `server s ${each}`)])).map(
        ({ port }) => port,
      ),
      [8443, undefined, undefined, 22623, undefined, 80, undefined, 443, undefined],
    );
  });

  it("disables only the selected server lines", () => {
    const both = [...api, "  server c 192.168.55.12:22623"];
    const { config, changed } = disableHostServers(configOf(both, api), leaving, true, ({ port }) => port === 8443);
    const marked = `${leavingServer} disabled #openshift-masters`;
    assert.deepEqual(
      config,
      configOf(["backend api", marked, stays, ...both.slice(3)], ["backend api", marked, stays]),
    );
    assert.deepEqual(
      changed.map(({ file, line }) => `${file} ${line}`),
      ["/etc/haproxy/0.cfg 2", "/etc/haproxy/1.cfg 2"],
    );
    assert.deepEqual(disableHostServers(config, leaving, false).config, configOf(both, api));
  });

  it("gets the disabled mark before a line's comment, and keeps servers disabled that an administrator disabled", () => {
    const config = configOf([
      "backend api",
      `${leavingServer} # the first`,
      stays,
      "  server c 192.168.55.12:22623 disabled",
    ]);
    const { config: off, changed } = disableHostServers(config, leaving, true);
    assert.deepEqual(
      off,
      configOf([
        "backend api",
        `${leavingServer} disabled #openshift-masters # the first`,
        stays,
        "  server c 192.168.55.12:22623 disabled",
      ]),
    );
    assert.equal(changed.length, 1);
    assert.deepEqual(
      hostServerEntries(off, leaving).map(({ disabled, marked }) => [disabled, marked]),
      [
        [true, true],
        [true, false],
      ],
    );
    assert.deepEqual(disableHostServers(off, leaving, false).config, config);
    assert.deepEqual(disableHostServers(config, leaving, false), { config, changed: [] });
  });

  it("counts the host's unselected lines as remaining servers", () => {
    const config = configOf(["backend api", leavingServer, "  server c 192.168.55.12:22623"]);
    assert.equal(disableHostServers(config, leaving, true, ({ port }) => port === 8443).changed.length, 1);
    assert.throws(() => disableHostServers(config, leaving, true), refusal(/last enabled.*0\.cfg line 2 /));
  });
});

describe("a reference to a leaving server is refused, with its file and line", () => {
  const lines: string[] = [
    "use-server m1 if TRUE",
    "use-server m1 unless { src 10.0.0.0/8 }",
    "server m3 10.0.0.3 track m1",
    "http-response set-header X 1 if { srv_name m1 }",
    "http-response set-header X 1 if { srv_name m2 } || { srv_name -m str m1 }",
    "acl first srv_name,lower m3 m1",
    "http-request set-header X %[srv_queue(m1)]",
    "acl first srv_id 1",
    "acl second srv_id 2",
    "acl late srv_id gt 1",
  ];
  const anywhere: string[] = [
    "server x 10.0.0.9 track api/m1",
    "default-server track api/m1",
    "server-template x 3 a.example.com:1 track api/m1",
    ...["conn", "conn_free", "is_up", "queue", "sess_rate", "uweight", "weight", "iweight"].map(
      (asked) => `acl a srv_${asked}(api/m1) gt 0`,
    ),
    "http-request deny if { srv_is_up( api/m1 ) }",
    "http-request deny unless !{ srv_is_up(api/m1) }",
    'http-request set-header X "%[srv_queue(api/m1)] %[src]"',
    "http-request deny if { str(api/m1),srv_queue gt 3 }",
    "tcp-request session attach-srv api/m1",
    "bind rhttp@api/m1",
  ];
  const places = [
    ...lines.map((line) => ({
      line,
      config: configOf(["global"], [...api, line]),
      at: /Location: \/etc\/haproxy\/1\.cfg line 4 /,
    })),
    ...anywhere.map((line) => ({
      line,
      config: configOf(api, ["frontend f", "  mode tcp"], ["listen l", `  ${line}`, "  server z 10.0.0.1"]),
      at: /Cannot remove master-1.* refers to its server\. Location: \/etc\/haproxy\/2\.cfg line 2 \(listen l\)\. In `backend api`, master-1\S+ is the server m1 \(\/etc\/haproxy\/0\.cfg line 2\)/,
    })),
    {
      line: "acl a srv_name m1",
      config: configOf(["frontend f", "acl a srv_name m1"], api),
      at: /Location: \S+0\.cfg line 2 /,
    },
    {
      line: "acl a srv_id 2",
      config: configOf(["frontend f", "acl a srv_id 2"], api),
      at: /uses `srv_id`\. Location: \S+0\.cfg line 2 /,
    },
    {
      line: "default-server",
      config: configOf(["defaults", "default-server track m1"], api),
      at: /Location: \S+0\.cfg line 2 /,
    },
  ];
  for (const { line, config, at } of places) {
    it(`${line} (${config.files.length} files)`, () =>
      assert.throws(() => dropHostServers(config, leaving), refusal(at)));
  }

  const harmless: string[] = [
    "# use-server m1 if TRUE",
    "use-server m2 if TRUE # not m1, nor { srv_is_up(api/m1) }",
    "use-server m2 if m1",
    "acl m1 src 10.0.0.1",
    "acl a hdr(host) m1",
    "acl a srv_name m2 m10",
    "acl a nbsrv(api) lt 2",
    "acl a srv_is_up(api/m10)",
    "acl a srv_is_up(apis/m1)",
    "acl a srv_id 3",
    "http-request set-header X m1",
    "description api/m1",
    "balance hdr(m1)",
    "stick-table type ip size 1m",
    "server m3 10.0.0.3 cookie m1",
    "email-alert from m1@example.com",
    "http-request deny if { str(api/m1) -m found }",
  ];
  for (const line of harmless) {
    it(`allows ${line}`, () => {
      assert.equal(dropHostServers(configOf([...api, line], ["frontend f", line]), leaving).dropped.length, 1);
    });
  }

  it("allows a reference that haproxy ignores in that section", () => {
    const ignored = ["frontend f", "use-server m1 if TRUE", "stick on src if m1", "server x 10.0.0.1 track m1"];
    assert.equal(
      dropHostServers(configOf(api, ignored, ["peers p", "server m1 10.0.0.1:1"]), leaving).dropped.length,
      1,
    );
  });

  it("refuses a reference in any section if it includes the backend's name", () => {
    assert.throws(
      () => dropHostServers(configOf(api, ["fcgi-app a", "acl up srv_is_up(api/m1)"]), leaving),
      refusal(/1\.cfg line 2 /),
    );
  });

  it("allows another backend's server with the same name, and a server id that does not change", () => {
    const other = ["backend b", "server m1 10.0.0.1", "use-server m1 if TRUE", "acl a srv_name m1", "acl b srv_id 1"];
    const numbered = ["backend c", "server a 10.0.0.1", leavingServer, "acl first srv_id 1"];
    const fixed = ["backend d", `${leavingServer} id 7`, `${stays} id 3`, "acl a srv_id 3"];
    assert.equal(dropHostServers(configOf(api, other, numbered, fixed), leaving).dropped.length, 3);
  });
});

describe("a line that reaches the host without being its server line is refused", () => {
  const routes: [string, RegExp][] = [
    ["server-template m 3 api-1.internal:8443", /template for servers that point to master-1/],
    ["dispatch 192.168.55.12:8443", /sends traffic to master-1/],
    ["http-request set-dst str(192.168.55.12)", /sends traffic to master-1/],
    ["tcp-request content set-dst ipv4(192.168.55.12)", /sends traffic to master-1/],
    ["server m3 10.0.0.3 check addr 192.168.55.12 port 1936", /health checks of another server to master-1/],
    ["default-server agent-check agent-addr 192.168.55.12", /health checks of another server to master-1/],
    ["http-check connect addr 192.168.55.12 port 80", /health checks of another server to master-1/],
  ];
  for (const [line, message] of routes) {
    it(line, () => {
      const config = configOf(api, ["backend b", "server x 10.0.0.1", line]);
      assert.throws(() => dropHostServers(config, leaving), refusal(message));
      assert.throws(
        () => dropHostServers(config, leaving),
        refusal(/Location: \/etc\/haproxy\/1\.cfg line 3 \(backend b\)/),
      );
      const other = config.withTexts(({ text }) => text.replace(line, line.replace(/192\S+12|api-1\S+/, "10.9.9.9")));
      assert.equal(dropHostServers(other, leaving).dropped.length, 1);
    });
  }

  it("allows a check address on the host's own server line", () => {
    const checked = leavingServer.replace("check", "check addr 192.168.55.12");
    assert.equal(dropHostServers(configOf(["backend a", checked, stays]), leaving).dropped.length, 1);
  });
});

describe("an address from an environment variable is refused", () => {
  for (const written of ["${M1}:8443", "$M1:8443", "'${M1}':8443", '"$M1":8443'])
    it(written, () => {
      const config = configOf(["global"], ["backend a", `server x ${written}`, stays]);
      assert.throws(
        () => dropHostServers(config, leaving),
        refusal(/The address in \/etc\/haproxy\/1\.cfg line 2 .*environment/),
      );
    });
});

describe("the binds that lead to a host", () => {
  const backends = [
    "backend api",
    leavingServer,
    "backend other",
    stays,
    "listen own",
    "  bind :22623",
    "  server m1 api-1.internal:1",
  ];
  const binds = (...lines: string[]): string[] =>
    bindsReachingHosts(configOf(lines, backends), [leaving]).map(
      (bind) => `${bind.section} ${bind.line} ${bind.address} ${bind.port}`,
    );

  it("include the file, section, line, address and port", () => {
    assert.deepEqual(
      bindsReachingHosts(configOf(["frontend f", "  bind *:8443 ssl crt /x", "  default_backend api"], backends), [
        leaving,
      ]),
      [
        { file: "/etc/haproxy/0.cfg", section: "frontend f", line: 2, address: "*", port: 8443 },
        { file: "/etc/haproxy/1.cfg", section: "listen own", line: 6, address: "", port: 22623 },
      ],
    );
    assert.deepEqual(bindsReachingHosts(configOf(backends), [{ name: "x", addresses: ["10.9.9.9"] }]), []);
  });

  const section = "listen own 6  22623";
  const cases: [string, string[], string[]][] = [
    [
      "use_backend",
      ["frontend f", "bind 10.0.0.5:1", "use_backend api if { src 10.0.0.0/8 }"],
      ["frontend f 2 10.0.0.5 1"],
    ],
    [
      "use_backend in a listen section",
      ["listen f", "bind lb.example.com:1", "use_backend own"],
      ["listen f 2 lb.example.com 1"],
    ],
    ["another backend", ["frontend f", "bind :1", "default_backend other"], []],
    ["a computed name", ["frontend f", "bind :1", "use_backend %[hdr(host)]"], []],
    [
      "the default_backend of the defaults section",
      ["defaults", "default_backend api", "frontend f", "bind :1"],
      ["frontend f 4  1"],
    ],
    [
      "a frontend's default_backend overrides the defaults section",
      ["defaults", "default_backend api", "frontend f", "bind :1", "default_backend other"],
      [],
    ],
    [
      "a new defaults section resets the previous one",
      ["defaults", "default_backend api", "defaults", "frontend f", "bind :1"],
      [],
    ],
    [
      "several addresses, families and ranges",
      ["frontend f", "default_backend api", "bind [::]:1,:::2,ipv6@:::3,ipv4@*:4-9", 'bind "10.0.0.1":5 v6only # :6'],
      ["frontend f 3 :: 1", "frontend f 3 :: 2", "frontend f 3 :: 3", "frontend f 3 * 4", "frontend f 4 10.0.0.1 5"],
    ],
    [
      "binds that are not TCP addresses are ignored",
      [
        "frontend f",
        "default_backend api",
        "bind /run/x",
        "bind unix@/x,fd@3,abns@x:1,rhttp@a/b,quic4@:2,udp@:3",
        "#bind :1",
      ],
      [],
    ],
    [
      "a port that is not a number",
      ["frontend f", "default_backend api", 'bind "*:${PORT}"'],
      ["frontend f 3 * undefined"],
    ],
    ["haproxy 1.5", ["frontend f *:5000", "default_backend api", "listen stats :9000"], ["frontend f 1 * 5000"]],
  ];
  for (const [why, lines, expected] of cases) {
    it(why, () => assert.deepEqual(binds(...lines), [...expected, section]));
  }
});

describe("property tests", () => {
  const body = fc.constantFrom(
    "",
    "# note",
    "  mode tcp",
    leavingServer,
    "  server x api-1.internal:1 check # x",
    "  server y 192.168.55.120:1",
  );
  const section = fc.tuple(fc.constantFrom("backend", "listen"), fc.array(body, { maxLength: 8 }));
  const texts = fc
    .array(fc.array(section, { minLength: 1, maxLength: 3 }), { maxLength: 4 })
    .map((files) =>
      files.map((sections, file) =>
        sections.flatMap(([kind, lines], at) => [`${kind} s${file}-${at}`, "  server keep 10.9.9.9:1", ...lines]),
      ),
    );

  it("editing several files equals editing their concatenation, and leaves the other files unchanged", () => {
    fc.assert(
      fc.property(texts, (lines) => {
        const config = configOf(...lines);
        const whole = config.files.map(({ text }) => text).join("");
        const after = dropHostServers(config, leaving).config.files;
        assert.equal(after.map(({ text }) => text).join(""), dropServers(whole, leaving).text);
        assert.deepEqual(
          serverEntries(config).map(({ server, address, disabled }) => [server, address, disabled]),
          serversOf(whole).map(({ server, address, disabled }) => [server, address, disabled]),
        );
        after.forEach((file, at) => {
          const isTouched = hostServerEntries(configOf(...lines), leaving).some((each) => each.file === file.path);
          assert.equal(file === config.files[at], !isTouched);
        });
        const drained = disableHostServers(config, leaving, true);
        assert.deepEqual(disableHostServers(drained.config, leaving, true), { config: drained.config, changed: [] });
        assert.deepEqual(disableHostServers(drained.config, leaving, false).config, config);
      }),
      { numRuns: samples(300) },
    );
  });
});
