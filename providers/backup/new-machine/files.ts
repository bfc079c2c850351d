/** Which files of a master's archive a new machine gets, and what its facts are once it has them. */
import { authorityPlaces } from "../../cluster/archive/archived-ca.ts";
import { installedPaths, optionalSettingPaths } from "../../cluster/archive/script.ts";
import type { FileFacts } from "../../cluster/host/facts.ts";
import { certificateFactsOf, certificatePaths, trustedHashes } from "../../cluster/master/certificates.ts";
import type { MasterFacts } from "../../cluster/master/facts.ts";
import { mountsOf, pathsBeyond } from "../../cluster/master/pod-mounts.ts";
import { masterPaths, nodeServiceUnits, staticPodManifests } from "../../cluster/paths.ts";
import { type ArchiveEntry, serialFiles, withoutSelfLinks } from "../../formats/archive-entries.ts";
import { mapValues } from "../../formats/collections.ts";
import { Refusal } from "../../formats/text/refusal.ts";
import { chooseEntries } from "../restore/compare.ts";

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
  ...["/etc/origin", "/etc/etcd", "/etc/cni", "/etc/dnsmasq.conf", "/etc/dnsmasq.d"],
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

const syntheticFolder = (path: string, mode = "0755"): ArchiveEntry => ({
  path,
  type: "folder",
  mode,
  uid: 0,
  gid: 0,
  size: 0,
});

export interface EntriesToRestore {
  /** Folders that the archive does not describe: they are made where the machine has none. */
  readonly folders: readonly ArchiveEntry[];
  /** Files and folders, without the three manifests. */
  readonly files: readonly ArchiveEntry[];
  readonly links: readonly ArchiveEntry[];
}

/** @throws Refusal for what cannot be put back */
export function entriesToRestore(entries: readonly ArchiveEntry[], paths: readonly string[]): EntriesToRestore {
  const isWanted = ({ path }: ArchiveEntry): boolean => !manifestPaths.includes(`/${path}`);
  const files = chooseEntries(entries, { files: paths, skipLinks: true }).chosen.filter(isWanted);
  const links = withoutSelfLinks(entries).filter(
    (entry) =>
      ["link", "symlink"].includes(entry.type) &&
      isWanted(entry) &&
      pathsBeyond(paths, [`/${entry.path}`]).length === 0,
  );
  const chosen = new Set(files.map(({ path }) => path));
  const loose = links.find(({ type, target = "" }) => type === "link" && !chosen.has(target));
  if (loose !== undefined)
    throw new Refusal(
      "restore-unsafe",
      `${JSON.stringify(`/${loose.path}`)} is a hard link to a file that is not put back`,
    );
  const above = [...paths, "/var/lib/origin/", `${masterPaths.disabled}/`].flatMap((path) => {
    const parts = path.split("/").slice(1, -1);
    return parts.map((_part, at) => parts.slice(0, at + 1).join("/"));
  });
  const folders = [...new Set(above)].filter((path) => !chosen.has(path)).map((path) => syntheticFolder(path));
  return { folders: [...folders, syntheticFolder("var/lib/etcd", "0700")], files, links };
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
      openshift: trustedHashes(texts.get("/etc/origin/master/ca.crt")),
      etcd: trustedHashes(texts.get("/etc/etcd/ca.crt")),
    },
    certificates: certificateFactsOf(certificatePaths.flatMap((path) => texts.get(path) ?? [])),
  };
}
