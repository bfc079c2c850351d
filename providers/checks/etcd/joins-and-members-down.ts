/** Checks whether an etcd member can rejoin, and reports the members that are acknowledged as down. */
import { hostJoinRefusals, memberJoinRefusals } from "../../actions/etcd/join-refusals.ts";
import { etcdPod, masterPaths } from "../../cluster/paths.ts";
import { membersDown, rejoiningMasters, staysAs } from "../../engine/model/change-hosts.ts";
import type { PreflightCheck } from "../../engine/model/check-result.ts";
import { matchingMembers, stayingEtcd } from "../../engine/model/members.ts";
import type { World } from "../../engine/model/world.ts";
import { isReachable } from "../../formats/facts.ts";
import { escapeAsOneLine } from "../../formats/text/quote.ts";
import { Refusal } from "../../formats/text/refusal.ts";

export const checkEtcdRejoins: PreflightCheck = (world, change) => {
  const members = stayingEtcd(world, change)?.etcd.members;
  if (rejoiningMasters(change).length === 0 || members === undefined) return {};
  const memberOf = (host: string) => matchingMembers(host, change, members)[0];
  const hostsToJoin = rejoiningMasters(change).filter((host) => memberOf(host) === undefined);
  const hosts = rejoiningMasters(change).flatMap((host) => [...hostJoinRefusals(host, world, change)]);
  // Other checks report problems with the remaining members.
  const memberRefusals = hostsToJoin
    .slice(0, 1)
    .flatMap((host) => memberJoinRefusals(host, world, change))
    .filter(({ about }) => !staysAs(about, change, "etcd"));
  return {
    refusals: [...hosts, ...memberRefusals],
    transient: rejoiningMasters(change)
      .filter((host) => memberOf(host)?.started === true)
      .flatMap((host) => refuseUnhealthyRejoin(host, world)),
  };
};

/** Refuses a rejoined etcd member that is not healthy. This may be temporary, while the member catches up. */
function refuseUnhealthyRejoin(host: string, { hosts }: World): Refusal[] {
  const facts = hosts[host];
  if (!isReachable(facts) || facts.etcd?.healthy === true || !facts.pods.includes(etcdPod.manifest)) return [];
  const explanation = {
    summary: `${host} has rejoined etcd, but its member is not healthy.`,
    details: `The health check failed: ${facts.etcd?.detail ?? facts.etcdOutput}`,
    fix: `Repair etcd on ${host}. To remove the member again instead, add \`etcd: false\` to the entry of ${host} in \`openshift-masters:masters\`.`,
  };
  return [new Refusal("join-unfinished", explanation, { about: host, remedies: ["repair-etcd", "leave-etcd"] })];
}

export const checkMembersDown: PreflightCheck = ({ hosts }, change) => ({
  notes: membersDown(change).map((name) => {
    const facts = hosts[name];
    const reason = isReachable(facts)
      ? (facts.etcd?.detail ?? facts.etcdOutput)
      : escapeAsOneLine(facts?.unreachable ?? "");
    return `The etcd member on ${name} is down, as you acknowledged. It counts as failed for the quorum. ${masterPaths.etcdFolder} on that host is not backed up or edited until the member recovers. The health check failed: ${reason}`;
  }),
});
