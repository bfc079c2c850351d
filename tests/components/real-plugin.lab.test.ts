/**
 * Tests the real Pulumi engine with the real @pulumi/command plugin, on a separate stack and without a lab. It runs
 * only where the plugin is installed. It has never been run on the development machine, where the plugin is
 * unavailable.
 */
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { findCommandPlugin } from "../../providers/remote/machine/command-plugin.ts";
import { engine } from "../../tools/engine.ts";

const repositoryRoot = join(import.meta.dirname, "../..");
const token = "hunter2-the-token";
const poolProgram = `
import { Provider } from "@pulumi/command";
import * as pulumi from "@pulumi/pulumi";
import { CommandPool } from ${JSON.stringify(join(repositoryRoot, "components/command-pool.ts"))};
import { ProgramSettings } from ${JSON.stringify(join(repositoryRoot, "components/program-settings.ts"))};
const config = new pulumi.Config();
const environment = { TOKEN: config.requireSecret("token") };
const settings = new ProgramSettings({
  masters: config.requireObject("masters"),
  inventory: { path: "./hosts" },
  loadBalancers: { f5: { kind: "command", set: "sh ./set.sh", verify: "sh ./verify.sh", environment } },
});
export const { pools } = new CommandPool("f5", settings, { provider: new Provider("command") });
`;
const projectFiles = {
  "Pulumi.yaml":
    "name: real\nmain: index.ts\nruntime: { name: nodejs, options: { typescript: false } }\noptions: { refresh: always }\n",
  "package.json": '{ "type": "module" }\n',
  "index.ts": poolProgram,
  // Both commands print the token, as a careless script would.
  "set.sh": 'echo "set $OPENSHIFT_MASTERS_POOL" >>did\necho "printed by set: $TOKEN"\n',
  "verify.sh": 'echo "verify ${#TOKEN}" >>did\necho "printed by verify: $TOKEN"\ntest ! -e broken\n',
};

test(
  "runs set and verify when the pool changes and after a failure, never on destroy, and leaks no secret",
  {
    skip:
      findCommandPlugin(process.env) === undefined &&
      "pulumi's plugin command is not installed here; docs/load-balancers.md#install-the-command-plugin says how",
  },
  async (t) => {
    const folder = mkdtempSync(join(tmpdir(), "real-plugin-"));
    const at = (name: string): string => join(folder, name);
    const { env } = await engine();
    const pulumi = (...words: readonly string[]): Promise<{ code: number | null; output: string }> => {
      const child = spawn("pulumi", words, {
        cwd: folder,
        env: {
          ...process.env,
          ...env,
          PULUMI_BACKEND_URL: `file://${at("state")}`,
          PULUMI_CONFIG_PASSPHRASE: "test",
        },
        stdio: ["ignore", "pipe", "pipe"],
        timeout: 300_000,
      });
      let output = "";
      for (const stream of [child.stdout, child.stderr])
        stream.setEncoding("utf8").on("data", (part: string) => (output += part));
      return new Promise((resolve) => child.on("close", (code) => resolve({ code, output })));
    };
    const fine = async (...words: readonly string[]): Promise<string> => {
      const { code, output } = await pulumi(...words);
      assert.equal(code, 0, output);
      return output;
    };
    const up = ["up", "--yes", "--skip-preview", "--non-interactive"] as const;
    const did = (): string[] => (existsSync(at("did")) ? readFileSync(at("did"), "utf8").trim().split("\n") : []);
    const pool = (servers: Record<string, string>) => `set ${JSON.stringify({ loadBalancer: "f5", servers })}`;
    const verified = `verify ${token.length}`;
    const four = pool({ a: "10.0.0.1:8443", b: "10.0.0.2:8443" });
    const three = pool({ a: "10.0.0.1:8443" });

    t.after(() => rmSync(folder, { recursive: true }));
    mkdirSync(at("state"));
    symlinkSync(join(repositoryRoot, "node_modules"), at("node_modules"));
    for (const [name, text] of Object.entries(projectFiles)) writeFileSync(at(name), text);
    await fine("stack", "init", "real");
    await fine("config", "set", "--secret", "token", token);
    await fine("config", "set", "--path", "masters.a.address", "10.0.0.1");
    await fine("config", "set", "--path", "masters.b.address", "10.0.0.2");

    const previewed = await fine("preview", "--diff", "--non-interactive");
    assert.match(previewed, /10\.0\.0\.2:8443/);
    assert.deepEqual(did(), []);

    const first = await fine(...up);
    assert.deepEqual(did(), [four, verified]);
    await fine(...up);
    assert.deepEqual(did().length, 2);

    await fine("config", "rm", "--path", "masters.b");
    writeFileSync(at("broken"), "");
    const failed = await pulumi(...up);
    assert.notEqual(failed.code, 0);
    assert.match(failed.output, /f5: verify failed; exit status 1/);
    assert.deepEqual(did().slice(2), [three, verified]);
    rmSync(at("broken"));
    await fine(...up);
    assert.deepEqual(did().slice(4), [three, verified]);

    const state = await fine("stack", "export");
    for (const text of [previewed, first, failed.output, state]) assert.ok(!text.includes(token), text);
    for (const text of [first, state]) assert.ok(!text.includes("printed by"), text);

    await fine("destroy", "--yes", "--skip-preview", "--non-interactive");
    assert.equal(did().length, 6);
  },
);
