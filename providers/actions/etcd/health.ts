/** Checks that a member's removal is safe: no differing data, expiring certificates or unresponsive members. */
import {
  type MemberSurvey,
  compactRevisionsOf,
  groupsWithDifferentData,
  hasSurveyResult,
} from "../../cluster/etcd/member-survey.ts";
import { type ObservedMember, decideRemovals, hasMixedVersions } from "../../cluster/etcd/quorum.ts";
import { etcdCertificatePaths } from "../../cluster/master/certificates.ts";
import type { MasterFacts } from "../../cluster/master/facts.ts";
import { masterPaths } from "../../cluster/paths.ts";
import { isLeaving, leavingMembers, stayingAs, staysAs } from "../../engine/model/change-hosts.ts";
import { type PreflightCheck, catchRefusals } from "../../engine/model/check-result.ts";
import { observedMembers, memberRemovalInput, stayingEtcd } from "../../engine/model/members.ts";
import type { Change, World } from "../../engine/model/world.ts";
import { isReachable } from "../../formats/facts.ts";
import { escapeControls, truncatedList } from "../../formats/text/quote.ts";
import { Refusal, undefinedIfRefused } from "../../formats/text/refusal.ts";

/** A certificate causes a refusal if it expires within `minCertDays`, and a note if within `warnCertDays`. */
const minCertDays = 7;
const warnCertDays = 30;
const secondsPerDay = 86_400;

/** Checks etcd's health. It refuses only if a member is still to be removed, but always reports expiring certificates. */
export const checkEtcdHealth: PreflightCheck = (world, change) => {
  const view = stayingEtcd(world, change);
  const members = view && undefinedIfRefused(() => observedMembers(world, change, view.etcd));
  const expiries = Object.keys(stayingAs(change, "master", "etcd")).flatMap((name) =>
    findExpiringCerts(name, world.hosts[name], staysAs(name, change, "etcd")),
  );
  const urgentCerts = expiries.filter(({ days }) => days !== undefined && days < minCertDays);
  const warnings = expiries.filter(({ days }) => days === undefined || days >= minCertDays).map(({ text }) => text);
  if (members?.some(({ name }) => isLeaving(name, change)) !== true)
    return { notes: [...urgentCerts.map(({ text }) => text), ...warnings] };
  const { survey } = world;
  const refusals = urgentCerts.map(certificateRefusal);
  const notes = [...warnings, ...notePatchVersions(members)];
  if (survey === undefined) return { refusals, transient: [], notes, routine: [] };
  if (!hasSurveyResult(survey)) {
    const text = `how far the etcd members are, and whether they hold the same, could not be asked (${escapeControls(survey.unknown)}): run this again`;
    return { refusals, transient: [new Refusal("member-query-failed", text)], notes, routine: [] };
  }
  return {
    refusals: [...refusals, ...refuseDifferingData(survey, change)],
    transient: refuseUnresponsive(survey, world, change),
    notes: [...notes, ...noteMissingHashes(survey), ...noteUncomparedData(survey)],
    // The note about missing data hashes is expected on every 3.11 cluster, whose etcd cannot hash its data.
    routine: noteMissingHashes(survey),
  };
};

/**
 * Returns every reason not to remove a leaving host's etcd member now. `world` must include the members' revisions and
 * data hashes (`survey`). `plannedOrder` lists the leaving hosts in the order of the plan that is being applied.
 */
export function etcdRefusals(world: World, change: Change, plannedOrder?: readonly string[]): Refusal[] {
  const view = stayingEtcd(world, change);
  if (view === undefined) return [new Refusal("etcd-down", "no master that stays could say who the etcd members are")];
  const lookupRefusals = catchRefusals(() => observedMembers(world, change, view.etcd));
  if (lookupRefusals.length > 0) return lookupRefusals;
  const members = observedMembers(world, change, view.etcd);
  const { reasons } = decideRemovals({ ...memberRemovalInput(members, change), planned: plannedOrder });
  const { refusals = [], transient = [] } = checkEtcdHealth(world, change, undefined);
  return [...reasons, ...refusals, ...transient];
}

interface CertificateExpiry {
  readonly text: string;
  readonly host: string;
  /** The certificate's path. Empty if the message in `text` is about several certificates. */
  readonly path: string;
  readonly days?: number;
}

const certificateRefusal = ({ text, host, path }: CertificateExpiry): Refusal => {
  const about = `${host} ${path}`;
  return path.startsWith(`${masterPaths.etcdFolder}/`)
    ? new Refusal(
        "etcd-certificate-expiry",
        `${text}: renew etcd's certificates first (openshift-ansible's playbooks/openshift-etcd/redeploy-certificates.yml)`,
        { about },
      )
    : new Refusal(
        "api-certificate-expiry",
        `${text}: its API would not start again; renew the master's certificates first (openshift-ansible's playbooks/openshift-master/redeploy-certificates.yml)`,
        { about },
      );
};

/** Refuses expired or soon expiring certificates. The two flags select those of etcd, and of the API and controllers. */
export const refuseExpiringCerts = (name: string, facts: MasterFacts, ofEtcd = true, ofApi = false): Refusal[] =>
  findExpiringCerts(name, facts, true)
    .filter(
      ({ path, days = minCertDays }) => days < minCertDays && (etcdCertificatePaths.includes(path) ? ofEtcd : ofApi),
    )
    .map(certificateRefusal);

