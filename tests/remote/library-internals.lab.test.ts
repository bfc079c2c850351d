/** Tests the uses of Pulumi's private parts with the real engine, and a provider that waits until it is cancelled. */
import assert from "node:assert/strict";
import { execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, readFileSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { test } from "node:test";
import { projectText } from "../../commands/init/files.ts";
import { programRoot } from "../../providers/formats/text/own-command.ts";
import { pulumiProgram } from "../../tools/engine.ts";

const type = "pulumi-nodejs:dynamic:Resource";
const urn = `urn:pulumi:test::openshift-masters::${type}::waiting`;
const load = (file: string): string => `require(${JSON.stringify(join(programRoot, "providers", file))})`;
const provider = `exports.handler = () => ({
  async create() {
    const { Interruption } = ${load("engine/lifecycle/interruption.ts")};
    const cancelled = new Promise((resolve) => new Interruption(resolve, () => {}));
    const address = ${load("remote/machine/engine.ts")}.engineAddress();
    const log = await ${load("remote/library-internals.ts")}.connectEngineLog(address);
    await log("${urn}", "in the row", true);
    await log("invalid", "command: " + ${load("remote/machine/engine-command.ts")}.findEngineProcess().args.verb, false);
    await cancelled;
    await log("", "the provider was told", false);
    return { id: "id" };
  },
});`;

interface EngineEvent {
  diagnosticEvent?: { urn?: string; message: string; ephemeral?: boolean };
}

const { program: pulumiPath, env } = await pulumiProgram();

test("a provider logs through the engine, reads its command, and learns of Ctrl-C", { timeout: 180_000 }, async (t) => {
  const cwd = mkdtempSync(join(tmpdir(), "internals-"));
  t.after(() => rmSync(cwd, { recursive: true }));
  symlinkSync(join(programRoot, "node_modules"), join(cwd, "node_modules"));
  writeFileSync(join(cwd, "Pulumi.yaml"), `${projectText()}main: index.js\n`);
  writeFileSync(join(cwd, "package.json"), "{}");
  writeFileSync(
    join(cwd, "index.js"),
    `new (require("@pulumi/pulumi").CustomResource)("${type}", "waiting", ${JSON.stringify({ __provider: provider })});`,
  );
  const local = { PULUMI_HOME: join(cwd, "home"), PULUMI_BACKEND_URL: `file://${cwd}`, PULUMI_CONFIG_PASSPHRASE: "x" };
  const options = { cwd, env: { ...env, ...local, PULUMI_DEBUG_COMMANDS: "1" } };
  execFileSync(pulumiPath, ["stack", "init", "test"], options);

  // After a timeout, the second SIGINT makes pulumi stop its plugins and exit.
  const child = spawn(pulumiPath, ["-Q", "update", "-yf", "--diff", "--event-log", "events"], {
    ...options,
    signal: t.signal,
    killSignal: "SIGINT",
  });
  let output = "";
  for (const stream of [child.stdout, child.stderr])
    createInterface(stream).on("line", (line) => {
      output += `${line}\n`;
      if (line.includes("command: ") && !child.killed) child.kill("SIGINT");
    });
  await once(child, "close");

  assert.match(output, /command: up[^]*the provider was told/);
  assert.doesNotMatch(output, /does not support|\[runtime\]/);
  const row = readFileSync(join(cwd, "events"), "utf8")
    .trim()
    .split("\n")
    .map((line) => (JSON.parse(line) as EngineEvent).diagnosticEvent)
    .find((event) => event?.message.includes("in the row"));
  assert.deepEqual([row?.urn, row?.ephemeral], [urn, true]);
});
