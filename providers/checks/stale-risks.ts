/** Finds the acknowledged risks that a change does not need, so that no line to paste carries them into the next one. */
import { isEmptyMachine } from "../cluster/master/facts.ts";
import * as hosts from "../engine/model/change-hosts.ts";
import type { KnownIdentities, Observation } from "../engine/model/world.ts";
import { ifReachable } from "../formats/facts.ts";
import { declaredHosts } from "../formats/settings.ts";
import { currentIdentities, describeIdChange } from "./host-identities.ts";
import { undeclaredHosts } from "./list-of-masters/undeclared/verdicts.ts";

/** @param identities the identities at the last `up`. Without them, a host that runs counts as unchanged. */
export function findStaleRisks({ world, change }: Observation, identities: KnownIdentities = {}): string[] {
  const undeclared = undeclaredHosts(world, change, hosts.stayingAs(change, "master", "etcd")).map(({ name }) => name);
  const leaving = [...Object.keys({ ...hosts.leavingHosts(change), ...hosts.leavingNodes(change) }), ...undeclared];
  const joining = [...Object.keys(hosts.returningHosts(change)), ...hosts.rejoiningMasters(change)];
  const members = Object.keys(hosts.stayingAs(change, "etcd")).length + hosts.membersDown(change).length;
  const fewest = leaving.length > 0 ? Math.min(members, hosts.stayingMasters(change).length) : Infinity;
  const mayDiffer = (what: "machine" | "member", name: string): boolean => {
    const [seen = {}, stored = {}] = [currentIdentities(world, change)[name], identities[name]];
    const isUnknown = seen.machine === undefined || isEmptyMachine(ifReachable(world.hosts[name]));
    const differs = isUnknown || describeIdChange({ name, what, seen, stored }) !== undefined;
    return joining.includes(name) || (name in hosts.stayingHosts(change) && differs);
  };
  const isNeeded = ([kind = "", name = ""]: readonly string[]): boolean =>
    ({
      "below-three-masters": fewest < 3,
      "one-master": fewest < 2,
      "even-members": leaving.length > 0 && (members % 2 === 0 || joining.length > 0),
      "second-member": members < 2 || (joining.length > 0 && members < 3),
      "authority-lost": leaving.some((host) => !ifReachable(world.hosts[host])),
      "member-down": hosts.membersDown(change).includes(name),
      "machine-changed": mayDiffer("machine", name),
      "member-changed": mayDiffer("member", name),
      resume: joining.includes(name),
    })[kind] ??
    // The first three may still be true of the site after any change, and the next two name no host.
    (/^(?:balancer-forgotten|lone-server|writes-lost)$/.test(kind) ||
      (/^(?:no-host-left|etcd-list)$/.test(kind) ? leaving.length > 0 : leaving.includes(name)));
  return change.settings.acknowledge.filter((risk) => !isNeeded(risk.split(":")));
}

/** Reports the stale risks of declared hosts. Those of a retired host may still tell `report` that it is gone. */
export const checkStaleRisks = (observed: Observation, identities: KnownIdentities): { notes: string[] } => ({
  notes: findStaleRisks(observed, identities).flatMap((risk) => {
    const [kind = "", name = ""] = risk.split(":");
    const isCertain = kind.endsWith("-changed") ? name in identities : name in declaredHosts(observed.change.settings);
    const note = `Remove \`${risk}\` from \`openshift-masters:acknowledge\`. It is not needed now, and a later run could use it without asking you.`;
    return isCertain || kind === "member-down" ? note : [];
  }),
});
