/**
 * Usage: `node tools/run.mjs tests/states/record.ts <folder>`. Runs every operation on the lab with the release that is
 * checked out and installed in that folder, and saves the resulting states. Stories that are already recorded are
 * skipped.
 */
import { execFileSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { hostname } from "node:os";
import { join, resolve } from "node:path";
import { buildLab } from "../../lab/build.ts";
import { requestLabApi } from "../../lab/cluster-api.ts";
import { qualifiedName, workFolder, workerHosts } from "../../lab/cluster.ts";
import { removeLab } from "../../lab/lab.ts";
import { hasAddedNodes } from "../../lab/nodes.ts";
import { labHostsSoFar, stackFiles } from "../../lab/stack.ts";
import { transcriptPathIn } from "../../providers/remote/record/transcript.ts";
import { Failed } from "../../tools/command.ts";
import { main, withProgress } from "../../tools/progress.ts";
import { type TestStack, assertSucceeded, memberIdsByHost, runScriptOn } from "../lab/stack.ts";
import { prepareOnLab, withAdoptedLab } from "./on-lab.ts";
import {
  type OperationStory,
  type RecordedIdentity,
  type Recording,
  type ReleaseRecordings,
  operationStories,
  operationsOf,
  readRecordings,
  recordedFolder,
  writeRecordings,
} from "./recording.ts";

interface NodeList {
  readonly items: readonly { readonly metadata: { readonly name: string; readonly creationTimestamp: string } }[];
}

async function collectIdentities(): Promise<Record<string, RecordedIdentity>> {
  const members = await memberIdsByHost("master-0");
  const { items } = await requestLabApi<NodeList>("GET", "/api/v1/nodes");
  const identities: Record<string, RecordedIdentity> = {};
  for (const host of Object.keys({ ...labHostsSoFar(), ...(hasAddedNodes() && workerHosts) })) {
    const created = items.find(({ metadata }) => metadata.name === qualifiedName(host))?.metadata.creationTimestamp;
    identities[qualifiedName(host)] = {
      machine: (await runScriptOn(host, "cat /etc/machine-id")).output.trim(),
      member: members.get(host),
      node: created === undefined ? undefined : Date.parse(created) / 1000,
    };
  }
  return identities;
}

async function collectRecording(stack: TestStack, project: string): Promise<Recording> {
  const read = (path: string): string =>
    readFileSync(path, "utf8")
      .replaceAll(workFolder, recordedFolder)
      .replaceAll(project, join(recordedFolder, ".."))
      .replaceAll(`"machine":${JSON.stringify(hostname())}`, '"machine":"workstation"');
  return {
    state: read(join(workFolder, "state-released/.pulumi/stacks/openshift-masters/released.json")),
    config: read(stack.config),
    transcript: read(transcriptPathIn(stackFiles.archive)),
    inventory: read(stackFiles.inventory),
    identities: await collectIdentities(),
  };
}

async function recordStory(story: OperationStory, stack: TestStack, project: string): Promise<ReleaseRecordings> {
  const recordings: ReleaseRecordings = {};
  for (const [operation, step] of operationsOf(story))
    await withProgress(operation, async () => {
      await prepareOnLab[operation](stack);
      await stack.killedBy(`${step}:after:kill-engine`);
      recordings[`${operation} killed`] = await collectRecording(stack, project);
      assertSucceeded(await stack.up());
      recordings[`${operation} finished`] = await collectRecording(stack, project);
    });
  return recordings;
}

await main(async () => {
  if (process.argv[2] === undefined) throw new Failed("usage: tests/states/record.ts <folder with a release>");
  const project = resolve(process.argv[2]);
  const commit = execFileSync("git", ["rev-parse", "--short=8", "HEAD"], { cwd: project, encoding: "utf8" }).trim();
  await buildLab("3.2.32");
  try {
    for (const story of operationStories) {
      const recorded = readRecordings(commit);
      if (operationsOf(story).every(([operation]) => `${operation} finished` in recorded)) continue;
      const more = await withAdoptedLab(story, { name: "released", project }, (stack) =>
        recordStory(story, stack, project),
      );
      writeRecordings(commit, { ...recorded, ...more });
    }
  } finally {
    await removeLab();
  }
  return 0;
});
