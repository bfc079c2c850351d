import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { describe, it } from "node:test";
import type { HostIdentity } from "../../../providers/formats/addresses.ts";
import { HaproxyConfig } from "../../../providers/formats/haproxy/config.ts";
import { dropHostServers } from "../../../providers/formats/haproxy/edit.ts";
import type { ConfigFile } from "../../../providers/formats/haproxy/lines.ts";
import {
  type RecordedLines,
  recordServerLines,
  restoreHostServers,
  publicServerLines,
} from "../../../providers/formats/haproxy/recorded-lines.ts";
import { fc } from "../../support/fast-check.ts";
import { samples } from "../../support/samples.ts";

const path = "/etc/haproxy/haproxy.cfg";
const rememberedHost: HostIdentity = { name: "master-1.example.com", addresses: ["192.168.55.12"] };
const refusal = (message: RegExp): { name: string; message: RegExp } => ({ name: "Refusal", message });
const m = (n: number, options = ""): string => `  server m${n} 192.168.55.1${n + 1}:8443${options}`;
const fileWithLines = (...lines: string[]): ConfigFile => ({ path, text: lines.map((line) => `${line}\n`).join("") });
const configOf = (...files: ConfigFile[]): HaproxyConfig => new HaproxyConfig(files);
const backend = (...lines: string[]): ConfigFile => fileWithLines("backend api", ...lines);
/** The first four digits of the line's sha256, as printed by `printf %s <line> | sha256sum`. */
const blank = "~e3b0";

/** Simulates an administrator who deletes a line manually. */
const withoutLine = ({ text, ...file }: ConfigFile, part: string): ConfigFile => ({
  ...file,
  text: text
    .split(/(?<=\n)/)
    .filter((line) => !line.includes(part))
    .join(""),
});

describe("recording a host's sections", () => {
  it("stores server lines as text, and the three lines on each side as hashes", () => {
    const filler = ["  a", "  b", "  c", "", "", ""];
    const knownLines = recordServerLines(configOf(backend(...filler, m(1), ...filler)), [rememberedHost]);
    assert.deepEqual(knownLines, {
      [`${path} backend api`]: [blank, blank, blank, m(1), "~8c48", "~7d28", "~1138"].join("\n"),
    });
  });

  it("stores each section of the hosts under a unique key", () => {
    const other: HostIdentity = { name: "o", addresses: ["192.168.55.13"] };
    const config = configOf(
      fileWithLines("backend api", m(1), "backend b", m(2), "backend c", m(3), "backend api", m(1)),
      {
        path: "/etc/haproxy/conf.d/x y.cfg",
        text: `backend api\n${m(2)}\nlisten l\n${m(1)}`,
      },
    );
    const keys = (...hosts: HostIdentity[]): string[] => Object.keys(recordServerLines(config, hosts));
    assert.deepEqual(keys(rememberedHost), [
      `${path} backend api`,
      `${path} backend api #2`,
      "/etc/haproxy/conf.d/x y.cfg listen l",
    ]);
    assert.deepEqual(keys(other), [`${path} backend b`, "/etc/haproxy/conf.d/x y.cfg backend api"]);
    assert.deepEqual(
      recordServerLines(config, [rememberedHost, other]),
      recordServerLines(config, [other, rememberedHost]),
    );
    assert.deepEqual(keys(), []);
  });

  it("stores no secrets", () => {
    const secret = m(2, " check password geheim");
    const kept = JSON.stringify(
      publicServerLines(configOf(backend("  stats auth admin:geheim", m(1), secret)), [rememberedHost]),
    );
    assert.doesNotMatch(kept, /geheim|stats|m2/);
    assert.equal(
      kept.match(/~[0-9a-f]+/g)?.every((hash) => hash.length === 5),
      true,
    );
  });
});

