/** A host that is another one than its name says: whatever else would be told of it is the other's, and its remedies would do harm. */
import { possibleNodes } from "../../change/host-names.ts";
import type { Change, World } from "../../change/world.ts";
import type { ClusterFacts } from "../../openshift/cluster/facts.ts";
import { canonicalAddress, mayBeSameHost } from "../../openshift/host/addresses.ts";
import { type HostAddresses, isReachable, typedEntries } from "../../openshift/host/facts.ts";
import { nodeNameOf } from "../../openshift/host/identity.ts";
import { addressesOf, allWithRole, hasRole, withRole } from "../../openshift/host/roles.ts";
import { escapeControls } from "../../text/quote.ts";
import { Refusal } from "../../text/refusal.ts";

const isSameAddress = (a: string, b: string): boolean => canonicalAddress(a) === canonicalAddress(b);

/** Where the cluster has a host; empty: nowhere. */
const nodeAddressOf = ({ nodes }: ClusterFacts, name: string): string =>
  nodes.find((node) => node.name === name)?.address ?? "";

/** Whoever answers calls itself as another host is declared, or as another Node: two addresses are mixed up, and each would be done what is meant for the other. */
export function refuseMixedUpAddresses({ hosts, cluster }: World, change: Change): Refusal[] {
  const { stays, leaves, settings } = change;
  const nodes = new Set(isReachable(cluster) ? cluster.nodes.map(({ name }) => name) : []);
  const all = Object.keys({ ...stays, ...leaves, ...settings.loadBalancers });
  return typedEntries(allWithRole(change, "master", "etcd")).flatMap(([name, address]) => {
    const facts = hosts[name];
    if (!isReachable(facts)) return [];
    const own = [facts.identity.hostname, facts.identity.fullName ?? ""].filter((one) => one !== "");
    const fits = (other: string): boolean => own.some((one) => mayBeSameHost(one, other));
    if ([name, nodeNameOf(name, change)].some(fits)) return [];
    // without a Node of its own name it may be any of them
    const other = [...all, ...(nodes.has(name) ? nodes : [])].find((one) => one !== name && fits(one));
    if (other === undefined) return [];
    const at = change.logIns?.[name]?.sshAddress ?? address;
    return [
      new Refusal(
        "addresses-mixed-up",
        `the host that answers for ${name} at ${at} is ${escapeControls(other)}, by what it calls itself: the addresses of both are mixed up; correct \`address\` or \`sshAddress\``,
        { about: name },
      ),
    ];
  });
}

/** Several Nodes fit a host, and none has its name: to drain or delete one of them would be a guess. */
export const refuseAmbiguousNodes = (world: World, change: Change): Refusal[] =>
  Object.keys(allWithRole(change, "master")).flatMap((name) => {
    const nodes = possibleNodes(world, change, name);
    if (nodes.length < 2) return [];
    const candidates = nodes.map(
      (node) => `${escapeControls(node.name)} (${node.address ?? "no address"}, ${node.ready ? "Ready" : "NotReady"})`,
    );
    return [
      new Refusal(
        "node-ambiguous",
        `${name} may be any of ${nodes.length} Nodes: ${candidates.join(", ")}; \`oc delete node\` those that no machine has any more, or declare the master by the name of its Node`,
        { about: name },
      ),
    ];
  });

/** The cluster has the name at another address, and somebody else at the declared one; or it has a host that leaves under a name that nobody learnt. */
export function refuseWrongAddresses({ cluster }: World, change: Change, before: HostAddresses = {}): Refusal[] {
  if (!isReachable(cluster)) return [];
  const { stays, leaves } = change;
  const unlearnt = typedEntries(addressesOf(leaves)).flatMap(([name, address]) => {
    const node = cluster.nodes.find((one) => one.address !== undefined && isSameAddress(one.address, address));
    const isKnown = node === undefined || !(name in before) || cluster.nodes.some((one) => one.name === name);
    return isKnown || hasRole(stays, node.name, "master", "node")
      ? []
      : [
          new Refusal(
            "node-name-unlearnt",
            `${name} leaves, and the cluster has its address, ${address}, under another name, ${escapeControls(node.name)}: put its line back and run \`pulumi up\`, which learns that name; then delete the line again`,
            { about: name },
          ),
        ];
  });
  const wrong = typedEntries(allWithRole(change, "master", "node")).flatMap(([name, declared]) => {
    const own = nodeAddressOf(cluster, name);
    if (own === "" || isSameAddress(own, declared)) return [];
    const other = cluster.nodes.find(({ name: one, address = "" }) => one !== name && isSameAddress(address, declared));
    if (other === undefined) return [];
    return [
      new Refusal(
        "address-of-another",
        `the address that is declared for ${name}, ${declared}, is that of ${other.name}: the cluster has ${name} at ${own}; correct the address`,
        { about: name },
      ),
    ];
  });
  return [...wrong, ...unlearnt];
}

/** Nobody has the declared address in the cluster, and the API of that master serves at another one: SSH's own network, or a slip. */
export function refuseUnknownAddresses({ cluster }: World, { stays }: Change): Refusal[] {
  if (!isReachable(cluster)) return [];
  const { nodes, endpoints } = cluster;
  const isServed = (address: string): boolean => endpoints.addresses.some((one) => isSameAddress(one, address));
  return typedEntries(withRole(stays, "master")).flatMap(([name, declared]) => {
    const own = nodeAddressOf(cluster, name);
    const isKnown = isServed(declared) || nodes.some(({ address = "" }) => isSameAddress(address, declared));
    return isKnown || !isServed(own)
      ? []
      : [
          new Refusal(
            "address-unknown",
            `the cluster has ${name} at ${own}, and ${declared} is declared: if only SSH uses that one, write \`${name}: { address: ${own}, sshAddress: ${declared} }\``,
            { about: name },
          ),
        ];
  });
}
