/** Carries out the steps that only a recovery has. */
import { keepSets } from "../../backup/store/marks.ts";
import {
  decryptionOptionsFor,
  openArchive,
  streamFromAsync,
  type DecryptionOptions,
} from "../../backup/store/open-archive.ts";
import { groupLinesByKey } from "../../cluster/archive/script.ts";
import { etcdLogsCommand, masterLogsCommand, unitCommand } from "../../cluster/commands.ts";
import { parentsOfMemberFolders } from "../../cluster/etcd/folders.ts";
import { summarizeOutput } from "../../cluster/host/sections.ts";
import type { MemberFacts } from "../../cluster/master/facts.ts";
import { firstStartScript, lateFlannelCommands } from "../../cluster/master/first-start.ts";
import { imagesOf } from "../../cluster/master/pod-mounts.ts";
import { etcdPod, etcdUnit, masterPaths, unitLinksFolder } from "../../cluster/paths.ts";
import {
  buildMemberScript,
  buildSeconds,
  replaceDataScript,
  uploadScript,
} from "../../cluster/recovery/data-scripts.ts";
import {
  awaitStopScript,
  firstWriteScript,
  renewKubeconfigScript,
  restartKubeletScript,
  startJoiningServiceScript,
  stopPodsSeconds,
  writeRecordScript,
} from "../../cluster/recovery/host-scripts.ts";
import { copyingPodManifest, copyProgramsScript, copyProgramsSeconds } from "../../cluster/recovery/programs.ts";
import type { StepActions, StepContext } from "../../engine/lifecycle/session.ts";
import { pollUntilDone, remoteHostOf } from "../../engine/lifecycle/step-context.ts";
import { stayingAs } from "../../engine/model/change-hosts.ts";
import { identityOf } from "../../engine/model/identity.ts";
import { matchingMembers } from "../../engine/model/members.ts";
import { writeNeeds } from "../../engine/model/need.ts";
import type { Step, Steps } from "../../engine/model/step.ts";
import { mayBeSameHost } from "../../formats/addresses.ts";
import { filterKeys, mapValues } from "../../formats/collections.ts";
import { ifReachable, isReachable } from "../../formats/facts.ts";
import type { RecoveryRecord } from "../../formats/recovery-record.ts";
import { ExplainedError } from "../../formats/text/explained-error.ts";
import { cliCommand } from "../../formats/text/own-command.ts";
import { Refusal } from "../../formats/text/refusal.ts";
import { sha256Hex } from "../../formats/text/sha256.ts";
import { failedOn } from "../../remote/host/errors.ts";
import type { ScriptRunner } from "../../remote/host/host.ts";
import { runConcurrently } from "../../remote/machine/concurrently.ts";
import { queryVerificationFacts } from "../collect-cluster.ts";
import { awaitStartedMember } from "../etcd/apply-start-stop.ts";
import { queryMember } from "../etcd/apply-view.ts";
import { memberAddedText, requestMemberChange } from "../etcd/apply.ts";
import { moveManifestBack, moveManifestScript } from "../static-pods/apply.ts";
import { probePorts } from "./collect.ts";
import { replacedDataSuffix } from "./copies.ts";
import { nodesReadySeconds } from "./plan.ts";
import { uncheckedFenceRefusal } from "./survey.ts";

/** Returns the record to write. The last one gets the new ids, which a later `up` then accepts. */
export async function completedRecord(
  { session, change }: StepContext,
  record: RecoveryRecord,
): Promise<RecoveryRecord> {
  if (record.phase !== "finished") return record;
  const statuses = mapValues(await session.hosts(stayingAs(change, "etcd")), (facts, name) => {
    const etcd = ifReachable(facts)?.etcd;
    if (etcd?.healthy === true && etcd.members.length === record.members.length) return etcd.status;
    throw new ExplainedError({
      summary: `${name} is not a healthy member of the recovered cluster.`,
      details: isReachable(facts) ? (etcd?.detail ?? facts.etcdOutput) : facts.unreachable,
      fix: `Repair etcd on ${name}, or add \`--leave-out ${name}\`.`,
    });
  });
  const memberIds = mapValues(statuses, ({ memberId }) => memberId);
  return { ...record, memberIds, clusterId: Object.values(statuses)[0]?.clusterId };
}

