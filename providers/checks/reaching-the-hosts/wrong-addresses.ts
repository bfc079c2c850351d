/** Refuses addresses that point to the wrong host. Other refusals are then hidden, because their advice would do harm. */
import type { ClusterFacts } from "../../cluster/api/facts.ts";
import { hasHostName } from "../../cluster/host/facts.ts";
import {
  allWithRole,
  leavingHosts,
  loginsOf,
  stayingAs,
  stayingHosts,
  staysAs,
} from "../../engine/model/change-hosts.ts";
import type { PreflightCheck } from "../../engine/model/check-result.ts";
import { possibleNodes } from "../../engine/model/host-names.ts";
import { nodeNameOf } from "../../engine/model/identity.ts";
import type { Change, World } from "../../engine/model/world.ts";
import { canonicalAddress } from "../../formats/addresses.ts";
import { type HostAddresses, isReachable } from "../../formats/facts.ts";
import { addressesOf } from "../../formats/roles.ts";
import { verbatim } from "../../formats/text/explained-error.ts";
import { pulumiCli } from "../../formats/text/own-command.ts";
import { escapeControls } from "../../formats/text/quote.ts";
import { Refusal } from "../../formats/text/refusal.ts";

const isSameAddress = (a: string, b: string): boolean => canonicalAddress(a) === canonicalAddress(b);

const nodeAddressOf = ({ nodes }: ClusterFacts, name: string): string =>
  nodes.find((node) => node.name === name)?.address ?? "";

/** Refuses an address at which another declared host or Node answers, because steps would run on the wrong host. */
export function refuseMixedUpAddresses({ hosts, cluster }: World, change: Change): Refusal[] {
  const { settings } = change;
  const nodes = new Set(isReachable(cluster) ? cluster.nodes.map(({ name }) => name) : []);
  const hostNames = Object.keys({ ...stayingHosts(change), ...leavingHosts(change), ...settings.loadBalancers });
  return Object.entries(allWithRole(change, "master", "etcd")).flatMap(([name, address]) => {
    const facts = hosts[name];
    if (!isReachable(facts)) return [];
    const hasName = (otherHost: string): boolean => hasHostName(facts.identity, otherHost);
    if ([name, nodeNameOf(name, change)].some(hasName)) return [];
    // Compare with Node names only if the host's own Node is known. Otherwise its own Node could be taken for another.
    const otherHost = [...hostNames, ...(nodes.has(name) ? nodes : [])].find(
      (candidate) => candidate !== name && hasName(candidate),
    );
    if (otherHost === undefined) return [];
    const sshAddress = loginsOf(change)[name]?.sshAddress ?? address;
    return new Refusal(
      "addresses-mixed-up",
      {
        summary: `The address of ${name} leads to a different host.`,
        details: `The host at ${sshAddress} reports that it is ${escapeControls(otherHost)}, so the addresses of the two hosts seem to be mixed up.`,
        fix: `Correct \`address\` or \`sshAddress\` in the entry of ${name} in the stack configuration.`,
      },
      { about: name },
    );
  });
}

/** If several Nodes match a host and none has its name, it is not safe to drain or delete any of them. */
export const refuseAmbiguousNodes = (world: World, change: Change): Refusal[] =>
  Object.keys(allWithRole(change, "master")).flatMap((name) => {
    const nodes = possibleNodes(world, change, name);
    if (nodes.length < 2) return [];
    const candidates = nodes.map(
      (node) => `${escapeControls(node.name)} (${node.address ?? "no address"}, ${node.ready ? "Ready" : "NotReady"})`,
    );
    return new Refusal(
      "node-ambiguous",
      {
        summary: `${name} matches ${nodes.length} Nodes, so its own Node cannot be identified.`,
        details: ["These Nodes match:", ...candidates.map((candidate) => `- ${candidate}`)],
        fix: "Delete the Nodes whose machines no longer exist, with `oc delete node`. Alternatively, use the name of the correct Node as the master's name in `openshift-masters:masters`.",
      },
      { about: name },
    );
  });