/** Returns the host's certificates that expire soon, or whose expiry is unknown. */
function findExpiringCerts(
  name: string,
  facts: World["hosts"][string] | undefined,
  hasMember: boolean,
): CertificateExpiry[] {
  if (!isReachable<MasterFacts>(facts)) return [];
  const { certificates, openssl, identity } = facts;
  const unknownExpiry = (text: string): CertificateExpiry => ({ text, host: name, path: "" });
  if (!openssl) return [unknownExpiry(`${name}: openssl is not there to tell when etcd's certificates end`)];
  if (identity.time === 0)
    return [
      unknownExpiry(`${name}: its clock could not be asked, so whether etcd's certificates have ended is not known`),
    ];
  const unknownExpiryPaths = (hasMember ? etcdCertificatePaths : []).filter(
    (path) => certificates.find((certificate) => certificate.path === path)?.ends === undefined,
  );
  return [
    ...certificates.flatMap(({ path, ends }) => {
      if (ends === undefined || ends - identity.time >= warnCertDays * secondsPerDay) return [];
      const secondsLeft = ends - identity.time;
      const date = new Date(ends * 1000).toISOString().slice(0, 16);
      const expiry = secondsLeft <= 0 ? `expired on ${date}Z` : `expires on ${date}Z, in ${formatDays(secondsLeft)},`;
      return [
        {
          text: `${name}: ${path} ${expiry} by the clock of that host`,
          host: name,
          path,
          days: secondsLeft / secondsPerDay,
        },
      ];
    }),
    ...(unknownExpiryPaths.length > 0
      ? [unknownExpiry(`${name}: when ${unknownExpiryPaths.join(", ")} ends could not be told`)]
      : []),
  ];
}

function formatDays(seconds: number): string {
  const days = Math.floor(seconds / secondsPerDay);
  return days === 0 ? "less than a day" : days === 1 ? "1 day" : `${days} days`;
}

/** Refuses if etcd members hold different data. It is allowed if a majority agrees and all the others are leaving. */
function refuseDifferingData(survey: MemberSurvey, change: Change): Refusal[] {
  const groups = groupsWithDifferentData(survey);
  const [kept, ...others] = groups.filter(({ names }) => names.some((name) => !leavingMembers(change).includes(name)));
  const all = groups.flatMap(({ names }) => names);
  if (groups.length === 0 || (others.length === 0 && 2 * (kept?.names.length ?? 0) > all.length)) return [];
  const hashes = groups.map(({ hash, names: group }) => `${group.join(" and ")} ${hash}`).join(", ");
  return [
    new Refusal(
      "data-differs",
      `the etcd members hold different data at revision ${survey.revision} (hashes on ${survey.looks} looks: ${hashes}): one of them is corrupt; find out which, and take that member out first: by \`etcd: false\` in the line of a master, or by deleting the line of a host of etcd`,
    ),
  ];
}

/** Refuses if a healthy remaining member did not answer the status query. Other checks report unhealthy members. */
const refuseUnresponsive = (survey: MemberSurvey, { hosts }: World, change: Change): Refusal[] =>
  Object.entries(survey.members)
    .filter(([name, { status }]) => status === undefined && staysAs(name, change, "etcd"))
    .filter(([name]) => isReachable(hosts[name]) && hosts[name].etcd?.healthy === true)
    .map(
      ([name, { url, seen }]) =>
        new Refusal(
          "member-unreachable",
          `the etcd member of ${name} could not be asked at ${url} from ${survey.through} (${seen}): how far it is, and whether its data is that of the others, is not known; make it answer there first`,
          { about: name },
        ),
    );

const respondingMembers = ({ members }: MemberSurvey) =>
  Object.entries(members).filter(([, { status }]) => status !== undefined);

function noteMissingHashes(survey: MemberSurvey): string[] {
  const all = respondingMembers(survey);
  const unhashedHosts = all.filter(([, { hash }]) => hash === "none").map(([name]) => name);
  if (unhashedHosts.length === 0) return [];
  const subject = unhashedHosts.length === all.length ? "this etcd" : `the etcd of ${truncatedList(unhashedHosts, 4)}`;
  return [`${subject} has no hash of its data (it came with 3.3): that all members hold the same is not proved`];
}

function noteUncomparedData(survey: MemberSurvey): string[] {
  const hashFailures = respondingMembers(survey)
    .filter(([, { hash }]) => hash === undefined)
    .map(([name, { seen }]) => `${name}: ${seen}`);
  return [
    ...(hashFailures.length === 0
      ? []
      : [`the hash of etcd's data could not be had of ${truncatedList(hashFailures, 4)}`]),
    ...(compactRevisionsOf(survey.members).length > 1
      ? [`the etcd members were compacted at different revisions on ${survey.looks} looks: their data was not compared`]
      : []),
  ];
}

/** Reports etcd members that run different patch versions. Another check refuses different minor versions. */
function notePatchVersions(members: readonly ObservedMember[]): string[] {
  const versionedMembers = members.filter(({ version }) => version !== "");
  if (hasMixedVersions(members) || new Set(versionedMembers.map(({ version }) => version)).size <= 1) return [];
  return [
    `the etcd members run different versions: ${versionedMembers.map(({ name, version }) => `${name} ${version}`).join(", ")}`,
  ];
}