async function recordRecovery(context: StepContext, { record, hosts }: Step<"record-recovery">): Promise<void> {
  const { session } = context;
  const { source } = record.request;
  if (record.phase === "begun")
    await keepSets(session.archive, record.id, [session.set, ...("set" in source ? [source.set] : [])]);
  const completed = await completedRecord(context, record);
  await runConcurrently(hosts, hosts.length, (host) => writeRecord(context, { host, record: completed }));
}

async function writeRecord(context: StepContext, { host, record }: { host: string; record: RecoveryRecord }) {
  const stdin = `${JSON.stringify(record, null, 2)}\n`;
  const options = { what: `writing ${masterPaths.recovery}`, deadline: 60, stdin };
  await remoteHostOf(context, host).run(writeRecordScript(Buffer.byteLength(stdin)), options);
}

export async function checkFence(context: StepContext, { observers, ports }: Step<"check-fence">): Promise<void> {
  context.session.forget();
  for (const [observer, result] of Object.entries(await probePorts(context, observers, Object.values(ports).flat()))) {
    if ("unknown" in result) throw uncheckedFenceRefusal(observer, result.unknown);
    const [name] = Object.keys(filterKeys(ports, (_name, own) => own.some((port) => result.open.includes(port))));
    if (name !== undefined)
      throw new Refusal("gone-host-answers", {
        summary: `${name} is running again, and may have newer data.`,
        details: `${observer} gets an answer from ${result.open.join(", ")}.`,
        fix: `Wipe no machine. Run \`${cliCommand("recover")}\` without options, which shows what each one has.`,
      });
  }
}

async function copyPrograms(context: StepContext, { host, manifests }: Step<"copy-programs">): Promise<void> {
  const stdin = copyingPodManifest(manifests, context.session.run);
  if (stdin === undefined)
    throw new Refusal("manifest-invalid", {
      summary: `${etcdPod.manifest} on ${host} is not the manifest of a pod with a container named etcd.`,
      fix: `Correct the file, or get it back with \`${cliCommand("restore")}\`.`,
    });
  const options = { what: "copying etcd out of its image", deadline: 2 * copyProgramsSeconds + 60, stdin };
  await remoteHostOf(context, host).run(
    copyProgramsScript(Buffer.byteLength(stdin), sha256Hex(imagesOf(manifests).join())),
    options,
  );
}

async function stopPods(context: StepContext, { host, manifests, ports }: Step<"stop-pods">): Promise<void> {
  const script = `${manifests.map(moveManifestScript).join(" && ")} || exit 1\n${awaitStopScript(ports)}`;
  await remoteHostOf(context, host).run(script, { what: "stopping the static pods", deadline: stopPodsSeconds + 30 });
}

/** What the user must know about the new data. */
export interface BuildResult {
  readonly revision: string;
  /** The number of log entries that the member did not know to be committed. */
  readonly discarded: number;
  readonly wasCompacted: boolean;
}

async function buildMember(
  host: ScriptRunner,
  build: Steps["build-member"],
  decryption: DecryptionOptions,
): Promise<BuildResult> {
  const { snapshot, v2 } = build.backup ?? {};
  for (const [name, file] of [["snapshot.db", snapshot] as const, ["v2.tar.gz", v2] as const]) {
    if (file === undefined) continue;
    const stdin = () => streamFromAsync(() => openArchive(file.archive, decryption));
    await host.run(uploadScript(build, name, file.sha256), {
      what: `uploading ${file.archive}`,
      deadline: buildSeconds,
      stdin,
    });
  }
  const what = "building the first etcd member";
  const { stdout } = await host.run(buildMemberScript(build, snapshot ? "snapshot" : "member"), {
    what,
    deadline: buildSeconds,
  });
  const fields = groupLinesByKey(stdout);
  const [revision = ""] = fields.get("revision") ?? [];
  if (!/^\d{1,19}$/.test(revision)) throw failedOn(host, what, "the script reported no revision");
  return { revision, discarded: Number(fields.get("discarded")?.[0] ?? 0), wasCompacted: fields.has("compacted") };
}

