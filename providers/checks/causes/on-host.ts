/** Finds what is wrong with one master or etcd host, the deepest cause first. */
import { renewalAdvice } from "../../actions/etcd/health.ts";
import { type HostProblem, findHostProblems } from "../../actions/fitness/problems.ts";
import { startEtcdCommand } from "../../actions/etcd/stopped-members.ts";
import { etcdLogsCommand } from "../../cluster/commands.ts";
import { etcdCertificatePaths } from "../../cluster/master/certificates.ts";
import {
  type MasterFacts,
  expiredCertificatePaths,
  canStartEtcd,
  hasEtcdService,
  isFreshInstall,
  listensForEtcd,
  runsEtcd,
} from "../../cluster/master/facts.ts";
import { addressInChange, staysAs } from "../../engine/model/change-hosts.ts";
import type { HealthComponent } from "../../engine/model/check-result.ts";
import { stayingEtcdHosts } from "../../engine/model/identity.ts";
import { hasMember } from "../../engine/model/members.ts";
import type { Change, Observation } from "../../engine/model/world.ts";
import { formatUtcMinute } from "../../engine/pages/layout.ts";
import { type Unreachable, hasAnswered, ifKnown, isReachable } from "../../formats/facts.ts";
import { withoutQuotedOutput } from "../../formats/text/explained-error.ts";
import { pulumiCli } from "../../formats/text/own-command.ts";
import { escapeAsOneLine, sh, truncatedList } from "../../formats/text/quote.ts";
import type { RefusalCode } from "../../formats/text/refusal-codes.ts";
import { expiredEtcdCertificates } from "../etcd/members.ts";
import { type Cause, partsNeedingApi, partsNeedingKubelet, sickMasterGuide } from "./cause.ts";

const partsBrokenBy: Partial<Record<RefusalCode, readonly HealthComponent[]>> = {
  "disk-full": partsNeedingKubelet,
  "disk-read-only": partsNeedingKubelet,
  "mount-hung": partsNeedingKubelet,
  "runtime-down": partsNeedingKubelet,
  "node-service-stopped": partsNeedingKubelet,
  "host-cut-off": partsNeedingKubelet,
  "manifest-duplicate": partsNeedingApi,
  "config-file-missing": partsNeedingApi,
  "yaml-invalid": partsNeedingApi,
};

/** @param hasNoQuorum if true, a running member is not to blame for being unhealthy */
export function findHostCauses(name: string, observed: Observation, hasNoQuorum: boolean): Cause[] {
  const { world, change } = observed;
  const [facts, fitness] = [world.hosts[name], world.fitness?.[name]];
  if (!isReachable(facts)) return [unreachableCause(name, facts, change)];
  if (staysAs(name, change, "master") && isFreshInstall(facts)) return [emptyMachineCause(name)];
  const asCause = (problem: HostProblem): Cause => ({
    ...problem,
    hosts: [name],
    breaks: partsBrokenBy[problem.code] ?? [],
    ...(problem.code === "host-cut-off" && {
      details: [
        problem.details,
        "The other API servers may fail too, until their connections to this member time out.",
      ],
      breaksEverywhere: [...partsNeedingApi, "node", "sdn"],
    }),
    manual: sickMasterGuide,
  });
  const causes = [
    ...(fitness ? findHostProblems(name, fitness, facts).map(asCause) : []),
    ...expiredCertificates(name, facts, change),
    ...hungVolumes(name, ifKnown(fitness?.facts)?.hungMounts ?? []),
  ];
  const isExplained = causes.some(({ breaks }) => breaks.includes("member")) || (hasNoQuorum && listensForEtcd(facts));
  return isExplained ? causes : [...failedMember(name, facts, observed), ...causes];
}

function unreachableCause(name: string, facts: Unreachable | undefined, change: Change): Cause {
  const reason = facts?.unreachable ?? "";
  const login = `\`${sh`ssh ${addressInChange(name, change) ?? name}`}\``;
  return {
    code: "host-unreachable",
    hosts: [name],
    summary: hasAnswered(facts) ? `${name} accepts a login, but its commands fail.` : `${name} is unreachable.`,
    // The host's own words say most.
    details: [...(reason.match(/^ {2}\| .*/gm) ?? []), withoutQuotedOutput(reason)],
    fix: hasAnswered(facts)
      ? `Log in with ${login}, and fix the error below.`
      : `Check that the machine is running, and that ${login} works.`,
    breaks: ["host"],
    manual: sickMasterGuide,
  };
}

