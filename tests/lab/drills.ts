/** Helpers for the tests that boot a backup set. */
import assert from "node:assert/strict";
import { existsSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { workFolder } from "../../lab/cluster.ts";
import { stackFiles } from "../../lab/stack.ts";
import { type DrillReport, drillSchema } from "../../providers/backup/drill/report.ts";
import { type BackupSet, backupSetsOf } from "../../providers/backup/sets.ts";
import { storedBackups } from "../../providers/backup/store/stored-sets.ts";
import { newCaShell, repackBackup } from "../backup/drill/corrupt.ts";
import type { TestStack } from "./stack.ts";

const reportFile = join(workFolder, "drill.json");

export const newestSet = async (): Promise<BackupSet> =>
  backupSetsOf(await storedBackups(stackFiles.archive), Date.now())[0] ?? assert.fail("no set");
export const archiveInSet = ({ files }: BackupSet, kind: string, host = ""): string =>
  files.find((file) => file.kind === kind && file.host.startsWith(host))?.archive ?? assert.fail(`no ${kind}`);

async function runDrill(stack: TestStack, ...args: readonly string[]): Promise<DrillReport> {
  rmSync(reportFile, { force: true });
  const ran = await stack.own("drill", ...args, "--json", "--output", reportFile);
  assert.ok(existsSync(reportFile), ran.output);
  const text = readFileSync(reportFile, "utf8");
  assert.doesNotMatch(text + ran.output, /LABCANARY|PRIVATE KEY/);
  const report = drillSchema.parse(JSON.parse(text));
  assert.equal(ran.code, report.result === "passed" ? 0 : 1, ran.output);
  return report;
}

export async function bootedBy(
  stack: TestStack,
  ...args: readonly string[]
): Promise<NonNullable<DrillReport["booted"]>> {
  const { booted, cause } = await runDrill(stack, ...args);
  assert.ok(booted !== undefined, cause);
  assert.ok(booted.memory > 2 ** 27 && booted.memory < 2 ** 30, `${booted.memory} bytes of memory`);
  return booted;
}

/** Damages the newest set, returns the reason why its drill fails, and then restores the set. */
export async function drillFailureAfter(
  stack: TestStack,
  damage: (set: BackupSet) => unknown,
  ...args: readonly string[]
): Promise<string> {
  const set = await newestSet();
  const paths = set.files.flatMap((file) => [file.archive, `${file.archive}.json`]);
  const before = paths.map((path) => [path, readFileSync(path)] as const);
  try {
    await damage(set);
    return (await runDrill(stack, ...args)).cause ?? "it has passed";
  } finally {
    for (const [path, bytes] of before) writeFileSync(path, bytes);
  }
}

/** @param member the host whose archive has the etcd that is booted */
export async function assertWrongEtcdCaReported(stack: TestStack, member: string): Promise<void> {
  const ofEtcd = await drillFailureAfter(
    stack,
    ({ files }) => {
      for (const file of files)
        if (file.kind === "etcd-config") repackBackup(file.archive, newCaShell("etc/etcd/ca", "stranger"));
    },
    "--master",
    "master-0.example.com",
  );
  assert.match(
    ofEtcd,
    new RegExp(
      `^\\S+master\\.etcd-client\\.crt .* is signed by the wrong CA\\. .* missing from the CA file /etc/etcd/ca\\.crt in the backup of ${member}`,
    ),
  );
}
