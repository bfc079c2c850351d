/**
 * Usage: `node tools/run.mjs tests/states/record.ts <folder>`. Runs every operation on the lab with the release that is
 * checked out and installed in that folder, and saves the resulting states, the audit record and a backup set. What is
 * already recorded is skipped.
 */
import { execFileSync, spawnSync } from "node:child_process";
import { existsSync, readFileSync, rmSync } from "node:fs";
import { dirname, join, resolve } from "node:path";
import { buildLab } from "../../lab/build.ts";
import { requestLabApi } from "../../lab/cluster-api.ts";
import { isMasterName, qualifiedName, workFolder, workerHosts } from "../../lab/cluster.ts";
import { removeHosts } from "../../lab/hosts.ts";
import { useLab } from "../../lab/lab-lock.ts";
import { removeLab } from "../../lab/lab.ts";
import { hasAddedNodes } from "../../lab/nodes.ts";
import { labHostsSoFar, stackFiles } from "../../lab/stack.ts";
import { transcriptPathIn } from "../../providers/remote/record/transcript.ts";
import { Failed } from "../../tools/command.ts";
import { main, withProgress } from "../../tools/progress.ts";
import {
  type TestStack,
  assertSucceeded,
  labEtcdctl,
  memberIdsByHost,
  restartEtcd,
  runScriptOn,
} from "../lab/stack.ts";
import { prepareOnLab, withAdoptedLab } from "./on-lab.ts";
import {
  type OperationStory,
  type RecordedIdentity,
  type Recording,
  type ReleaseRecordings,
  operationStories,
  operationsOf,
  readRecordings,
  recordedBackupOf,
  recordedFolder,
  writeRecordings,
} from "./recording.ts";

const neutralProject = "/home/admin/release";

interface NodeList {
  readonly items: readonly { readonly metadata: { readonly name: string; readonly creationTimestamp: string } }[];
}

const liveHosts = (): string[] => Object.keys({ ...labHostsSoFar(), ...(hasAddedNodes() && workerHosts) });

async function collectIdentities(): Promise<Record<string, RecordedIdentity>> {
  const members = await memberIdsByHost("master-0");
  const { items } = await requestLabApi<NodeList>("GET", "/api/v1/nodes");
  const identities: Record<string, RecordedIdentity> = {};
  for (const host of liveHosts()) {
    const created = items.find(({ metadata }) => metadata.name === qualifiedName(host))?.metadata.creationTimestamp;
    identities[qualifiedName(host)] = {
      machine: (await runScriptOn(host, "cat /etc/machine-id")).output.trim(),
      member: members.get(host),
      node: created === undefined ? undefined : Date.parse(created) / 1000,
    };
  }
  return identities;
}

async function collectJournals(): Promise<Record<string, string[]>> {
  const journals: Record<string, string[]> = {};
  for (const host of liveHosts()) {
    const ran = await runScriptOn(host, "journalctl --quiet -t openshift-masters -o cat --no-pager");
    assertSucceeded(ran);
    journals[qualifiedName(host)] = ran.output.split("\n").filter(Boolean);
  }
  return journals;
}

async function collectRecording(stack: TestStack): Promise<Recording> {
  const read = (path: string): string => readFileSync(path, "utf8");
  return {
    state: read(join(workFolder, "state-released/.pulumi/stacks/openshift-masters/released.json")),
    config: read(stack.config),
    transcript: read(transcriptPathIn(stackFiles.archive)),
    journals: await collectJournals(),
    inventory: read(stackFiles.inventory),
    identities: await collectIdentities(),
  };
}

async function recordStory(story: OperationStory, stack: TestStack): Promise<ReleaseRecordings> {
  const recordings: ReleaseRecordings = {};
  for (const [operation, step] of operationsOf(story))
    await withProgress(operation, async () => {
      await prepareOnLab[operation](stack);
      await stack.killedBy(`${step}:after:kill-engine`);
      recordings[`${operation} killed`] = await collectRecording(stack);
      assertSucceeded(await stack.up());
      recordings[`${operation} finished`] = await collectRecording(stack);
    });
  return recordings;
}

