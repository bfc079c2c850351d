/** Finds the causes that may lie behind the faults of one master or etcd host, the deepest first. */
import { lostManifestAdvice, startEtcdCommand } from "../../actions/etcd/stopped-members.ts";
import { findHostProblems } from "../../actions/fitness/problems.ts";
import { etcdLogsCommand } from "../../cluster/commands.ts";
import { etcdCertificatePaths, renewalAdvice } from "../../cluster/master/certificates.ts";
import {
  type MasterFacts,
  canStartEtcd,
  expiredCertificatePaths,
  hasEtcdService,
  isFreshInstall,
  listensForEtcd,
  runsEtcd,
} from "../../cluster/master/facts.ts";
import { staysAs } from "../../engine/model/change-hosts.ts";
import type { Finding } from "../../engine/model/health/findings.ts";
import { rebuildMemberAdvice } from "../../engine/model/health/health.ts";
import { stayingEtcdHosts } from "../../engine/model/identity.ts";
import { hasMember } from "../../engine/model/members.ts";
import type { Change, Observation } from "../../engine/model/world.ts";
import { formatUtcMinute } from "../../engine/pages/layout.ts";
import { ifKnown, isReachable } from "../../formats/facts.ts";
import { pulumiCli } from "../../formats/text/own-command.ts";
import { escapeAsOneLine, sh, truncatedList } from "../../formats/text/quote.ts";

export function findHostCauses(host: string, observed: Observation): Finding[] {
  const { world, change } = observed;
  const [facts, examination] = [world.hosts[host], world.examined?.[host]];
  if (!isReachable(facts)) return [];
  if (staysAs(host, change, "master") && isFreshInstall(facts)) return [emptyMachine(host)];
  const hasEtcd = host in stayingEtcdHosts(change) && hasMember(host, world, change) !== false;
  return [
    ...(examination ? findHostProblems(host, examination, facts) : []),
    ...expiredCertificates(host, facts, change),
    ...(hasEtcd && !facts.etcd?.healthy ? stoppedEtcd(host, facts, observed) : []),
    ...hungVolumes(host, ifKnown(examination?.facts)?.hungMounts ?? []),
  ];
}

const emptyMachine = (host: string): Finding => ({
  code: "machine-empty",
  host,
  part: "machine",
  variant: "",
  explanation: {
    summary: `${host} is an empty machine.`,
    details: "It has no master-config.yaml and no static pod manifests.",
    fix: `If you reinstalled it, run \`${pulumiCli("preview")}\` to restore it from its backup. Otherwise, correct its address.`,
  },
});

function expiredCertificates(host: string, facts: MasterFacts, change: Change): Finding[] {
  const time = formatUtcMinute(new Date(facts.identity.time * 1000).toISOString());
  const roles = [
    ["etcd", host in stayingEtcdHosts(change), { code: "etcd-certificate-expiry", part: "etcd-files" }],
    ["master", staysAs(host, change, "master"), { code: "api-certificate-expiry", part: "api-files" }],
  ] as const;
  return roles.flatMap(([role, hasRole, kind]) => {
    const paths = expiredCertificatePaths(facts).filter(
      (path) => hasRole && etcdCertificatePaths.includes(path) === (role === "etcd"),
    );
    const explanation = {
      summary: `The ${role} certificates of ${host} have expired.`,
      details: `That host's clock shows ${time}, and these have expired: ${paths.join(", ")}.`,
      fix: renewalAdvice(paths),
    };
    return paths.length === 0 ? [] : { ...kind, host, variant: paths.join(), explanation };
  });
}

const hungVolumes = (host: string, paths: readonly string[]): Finding[] =>
  paths.slice(0, 1).map((first) => ({
    code: "mount-hung",
    host,
    part: "volume",
    explanation: {
      summary: `A volume's mount on ${host} does not respond.`,
      details: [
        "A pod that uses this mount cannot be stopped. Detaching the mount loses its pending writes.",
        paths.length > 1 ? `These mounts hang too: ${escapeAsOneLine(truncatedList(paths.slice(1), 2))}.` : "",
      ],
      fix: `Repair the volume's server, or detach the mount on that host with \`${escapeAsOneLine(sh`umount -f -l ${first}`)}\`.`,
    },
  }));

function stoppedEtcd(host: string, facts: MasterFacts, { world, change }: Observation): Finding[] {
  if (listensForEtcd(facts)) return [];
  const common = { code: "member-unhealthy", host, part: "etcd" } as const;
  if (!runsEtcd(facts) && canStartEtcd(facts)) {
    const lost = lostManifestAdvice(facts);
    const fix = `If nobody stopped it on purpose, ${lost === undefined ? `run \`${startEtcdCommand(facts)}\` on that host.` : `start it: ${lost}`}`;
    return [{ ...common, variant: "disabled", explanation: { summary: `etcd is disabled on ${host}.`, fix } }];
  }
  const canRebuild = staysAs(host, change, "master") && hasMember(host, world, change) === true;
  const explanation = {
    summary: runsEtcd(facts)
      ? `etcd on ${host} does not start, for example because its data is damaged.`
      : `etcd does not run on ${host}.`,
    fix: [
      `Read its log with \`${etcdLogsCommand(hasEtcdService(facts))}\` on that host.`,
      canRebuild ? `Only if the log shows damaged data, replace the member. ${rebuildMemberAdvice()}` : "",
    ],
  };
  return [{ ...common, variant: `failing ${runsEtcd(facts)}`, explanation }];
}