describe("restoring server lines", () => {
  const previous = backend("  mode tcp", m(0), "# first", m(1), m(2), m(3));
  const knownLines = recordServerLines(configOf(previous), [rememberedHost]);
  const cases: { why: string; now: ConfigFile; after: ConfigFile }[] = [
    { why: "nothing is lost", now: previous, after: previous },
    {
      why: "the server is present but disabled",
      now: backend(m(1, " disabled"), m(2)),
      after: backend(m(1, " disabled"), m(2)),
    },
    {
      why: "the server is present under another name",
      now: backend("  server x 192.168.55.12:1", m(2)),
      after: backend("  server x 192.168.55.12:1", m(2)),
    },
    {
      why: "another host has its name, and the server is present under another name",
      now: backend("  server m1 10.0.0.1:1", "  server x 192.168.55.12:1"),
      after: backend("  server m1 10.0.0.1:1", "  server x 192.168.55.12:1"),
    },
    { why: "only the server's line is missing", now: withoutLine(previous, "m1"), after: previous },
    {
      why: "the comment above was removed too",
      now: backend("  mode tcp", m(0), m(2)),
      after: backend("  mode tcp", m(0), m(1), m(2)),
    },
    { why: "the server above changed", now: backend(m(0, " check"), m(2)), after: backend(m(0, " check"), m(1), m(2)) },
    {
      why: "only a server below is left",
      now: backend("  mode http", m(3)),
      after: backend("  mode http", m(1), m(3)),
    },
    {
      why: "none of the neighboring servers is left",
      now: backend("  a", m(7), "  b"),
      after: backend("  a", m(7), m(1), "  b"),
    },
    {
      why: "the section is empty",
      now: fileWithLines("backend api", "", "# next", "backend x"),
      after: fileWithLines("backend api", m(1), "", "# next", "backend x"),
    },
    {
      why: "another host has its name",
      now: backend(m(0), "  server m1 10.0.0.1:1", m(2)),
      after: backend(m(0), m(1).replace("m1", "m3"), "  server m1 10.0.0.1:1", m(2)),
    },
    { why: "the last line has no newline", now: { path, text: `backend api\n${m(0)}` }, after: backend(m(0), m(1)) },
  ];
  for (const { why, now, after } of cases) {
    it(`when ${why}`, () => {
      const { config, restored } = restoreHostServers(configOf(now), knownLines, rememberedHost);
      assert.deepEqual(config, configOf(after));
      assert.equal(config.files[0] === now, restored.length === 0);
      assert.deepEqual(restoreHostServers(config, knownLines, rememberedHost), { config, restored: [] });
    });
  }

  it("reports the file, section, server and line as they are after the restore", () => {
    const [first, second] = [
      backend(m(0), m(1), m(2), m(1).replace("m1", "n1")),
      { path: "/b", text: `listen l\n${m(1)}\n` },
    ];
    const both = recordServerLines(configOf(first, second), [rememberedHost]);
    const { config, restored } = restoreHostServers(
      configOf(withoutLine(first, "55.12"), withoutLine(second, "55.12")),
      both,
      rememberedHost,
    );
    assert.deepEqual(config, configOf(first, second));
    assert.deepEqual(restored, [
      { file: path, section: "backend api", server: "m1", line: 3 },
      { file: path, section: "backend api", server: "n1", line: 5 },
      { file: "/b", section: "listen l", server: "m1", line: 2 },
    ]);
  });

  it("restores one of two lines, and distinguishes sections with the same title", () => {
    const twice = fileWithLines(
      "backend api",
      m(0),
      m(1),
      m(1).replace("m1", "n1").replace("8443", "1"),
      "backend api",
      m(0),
      m(1),
    );
    const remembered = recordServerLines(configOf(twice), [rememberedHost]);
    assert.deepEqual(
      restoreHostServers(configOf(withoutLine(twice, "n1")), remembered, rememberedHost).config,
      configOf(twice),
    );
    assert.deepEqual(
      restoreHostServers(configOf(withoutLine(twice, "m1")), remembered, rememberedHost).config,
      configOf(twice),
    );
  });

  it("restores only the requested host, and no line that is stored as a hash", () => {
    const secret = m(1, " check token geheim");
    const file = backend(m(0), secret, m(2));
    const remembered = publicServerLines(configOf(file), [rememberedHost, { name: "o", addresses: ["192.168.55.13"] }]);
    const lost = withoutLine(withoutLine(file, "m1"), "m2");
    assert.deepEqual(restoreHostServers(configOf(lost), remembered, rememberedHost), {
      config: configOf(lost),
      restored: [],
    });
    assert.deepEqual(
      restoreHostServers(configOf(lost), remembered, { name: "m2", addresses: [] }).config,
      configOf(backend(m(0), m(2))),
    );
  });

  it("uses the line ending of the neighboring lines, even in a file with mixed line endings", () => {
    const dos = { path, text: `backend a\r\n${m(0)}\r\n${m(1)}\r\n${m(2)}\r\nbackend b\n${m(0)}\n${m(1)}\n` };
    assert.deepEqual(
      restoreHostServers(
        configOf(withoutLine(dos, "m1")),
        recordServerLines(configOf(dos), [rememberedHost]),
        rememberedHost,
      ).config,
      configOf(dos),
    );
  });

  it("finds the position among identical lines", () => {
    const blanks = ["", "", "", "", "", ""];
    for (const file of [
      backend(...blanks, m(1), m(2)),
      backend(m(0), ...blanks, ...blanks, m(1), "", m(2)),
      backend(m(1), ...blanks, m(2)),
      backend(m(0), m(1), ...blanks),
      backend(m(0), ...blanks, ...blanks, m(1)),
    ])
      assert.deepEqual(
        restoreHostServers(
          configOf(withoutLine(file, "m1")),
          recordServerLines(configOf(file), [rememberedHost]),
          rememberedHost,
        ).config,
        configOf(file),
      );
  });

  const refused: { why: string; now: ConfigFile; message: RegExp }[] = [
    {
      why: "the section is gone",
      now: fileWithLines("backend b", m(0)),
      message: /of master-1.* `backend api` is no longer in \/etc\/haproxy\/haproxy\.cfg\. .*\n {2}server m1 \S+$/,
    },
    {
      why: "the file is gone",
      now: { ...previous, path: "/etc/other.cfg" },
      message: /`backend api` is no longer in \/etc\/haproxy\/haproxy\.cfg/,
    },
    {
      why: "the position is inside an .if block",
      now: backend(".if 1", m(0), m(2), ".endif"),
      message: /haproxy\.cfg line 3 \(backend api\)\. Lines between `\.if` and `\.endif`/,
    },
    { why: "the position is inside an unclosed .if block", now: backend(".if 1", m(0)), message: /line 3 .*\.endif/ },
  ];
  for (const { why, now, message } of refused) {
    it(`refuses when ${why}`, () =>
      assert.throws(() => restoreHostServers(configOf(now), knownLines, rememberedHost), refusal(message)));
  }

  describe("in a pool that was renumbered", () => {
    /** The servers at these last octets, numbered from 0. */
    const numbered = (octets: readonly number[], options: (n: number) => string = () => ""): HaproxyConfig =>
      configOf(backend(...octets.map((octet, n) => `  server m${n} 192.168.55.${octet}:8443${options(n)}`)));
    const restore = (before: HaproxyConfig, now: HaproxyConfig) =>
      restoreHostServers(now, recordServerLines(before, [rememberedHost]), rememberedHost);

    it("finds the neighbors by their addresses, and restores the line only once", () => {
      const before = numbered([10, 11, 12, 13, 14]);
      const { config, restored } = restore(before, numbered([11, 13, 14]));
      assert.deepEqual(
        config.servers.map(({ name, bareHost }) => `${name} ${bareHost.slice(-2)}`),
        ["m0 11", "m3 12", "m1 13", "m2 14"],
      );
      assert.deepEqual(restored, [{ file: path, section: "backend api", server: "m3", line: 3 }]);
      assert.equal(restore(before, config).config, config);
    });

    it("gives two lines of the host different names", () => {
      const { config } = restore(numbered([12, 12, 13, 14]), numbered([13, 14]));
      assert.equal(new Set(config.servers.map(({ name }) => name)).size, 4);
    });

    for (const option of ["id", "cookie"])
      it(`refuses when another server has its ${option}`, () => {
        const options = (n: number): string => ` check ${option} ${n + 1}`;
        assert.throws(
          () => restore(numbered([11, 12, 13], options), numbered([11, 13], options)),
          refusal(
            new RegExp(
              `now has the \`${option}\` value that master-1\\S+ had\\. The other server is m1 \\(192.168.55.13:8443\\), in \\S+ line 3\\b.* must not have the same \`${option}\` value`,
            ),
          ),
        );
      });

    it("keeps a cookie that no other server has", () => {
      const before = numbered([11, 12, 13], (n) => ` cookie old${n}`);
      const { config } = restore(
        before,
        numbered([11, 13], (n) => ` cookie new${n}`),
      );
      assert.equal(config.servers[1]?.line.body, "  server m2 192.168.55.12:8443 cookie old1");
    });
  });

  it("does not refuse a position after .endif, or a missing section when there is nothing to restore", () => {
    assert.equal(
      restoreHostServers(configOf(backend(".if 1", "  x", ".endif", m(0))), knownLines, rememberedHost).restored.length,
      1,
    );
    assert.equal(
      restoreHostServers(configOf(backend(".if 1", "  x", ".endif")), knownLines, rememberedHost).restored.length,
      1,
    );
    assert.deepEqual(
      restoreHostServers(configOf(fileWithLines("global")), knownLines, { name: "x", addresses: ["10.9.9.9"] })
        .restored,
      [],
    );
    assert.deepEqual(restoreHostServers(configOf(fileWithLines("global")), {}, rememberedHost).restored, []);
  });

  it("refuses a recorded line that haproxy would not read as a single line", () => {
    const odd: RecordedLines = { [`${path} backend api`]: `${m(0)}\n${m(1)} \\` };
    assert.throws(() => restoreHostServers(configOf(backend(m(0))), odd, rememberedHost), {
      ...refusal(/ended with a backslash.* add a server line for 192\.168\.55\.12:8443 to `backend api`/),
      about: /the saved copy of \S+haproxy\.cfg, line 2\b/,
    });
  });

  it("restores the fixtures to their original text", () => {
    for (const [name, address] of [
      ["stock.cfg", "192.168.55.8"],
      ["stock.cfg", "192.168.55.80"],
      ["crlf.cfg", "192.168.55.9"],
      ["vendor.cfg", "192.168.55.12"],
      ["listen.cfg", "192.168.55.12"],
    ] as const) {
      const host: HostIdentity = { name: "x", addresses: [address] };
      const text = readFileSync(new URL(`../../fixtures/haproxy/${name}`, import.meta.url), "utf8");
      const config = configOf({ path, text });
      const { config: lost, dropped } = dropHostServers(config, host);
      assert.notDeepEqual(lost, config);
      assert.deepEqual(restoreHostServers(lost, recordServerLines(config, [host]), host), {
        config,
        restored: dropped,
      });
    }
  });
});

