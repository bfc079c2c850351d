/** Runs `init` for several projects on one state backend, with the real Pulumi. No host answers. */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { once } from "node:events";
import { mkdirSync, readdirSync, rmSync, writeFileSync } from "node:fs";
import { type AddressInfo, createServer } from "node:net";
import { join } from "node:path";
import { test } from "node:test";
import { emptyLedger } from "../../providers/engine/ledger/ledger.ts";
import { runCli, writeProject } from "./cli.ts";

test("init refuses a stack that has other masters, and leaves no file", async () => {
  const server = createServer().listen(0, "127.0.0.1");
  await once(server, "listening");
  const { port } = server.address() as AddressInfo;
  await once(server.close(), "close");
  const shared = writeProject({});
  const key = join(shared, "key");
  execFileSync("ssh-keygen", ["-q", "-t", "ed25519", "-N", "", "-f", key]);
  mkdirSync(join(shared, "state"));
  const environment = {
    PULUMI_HOME: join(shared, "pulumi"),
    PULUMI_CONFIG_PASSPHRASE: "x",
    PULUMI_BACKEND_URL: `file://${shared}/state`,
  };
  const init = (master: string, ...more: string[]) => {
    const folder = writeProject({ hosts: `[masters]\n${master} ansible_host=127.0.0.1 ansible_port=${port}\n` });
    for (const name of readdirSync(folder)) if (name !== "hosts") rmSync(join(folder, name));
    const args = ["init", "-C", folder, "--inventory", "hosts", "--key", key, "--yes", ...more];
    return { folder, ...runCli(args, environment) };
  };
  const first = init("a0");
  assert.equal(first.status, 0, first.stderr);
  assert.ok(first.stdout.includes(`state is stored in file://${shared}/state, from PULUMI_BACKEND_URL.`), first.stdout);

  const pulumi = (...args: string[]) => runCli(["stack", ...args, "--stack", "prod", "-C", first.folder], environment);
  const state = JSON.parse(pulumi("export").stdout) as { deployment: object };
  const type = "pulumi-nodejs:dynamic/openshift:Preflight";
  const ledger = { ...emptyLedger, hosts: { a0: { lines: { master: "127.0.0.1" } } } };
  const inputs = { masters: { a0: "127.0.0.1" }, __ledger: ledger };
  const resources = [{ urn: `urn:pulumi:prod::openshift-masters::${type}::preflight`, type, inputs }];
  const file = join(shared, "state.json");
  writeFileSync(file, JSON.stringify({ ...state, deployment: { ...state.deployment, resources } }));
  assert.equal(pulumi("import", "--file", file).status, 0);

  const second = init("b0");
  assert.match(second.stderr.replaceAll(/\s+/g, " "), /already has a stack prod.* a0 \(127\.0\.0\.1\).*`--stack <new/);
  assert.deepEqual([second.status, readdirSync(second.folder)], [1, ["hosts"]]);
  assert.deepEqual([init("b0", "--stack", "b").status, init("a0").status], [0, 0]);
});