/** Refuses a declared address that belongs to another Node, and a leaving host whose Node name was never stored. */
export function refuseWrongAddresses({ cluster }: World, change: Change, before: HostAddresses = {}): Refusal[] {
  if (!isReachable(cluster)) return [];

  const nameRefusals = Object.entries(addressesOf(leavingHosts(change))).flatMap(([name, address]) => {
    const node = cluster.nodes.find((each) => each.address !== undefined && isSameAddress(each.address, address));
    const isKnown =
      node === undefined || !(name in before) || cluster.nodes.some((candidate) => candidate.name === name);
    if (isKnown || staysAs(node.name, change, "master", "node")) return [];
    return new Refusal(
      "node-name-unknown",
      {
        summary: `${name} cannot be retired yet, because its Node name is not recorded.`,
        details: `The cluster has no Node called ${name}. The host's address, ${address}, belongs to Node ${escapeControls(node.name)}, but no earlier run has confirmed that this Node is the same host.`,
        fix: `Put the entry of ${name} back in the stack configuration and run \`${pulumiCli("up")}\`, which records the Node name. Then delete the entry again.`,
      },
      { about: name, remedies: ["undo-edit"] },
    );
  });
  const addressRefusals = Object.entries(allWithRole(change, "master", "node")).flatMap(([name, declared]) => {
    const nodeAddress = nodeAddressOf(cluster, name);
    if (nodeAddress === "" || isSameAddress(nodeAddress, declared)) return [];
    const otherHost = cluster.nodes.find(
      ({ name: nodeName, address = "" }) => nodeName !== name && isSameAddress(address, declared),
    );
    if (otherHost === undefined) return [];
    return new Refusal(
      "address-of-other-host",
      {
        summary: `The configured address of ${name} belongs to ${otherHost.name}.`,
        details: `The stack configuration has ${declared} for ${name}. In the cluster, ${name} has the address ${nodeAddress}.`,
        fix: `Set \`address\` to ${nodeAddress} in the entry of ${name}.`,
      },
      { about: name },
    );
  });
  return [...addressRefusals, ...nameRefusals];
}

/** Refuses a master whose API is not at the declared address. The user may have declared its SSH address by mistake. */
export function refuseUnknownAddresses({ cluster }: World, change: Change): Refusal[] {
  if (!isReachable(cluster)) return [];
  const { nodes, endpoints } = cluster;
  const isEndpoint = (address: string): boolean =>
    endpoints.addresses.some((endpoint) => isSameAddress(endpoint, address));
  return Object.entries(stayingAs(change, "master")).flatMap(([name, declared]) => {
    const nodeAddress =
      nodes.find((node) => node.name === name)?.addresses?.find(isEndpoint) ?? nodeAddressOf(cluster, name);
    const isKnown =
      isEndpoint(declared) || nodes.some((node) => node.name !== name && isSameAddress(node.address ?? "", declared));
    if (isKnown || !isEndpoint(nodeAddress)) return [];
    return new Refusal(
      "address-unknown",
      {
        summary: `The configured address of ${name} is not its address in the cluster.`,
        details: `The stack configuration has ${declared}, but the cluster knows ${name} as ${nodeAddress}.`,
        fix: [
          `If ${declared} is only used for SSH, change the entry in \`openshift-masters:masters\` to:`,
          verbatim(`${name}: { address: ${nodeAddress}, sshAddress: ${declared} }`),
          `Otherwise, correct the address to ${nodeAddress}. Do that too if you have given ${name} a new address.`,
        ],
      },
      { about: name, remedies: [{ do: "declare", host: name, list: "masters", address: nodeAddress }] },
    );
  });
}

export const checkReusedAddresses: PreflightCheck = (_world, { hosts }) => ({
  left: Object.entries(hosts).flatMap(([name, { reusedAddresses = [] }]) =>
    reusedAddresses.map(
      (address) =>
        `Another machine now has ${address}, the address of ${name}. The address is only removed from the lists of masters and etcd members, and from entries that are named after ${name}. Review any other haproxy server lines, inventory entries and NO_PROXY lists that have it.`,
    ),
  ),
});
