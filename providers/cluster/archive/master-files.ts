/** Plans the restore of a master from its backup archive: which files to restore, and which services to restart. */
import { type ArchiveEntry, caSerialFiles } from "../../formats/archive-entries.ts";
import { mapValues } from "../../formats/collections.ts";
import type { FileFacts } from "../../formats/facts.ts";
import { isWithin } from "../../formats/host-paths.ts";
import { servingPortOf } from "../../formats/master-config.ts";
import { linkResolver } from "../drill/archived-files.ts";
import { certificateFactsOf, certificatePaths, trustedHashes } from "../master/certificates.ts";
import type { MasterFacts } from "../master/facts.ts";
import { pathsOutside } from "../master/pod-mounts.ts";
import { masterPaths, nodeServiceUnits, staticPodManifests } from "../paths.ts";
import { findArchivedCas } from "./archived-ca.ts";
import { configuredContentOf, filesReadByPods, registryLoginFolder } from "./configured-content.ts";
import { ansibleInstalledPaths, optionalSettingPaths } from "./script.ts";
/** The possible paths of the API, controllers and etcd manifests in an archive. */
export const manifestPaths = staticPodManifests.map((name) => `${masterPaths.pods}/${name}`);
export const hasApiManifest = (paths: readonly string[]): boolean =>
  paths.some((path) => /(?:^|\/)apiserver\.yaml$/.test(path));

const systemdUnitPath = (unit: string): string => `/etc/systemd/system/${unit}.service`;
export const packageListPath = "/packages.txt";
const missingFilesReport = "/absent.txt";

/** The files to read from a backup archive in order to decide whether it can be used to restore a master. */
export const pathsToInspect: readonly string[] = [
  ...[masterPaths.masterConfig, masterPaths.masterEnv, masterPaths.etcdConf, masterPaths.flanneld, packageListPath],
  missingFilesReport,
  ...manifestPaths,
  ...certificatePaths,
  ...nodeServiceUnits.map(systemdUnitPath),
  ...caSerialFiles.map((path) => `/${path}`),
];

/** The paths to restore. The rest of /etc/sysconfig is skipped, because it is specific to the old machine. */
const restorablePaths: readonly string[] = [
  ...["/etc/origin", masterPaths.etcdFolder, "/etc/cni", "/etc/dnsmasq.conf", "/etc/dnsmasq.d"],
  ...[...nodeServiceUnits, "docker", "docker-network", "flanneld", "iptables"].map((name) => `/etc/sysconfig/${name}`),
  // The sync pod reads the Node's name from this file.
  "/etc/sysconfig/KUBELET_HOSTNAME_OVERRIDE",
  "/etc/pki/ca-trust/source/anchors",
  registryLoginFolder,
  ...ansibleInstalledPaths,
];

/** Paths that are specific to each machine. They are not restored, even if a static pod mounts them. */
const machineSpecificPaths: readonly string[] = [
  ...["/etc", "/var", "/var/lib", "/var/lib/origin"],
  ..."pki ssl localtime hosts hostname machine-id resolv.conf sysconfig ssh fstab passwd group shadow"
    .split(" ")
    .map((name) => `/etc/${name}`),
];

/** The files of an archive, keyed by absolute path. */
export type ArchivedTexts = ReadonlyMap<string, FileFacts>;

export const manifestsIn = (texts: ArchivedTexts): string[] =>
  manifestPaths.flatMap((path) => texts.get(path)?.text ?? []);

/** `update-ca-trust` generates these bundles on each machine. */
const generatedTrustFolder = "/etc/pki/ca-trust/extracted";

/** A file that the configuration refers to is restored even from a machine-specific folder, such as /etc/pki. */
export function pathsToRestore(entries: readonly ArchiveEntry[], texts: ArchivedTexts): string[] {
  const archivedPaths = new Set(entries.map(({ path }) => `/${path}`));
  const files = { masterConfig: texts.get(masterPaths.masterConfig), etcdConf: texts.get(masterPaths.etcdConf) };
  const master = { files, manifests: manifestsIn(texts) };
  const resolve = linkResolver(entries);
  const neededFiles = filesReadByPods(master).flatMap((path) => {
    const target = resolve(path) ?? path;
    return isWithin(generatedTrustFolder, target) ? [] : [path, target];
  });
  const mountedPaths = configuredContentOf(master).mounted.filter((path) => !machineSpecificPaths.includes(path));
  const paths = [...restorablePaths, ...pathsOutside(restorablePaths, mountedPaths)];
  return [...paths, ...new Set(pathsOutside(paths, neededFiles))].filter((path) => archivedPaths.has(path));
}