async function replaceData(context: StepContext, step: Step<"replace-data">): Promise<void> {
  const script = replaceDataScript(step, replacedDataSuffix(context.session.set, step.after), step.isFirst);
  await remoteHostOf(context, step.host).run(script, { what: "renaming etcd's data", deadline: buildSeconds });
}

/** `--force-new-cluster` keeps the source's peer URL, which a manual restore may have set to localhost. */
export function peerUrlRepair(view: MemberFacts | undefined, urls: readonly string[]): string[] | undefined {
  const first = view?.healthy ? view.members.find(({ id }) => id === view.status?.memberId) : undefined;
  const isWrong = first && first.peerURLs.toSorted().join() !== urls.toSorted().join();
  return isWrong ? ["update", first.id, `--peer-urls=${urls.join()}`] : undefined;
}

/**
 * If the first member is not healthy, a killed run may have added this one, and only its start brings the quorum back.
 * Starting it too early does no harm, because etcd.conf lets it only join.
 */
async function addMember(
  context: StepContext,
  { host, joining, through, throughUrls, isService }: Step<"add-member">,
): Promise<void> {
  const logs = etcdLogsCommand(isService);
  const fix = `Run \`${logs}\` on ${host}. If the member cannot start, add \`--leave-out ${host}\`.`;
  let [isAdded, isStarted] = [false, false];
  await pollUntilDone(context, { what: `the etcd member on ${host} is healthy`, fix }, 600, async () => {
    const { etcd: view } = isAdded ? {} : await queryMember(context, through);
    const repair = peerUrlRepair(view, throughUrls);
    if (repair) return { seen: await requestMemberChange(context, through, repair, "correcting the peer URL") };
    isAdded ||= matchingMembers(host, context.change, view?.members ?? []).length > 0;
    if (!isAdded && view?.healthy === true) {
      const args = ["add", joining.name, `--peer-urls=${joining.peerURLs.join()}`];
      const seen = await requestMemberChange(context, through, args, `adding ${host} to etcd`);
      if (!seen.includes(memberAddedText)) return { seen };
      isAdded = true;
    }
    if (!isStarted && isService)
      await remoteHostOf(context, host).run(startJoiningServiceScript, { what: `starting ${etcdUnit}`, deadline: 60 });
    else if (!isStarted) await moveManifestBack(context, host, etcdPod.manifest);
    isStarted = isAdded;
    const { etcd, seen } = await queryMember(context, host);
    return etcd?.healthy === true && isAdded ? { done: true } : { seen: etcd?.detail ?? seen };
  });
}

async function startFlannel(context: StepContext, { host, isMember }: Step<"start-flannel">): Promise<void> {
  const remote = remoteHostOf(context, host);
  await remote.run(firstStartScript(lateFlannelCommands), { what: "starting flanneld", deadline: 600 });
  if (isMember) await awaitStartedMember(context, host, false);
  await remote.run(unitCommand("enable", "flanneld"), { what: "enabling flanneld", deadline: 60 });
}

async function verifyWrite(context: StepContext, { host, id }: Step<"verify-write">): Promise<void> {
  const fix = `Run \`${masterLogsCommand("api")}\` on ${host} to find the cause.`;
  await pollUntilDone(context, { what: "the API accepts a write", fix }, 120, async () => {
    const options = { what: "creating an Event", deadline: 60, ok: "any" } as const;
    const { code, stdout, stderr } = await remoteHostOf(context, host).run(firstWriteScript(id), options);
    return code === 0 && stdout.includes('"resourceVersion"') ? { done: true } : { seen: summarizeOutput(stderr) };
  });
}

