/** The reasons to refuse adding a master to etcd. A new member counts toward the quorum even before it has started. */
import { type MasterFacts, hasEtcdManifest } from "../../cluster/master/facts.ts";
import { masterPaths } from "../../cluster/paths.ts";
import { observedMembers, stayingEtcd } from "../../engine/model/members.ts";
import type { Change, World } from "../../engine/model/world.ts";
import { ifReachable } from "../../formats/facts.ts";
import type { RefusalCode } from "../../formats/text/refusal-codes.ts";
import { Refusal, undefinedIfRefused } from "../../formats/text/refusal.ts";
import { refuseExpiringCerts } from "./health.ts";

const secondMemberRisk = "second-member";

/** Refuses to add a member to etcd unless every existing member is healthy and has no alarms. */
export function memberJoinRefusals(host: string, world: World, change: Change): Refusal[] {
  const view = stayingEtcd(world, change);
  const members = view && undefinedIfRefused(() => observedMembers(world, change, view.etcd));
  if (members === undefined) return [new Refusal("etcd-down", "no host that stays could say who the etcd members are")];
  const healthRefusals = members
    .filter(({ started, healthy, alarms }) => !started || !healthy || alarms.length > 0)
    .map(({ name, id }) => {
      const text = `${host} joins etcd only while every member is healthy, and ${name} (${id}) is not: repair it first, or put \`etcd: false\` into the line of ${host}`;
      return new Refusal("join-unsafe", text, { about: name });
    });
  if (members.length > 1 || change.settings.acknowledge.includes(secondMemberRisk)) return healthRefusals;
  const text = `${host} would be the second member of etcd, which writes nothing from the moment that it is added until it runs, and needs a restore if it never does: acknowledge \`${secondMemberRisk}\` to accept that`;
  return [...healthRefusals, new Refusal(secondMemberRisk, text, { risks: [secondMemberRisk] })];
}

/** Finds problems that would prevent the host's etcd from starting, or the other members from connecting to it. */
export function* hostJoinRefusals(host: string, world: World, change: Change): Generator<Refusal> {
  const facts = ifReachable<MasterFacts>(world.hosts[host]);
  if (facts === undefined) return;
  const refusal = (code: RefusalCode, reason: string): Refusal =>
    new Refusal(code, `${host} cannot join etcd: ${reason}`, { about: host });
  const remedy =
    "put `etcd: false` into its line, or let openshift-ansible add its member (playbooks/openshift-etcd/scaleup.yml)";
  if (!hasEtcdManifest(facts))
    yield refusal("join-no-manifest", `etcd.yaml is not in ${masterPaths.disabled}; ${remedy}`);
  if (facts.nodeService?.active === false)
    yield refusal(
      "node-service-stopped",
      `its node service would not start the pod; \`systemctl start ${facts.nodeService.unit}\``,
    );
  const clusterCas = ifReachable(world.hosts[stayingEtcd(world, change)?.host ?? ""])?.trust.etcd ?? [];
  if (clusterCas.length > 0 && !facts.trust.etcd.some((hash) => clusterCas.includes(hash)))
    yield refusal(
      "join-wrong-ca",
      `its ${masterPaths.etcdCa} is not that of the members, so its certificates are of another authority; ${remedy}`,
    );
  yield* refuseExpiringCerts(host, facts);
}
