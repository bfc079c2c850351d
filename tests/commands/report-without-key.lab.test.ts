/** Runs `report` on a state in the real Pulumi, in a project whose SSH key is missing. No host is contacted. */
import assert from "node:assert/strict";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { emptyLedger, newOperation, withOperations } from "../../providers/engine/ledger/ledger.ts";
import { ledgerInput } from "../../providers/engine/ledger/parse.ts";
import { runCli, stackText, writeProject } from "./cli.ts";

test("`report --json` has the stored report, and is not done, if the key file is missing", () => {
  const folder = writeProject({});
  const backend = { PULUMI_HOME: join(folder, "home"), PULUMI_BACKEND_URL: `file://${folder}` };
  const cli = (...args: string[]) =>
    runCli([...args, "--stack", "prod", "-C", folder], { ...backend, PULUMI_CONFIG_PASSPHRASE: "x" });
  assert.equal(cli("stack", "init").status, 0);
  const stackFile = join(folder, "Pulumi.prod.yaml");
  writeFileSync(stackFile, readFileSync(stackFile, "utf8") + stackText());

  const retirement = { ...newOperation("retirement", "id", "127.0.0.2"), state: "ended" } as const;
  const inputs = {
    masters: { m0: "127.0.0.1" },
    ...ledgerInput(withOperations(emptyLedger, "master", { m1: retirement })),
  };
  const report = { m1: { address: "127.0.0.2" } };
  const resources = Object.entries({ Preflight: {}, RetirementReport: { report } }).map(([name, outputs]) => {
    const type = `pulumi-nodejs:dynamic/openshift:${name}`;
    return { urn: `urn:pulumi:prod::openshift-masters::${type}::${name}`, type, inputs, outputs };
  });
  const state = JSON.parse(cli("stack", "export").stdout) as { deployment: object };
  const file = join(folder, "state.json");
  writeFileSync(file, JSON.stringify({ ...state, deployment: { ...state.deployment, resources } }));
  assert.equal(cli("stack", "import", "--file", file).status, 0);

  const { status, stdout, stderr } = cli("report", "--json");
  assert.ok(status === 1 && stdout !== "", stderr);
  const { done, stored } = JSON.parse(stdout) as { done: boolean; stored: { report: unknown } };
  assert.deepEqual([done, stored.report], [false, report]);
  assert.match(stdout, /no-key/);
});
