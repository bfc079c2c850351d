/** Finds the egress IPs that are lost when a Node is deleted. The SDN drops traffic from an IP that no Node hosts. */
import { listFirstFive } from "../../actions/drain/dry-run.ts";
import {
  type EgressFacts,
  type EgressProject,
  type HostEgress,
  type HostSubnet,
  patchSubnetArgs,
} from "../../cluster/api/egress.ts";
import { ocCommand } from "../../cluster/commands.ts";
import { leavesAs } from "../../engine/model/change-hosts.ts";
import type { Dependent, Dependents, Loss } from "../../engine/model/dependent.ts";
import { nodeNameOf, nodesBeingRemoved } from "../../engine/model/identity.ts";
import { type Change, type World, observedNodes } from "../../engine/model/world.ts";
import { commonPrefixLength } from "../../formats/addresses.ts";

export function findEgressProjects(name: string, world: World, change: Change): Partial<Dependents> {
  const { egress } = world;
  if (egress === undefined || !leavesAs(name, change, "node")) return {};
  const risk = `egress-lost:${name}`;
  if ("unknown" in egress) {
    const loss: Loss = {
      code: "egress-query-failed",
      risk,
      remedy: "Make sure that `oc get hostsubnets,netnamespaces` works on the masters, then try again.",
    };
    return {
      unchecked: [
        {
          text: `Could not check whether ${name} hosts egress IPs, which would stop working. Cause: ${egress.unknown}`,
          loss,
        },
      ],
    };
  }
  const ownSubnet = egress.subnets.find((subnet) => subnet.name === nodeNameOf(name, change));
  if (ownSubnet === undefined) return {};
  const remaining = remainingSubnets(egress, world, change);
  const projects = egress.projects.filter(({ egressIPs }) => egressIPs.some((ip) => ownSubnet.egressIPs.includes(ip)));
  const ipsOf = ({ egressIPs }: EgressProject): string[] => egressIPs.filter((ip) => ownSubnet.egressIPs.includes(ip));
  const describeIps = (egressProjects: readonly EgressProject[]): string =>
    listFirstFive(egressProjects.map((project) => `${ipsOf(project).join(", ")} (project ${project.name})`));
  const lostProjects = projects.filter((project) => !remaining.some((subnet) => canTakeOverEgress(subnet, project)));
  const keptProjects = projects.filter((project) => !lostProjects.includes(project));
  const dependents: Dependent[] = [];
  if (lostProjects.length > 0) {
    const leavingNodes = nodesBeingRemoved(change);
    const sources = egress.subnets.filter((subnet) => leavingNodes.has(subnet.name) && subnet.egressIPs.length > 0);
    const target = chooseTargets(sources, remaining).get(ownSubnet);
    const { release, take } = egressMoveCommands(ownSubnet, [...new Set(lostProjects.flatMap(ipsOf))], target);
    const targetText = "another node in the same subnet";
    const placeholderHint = target
      ? ""
      : " Replace OTHER-NODE with the name of the node that you choose. If OTHER-NODE already has egress IPs, include those IPs in its `egressIPs` list.";
    dependents.push({
      relation: `hosts the egress IP ${describeIps(lostProjects)}. Without that IP, the project's outgoing traffic is dropped`,
      loss: {
        code: "egress-lost",
        risk,
        remedy: `Move the egress IP to ${targetText}. Run \`${release}\`, then \`${take}\`.${placeholderHint}`,
      },
      manualStep: `After the Node ${name} is deleted, assign its egress IPs to ${targetText} with \`${take}\`.${placeholderHint}`,
    });
  }
  if (keptProjects.length > 0)
    dependents.push({
      relation: `hosts the egress IP ${describeIps(keptProjects)}, but a remaining node will take over that traffic`,
    });
  return { found: dependents };
}

function remainingSubnets({ subnets }: EgressFacts, world: World, change: Change): HostSubnet[] {
  const subnetsByName = new Map(subnets.map((subnet) => [subnet.name, subnet]));
  return observedNodes(world)
    .filter(({ name, ready }) => ready && !leavesAs(name, change, "node"))
    .toSorted((a, b) => Number(a.master === true) - Number(b.master === true))
    .flatMap(({ name, called = name }) => subnetsByName.get(called) ?? []);
}

/** OpenShift 3.11 assigns an egress IP automatically (by `egressCIDRs`) only if the project has just that one IP. */
const canTakeOverEgress = ({ egressIPs, egressCIDRs }: HostSubnet, project: EgressProject): boolean =>
  project.egressIPs.some(
    (ip) =>
      egressIPs.includes(ip) || (project.egressIPs.length === 1 && egressCIDRs.some((cidr) => isInCidr(ip, cidr))),
  );

/** Handles only IPv4, because the SDN of OpenShift 3.11 does not support IPv6. */
function isInCidr(ip: string, cidr: string): boolean {
  const [network = "", bits = "32"] = cidr.split("/");
  return (commonPrefixLength(ip, network) ?? -1) >= Number(bits);
}

/**
 * Picks a Node to take over the egress IPs of each leaving Node. No target is used twice, because a patch replaces its
 * whole list. A Node's IPs are assigned either automatically or manually, so the target must use the same mode.
 */
function chooseTargets(sources: readonly HostSubnet[], remaining: readonly HostSubnet[]): Map<HostSubnet, HostSubnet> {
  const unusedSubnets = new Set(remaining.toSorted((a, b) => b.egressIPs.length - a.egressIPs.length));
  const targets = new Map<HostSubnet, HostSubnet>();
  for (const source of sources) {
    const hasSameMode = ({ egressIPs, egressCIDRs }: HostSubnet): boolean =>
      source.egressCIDRs.length > 0 ? egressCIDRs.length > 0 || egressIPs.length === 0 : egressCIDRs.length === 0;
    const target = [...unusedSubnets].find(
      (subnet) => hasSameMode(subnet) && isInCidr(subnet.hostIP, `${source.hostIP}/24`),
    );
    if (target === undefined) continue;
    targets.set(source, target);
    unusedSubnets.delete(target);
  }
  return targets;
}

function egressMoveCommands(
  source: HostSubnet,
  ips: readonly string[],
  target: HostSubnet | undefined,
): { release: string; take: string } {
  const patchCommand = (node: string, fields: Partial<HostEgress>): string => ocCommand(patchSubnetArgs(node, fields));
  const { name = "OTHER-NODE", egressIPs = [], egressCIDRs = [] } = target ?? {};
  return source.egressCIDRs.length > 0
    ? {
        release: patchCommand(source.name, { egressCIDRs: [], egressIPs: [] }),
        take: patchCommand(name, { egressCIDRs: [...new Set([...egressCIDRs, ...source.egressCIDRs])] }),
      }
    : {
        release: patchCommand(source.name, { egressIPs: source.egressIPs.filter((ip) => !ips.includes(ip)) }),
        take: patchCommand(name, { egressIPs: [...egressIPs, ...ips] }),
      };
}
