import assert from "node:assert/strict";
import { homedir } from "node:os";
import { resolve } from "node:path";
import { it } from "node:test";
import { type OwnCommandName, helpByName, isOwnCommand } from "../../commands/help-texts.ts";
import { termsOf } from "../../commands/help.ts";
import { parseCommandLine } from "../../commands/options.ts";
import { filterKeys } from "../../providers/formats/collections.ts";

function parseLine(line: string): Readonly<Record<string, unknown>> {
  const [command, ...args] = line.split(" ");
  return parseCommandLine(command as OwnCommandName, args);
}

it("converts each kind of option and argument", () => {
  const cases: Record<string, object> = {
    doctor: { form: "text", strict: false, stack: undefined, subcommand: "", operands: [] },
    "doctor --json --strict -s=prod": { form: "json", strict: true, stack: "prod" },
    "plan --schema --output a.json -sprod": { form: "schema", output: resolve("a.json"), stack: "prod" },
    "migrate -s a --stack b": { stack: "b" },
    "init --key ~/id --identity ~/key": { key: "~/id", identity: resolve(homedir(), "key") },
    "recover --gone a --roll-back --gone=b": { gone: ["a", "b"], leaveOut: [], rollBack: true },
    "restore --files /a /b --host h --from f --files /c": { files: ["/a", "/c", "/b"], operands: [] },
    "report a --html b": { operands: ["a", "b"] },
    "backup --quiet fetch a": { subcommand: "fetch", operands: ["a"] },
    "demo power-off a b": { subcommand: "power-off", operands: ["a", "b"] },
    "demo practice": { subcommand: "", operands: ["practice"] },
  };
  for (const [line, expected] of Object.entries(cases))
    assert.deepEqual(
      filterKeys(parseLine(line), (key) => key in expected),
      expected,
      line,
    );
});

it("refuses a mistake with its cause and the command's usage", () => {
  const cases = {
    "doctor --yes": "Unknown option '--yes'",
    "doctor --output": "argument missing",
    "doctor --strict=false": "does not take an argument",
    "doctor now": 'Unexpected argument "now"',
    "plan --json --markdown": "--markdown and --json cannot be combined",
    "drill a b": 'Unexpected argument "b"',
    "recover --gone a b": 'Unexpected argument "b"',
    "restore --host h": "--from is required",
    "restore --host h --from f /a": 'Unexpected argument "/a"',
    lock: "Specify a subcommand",
    "lock show clear": 'Unexpected argument "clear"',
    "demo brek a b": "Did you mean `break`",
    "demo break a": "`demo break` needs <host> <fault>",
    "demo cure": "`demo cure` needs <host>…",
  };
  for (const [line, cause] of Object.entries(cases))
    assert.throws(() => parseLine(line), {
      code: "usage",
      message: new RegExp(`${cause}.* Usage:\n.*${line.split(" ")[0]}`),
    });
});

it("only a declared option is repeatable or required, and an option with several values is repeatable", () => {
  for (const command of Object.keys(helpByName).filter(isOwnCommand)) {
    const { repeatable = [], required = [] } = helpByName[command];
    const { options } = termsOf(command);
    const names = ["subcommand", ...options.map(({ name }) => name)];
    for (const name of [...repeatable, ...required]) assert.ok(names.includes(name), name);
    for (const { name, value } of options) assert.ok(!value.endsWith("…") || repeatable.includes(name), name);
  }
});
