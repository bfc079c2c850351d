/** Checks that a member's removal is safe: no differing data, expiring certificates or unresponsive members. */
import {
  type MemberSurvey,
  compactRevisionsOf,
  groupsWithDifferentData,
  hasSurveyResult,
} from "../../cluster/etcd/member-survey.ts";
import { type ObservedMember, decideRemovals, hasMixedVersions } from "../../cluster/etcd/quorum.ts";
import { etcdCertificatePaths, renewalAdvice } from "../../cluster/master/certificates.ts";
import type { MasterFacts } from "../../cluster/master/facts.ts";
import { masterPaths } from "../../cluster/paths.ts";
import { isLeaving, leavingMembers, stayingAs, staysAs } from "../../engine/model/change-hosts.ts";
import { type PreflightResult, catchRefusals } from "../../engine/model/check-result.ts";
import { currentEtcdMembers, memberRemovalInput, observedMembers, stayingEtcd } from "../../engine/model/members.ts";
import type { Change, World } from "../../engine/model/world.ts";
import { ifReachable, isReachable } from "../../formats/facts.ts";
import { pulumiCli } from "../../formats/text/own-command.ts";
import { escapeAsOneLine, truncatedList } from "../../formats/text/quote.ts";
import { Refusal } from "../../formats/text/refusal.ts";
import { etcdDownRefusal } from "./stopped-members.ts";

/** A certificate causes a refusal if it expires within `minCertDays`, and a note if within `warnCertDays`. */
const minCertDays = 7;
const warnCertDays = 30;
const secondsPerDay = 86_400;

