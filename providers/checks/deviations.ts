/** Records how a host differed from a freshly installed one when its retirement began, and reports what an undo keeps. */
import { uncordonCommand } from "../cluster/commands.ts";
import { etcdConfReader } from "../cluster/master/facts.ts";
import { apiPod, controllersPod, masterPaths } from "../cluster/paths.ts";
import { closeFinishedOperations } from "../engine/ledger/finished-operations.ts";
import {
  type Deviations,
  type Ledger,
  isReturn,
  isUnfinished,
  omitUndefined,
  updateOperations,
} from "../engine/ledger/ledger.ts";
import { allWithRole } from "../engine/model/change-hosts.ts";
import { deviationsOf, etcdGroupList, keepsControllersOff, poolsList } from "../engine/model/deviations.ts";
import { identityOf, nodeNameOf } from "../engine/model/identity.ts";
import { isInInventoryGroup } from "../engine/model/inventory.ts";
import { hasMember } from "../engine/model/members.ts";
import { identityAtBalancer } from "../engine/model/pools.ts";
import { isCutOff } from "../engine/model/recovered-cluster.ts";
import { type Change, type World, observedNode } from "../engine/model/world.ts";
import { isAddressOf } from "../formats/addresses.ts";
import { groupBy } from "../formats/collections.ts";
import { hostAndPort, parseInitialCluster } from "../formats/etcd/conf.ts";
import { type FileFacts, ifReachable, isReachable } from "../formats/facts.ts";
import { dropEndpoint } from "../formats/flanneld.ts";
import { hostServerEntries } from "../formats/haproxy/edit.ts";
import { parseHostsEntries } from "../formats/hosts-file.ts";
import { dropMasterFromConfig, dropNoProxy } from "../formats/master-config.ts";
import { quote, truncatedList } from "../formats/text/quote.ts";
import { undefinedIfRefused } from "../formats/text/refusal.ts";
import { entryOwnerFinder } from "./hosts-file/verdicts.ts";

/** A list of masters or of etcd members, from which a retirement removes its host. */
interface ObservedList {
  readonly list: string;
  readonly host: string;
  readonly role: "master" | "etcd";
  readonly has: (name: string) => boolean | undefined;
}

function* readableLists(world: World, change: Change): Generator<ObservedList> {
  const identity = (name: string) => identityOf(name, change);
  const ownerOf = entryOwnerFinder(world, change);
  for (const host of Object.keys(change.hosts)) {
    const inFile = (
      file: FileFacts | undefined,
      role: ObservedList["role"],
      find: (text: string, name: string) => readonly unknown[],
    ): ObservedList[] =>
      file ? [{ list: file.path, host, role, has: (name) => find(file.text, name).length > 0 }] : [];
    const facts = ifReachable(world.hosts[host]);
    const {
      masterConfig,
      masterEnv,
      etcdConf,
      flanneld = ifReachable(world.nodes[host])?.flanneldFile,
    } = facts?.files ?? {};
    yield* inFile(masterConfig, "etcd", (text, name) => dropMasterFromConfig(text, identity(name), 1).dropped);
    yield* inFile(masterEnv, "master", (text, name) => dropNoProxy(text, identity(name)).dropped);
    yield* inFile(flanneld, "etcd", (text, name) => dropEndpoint(text, identity(name)).dropped);
    yield* inFile(etcdConf, "etcd", (text, name) =>
      parseInitialCluster(text, facts && etcdConfReader(facts)).filter(
        (member) => member.name === name || isAddressOf(identity(name), hostAndPort(member.url)?.host ?? ""),
      ),
    );
    yield* inFile(ifReachable(world.hostsCleanup?.files[host])?.file, "master", (text, name) =>
      parseHostsEntries(text).filter((entry) => ownerOf(entry) === name),
    );
  }
  for (const [host, facts] of Object.entries(world.balancers)) {
    if (!isReachable(facts)) continue;
    const has = (name: string) => hostServerEntries(facts.config, identityAtBalancer(facts, name, change)).length > 0;
    yield { list: poolsList, host, role: "master", has };
  }
  const has = (name: string) => isInInventoryGroup(identity(name), "etcd", world);
  yield { list: etcdGroupList, host: "", role: "etcd", has };
}

