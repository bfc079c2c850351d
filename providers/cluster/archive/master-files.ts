/** Which files of a master's archive a new machine gets, and what its facts are once it has them. */
import { type ArchiveEntry, serialFiles } from "../../formats/archive-entries.ts";
import { mapValues } from "../../formats/collections.ts";
import type { FileFacts } from "../../formats/facts.ts";
import { certificateFactsOf, certificatePaths, trustedHashes } from "../master/certificates.ts";
import type { MasterFacts } from "../master/facts.ts";
import { mountsOf, pathsBeyond } from "../master/pod-mounts.ts";
import { masterPaths, nodeServiceUnits, staticPodManifests } from "../paths.ts";
import { authorityPlaces } from "./archived-ca.ts";
import { installedPaths, optionalSettingPaths } from "./script.ts";
/** Where an archive may have the manifests of API, controllers and etcd. */
export const manifestPaths = staticPodManifests.map((name) => `${masterPaths.pods}/${name}`);
export const hasApiManifest = (paths: readonly string[]): boolean =>
  paths.some((path) => /(?:^|\/)apiserver\.yaml$/.test(path));

const unitPath = (unit: string): string => `/etc/systemd/system/${unit}.service`;
export const packagesPath = "/packages.txt";
const absentPath = "/absent.txt";

/** The files by which an archive is judged. */
export const judgedPaths: readonly string[] = [
  ...[masterPaths.masterConfig, masterPaths.masterEnv, masterPaths.etcdConf, masterPaths.flanneld, packagesPath],
  absentPath,
  ...manifestPaths,
  ...certificatePaths,
  ...nodeServiceUnits.map(unitPath),
  ...serialFiles.map((path) => `/${path}`),
];

/** The rest of /etc/sysconfig describes the old machine: its network cards, disks and subscription. */
const masterOwnPaths: readonly string[] = [
  ...["/etc/origin", masterPaths.etcdFolder, "/etc/cni", "/etc/dnsmasq.conf", "/etc/dnsmasq.d"],
  ...[...nodeServiceUnits, "docker", "docker-network", "flanneld", "iptables"].map((name) => `/etc/sysconfig/${name}`),
  // the sync pod takes the Node's name from it
  "/etc/sysconfig/KUBELET_HOSTNAME_OVERRIDE",
  "/etc/pki/ca-trust/source/anchors",
  // the kubelet's log-ins at registries
  "/var/lib/origin/.docker",
  ...installedPaths,
];

/** A static pod may mount these, and every machine has its own. */
const machineOwnPaths: readonly string[] = [
  ...["/etc", "/var", "/var/lib", "/var/lib/origin"],
  ..."pki ssl localtime hosts hostname machine-id resolv.conf sysconfig ssh fstab passwd group shadow"
    .split(" ")
    .map((name) => `/etc/${name}`),
];

/** Files of an archive by their absolute paths. */
export type ArchivedTexts = ReadonlyMap<string, FileFacts>;

export const manifestsIn = (texts: ArchivedTexts): string[] =>
  manifestPaths.flatMap((path) => texts.get(path)?.text ?? []);

/** What of the archive is put back, absolute. */
export function pathsToRestore(entries: readonly ArchiveEntry[], texts: ArchivedTexts): string[] {
  const archived = new Set(entries.map(({ path }) => `/${path}`));
  const mounted = mountsOf(manifestsIn(texts)).saved.filter((path) => !machineOwnPaths.includes(path));
  return [...masterOwnPaths, ...pathsBeyond(masterOwnPaths, mounted)].filter((path) => archived.has(path));
}

/** Settings that the old machine may have had: the backup neither saved them nor listed them as absent. */
export function unsavedSettings(entries: readonly ArchiveEntry[], texts: ArchivedTexts): string[] {
  const known = new Set([...entries.map(({ path }) => `/${path}`), ...(texts.get(absentPath)?.text.split("\n") ?? [])]);
  return optionalSettingPaths.filter((path) => !known.has(path));
}

