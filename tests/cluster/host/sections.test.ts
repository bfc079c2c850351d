import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { mkdtemp, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, describe, it } from "node:test";
import { promisify } from "node:util";
import { parseMachine } from "../../../providers/cluster/host/facts.ts";
import { maxFileBytes, withFramedOutput } from "../../../providers/cluster/host/framed-output.ts";
import {
  type Section,
  type Sections,
  parseFramedOutput,
  printedBy,
  summarizeSection,
} from "../../../providers/cluster/host/sections.ts";
import { QueryFailed } from "../../../providers/formats/facts.ts";
import { sh } from "../../../providers/formats/text/quote.ts";
import { queryHost } from "../../../providers/remote/host/host.ts";
import { localRunner } from "../../../providers/remote/machine/local-host.ts";
import { FakeShellHost, shells } from "../../support/fake-host.ts";
import { fc } from "../../support/fast-check.ts";
import { type FakePart, decodeProbeOutput, probeOutput } from "../../support/world.ts";

const exitOrState = (section: Section): unknown =>
  "exit" in section ? section.exit : section.state === "present" ? 0 : section.state;

/** Returns the name, the exit code or state, and the content of each section. */
const rowsOf = (sections: Sections): [string, unknown, string][] =>
  sections.names.flatMap((name) =>
    sections
      .list(name)
      .map((section): [string, unknown, string] => [
        name,
        exitOrState(section),
        section.state === "present" ? section.bytes.toString("latin1") : printedBy(section),
      ]),
  );

/** Returns the state of a `checked` part that is truncated after this text. */
function truncatedState(text: string): unknown {
  const whole = decodeProbeOutput(probeOutput({ a: [text, 0] }));
  const without = whole.replace(/::0\n(?=\n\S+ end$)/, "");
  assert.notEqual(without, whole);
  return exitOrState(parseFramedOutput(Buffer.from(without).toString("base64")).get("a"));
}
/** Returns the random marker, which is the first line of the output. */
const markerOf = (stdout: string): string => decodeProbeOutput(stdout).slice(0, 36);

describe("framed output", () => {
  it("reads the exit code of a checked part after the last `::`", () => {
    const parts = parseFramedOutput(probeOutput({ a: ["x::0\n::9\ny\n", 3], b: ["", 0], c: "plain ::7" }));
    assert.deepEqual(rowsOf(parts), [
      ["a", 3, "x::0\n::9\ny\n"],
      ["b", 0, ""],
      ["c", 0, "plain ::7"],
    ]);
  });

  it("reports why a file could not be read", () => {
    const parts = parseFramedOutput(
      probeOutput({
        a: { state: "absent" },
        b: { state: "large" },
        c: { state: "unreadable" },
        d: Buffer.alloc(maxFileBytes + 1, 120),
        e: Buffer.alloc(maxFileBytes, 120),
      }),
    );
    assert.deepEqual(
      rowsOf(parts).map(([, state, text]) => [state, text.length]),
      [
        ["absent", 0],
        ["large", 0],
        ["unreadable", 0],
        ["large", 0],
        [0, maxFileBytes],
      ],
    );
  });

  it("ignores unrelated text before and after the output", () => {
    const encoded = Buffer.from("x".repeat(200)).toString("base64");
    const noise = `\nLast login: today\n\x1b[31mmotd\x1b[0m\n===\n0\n${encoded}\nno newline`;
    assert.deepEqual(rowsOf(parseFramedOutput(noise + probeOutput({ a: "x" }) + noise)), [["a", 0, "x"]]);
    assert.throws(() => parseFramedOutput(noise), QueryFailed);
  });

  for (const shell of ["dash", "bash"])
    it(`${shell}: preserves bytes and exit codes, and isolates each part in a subshell`, async () => {
      const folder = await mkdtemp(join(tmpdir(), "parts-"));
      try {
        const bytes = Buffer.from([0, 10, 255, 254, 10, 0]);
        await writeFile(join(folder, "-f"), bytes);
        await writeFile(join(folder, "large"), Buffer.alloc(maxFileBytes + 1));
        const script = withFramedOutput(`fails() { cd /; x=2; echo out; echo err >&2; return 7; }
leaves() { echo 'the last words'; exit 9; }
x=1
file bytes -f
file large large
file none none
file folder .
checked fails fails
checked leaves leaves
value x "$x"
part pwd pwd
value empty ''
part missing no-such-program
value twice a
value twice b`);
        const { stdout } = await promisify(execFile)(shell, ["-c", `printf 'rc without a newline'; ${script}`], {
          cwd: folder,
          maxBuffer: 64 * 2 ** 20,
        });
        const found = rowsOf(parseFramedOutput(stdout));
        assert.match(String(found.find(([name]) => name === "missing")?.[2]), /not found/);
        assert.deepEqual(
          found.filter(([name]) => name !== "missing"),
          [
            ["bytes", 0, bytes.toString("latin1")],
            ["large", "large", ""],
            ["none", "absent", ""],
            ["folder", "unreadable", ""],
            ["fails", 7, "out\nerr\n"],
            ["leaves", 9, "the last words\n"],
            ["x", 0, "1"],
            ["pwd", 0, `${folder}\n`],
            ["empty", 0, ""],
            ["twice", 0, "a"],
            ["twice", 0, "b"],
          ],
        );
        assert.notEqual(
          markerOf(stdout),
          markerOf((await promisify(execFile)(shell, ["-c", script], { cwd: folder, maxBuffer: 64 * 2 ** 20 })).stdout),
        );
      } finally {
        await rm(folder, { recursive: true });
      }
    });

  it("treats a truncated checked part as failed", () => {
    assert.equal(truncatedState("some output"), 255);
    assert.notEqual(truncatedState("some output::x"), 0);
    assert.equal(truncatedState("some output::1"), 1);
  });
  it("treats a checked part as failed if it is truncated just before its exit code", () => {
    for (const end of ["::", "::\n"]) assert.equal(truncatedState(`x${end}`), 255);
  });

  it("rejects output that is truncated at any position", () => {
    const whole = probeOutput({ a: "first", b: ["second", 0], c: { state: "absent" } }).trim();
    const bytes = Buffer.from(whole, "base64");
    assert.equal(parseFramedOutput(whole).names.length, 3);
    for (let at = 0; at < bytes.length; at += 1)
      assert.throws(
        () => parseFramedOutput(bytes.subarray(0, at).toString("base64")),
        QueryFailed,
        `after ${at} bytes`,
      );
    for (let at = 0; at < whole.length - 4; at += 1)
      assert.throws(() => parseFramedOutput(whole.slice(0, at)), QueryFailed);
  });

  it("[slow] does not let a command's output end a part or start another", () =>
    fc.assert(
      fc.property(fc.string({ unit: "binary" }), fc.integer({ min: 0, max: 255 }), (output, exit) => {
        const parts = parseFramedOutput(probeOutput({ first: [output, exit], second: output }));
        assert.deepEqual(parts.names, ["first", "second"]);
        assert.equal(exitOrState(parts.get("first")), exit);
        assert.equal(printedBy(parts.get("first")), Buffer.from(output).toString());
      }),
    ));
});