/** Finds the lists that lack the master, and the hosts that its own lists lack. */
function findGaps(master: string, oldLedger: Ledger, world: World, change: Change): Deviations["gaps"] {
  // An unfinished operation or a recovery explains why its host is not listed.
  const isSettled = (name: string) =>
    !Object.values(oldLedger.hosts[name]?.operations ?? {}).some(isUnfinished) && !isCutOff(name, world);
  const expectedNames = {
    master: Object.keys(allWithRole(change, "master")),
    etcd: Object.keys(allWithRole(change, "etcd")).filter((name) => hasMember(name, world, change)),
  };
  const gaps = [...readableLists(world, change)].flatMap(({ list, host, role, has }) => {
    // A member that joins needs the complete list.
    if (host === master && list === masterPaths.etcdConf) return [];
    const lacks = (name: string): boolean => undefinedIfRefused(() => has(name)) === false;
    const names = expectedNames[role].filter((name) => [name, host].includes(master) && lacks(name) && isSettled(name));
    // A file that lists none of the hosts, such as a master.env without a proxy, has no gap.
    return names.length === 0 || expectedNames[role].every(lacks) ? [] : names.map((name) => ({ list, host, name }));
  });
  return gaps.length > 0 ? gaps : undefined;
}

/** Adds the deviations to each new retirement. What an earlier run may have changed is never observed again. */
export function withDeviations(ledger: Ledger, storedLedger: Ledger, world: World, change: Change): Ledger {
  const oldLedger = closeFinishedOperations(storedLedger, world, change);
  return updateOperations(ledger, ({ name, role, operation }) => {
    const record = oldLedger.hosts[name];
    const last = record?.operations?.[role];
    if (operation.kind !== "retirement" && operation.kind !== "node retirement") return undefined;
    // A host that the state does not know was found half retired.
    if (!record || last?.id === operation.id) return undefined;
    if (last?.kind === "node retirement") return { deviations: last.deviations };
    const node = observedNode(name, world);
    const earlier = last?.kind === "retirement" || (isReturn(last) && isUnfinished(last)) ? last : undefined;
    if (earlier && node?.returned !== (earlier.left ?? "0")) return { deviations: earlier.deviations };
    const facts = ifReachable(world.hosts[name]);
    // A declared master needs its Node and its API server. If it was taken out of service, it is restored in full.
    const isInService = role === "master" && node !== undefined && facts?.pods.includes(apiPod.manifest) !== false;
    const { pods, nodeService } = (isInService ? facts : undefined) ?? {};
    const deviations = omitUndefined<Deviations>({
      cordoned: node?.unschedulable === true || undefined,
      controllersOff: pods?.includes(controllersPod.manifest) === false || undefined,
      nodeServiceDisabled: (nodeService?.active === true && !nodeService.enabled) || undefined,
      // An undo restores the lists after the Node, so they may still be incomplete.
      gaps: earlier || !isInService ? earlier?.deviations?.gaps : findGaps(name, oldLedger, world, change),
    });
    return { deviations: Object.keys(deviations).length > 0 ? deviations : undefined };
  });
}

const asBefore = "as before its retirement";

/** Reports what the remaining steps on a returning master leave as it was. */
export function* keptStateNotes(name: string, world: World, change: Change): Generator<string> {
  const { cordoned, nodeServiceDisabled } = deviationsOf(name, change);
  const service = ifReachable(world.hosts[name])?.nodeService;
  if (cordoned)
    yield `${name} stays cordoned, ${asBefore}. To schedule pods on it, run \`${uncordonCommand(nodeNameOf(name, change))}\` afterwards.`;
  if (keepsControllersOff(name, world, change))
    yield `The controllers stay disabled on ${name}, ${asBefore}. To start them, move ${controllersPod.manifest} to ${masterPaths.pods} afterwards.`;
  if (nodeServiceDisabled && service?.enabled === false)
    yield `${service.unit} will not start at boot on ${name}, ${asBefore}. To change that, run \`systemctl enable ${quote(service.unit)}\` on the host.`;
}

/** Reports the lists to which a returning master is not added. */
export function keptGapNotes(name: string, change: Change): string[] {
  const gaps = (deviationsOf(name, change).gaps ?? []).filter(
    (gap) => gap.name === name && (gap.list === etcdGroupList || change.hosts[gap.host]?.keeps !== undefined),
  );
  return [...groupBy(gaps, ({ list }) => list)].map(([list, group]) => {
    const hosts = group.map(({ host }) => host);
    const subject = { [poolsList]: "haproxy", [etcdGroupList]: "The inventory's [etcd] group" }[list] ?? list;
    const where = list === etcdGroupList ? "" : ` on ${truncatedList(hosts, 5)}`;
    return `${subject} will not list ${name}${where}, ${asBefore}. If that is not intended, add it manually afterwards.`;
  });
}