/** Lists the optional settings files that may have existed on the old machine, but that an older backup ignored. */
export function settingsNotBackedUp(entries: readonly ArchiveEntry[], texts: ArchivedTexts): string[] {
  const checkedPaths = new Set([
    ...entries.map(({ path }) => `/${path}`),
    ...(texts.get(missingFilesReport)?.text.split("\n") ?? []),
  ]);
  return optionalSettingPaths.filter((path) => !checkedPaths.has(path));
}

/** Returns the reason why a master cannot be restored from this archive, or undefined if it can. */
export function findArchiveProblem(entries: readonly ArchiveEntry[], texts: ArchivedTexts): string | undefined {
  const [unit] = nodeServiceUnits.flatMap((name) => texts.get(systemdUnitPath(name)) ?? []);
  if (unit === undefined || !entries.some(({ path }) => path === "usr/local/bin/master-restart"))
    return "lacks the node service's systemd unit or /usr/local/bin/master-restart. A new master needs both, but openshift-masters did not back them up before release 0.8.0";
  return unit.text.includes("/var/lib/containers/atomic")
    ? "is from an Atomic Host. No archive of an Atomic Host can set up a new machine, because the container of the node service is not backed up"
    : undefined;
}

/** Predicts what `masterProbe` will report once the archive is restored on a new machine, before its pods start. */
export function predictRestoredFacts(
  facts: MasterFacts,
  entries: readonly ArchiveEntry[],
  texts: ArchivedTexts,
): MasterFacts {
  const { masterConfig, masterEnv, etcdConf, flanneld } = masterPaths;
  const files = mapValues({ masterConfig, masterEnv, etcdConf, flanneld }, (path) => texts.get(path));
  const unit = nodeServiceUnits.find((name) => texts.has(systemdUnitPath(name))) ?? nodeServiceUnits[0];
  const serialByPath = Object.fromEntries(caSerialFiles.map((path) => [path, texts.get(`/${path}`)?.text ?? ""]));
  const disabledManifests = manifestPaths.filter((path) => texts.has(path)).map((path) => path.replace(/^.*\//, ""));
  return {
    ...facts,
    files: { ...facts.files, ...files },
    apiPort: servingPortOf(texts.get(masterConfig)?.text ?? "") ?? facts.apiPort,
    manifests: manifestsIn(texts),
    disabledPods: [...new Set([...facts.disabledPods, ...disabledManifests])],
    nodeService: { active: false, enabled: false, stale: false, ...facts.nodeService, unit },
    authority: findArchivedCas(entries, serialByPath),
    trust: {
      openshift: trustedHashes(texts.get(masterPaths.masterCa)),
      etcd: trustedHashes(texts.get(masterPaths.etcdCa)),
    },
    certificates: certificateFactsOf(certificatePaths.flatMap((path) => texts.get(path) ?? [])),
  };
}

const reloadAdviceByPath: readonly [pathPattern: RegExp, advice: string][] = [
  [/^etc\/etcd(\/|$)/, "etcd: run `/usr/local/bin/master-restart etcd`, on one master at a time."],
  [
    /^etc\/origin\/master(\/|$)/,
    "API server and controllers: run `/usr/local/bin/master-restart api; /usr/local/bin/master-restart controllers`, on one master at a time.",
  ],
  [
    /^etc\/origin\/node\/pods(\/|$)/,
    "Static pods: no action is needed. The node service detects changed manifests automatically.",
  ],
  [
    /^etc\/(origin\/node(?!\/pods(\/|$))|cni)(\/|$)/,
    "Node service: run `systemctl restart origin-node` (or atomic-openshift-node).",
  ],
  [
    /^etc\/sysconfig\/flanneld$/,
    "flannel: run `systemctl --job-mode=ignore-dependencies restart flanneld`. A plain restart would also restart docker and every container.",
  ],
  [/^etc\/sysconfig\/docker/, "docker: run `systemctl restart docker`. This restarts every container."],
  [
    /^etc\/sysconfig\/iptables/,
    "iptables: run `systemctl restart iptables`, then restart docker and the node service.",
  ],
  [/^etc\/firewalld(\/|$)/, "firewalld: if it is active, run `firewall-cmd --reload`."],
  [/^etc\/multipath\.conf$/, "multipathd: run `systemctl reload multipathd`."],
  [/^etc\/tuned(\/|$)/, "tuned: run `systemctl restart tuned`."],
  [/^etc\/systemd\//, "systemd: run `systemctl daemon-reload`, then restart the unit whose file was restored."],
  [/^etc\/dnsmasq\./, "dnsmasq: run `systemctl restart dnsmasq`."],
  [/^etc\/pki\/ca-trust(\/|$)/, "CA trust store: run `update-ca-trust extract`."],
];

/** Returns instructions for reloading each service that reads one of these restored files. */
export const restartAdvice = (paths: readonly string[]): string[] =>
  reloadAdviceByPath.filter(([pattern]) => paths.some((path) => pattern.test(path))).map(([, advice]) => advice);
