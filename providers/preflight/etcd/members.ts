/** The members of etcd must be those of the declared hosts, and those that stay must be healthy. */
import { canHaveEtcd } from "../../change/host-names.ts";
import { type PreflightCheck, hostNamesIn, orNothing, refusalsFrom } from "../../change/judgement.ts";
import { memberOfHost, membersFitting, stayingEtcd } from "../../change/members.ts";
import type { Change, World } from "../../change/world.ts";
import { snapshotEndpoint } from "../../etcd-snapshot/plan.ts";
import { type HostAddresses, isReachable } from "../../openshift/host/facts.ts";
import { masterPaths } from "../../openshift/host/paths.ts";
import { allWithRole, hasRole, isEtcdApart, withRole } from "../../openshift/host/roles.ts";
import { clientUrls } from "../../openshift/master/config.ts";
import type { MasterFacts } from "../../openshift/master/facts.ts";
import { escapeControls, firstOfList } from "../../text/quote.ts";
import { Refusal } from "../../text/refusal.ts";
import { orRetireInstead } from "../broken-hosts.ts";
import { membersToldOf } from "../list-of-masters/undeclared-masters.ts";
import { isApiDisabled } from "../list-of-masters/undeclared/begun-retirement.ts";

/** No staying master runs etcd, and no other host of etcd is declared: nothing else about etcd can be judged. */
export function refuseEtcdElsewhere(world: World, change: Change): Refusal[] {
  const facts = hostNamesIn(withRole(change.stays, "master")).map((name) => world.hosts[name]);
  if (isEtcdApart(change.stays) || facts.length === 0 || facts.some(canHaveEtcd)) return [];
  const leaving = hostNamesIn(change.leaves).filter(
    (name) => isReachable(world.hosts[name]) && canHaveEtcd(world.hosts[name]),
  );
  if (leaving.length > 0)
    return [
      new Refusal(
        "etcd-leaves-whole",
        `etcd runs on ${leaving.join(", ")} alone: let openshift-ansible add members on hosts that stay, run \`pulumi up\`, and retire then`,
      ),
    ];
  const urls = etcdUrlsOf(facts[0]);
  return [
    new Refusal(
      "etcd-undeclared",
      `no master runs a member of etcd${urls.length === 0 ? "" : `, and theirs is at ${escapeControls(firstOfList(urls, 7))}`}: declare its hosts in openshift-masters:etcd.hosts, as masters are declared (\`etcd-0.example.com: { address: … }\`)`,
    ),
  ];
}

const etcdUrlsOf = (facts: World["hosts"][string] | undefined): string[] =>
  (isReachable(facts) && orNothing(() => clientUrls(facts.files.masterConfig?.text ?? ""))) || [];

export const readinessInWords = ({ readiness: { asked, seen: errors } }: MasterFacts): string => `${asked}: ${errors}`;

/** What is wrong with the member of a host that stays. */
export function refuseIllMember(
  name: string,
  world: World,
  change: Change,
  before: HostAddresses | undefined,
): Refusal[] {
  const facts = world.hosts[name];
  if (!isReachable(facts)) return [];
  const { etcd, etcdSeen, files, readiness } = facts;
  const members = stayingEtcd(world, change)?.etcd.members;
  // other refusals cover an etcd that is down, and a member that never started
  const isReported = members === undefined || membersFitting(name, change, members).some(({ started }) => !started);
  const api =
    hasRole(change.stays, name, "master") && !readiness.ready
      ? `; its API is not ready either (${readinessInWords(facts)})`
      : "";
  const needed = hasRole(change.stays, name, "master")
    ? "every master that stays must run a healthy member"
    : "every host of etcd must run a healthy member";
  const apart =
    !isEtcdApart(change.stays) && etcd === undefined && files.etcdConf === undefined
      ? "; or, if etcd runs on hosts that are no masters too, declare those in openshift-masters:etcd.hosts"
      : "";
  return [
    ...(etcd?.healthy === true || isReported
      ? []
      : [
          new Refusal(
            "member-ill",
            `${etcd === undefined ? `etcd on ${name} cannot be asked (${etcdSeen})` : `the etcd member on ${name} is not healthy (${etcd.detail})`}${api}: ${needed}; repair it first${orRetireInstead(world, change, before)}${apart}`,
            { about: name },
          ),
        ]),
    ...(files.etcdConf === undefined
      ? [
          new Refusal(
            "etcd-conf-missing",
            `${name}: ${masterPaths.etcdConf} is not there: is this a ${hasRole(change.stays, name, "master") ? "master of OpenShift 3.11" : "host of etcd"}?`,
            { about: name },
          ),
        ]
      : []),
  ];
}