/** The hosts share this machine's kernel and hardware, which would show in the manifests and in the snapshot's Nodes. */
async function hideThisMachine(masters: readonly string[]): Promise<void> {
  const snapshotCount = 20;
  const fakeUname = String.raw`printf '#!/bin/sh\necho lab\n' | install /dev/stdin /usr/local/bin/uname`;
  for (const host of masters) {
    assertSucceeded(await runScriptOn(host, `echo ETCD_SNAPSHOT_COUNT=${snapshotCount} >>/etc/etcd/etcd.conf`));
    await restartEtcd(host);
    assertSucceeded(await runScriptOn(host, `systemctl stop origin-node && ${fakeUname}`));
    const status = { nodeInfo: null, capacity: null, allocatable: null };
    await requestLabApi("PATCH", `/api/v1/nodes/${qualifiedName(host)}/status`, { status });
  }
  // Earlier versions of the Nodes remain in etcd's log until its next snapshot, and in its file until a defragmentation.
  for (let n = 0; n <= snapshotCount; n += 1) assertSucceeded(await labEtcdctl("master-0", "del none"));
  const { output } = await labEtcdctl("master-0", "get none -w json");
  assertSucceeded(await labEtcdctl("master-0", `compact --physical ${/"revision":(\d+)/.exec(output)?.[1] ?? ""}`));
  for (const host of masters) assertSucceeded(await labEtcdctl(host, "defrag"));
}

async function recordBackup(stack: TestStack, file: string): Promise<void> {
  const masters = Object.keys(stack.hosts).filter(isMasterName);
  await hideThisMachine(masters);
  // A backup would follow this link to one of Debian's files.
  for (const host of masters) assertSucceeded(await runScriptOn(host, "rm /etc/localtime && touch /etc/localtime"));
  // Only one set is kept, so the set of the first `up` is deleted.
  rmSync(stackFiles.archive, { recursive: true });
  assertSucceeded(await stack.own("backup"));
  execFileSync("tar", ["-czf", file, "-C", stackFiles.archive, ...masters.map(qualifiedName)]);
}

/**
 * Starts this script again in namespaces where the folders and the machine have neutral names. The names cannot be
 * replaced afterwards, because that would break the audit record's seals.
 */
function rerunWithNeutralNames(project: string): number {
  // The folders are opened first, because the new /home may hide them.
  const script = `exec 3<"$1" 4<"$2"
    hostname workstation
    mount -t tmpfs -o mode=755 none /home
    mount --mkdir --no-canonicalize --bind /proc/self/fd/3 "$3"
    mount --mkdir --no-canonicalize --bind /proc/self/fd/4 "$4"
    unset SUDO_USER SSH_CONNECTION
    cd "$3"
    exec node_modules/.bin/node tools/run.mjs tests/states/record.ts "$4" 3<&- 4<&-`;
  const folders = [dirname(workFolder), project, dirname(recordedFolder), neutralProject];
  return (
    spawnSync("unshare", ["--mount", "--uts", "sh", "-ec", script, "sh", ...folders], { stdio: "inherit" }).status ?? 1
  );
}

await main(async () => {
  if (process.argv[2] === undefined) throw new Failed("usage: tests/states/record.ts <folder with a release>");
  const project = resolve(process.argv[2]);
  if (project !== neutralProject) {
    await buildLab("3.2.32");
    // The mounts of a running lab cannot be removed from another namespace.
    await useLab(removeHosts);
    return rerunWithNeutralNames(project);
  }
  const commit = execFileSync("git", ["rev-parse", "--short=8", "HEAD"], { cwd: project, encoding: "utf8" }).trim();
  try {
    for (const story of operationStories) {
      const recorded = readRecordings(commit);
      if (operationsOf(story).every(([operation]) => `${operation} finished` in recorded)) continue;
      const more = await withAdoptedLab(story, { name: "released", project }, (stack) => recordStory(story, stack));
      writeRecordings(commit, { ...recorded, ...more });
    }
    const backup = recordedBackupOf(commit);
    if (!existsSync(backup))
      await withAdoptedLab({ masters: 3 }, { name: "released", project }, (stack) => recordBackup(stack, backup));
  } finally {
    await removeLab();
  }
  return 0;
});
