/** Plans what only a master on an empty machine needs: its files, its old member away, and nobody sent to it early. */
import { ifKnown, isReachable } from "../../../cluster/host/facts.ts";
import type { MasterArchive } from "../../../cluster/master/return-facts.ts";
import { masterPaths } from "../../../cluster/paths.ts";
import { sdnStateFiles } from "../../../cluster/sdn-files.ts";
import { withLeaving, withReturning, withStaying } from "../../../engine/model/change-edits.ts";
import { returningHosts, returningMasters, stayingHosts } from "../../../engine/model/change-hosts.ts";
import { identityOf } from "../../../engine/model/identity.ts";
import { stayingEtcd } from "../../../engine/model/members.ts";
import { afterReturn } from "../../../engine/model/returns.ts";
import type { Step } from "../../../engine/model/step.ts";
import type { Change, World } from "../../../engine/model/world.ts";
import type { HostIdentity } from "../../../formats/addresses.ts";
import { filterKeys, mapValues } from "../../../formats/collections.ts";
import { asMembers } from "../../../formats/roles.ts";
import { sh } from "../../../formats/text/quote.ts";
import { poolsToLeave } from "../../load-balancer-pool/plan-return.ts";
import { describeTakeOut } from "../../load-balancer-pool/plan.ts";

declare module "../../../engine/model/step.ts" {
  interface Steps {
    "restore-master": Pick<MasterArchive, "archive" | "paths">;
    "take-out": { readonly node: HostIdentity; readonly balancers: readonly string[] };
    /** `of`: the master whose machine took the member's data along. */
    "remove-lost-member": { readonly member: string; readonly of: string };
  }
}

/** The archive that is still to be put back there. */
export const archiveDue = (name: string, { forReturn }: World): MasterArchive | undefined =>
  ifKnown(forReturn?.archives?.[name]);

export function restoreSteps(host: string, world: World): Step[] {
  const due = archiveDue(host, world);
  if (due === undefined) return [];
  const { archive, paths, takenAt } = due;
  const excluded = sdnStateFiles.map((path) => sh`--exclude=${path.slice(1)}`).join(" ");
  return [
    {
      do: "restore-master",
      host,
      archive,
      paths,
      title: `put the master's files on the empty machine, from ${archive}, taken ${takenAt}; read back`,
      commands: [`tar -xpf - ${excluded} -C / ${sh`${paths.map((path) => path.slice(1))}`}`],
      notes: [
        `with owners, modes, links and SELinux labels; a file that is there is kept beside the new one, and the manifests go to ${masterPaths.disabled}`,
      ],
    },
  ];
}

export function takeOutSteps(host: string, world: World, change: Change): Step[] {
  const balancers = poolsToLeave(host, world, change);
  if (balancers.length === 0) return [];
  const title = `out of ${balancers.join(", ")} until its API is ready`;
  const commands = balancers.map((name) => `${name}: ${describeTakeOut(world, name, host, afterReturn(change))}`);
  return [{ do: "take-out", host, node: identityOf(host, change), balancers, title, commands }];
}

/** The old machine's member, while etcd lists it. */
export function lostMemberOf(name: string, world: World, change: Change): string | undefined {
  const lost = returningHosts(change)[name]?.lostMember;
  return stayingEtcd(world, change)?.etcd.members.find(({ id }) => id === lost)?.id;
}

/** The world once that member is removed. */
export function withoutLostMember(name: string, world: World, change: Change): World {
  const lost = lostMemberOf(name, world, change);
  if (lost === undefined) return world;
  const hosts = mapValues(world.hosts, (facts) =>
    isReachable(facts) && facts.etcd !== undefined
      ? { ...facts, etcd: { ...facts.etcd, members: facts.etcd.members.filter(({ id }) => id !== lost) } }
      : facts,
  );
  return { ...world, hosts };
}

/** The change in which that member leaves. A new one takes its place, so how many are left is no risk. */
export function losingMember(name: string, change: Change): Change {
  const acknowledge = [...change.settings.acknowledge, "below-three-masters", "even-members"];
  const leaves = asMembers(filterKeys(returningMasters(change), (other) => other === name));
  // a half-retired master that returns in the same run still has its member, which counts for the quorum
  const halfRetired = mapValues(returningHosts(change), ({ address, roles, wasOut }) =>
    wasOut ? undefined : { address, roles },
  );
  const others = withStaying(withReturning(change, {}), { ...stayingHosts(change), ...halfRetired });
  return withLeaving({ ...others, settings: { ...change.settings, acknowledge } }, leaves);
}

export function lostMemberSteps(of: string, world: World, change: Change): Step[] {
  const [member, host = ""] = [lostMemberOf(of, world, change), stayingEtcd(world, change)?.host];
  if (member === undefined) return [];
  const title = `remove etcd member ${member}, whose data went with the old machine of ${of}; judged anew right before`;
  return [{ do: "remove-lost-member", host, member, of, title, commands: [sh`etcdctl member remove ${member}`] }];
}
