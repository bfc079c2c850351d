/** A leaving leader is stopped before its member is removed. If another member fails then, etcd can lose its quorum. */
import { enableManifestCommand, unitCommand } from "../../cluster/commands.ts";
import { newPodComment } from "../../cluster/master/restart-annotation.ts";
import { type EtcdFolders, etcdFoldersOf } from "../../cluster/etcd/folders.ts";
import {
  type MasterFacts,
  canStartEtcd,
  etcdConfReader,
  hasEtcdManifest,
  runsEtcd,
} from "../../cluster/master/facts.ts";
import { etcdPod, etcdUnit, masterPaths } from "../../cluster/paths.ts";
import { allEtcdHosts, identityOf } from "../../engine/model/identity.ts";
import { matchingMembers, reachableEtcdHosts } from "../../engine/model/members.ts";
import { configuredPeers, isCutOff } from "../../engine/model/recovered-cluster.ts";
import type { Step } from "../../engine/model/step.ts";
import type { Change, World } from "../../engine/model/world.ts";
import { isAddressOf } from "../../formats/addresses.ts";
import { filterKeys, mapValues } from "../../formats/collections.ts";
import { hostOfUrl } from "../../formats/etcd/conf.ts";
import { hasAnswered, isReachable } from "../../formats/facts.ts";
import { type Explanation, verbatim } from "../../formats/text/explained-error.ts";
import { cliCommand, manualPathInProject, pulumiCli } from "../../formats/text/own-command.ts";
import { escapeControls, truncatedList } from "../../formats/text/quote.ts";
import { Refusal } from "../../formats/text/refusal.ts";

declare module "../../engine/model/step.ts" {
  interface Steps {
    /** Starts a stopped member with its own data. Unlike `join-member`, it needs no quorum and never adds a member. */
    "start-member": { readonly isService: boolean; readonly folders: EtcdFolders };
  }
}

export const startEtcdServiceCommand = unitCommand("enable --now", etcdUnit);

export function startEtcdCommand(facts: MasterFacts): string {
  if (facts.isEtcdPodMoved) return `mv -n ${masterPaths.podsStopped}/*.yaml ${masterPaths.pods}/`;
  return hasEtcdManifest(facts) ? enableManifestCommand(etcdPod.manifest) : startEtcdServiceCommand;
}

const missing = `${etcdPod.manifest} is missing from ${masterPaths.pods}`;

/** A master that has the etcd package has an unused service. Enabling that beside the pod would run etcd twice. */
export const lostManifestAdvice = (facts: MasterFacts): string | undefined =>
  facts.files.masterConfig !== undefined && etcdConfReader(facts) === "systemd"
    ? `${missing}. If etcd ran as a static pod there, put that file back. Only if it ran as a service, run \`${startEtcdServiceCommand}\`.`
    : undefined;

export function startEtcdAdvice(name: string, facts: MasterFacts): string {
  const lost = lostManifestAdvice(facts);
  if (lost !== undefined) return `If ${name} is still a member, start its etcd: ${lost}`;
  if (!canStartEtcd(facts)) return `If ${name} is still a member, put its manifests back: ${missing}.`;
  return `If ${name} is still a member, start its etcd${facts.isEtcdPodMoved ? ` (${missing})` : ""}: \`${startEtcdCommand(facts)}\`.`;
}

export const startMemberStep = (host: string, facts: MasterFacts): Step => ({
  do: "start-member",
  host,
  isService: !hasEtcdManifest(facts),
  folders: etcdFoldersOf(facts),
  title: "start the etcd member that an earlier run stopped, and wait until it is healthy",
  commands: [...(hasEtcdManifest(facts) ? [newPodComment(etcdPod.manifest)] : []), startEtcdCommand(facts)],
});

/** A member without a quorum still returns its list, but only until its liveness probe restarts it. */
export const memberLists = (world: World, change: Change) =>
  Object.values(reachableEtcdHosts(world, change)).flatMap(({ etcd }) => (etcd ? [etcd.members] : []));

/** Finds the hosts whose etcd is disabled and has its data, and whose member does not appear to be removed. */
export function stoppedMembers(world: World, change: Change): Record<string, MasterFacts> {
  const [hosts, lists] = [reachableEtcdHosts(world, change), memberLists(world, change)];
  return filterKeys(hosts, (name, facts) => {
    if (runsEtcd(facts) || !facts.etcdData || !canStartEtcd(facts)) return false;
    return lists.length > 0
      ? lists.every((list) => matchingMembers(name, change, list).some(({ started }) => started))
      : initialPeerUrls(world, change).some((url) => isUrlOf(name, url, change));
  });
}

const isUrlOf = (name: string, url: string, change: Change): boolean =>
  isAddressOf(identityOf(name, change), hostOfUrl(url));

/** Returns the peers in the running members' etcd.conf. A member is deleted there right after its removal. */
const initialPeerUrls = (world: World, change: Change): string[] =>
  Object.values(reachableEtcdHosts(world, change))
    .filter(runsEtcd)
    .flatMap(configuredPeers)
    .map(({ url }) => url);

/** Without the state, a host whose entry was deleted is not queried. Only the other members name it. */
function undeclaredPeers(world: World, change: Change): string[] {
  const [list] = memberLists(world, change);
  const urls = list?.flatMap(({ peerURLs }) => peerURLs.slice(0, 1)) ?? initialPeerUrls(world, change);
  const declared = Object.keys(allEtcdHosts(change));
  return [...new Set(urls.filter((url) => !declared.some((name) => isUrlOf(name, url, change))))];
}

/** Refuses because etcd is down. @param lastResort the fix if no stopped member could bring the quorum back */
export function etcdDownRefusal(
  world: World,
  change: Change,
  problem: Pick<Explanation, "summary" | "details"> = {
    summary: "Could not read the etcd member list from any remaining host.",
  },
  lastResort = "Check that etcd is running and healthy on the remaining etcd hosts.",
): Refusal {
  const commands = Object.entries(mapValues(stoppedMembers(world, change), startEtcdCommand));
  const peers = escapeControls(truncatedList(undeclaredPeers(world, change), 3));
  // A machine that was given up may have older data than the cluster.
  const isGone = (name: string) => isCutOff(name, world) || change.settings.acknowledge.includes(`host-gone:${name}`);
  const silent = filterKeys(world.hosts, (name, facts) => !isReachable(facts) && !hasAnswered(facts) && !isGone(name));
  const off = Object.keys(allEtcdHosts(change)).filter((name) => name in silent);
  const first = off.length === 0 ? "" : `First start the machines that do not answer: ${off.join(", ")}.`;
  if (commands.length === 0 && peers === "") return new Refusal("etcd-down", { ...problem, fix: [first, lastResort] });
  const fix = [
    first,
    commands.length > 0
      ? `etcd is disabled on ${commands.map(([host]) => host).join(", ")}. Starting it may bring the quorum back without any loss of data.`
      : `The members also list ${peers}, which is not in the stack configuration. Check whether etcd is stopped there.`,
    `If an unfinished retirement stopped that member, \`${pulumiCli("up")}\` plans to start it again, provided that this is known to help.`,
    ...commands.flatMap(([host, command]) => [`To start the member yourself, run this on ${host}:`, verbatim(command)]),
    `If the quorum cannot be brought back, run \`${cliCommand("recover")}\`.`,
    `See ${manualPathInProject("docs/stopped-run.md#etcd-lost-its-quorum")}.`,
  ];
  const remedies = commands.map(([host, command]) => ({ do: "run", host, command }) as const);
  return new Refusal("etcd-down", { ...problem, fix }, { remedies: [...remedies, { do: "manual" }] });
}
