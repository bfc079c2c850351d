/** The reasons to refuse adding a master to etcd. A new member counts toward the quorum even before it has started. */
import type { ObservedMember } from "../../cluster/etcd/quorum.ts";
import { type MasterFacts, hasEtcdManifest } from "../../cluster/master/facts.ts";
import { masterPaths } from "../../cluster/paths.ts";
import { currentEtcdMembers, stayingEtcd } from "../../engine/model/members.ts";
import type { Change, World } from "../../engine/model/world.ts";
import { ifReachable } from "../../formats/facts.ts";
import type { Explanation } from "../../formats/text/explained-error.ts";
import type { RefusalCode } from "../../formats/text/refusal-codes.ts";
import { Refusal } from "../../formats/text/refusal.ts";
import { refuseExpiringCerts } from "./health.ts";
import { refuseOwnPeerUrl, refuseWrongPeerUrls } from "./peer-urls.ts";
import { etcdDownRefusal } from "./stopped-members.ts";

const secondMemberRisk = "second-member";
const stayOutAdvice = (host: string): string =>
  `Or, to keep ${host} out of etcd, set \`etcd: false\` in its entry in \`openshift-masters:masters\`.`;

function describeMemberFault({ started, healthy }: ObservedMember): string {
  if (!started) return "has not started";
  return healthy ? "has an active alarm" : "is unhealthy";
}

/** Refuses to add a member to etcd unless every existing member is healthy, has no alarms, and can be reached. */
export function memberJoinRefusals(host: string, world: World, change: Change): Refusal[] {
  const urlRefusals = [...refuseWrongPeerUrls(world, change), ...refuseOwnPeerUrl(host, world, change)];
  if (urlRefusals.length > 0) return urlRefusals;
  const members = currentEtcdMembers(world, change);
  if (members === undefined) return [etcdDownRefusal(world, change)];
  const remedies = ["repair-etcd", { do: "leave-etcd", hosts: [host] }] as const;
  const healthRefusals = members
    .filter(({ started, healthy, alarms }) => !started || !healthy || alarms.length > 0)
    .map((member) => {
      const { name, id } = member;
      const explanation = {
        summary: `${host} cannot join etcd while the member ${name} ${describeMemberFault(member)}.`,
        details: "All current members must be healthy and free of alarms before a member is added.",
        fix: [`Repair the etcd member ${name} (id ${id}).`, stayOutAdvice(host)],
      };
      return new Refusal("join-unsafe", explanation, { about: name, remedies });
    });
  if (members.length > 1 || change.settings.acknowledge.includes(secondMemberRisk)) return healthRefusals;
  const explanation = {
    summary: `Adding ${host} as the second etcd member interrupts all writes.`,
    details:
      "With two members, quorum needs both. etcd accepts no writes until the new member is running. If the new member never starts, you must recover etcd from the first member.",
    fix: `To continue anyway, acknowledge \`${secondMemberRisk}\`.`,
  };
  return [...healthRefusals, new Refusal(secondMemberRisk, explanation, { risks: [secondMemberRisk] })];
}

/** Finds problems that would prevent the host's etcd from starting, or the other members from connecting to it. */
export function* hostJoinRefusals(host: string, world: World, change: Change): Generator<Refusal> {
  const facts = ifReachable<MasterFacts>(world.hosts[host]);
  if (facts === undefined) return;
  const fix = [
    `Add ${host} to etcd with the openshift-ansible playbook playbooks/openshift-etcd/scaleup.yml.`,
    stayOutAdvice(host),
  ];
  const needsScaleUp = (code: RefusalCode, explanation: Explanation): Refusal =>
    new Refusal(code, { ...explanation, fix }, { about: host, remedies: [{ do: "manual" }, "leave-etcd"] });
  if (!hasEtcdManifest(facts))
    yield needsScaleUp("join-no-manifest", {
      summary: `${host} cannot join etcd, because it has no etcd pod manifest.`,
      details: `etcd.yaml is neither in ${masterPaths.pods} nor in ${masterPaths.disabled}, where this program keeps the manifests of stopped pods.`,
    });
  const clusterCas = ifReachable(world.hosts[stayingEtcd(world, change)?.host ?? ""])?.trust.etcd ?? [];
  if (clusterCas.length > 0 && !facts.trust.etcd.some((hash) => clusterCas.includes(hash)))
    yield needsScaleUp("join-wrong-ca", {
      summary: `${host} cannot join etcd, because it uses a different etcd CA.`,
      details: `${masterPaths.etcdCa} on ${host} differs from the same file on the current etcd members. The members would reject the certificates of ${host}.`,
    });
  yield* refuseExpiringCerts(host, facts);
}