async function restartKubelet(context: StepContext, { host }: Step<"restart-kubelet">): Promise<void> {
  await remoteHostOf(context, host).run(restartKubeletScript, { what: "restarting the node service", deadline: 330 });
}

async function renewKubeconfig(context: StepContext, { host }: Step<"renew-kubeconfig">): Promise<void> {
  await remoteHostOf(context, host).run(renewKubeconfigScript, { what: "checking node.kubeconfig", deadline: 60 });
}

/** The masters whose Nodes are not Ready, each with the reason. */
export interface NodesResult {
  readonly notReady: Readonly<Record<string, string>>;
}

/** The restored data says Ready until the controllers miss the heartbeats, so only a new heartbeat counts. */
function awaitNodes(context: StepContext, { host, masters }: Step<"await-nodes">): Promise<NodesResult> {
  const [firstHeard, end] = [new Map<string, number>(), Date.now() + (nodesReadySeconds - 5) * 1000];
  return pollUntilDone(context, "the masters' Nodes are Ready", nodesReadySeconds, async () => {
    const { nodes, unknown } = await queryVerificationFacts(context, host);
    const notReady = mapValues(Object.fromEntries(masters.map((name) => [name, name])), (master) => {
      const { addresses } = identityOf(master, context.change);
      const node = nodes.find(({ name }) => [master, ...addresses].some((own) => mayBeSameHost(name, own)));
      if (node === undefined) return unknown[0] ?? "it has no Node";
      if (!firstHeard.has(master)) firstHeard.set(master, node.lastHeard);
      if (!node.ready) return node.message || "it is NotReady";
      return node.lastHeard === firstHeard.get(master) ? "it has sent no heartbeat" : undefined;
    });
    const seen = Object.entries(notReady).map((entry) => entry.join(": "));
    return seen.length === 0 || Date.now() > end ? { done: { notReady } } : { seen: seen.join("; ") };
  });
}

export const recoveryActions = {
  "copy-recovery": { apply: writeRecord, needs: ({ host }) => writeNeeds(host, masterPaths.recovery) },
  "check-fence": { apply: checkFence, changes: "nothing" },
  "await-nodes": { apply: awaitNodes, changes: "nothing" },
  "renew-kubeconfig": { apply: renewKubeconfig },
  "record-recovery": {
    apply: recordRecovery,
    needs: ({ hosts }) => hosts.flatMap((host) => writeNeeds(host, masterPaths.recovery)),
  },
  "copy-programs": {
    apply: copyPrograms,
    needs: ({ host }) => writeNeeds(host, masterPaths.etcdPrograms, masterPaths.pods),
  },
  "stop-pods": {
    apply: stopPods,
    needs: ({ host, manifests }) => manifests.map((manifest) => ({ is: "pod can stop", host, manifest })),
  },
  "build-member": {
    needs: ({ host, folders }) => writeNeeds(host, folders.data),
    apply: (context, step) =>
      buildMember(
        remoteHostOf(context, step.host),
        step,
        decryptionOptionsFor(context.change.settings.backup.identity),
      ),
  },
  "replace-data": {
    apply: replaceData,
    needs: ({ host, folders }) => writeNeeds(host, ...parentsOfMemberFolders(folders)),
  },
  "add-member": { apply: addMember, needs: ({ host }) => [{ is: "pod can start", host, manifest: etcdPod.manifest }] },
  "start-flannel": { apply: startFlannel, needs: ({ host }) => writeNeeds(host, unitLinksFolder) },
  "verify-write": { apply: verifyWrite },
  "restart-kubelet": { apply: restartKubelet },
} satisfies Partial<StepActions>;