const emptyMachineCause = (name: string): Cause => ({
  code: "machine-empty",
  hosts: [name],
  summary: `${name} is an empty machine.`,
  details: "It has no master-config.yaml and no static pod manifests.",
  fix: `If you reinstalled it, run \`${pulumiCli("preview")}\` to restore it from its backup. Otherwise, correct its address.`,
  breaks: partsNeedingKubelet,
  manual: "docs/how-to/replace-a-master.md",
});

function expiredCertificates(name: string, facts: MasterFacts, change: Change): Cause[] {
  const ofMaster = expiredCertificatePaths(facts).filter((path) => !etcdCertificatePaths.includes(path));
  const cause = (role: "etcd" | "master", paths: readonly string[]): Cause[] =>
    paths.length === 0
      ? []
      : [
          {
            code: role === "etcd" ? "etcd-certificate-expiry" : "api-certificate-expiry",
            hosts: [name],
            summary: `The ${role} certificates of ${name} have expired.`,
            details: `That host's clock shows ${formatUtcMinute(new Date(facts.identity.time * 1000).toISOString())}, and these have expired: ${paths.join(", ")}.`,
            fix: [renewalAdvice(role), "The playbook covers every host of that role, and restarts their services."],
            breaks: [...partsNeedingApi, ...(role === "etcd" ? ["member" as const] : [])],
            manual: sickMasterGuide,
          },
        ];
  return [
    ...cause("etcd", name in stayingEtcdHosts(change) ? expiredEtcdCertificates(facts) : []),
    ...cause("master", staysAs(name, change, "master") ? ofMaster : []),
  ];
}

const hungVolumes = (name: string, paths: readonly string[]): Cause[] =>
  paths.slice(0, 1).map((first) => ({
    code: "mount-hung",
    hosts: [name],
    summary: `A volume's mount on ${name} does not respond.`,
    details: [
      "A pod that uses this mount cannot be stopped. Detaching the mount loses its pending writes.",
      paths.length > 1 ? `These mounts hang too: ${escapeAsOneLine(truncatedList(paths.slice(1), 2))}.` : "",
    ],
    fix: `Repair the volume's server, or detach the mount on that host with \`${escapeAsOneLine(sh`umount -f -l ${first}`)}\`.`,
    breaks: [],
    manual: sickMasterGuide,
  }));

function failedMember(name: string, facts: MasterFacts, { world, change }: Observation): Cause[] {
  if (!(name in stayingEtcdHosts(change)) || facts.etcd?.healthy || hasMember(name, world, change) === false) return [];
  const common = {
    code: "member-unhealthy",
    hosts: [name],
    breaks: ["member", ...partsNeedingApi],
    manual: "docs/how-to/remove-an-etcd-member.md",
  } as const;
  if (!runsEtcd(facts) && canStartEtcd(facts)) {
    const fix = `If nobody stopped it on purpose, run \`${startEtcdCommand(facts)}\` on that host.`;
    return [{ ...common, summary: `etcd is disabled on ${name}.`, fix }];
  }
  const canRebuild = staysAs(name, change, "master") && hasMember(name, world, change) === true;
  const fix = [
    `Read its log with \`${etcdLogsCommand(hasEtcdService(facts))}\` on that host.`,
    canRebuild
      ? `Only if the log shows damaged data, replace the member. Add \`etcd: false\` to the master's entry in the stack configuration, and run \`${pulumiCli("up")}\`. A second run without that setting adds a new member.`
      : "",
  ];
  if (runsEtcd(facts) && !listensForEtcd(facts))
    return [{ ...common, summary: `etcd on ${name} does not start, for example because its data is damaged.`, fix }];
  const details = `The health check failed: ${facts.etcd?.detail ?? facts.etcdOutput}`;
  return [{ ...common, summary: `The etcd member on ${name} is not healthy.`, details, fix }];
}
