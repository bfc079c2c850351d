/** Derives the change from a resource's new and old inputs. */
import { removalPlansFor } from "../chain.ts";
import { rememberedHostNames } from "../change/host-names.ts";
import { ownLogInOf, rememberedLogIns } from "../change/log-ins.ts";
import { membersInInputs, withoutEmpty } from "../change/member-inputs.ts";
import { nodesInInputs, withNamesOfNodes } from "../change/nodes.ts";
import { returnsInInputs } from "../change/returns.ts";
import type { Change } from "../change/world.ts";
import { filterKeys, mapValues } from "../collections.ts";
import type { HostAddresses } from "../openshift/host/facts.ts";
import { addressesOf, allWithRole, asMasters, asNodes, withoutEtcdRole } from "../openshift/host/roles.ts";
import { type Settings, declaredHosts } from "../settings.ts";
import type { Inputs, ResourceKind } from "./resource-definition.ts";

/** `https://192.168.55.8:2380`, `192.168.55.8:8443`, `192.168.55.8` → `192.168.55.8`. */
export const addressOfInput = (value: string): string =>
  /^(?:https?:\/\/)?(?:\[([^\]]+)\]|([^:[\]]+|[0-9a-f:]+))(?::\d+)?$/i.exec(value)?.slice(1).find(Boolean) ?? value;

export const textMapIn = (value: unknown): Record<string, string> =>
  typeof value === "object" && value !== null ? (value as Record<string, string>) : {};
export const textListIn = (value: unknown): string[] => (Array.isArray(value) ? value.map(String) : []);
export const addressesOfInput = (value: unknown): Record<string, string> => mapValues(textMapIn(value), addressOfInput);
export const withoutHosts = (hosts: HostAddresses, gone: HostAddresses): Record<string, string> =>
  filterKeys(hosts, (name) => !(name in gone));

/** Hosts whose retirement may be unfinished. States of the first releases only list all that ever left. */
export const begunRetirements = (olds: Inputs): Record<string, string> => textMapIn(olds["begun"] ?? olds["retired"]);

/** Hosts of the old list that the new list lacks. */
export const undeclaredSince = (
  kind: Pick<ResourceKind, "list">,
  olds: Inputs,
  declared: HostAddresses,
): Record<string, string> => withoutHosts(addressesOfInput(olds[kind.list]), declared);

/** The change that these inputs ask for. @param leaving the masters that leave */
export function changeFromInputs(
  kind: Pick<ResourceKind, "list">,
  settings: Settings,
  news: Inputs,
  olds: Inputs = {},
  leaving: HostAddresses = undeclaredSince(kind, olds, addressesOfInput(news[kind.list])),
): Change {
  const declared = addressesOfInput(news[kind.list]);
  const remembered = { ...rememberedLogIns(olds["logIns"]), ...rememberedLogIns(news["logIns"]) };
  const members = membersInInputs(news);
  const reached = { ...declared, ...addressesOf(settings.etcd.hosts) };
  const logIns = mapValues(
    { ...addressesOf(members.leaves), ...leaving, ...reached },
    (_address, name) => ownLogInOf(settings, name) ?? (name in reached ? undefined : remembered[name]),
  );
  const retired = withoutHosts({ ...textMapIn(olds["retired"]), ...textMapIn(news["retired"]), ...leaving }, declared);
  const { returning } = returnsInInputs(news);
  const { nodesOut, leavingNodes } = nodesInInputs(news);
  const nodes = filterKeys(nodesOut, (name) => leavingNodes.includes(name));
  const hosts = {
    stays: filterKeys(
      withoutEtcdRole(declaredHosts(settings, declared), members.joins),
      (name) => !(name in returning),
    ),
    ...(Object.keys(returning).length > 0 && { returns: returning }),
    leaves: { ...members.leaves, ...asMasters(leaving) },
    ...(members.joins.length > 0 && { joins: members.joins }),
    ...(members.adopts.length > 0 && { adopts: members.adopts }),
    ...(Object.keys(members.out).length > 0 && { membersOut: members.out }),
    ...(Object.keys(nodesOut).length > 0 && { nodesOut }),
    ...(leavingNodes.length > 0 && { leavingNodes: asNodes(addressesOf(nodes)) }),
  };
  // names of one that left may be another host's by now
  const called = onlyForHosts(
    { ...rememberedHostNames(olds["called"]), ...rememberedHostNames(news["called"]) },
    { ...allWithRole(hosts, "master", "etcd"), ...returning },
  );
  return {
    ...hosts,
    retired,
    settings,
    removals: removalPlansFor(settings),
    called: withNamesOfNodes(called, hosts),
    logIns: { ...mapValues(nodes, ({ logIn }) => logIn), ...logIns },
  };
}

const onlyForHosts = <T>(all: Readonly<Record<string, T>>, hosts: object): Record<string, T> =>
  filterKeys(all, (name) => name in hosts);

/** What else a state keeps of the hosts that left: how they were called, and how they were reached. */
export function rememberedOfHosts({ retired, membersOut, called = {}, logIns = {} }: Change, olds: Inputs): Inputs {
  const left = { ...retired, ...membersOut };
  return withoutEmpty({
    called: { ...onlyForHosts(rememberedHostNames(olds["called"]), left), ...called },
    logIns: { ...onlyForHosts(rememberedLogIns(olds["logIns"]), left), ...logIns },
  });
}

/** A resource's name in messages: its type, followed by the name of its load balancer if it has one. */
export const resourceLabel = ({ type }: Pick<ResourceKind, "type">, { loadBalancer }: Inputs): string =>
  typeof loadBalancer === "string" ? `${type} ${loadBalancer}` : type;