for (const shell of shells)
  describe(`a failed query under ${shell}`, () => {
    const host = new FakeShellHost();
    after(() => host.remove());
    const run = async (body: string): Promise<Sections> =>
      parseFramedOutput((await host.run(withFramedOutput(body), shell)).stdout);
    // Like a failing disk, such a name makes `test -e` false, even for root.
    const hidden = host.at("x".repeat(300));

    for (const [cause, body, message] of [
      ["a program in a pipeline is missing", "f() { ss -ltn | sort; }; part a f", /ss: (command )?not found/],
      [
        "a program in a pipeline times out",
        "f() { timed 0.01 sleep 60 | sort; }; part a f",
        /sleep timed out after 0\.01 s/,
      ],
      ["a command fails silently", "f() { echo half; return 3; }; part a f", /"a": exit code 3$/],
      ["a file cannot be looked up", `file a ${hidden}`, /File name too long/],
      [
        "the program that looks a file up is broken",
        `ls() { echo ls is broken >&2; return 126; }; file a ${host.at("none")}`,
        /"a": ls is broken$/,
      ],
      ["a file cannot be read", "file a /proc/self/mem", /Input\/output error/],
      ["a folder cannot be looked up", `part a if_present ls -A ${hidden}`, /File name too long/],
      ["a test cannot look up its path", `f() { ! exists ${hidden} || echo there; }; part a f`, /File name too long/],
      ["a command between the sections fails", 'value a "$(no-such-program)"', /no-such-program: (command )?not found/],
      ["the script ends early", "value a 1; exit 5", /exit code 5$/],
      ["the section was skipped", "value b 1", /"a": no response$/],
    ] as const)
      it(`is unknown if ${cause}`, () =>
        assert.rejects(async () => (await run(body)).text("a"), { name: "QueryFailed", message }));

    it("is not confused with a path that does not exist, and leaves other sections readable", async () => {
      const sections = await run(
        `part a no-such-program; file b ${host.at("none")}; part c if_present ls ${host.at("none")}`,
      );
      assert.deepEqual([sections.get("b"), sections.text("c")], [{ state: "absent" }, ""]);
    });

    it("quotes only the errors, bounded and escaped", async () => {
      const section = (await run(String.raw`f() { echo secret; printf '\033[2J%09000d' 0 >&2; }; part a f`)).get("a");
      assert.match(summarizeSection(section), /^\\x1b\[2J0{396}…$/);
    });
  });

it("does not quote a response that was cut off, because it may hold secrets", async () => {
  const half = probeOutput({ a: "secret".repeat(100) }).slice(0, 500);
  const facts = await queryHost(localRunner, sh`echo ${half}`, { what: "reading", deadline: 60 }, parseFramedOutput);
  assert.deepEqual(facts, {
    unreachable: "Reading on this machine failed: the host's response was empty or cut off.",
    answered: {},
  });
});

it("a machine may lack a system UUID, but a failed read of it is an error", () => {
  const machineWith = (uuid: FakePart) =>
    parseMachine(parseFramedOutput(probeOutput({ "machine-id": "ab\n", hostname: "m\n", "system-uuid": uuid })));
  for (const state of ["absent", "unreadable"])
    assert.deepEqual(machineWith({ state }), { machineId: "ab", hostname: "m" });
  assert.throws(() => machineWith(["Cannot allocate memory", 1]), /product_uuid.*Cannot allocate memory/);
});