/** Why no master can be made of this archive; undefined if one can. */
export function flawOfArchive(entries: readonly ArchiveEntry[], texts: ArchivedTexts): string | undefined {
  const [unit] = nodeServiceUnits.flatMap((name) => texts.get(unitPath(name)) ?? []);
  if (unit === undefined || !entries.some(({ path }) => path === "usr/local/bin/master-restart"))
    return "lacks the node's unit or /usr/local/bin/master-restart, as all do that a release before 0.8.0 took";
  return unit.text.includes("/var/lib/containers/atomic") ? "is of an Atomic Host, whose node is not in it" : undefined;
}

/** The facts of an empty machine as they are once it has the archive's files, with its manifests in disabled/. */
export function factsOnceRestored(
  facts: MasterFacts,
  entries: readonly ArchiveEntry[],
  texts: ArchivedTexts,
): MasterFacts {
  const { masterConfig, masterEnv, etcdConf, flanneld } = masterPaths;
  const files = mapValues({ masterConfig, masterEnv, etcdConf, flanneld }, (path) => texts.get(path));
  const unit = nodeServiceUnits.find((name) => texts.has(unitPath(name))) ?? nodeServiceUnits[0];
  const serials = Object.fromEntries(serialFiles.map((path) => [path, texts.get(`/${path}`)?.text ?? ""]));
  const disabled = manifestPaths.filter((path) => texts.has(path)).map((path) => path.replace(/^.*\//, ""));
  return {
    ...facts,
    files: { ...facts.files, ...files },
    manifests: manifestsIn(texts),
    disabledPods: [...new Set([...facts.disabledPods, ...disabled])],
    nodeService: { active: false, enabled: false, stale: false, ...facts.nodeService, unit },
    authority: authorityPlaces(entries, serials),
    trust: {
      openshift: trustedHashes(texts.get(masterPaths.masterCa)),
      etcd: trustedHashes(texts.get(masterPaths.etcdCa)),
    },
    certificates: certificateFactsOf(certificatePaths.flatMap((path) => texts.get(path) ?? [])),
  };
}

/** What reads the files, and how to make it read them again. That is only said, not done. */
const readers: readonly [below: RegExp, advice: string][] = [
  [/^etc\/etcd(\/|$)/, "etcd, one master after the other: /usr/local/bin/master-restart etcd"],
  [
    /^etc\/origin\/master(\/|$)/,
    "API and controllers, one master after the other: /usr/local/bin/master-restart api; /usr/local/bin/master-restart controllers",
  ],
  [/^etc\/origin\/node\/pods(\/|$)/, "nothing: the node service has seen the static pods' manifests by itself"],
  [
    /^etc\/(origin\/node(?!\/pods(\/|$))|cni)(\/|$)/,
    "the node service: systemctl restart origin-node (atomic-openshift-node)",
  ],
  [
    /^etc\/sysconfig\/flanneld$/,
    "flannel: systemctl --job-mode=ignore-dependencies restart flanneld (a plain restart takes docker and every container along)",
  ],
  [/^etc\/sysconfig\/docker/, "docker: systemctl restart docker (it restarts every container)"],
  [/^etc\/sysconfig\/iptables/, "iptables: systemctl restart iptables, then docker and the node service"],
  [/^etc\/firewalld(\/|$)/, "firewalld, if it is active: firewall-cmd --reload"],
  [/^etc\/multipath\.conf$/, "multipathd: systemctl reload multipathd"],
  [/^etc\/tuned(\/|$)/, "tuned: systemctl restart tuned"],
  [/^etc\/systemd\//, "systemd: systemctl daemon-reload, then restart that unit"],
  [/^etc\/dnsmasq\./, "dnsmasq: systemctl restart dnsmasq"],
  [/^etc\/pki\/ca-trust(\/|$)/, "the trust store: update-ca-trust extract"],
];

/** One line for each thing that reads one of these paths. */
export const restartAdvice = (paths: readonly string[]): string[] =>
  readers.filter(([below]) => paths.some((path) => below.test(path))).map(([, advice]) => advice);