/** Checks etcd's health. It refuses only if a member is still to be removed, but always reports expiring certificates. */
export const checkEtcdHealth = (world: World, change: Change): Partial<PreflightResult> => {
  const members = currentEtcdMembers(world, change);
  const expiries = Object.keys(stayingAs(change, "master", "etcd")).flatMap((name) =>
    findExpiringCerts(name, world.hosts[name], staysAs(name, change, "etcd")),
  );
  const urgentCerts = expiries.filter(({ days }) => days !== undefined && days < minCertDays);
  const warnings = expiries.filter(({ days }) => days === undefined || days >= minCertDays).map(certificateNote);
  if (members?.some(({ name }) => isLeaving(name, change)) !== true)
    return { notes: [...urgentCerts.map(certificateNote), ...warnings] };
  const { survey } = world;
  const refusals = urgentCerts.map(certificateRefusal);
  const notes = [...warnings, ...notePatchVersions(members)];
  if (survey === undefined) return { refusals, transient: [], notes, routine: [] };
  if (!hasSurveyResult(survey)) {
    const refusal = new Refusal("member-query-failed", {
      summary: "Could not check whether the etcd members are in sync.",
      details: ["No etcd member is removed without this check.", `Cause: ${escapeAsOneLine(survey.unknown)}`],
      fix: `Check that etcd responds on the remaining hosts, then run \`${pulumiCli("up")}\` again.`,
    });
    return { refusals, transient: [refusal], notes, routine: [] };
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
  if (view === undefined) return [etcdDownRefusal(world, change)];
  const lookupRefusals = catchRefusals(() => observedMembers(world, change, view.etcd));
  if (lookupRefusals.length > 0) return lookupRefusals;
  const members = observedMembers(world, change, view.etcd);
  const { reasons } = decideRemovals({ ...memberRemovalInput(members, change), planned: plannedOrder });
  const { refusals = [], transient = [] } = checkEtcdHealth(world, change);
  return [...reasons, ...refusals, ...transient];
}

interface CertificateExpiry {
  readonly text: string;
  readonly host: string;
  /** The certificate's path. Empty if the message in `text` is about several certificates. */
  readonly path: string;
  readonly days?: number;
}

const certificateNote = ({ text, days }: CertificateExpiry): string =>
  `${text} ${days === undefined ? "Check this manually." : "Renew the certificate with openshift-ansible."}`;

/** @param all the host's other expiring certificates decide which playbook comes first */
function certificateRefusal(
  { text, host, path }: CertificateExpiry,
  _at: number,
  all: readonly CertificateExpiry[],
): Refusal {
  const isOfEtcd = (file: string): boolean => etcdCertificatePaths.includes(file);
  const paths = all.flatMap((other) =>
    other.host === host && isOfEtcd(other.path) === isOfEtcd(path) ? other.path : [],
  );
  const [code, effect] = isOfEtcd(path)
    ? (["etcd-certificate-expiry", `etcd on ${host} stops working`] as const)
    : (["api-certificate-expiry", `the API server on ${host} would not start again after a restart`] as const);
  return new Refusal(
    code,
    { summary: text, details: `With an expired certificate, ${effect}.`, fix: renewalAdvice(paths) },
    { about: `${host} ${path}`, host, remedies: [{ do: "repair", hosts: [host] }, { do: "manual" }] },
  );
}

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
  const unknownExpiry = (text: string): CertificateExpiry[] => [{ text, host: name, path: "" }];
  if (!openssl)
    return unknownExpiry(
      `Could not check when the etcd certificates on ${name} expire, because openssl is not installed there.`,
    );
  if (identity.time === 0)
    return unknownExpiry(
      `Could not check whether the etcd certificates on ${name} have expired, because the clock of that host could not be read.`,
    );
  const unknownExpiryPaths = (hasMember ? etcdCertificatePaths : []).filter(
    (path) => certificates.find((certificate) => certificate.path === path)?.ends === undefined,
  );
  return [
    ...certificates.flatMap(({ path, ends }) => {
      if (!hasMember && path.startsWith(`${masterPaths.etcdFolder}/`)) return [];
      if (ends === undefined || ends - identity.time >= warnCertDays * secondsPerDay) return [];
      const secondsLeft = ends - identity.time;
      const date = new Date(ends * 1000).toISOString().slice(0, 16);
      const expiry = secondsLeft <= 0 ? `expired on ${date}Z` : `expires on ${date}Z, in ${formatDays(secondsLeft)},`;
      const text = `The certificate ${path} on ${name} ${expiry} according to that host's clock.`;
      return { text, host: name, path, days: secondsLeft / secondsPerDay };
    }),
    ...(unknownExpiryPaths.length > 0
      ? unknownExpiry(`Could not read the expiry date of ${unknownExpiryPaths.join(", ")} on ${name}.`)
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
  const hashes = groups.map(({ hash, names: group }) => `- ${group.join(" and ")}: ${hash}`);
  return [
    new Refusal("data-differs", {
      summary: "The etcd members hold different data, so at least one member is corrupt.",
      details: [
        `Their data hashes at revision ${survey.revision} still differed after ${survey.looks} checks:`,
        ...hashes,
      ],
      fix: [
        "Find out which member is corrupt. If most members have the same hash, suspect the member with a different hash.",
        "Remove the corrupt member before any other:",
        "- If it runs on a master, set `etcd: false` in that master's entry in `openshift-masters:masters`.",
        "- If it runs on a dedicated etcd host, delete its entry from `openshift-masters:etcd.hosts`.",
      ],
    }),
  ];
}

/** Refuses if a healthy remaining member did not answer the status query. Other checks report unhealthy members. */
const refuseUnresponsive = (survey: MemberSurvey, { hosts }: World, change: Change): Refusal[] =>
  Object.entries(survey.members)
    .filter(([name, { status }]) => status === undefined && staysAs(name, change, "etcd"))
    .filter(([name]) => ifReachable(hosts[name])?.etcd?.healthy === true)
    .map(
      ([name, { url, seen }]) =>
        new Refusal(
          "member-unreachable",
          {
            summary: `Could not query the etcd member of ${name}.`,
            details: [
              "Without an answer, this run cannot verify that the member is in sync with the other members.",
              `The query from ${survey.through} to ${url} failed. Cause: ${seen}`,
            ],
            fix: `Make sure that the etcd member of ${name} responds at ${url} when it is queried from ${survey.through}.`,
          },
          { about: name },
        ),
    );

const respondingMembers = ({ members }: MemberSurvey) =>
  Object.entries(members).filter(([, { status }]) => status !== undefined);

function noteMissingHashes(survey: MemberSurvey): string[] {
  const all = respondingMembers(survey);
  const unhashedHosts = all.filter(([, { hash }]) => hash === "none").map(([name]) => name);
  if (unhashedHosts.length === 0) return [];
  const subject =
    unhashedHosts.length === all.length ? "this etcd version" : `etcd on ${truncatedList(unhashedHosts, 4)}`;
  return [
    `Could not verify that all etcd members hold the same data: ${subject} cannot compute a data hash (etcd 3.3 or later can). No action is needed.`,
  ];
}

function noteUncomparedData(survey: MemberSurvey): string[] {
  const hashFailures = respondingMembers(survey)
    .filter(([, { hash }]) => hash === undefined)
    .map(([name, { seen }]) => `${name} (${seen})`);
  const nextStep = "This does not block the run. To repeat the check, run a preview again.";
  return [
    ...(hashFailures.length === 0
      ? []
      : [
          `Could not verify that all etcd members hold the same data. ${nextStep} No data hash was returned by ${truncatedList(hashFailures, 4)}.`,
        ]),
    ...(compactRevisionsOf(survey.members).length > 1
      ? [
          `Could not verify that all etcd members hold the same data. ${nextStep} In all ${survey.looks} attempts, the members had compacted their history at different revisions.`,
        ]
      : []),
  ];
}

/** Reports etcd members that run different patch versions. Another check refuses different minor versions. */
function notePatchVersions(members: readonly ObservedMember[]): string[] {
  const versionedMembers = members.filter(({ version }) => version !== "");
  if (hasMixedVersions(members) || new Set(versionedMembers.map(({ version }) => version)).size <= 1) return [];
  return [
    `The etcd members run different patch versions, which does not block this run: ${versionedMembers.map(({ name, version }) => `${version} on ${name}`).join(", ")}.`,
  ];
}