export const checkMembers: PreflightCheck = (world, change, before) => {
  const view = stayingEtcd(world, change);
  if (view === undefined) return { refusals: refuseSilentEtcd(world, change) };
  const hosts = allWithRole(change, "etcd");
  const list = view.etcd.members;
  const known = new Map(
    hostNamesIn(hosts).flatMap((name) =>
      membersFitting(name, change, list).map((member) => [member.id, name] as const),
    ),
  );
  const reported = membersToldOf(world, change, before);
  const differing = hostNamesIn(withRole(change.stays, "etcd")).filter((name) => {
    const facts = world.hosts[name];
    return (
      isReachable(facts) &&
      facts.etcd !== undefined &&
      facts.etcd.members
        .map((member) => member.id)
        .toSorted()
        .join() !==
        list
          .map((member) => member.id)
          .toSorted()
          .join()
    );
  });
  return {
    refusals: [
      ...list
        .filter((member) => !known.has(member.id) && !reported.has(member.id))
        .map(
          (member) =>
            new Refusal(
              "member-undeclared",
              `etcd has a member that is not declared: ${member.id} (${member.name || "unstarted"}, ${member.peerURLs.join(" ")}): declare its master, or its host in openshift-masters:etcd.hosts if it is none, or remove it by hand`,
              { about: member.id },
            ),
        ),
      ...list
        .filter((member) => !member.started && hasRole(change.stays, known.get(member.id) ?? "", "etcd"))
        .map(
          (member) =>
            new Refusal(
              "member-unstarted",
              `the etcd member ${member.id} of ${known.get(member.id) ?? ""} has never started: start or remove it first`,
              { about: member.id },
            ),
        ),
      ...hostNamesIn(withRole(change.stays, "etcd"))
        .filter((name) => membersFitting(name, change, list).length === 0)
        .map(
          (name) =>
            new Refusal(
              "member-missing",
              `${name} is declared and is not a member of etcd: scale up with openshift-ansible first, then \`pulumi up\` adopts it${isDisabledMaster(world, name) ? "; or, as its API's manifest is in disabled/ like that of a retired master, delete its line" : ""}`,
              { about: name },
            ),
        ),
      ...differing.map(
        (name) =>
          new Refusal(
            "members-disagree",
            `${name} sees other etcd members than ${view.host} does: wait until the cluster agrees, and run this again`,
            { about: name },
          ),
      ),
      ...hostNamesIn(hosts).flatMap((name) => refusalsFrom(() => memberOfHost(name, change, list))),
    ],
  };
};

/** One refusal for all silent members; unreachable hosts have their own. */
function refuseSilentEtcd(world: World, change: Change): Refusal[] {
  const errors = hostNamesIn(withRole(change.stays, "etcd")).flatMap((name) => {
    const facts = world.hosts[name];
    return isReachable(facts) ? [`${name}: ${facts.etcd?.detail ?? facts.etcdSeen}`] : [];
  });
  return errors.length === 0
    ? []
    : [
        new Refusal(
          "etcd-down",
          `no master that stays could say who the etcd members are, since no member answers there (${firstOfList(errors, 7)}): repair etcd first, or restore it as docs/restore.md says`,
        ),
      ];
}

const isDisabledMaster = (world: World, name: string): boolean => {
  const facts = world.hosts[name];
  return isReachable(facts) && isApiDisabled(facts);
};

/** The snapshot may come from any staying member, so none of their manifests may lead to another host. */
export const checkEtcdEndpoints: PreflightCheck = (world, change) => ({
  refusals: hostNamesIn(withRole(change.stays, "etcd")).flatMap((name) =>
    refusalsFrom(() => snapshotEndpoint(name, world, change)),
  ),
});