describe("property tests", () => {
  const options = fc.constantFrom("", " check", "\tcheck inter 2s  ", " check # the first", " weight 5", " backup");
  const server = fc.record({ n: fc.nat({ max: 2 }), options });
  const other = fc.constantFrom("", "", "", "  mode tcp", "# m", "    # server m1 192.168.55.12:8443");
  const line = fc.oneof({ weight: 3, arbitrary: other }, { weight: 1, arbitrary: server });
  const section = fc.array(line, { maxLength: 14, size: "max" });
  const world = fc.record({
    files: fc.array(fc.array(section, { minLength: 1, maxLength: 3 }), { minLength: 1, maxLength: 2 }),
    eol: fc.constantFrom("\n", "\r\n"),
  });
  const addressOf = (n: number): string => `192.168.55.1${n}`;
  const hosts = [0, 1, 2].map((n): HostIdentity => ({ name: `h${n}`, addresses: [addressOf(n)] }));

  it("manually deleted lines are restored byte for byte, whichever other hosts are recorded", () => {
    fc.assert(
      fc.property(world, fc.nat({ max: 2 }), ({ files: sections, eol }, who) => {
        const lines = sections.map((file) =>
          file.flatMap((each, nth) => [
            { text: `backend s${nth}`, n: -1 },
            { text: "  server first 10.9.9.8:1", n: -1 },
            ...each.map((entry, at) =>
              typeof entry === "string"
                ? { text: entry, n: -1 }
                : { text: `  server s${at} ${addressOf(entry.n)}:8443${entry.options}`, n: entry.n },
            ),
            { text: "  server last 10.9.9.9:1", n: -1 },
          ]),
        );
        const configWithout = (lost: number): HaproxyConfig =>
          configOf(
            ...lines.map((file, at) => ({
              path: `/etc/haproxy/${at}.cfg`,
              text: file.map(({ text, n }) => (n >= 0 && n === lost ? "" : text + eol)).join(""),
            })),
          );
        const [config, lost, host] = [configWithout(-1), configWithout(who), hosts[who] ?? rememberedHost];
        for (const remembered of [[host], hosts]) {
          const knownLines = recordServerLines(config, remembered);
          assert.deepEqual(recordServerLines(config, remembered), knownLines);
          assert.deepEqual(restoreHostServers(lost, knownLines, host).config, config);
        }
      }),
      { numRuns: samples(500) },
    );
  });
});
