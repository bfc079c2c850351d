/** What the record of the last `recover` means for later runs. */
import { etcdConfReader, runsEtcd, type MasterFacts } from "../../cluster/master/facts.ts";
import { apiPod } from "../../cluster/paths.ts";
import { isAddressOf } from "../../formats/addresses.ts";
import { filterKeys } from "../../formats/collections.ts";
import { hostAndPort, parseInitialCluster, type InitialMember } from "../../formats/etcd/conf.ts";
import { ifReachable, isReachable } from "../../formats/facts.ts";
import { clientUrls } from "../../formats/master-config.ts";
import type { RecoveryRecord } from "../../formats/recovery-record.ts";
import { undefinedIfRefused } from "../../formats/text/refusal.ts";
import type { World } from "./world.ts";

type ObservedHosts = Pick<World, "hosts">;

export const lastRecovery = ({ hosts }: ObservedHosts): RecoveryRecord | undefined =>
  Object.values(hosts)
    .flatMap((facts) => ifReachable(facts)?.recovery ?? [])
    .toSorted((a, b) => b.sequence - a.sequence)[0];

export function unfinishedRecovery(world: ObservedHosts): RecoveryRecord | undefined {
  const record = lastRecovery(world);
  return record?.phase === "finished" ? undefined : record;
}

const urlsOfApi = ({ pods, readiness, files }: MasterFacts): string[] =>
  pods.includes(apiPod.manifest) || readiness.ready
    ? (undefinedIfRefused(() => clientUrls(files.masterConfig?.text ?? "")) ?? [])
    : [];

export const configuredPeers = (facts: MasterFacts): InitialMember[] =>
  undefinedIfRefused(() => parseInitialCluster(facts.files.etcdConf?.text ?? "", etcdConfReader(facts))) ?? [];

/** The files still list the members while etcd does not answer. */
const memberUrlsOn = (facts: MasterFacts): string[] => [
  ...(facts.etcd?.members ?? []).flatMap(({ peerURLs }) => peerURLs),
  ...(runsEtcd(facts) ? configuredPeers(facts).map(({ url }) => url) : []),
  ...urlsOfApi(facts),
];

const isListedIn = (urls: readonly string[], name: string, address: string): boolean =>
  urls.some((url) => isAddressOf({ name, addresses: [address] }, hostAndPort(url)?.host ?? ""));

const factsExcept = ({ hosts }: ObservedHosts, excluded: object): MasterFacts[] =>
  Object.entries(hosts).flatMap(([name, facts]) => (isReachable(facts) && !Object.hasOwn(excluded, name) ? facts : []));

/** Returns the lost hosts that have not joined etcd since. A host that has joined is trusted to list the others. */
function outsidersOf(world: ObservedHosts, lost = lastRecovery(world)?.lost ?? {}): RecoveryRecord["lost"] {
  const count = Object.keys(lost).length;
  const urls = count === 0 ? [] : factsExcept(world, lost).flatMap(memberUrlsOn);
  const { gone = [] } = unfinishedRecovery(world)?.request ?? {};
  const rest = filterKeys(lost, (name, { address }) => gone.includes(name) || !isListedIn(urls, name, address));
  return Object.keys(rest).length === count ? rest : outsidersOf(world, rest);
}

/** Finds the hosts that a recovery cut off, and that now run etcd with its old data, or an API server that may use it. */
export function revivedHosts(world: ObservedHosts): string[] {
  const { lost = {} } = lastRecovery(world) ?? {};
  const outsiders = outsidersOf(world);
  const members = factsExcept(world, lost).flatMap(({ etcd }) => (etcd?.healthy ? etcd.members : []));
  return Object.entries(lost).flatMap(([name, { since }]) => {
    const facts = ifReachable(world.hosts[name]);
    if (facts === undefined) return [];
    const { memberId } = facts.etcd?.status ?? {};
    if (memberId !== undefined && members.length > 0) return members.some(({ id }) => id === memberId) ? [] : name;
    const hasOldApi =
      facts.configChanged <= since &&
      Object.entries(outsiders).some(([other, { address }]) => isListedIn(urlsOfApi(facts), other, address));
    return name in outsiders && ((facts.etcdData && runsEtcd(facts)) || hasOldApi) ? name : [];
  });
}

/** True if a recovery has cut this host off, and it has not been put back into service since. */
export const isCutOff = (name: string, world: ObservedHosts): boolean =>
  Object.hasOwn(outsidersOf(world), name) && ifReachable(world.hosts[name])?.readiness.ready !== true;
