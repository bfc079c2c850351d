/** Simulates the backups on the machine that runs pulumi. The product's own retention rules decide which expire. */
import type { BackupRecord } from "../../providers/backup/apply-archive.ts";
import { expiredBackups } from "../../providers/backup/retention.ts";
import { isCompleteSet } from "../../providers/backup/sets.ts";
import { type Derivation, deriveFiles, isCopied } from "../../providers/cluster/new-master/files.ts";
import { masterPaths } from "../../providers/cluster/paths.ts";
import { historyOfData } from "../../providers/engine/model/recovered-cluster.ts";
import { type BackupKind, backupLocation } from "../../providers/formats/backup-names.ts";
import { filterKeys } from "../../providers/formats/collections.ts";
import type { FileFacts } from "../../providers/formats/facts.ts";
import { hostsFilePath } from "../../providers/formats/hosts-file.ts";
import { sha256Hex } from "../../providers/formats/text/sha256.ts";
import { type Archive, type Cluster, logOf } from "./cluster.ts";
import { masterFactsOf } from "./facts.ts";
import { type Machine, type MachineFiles, copyFiles, machineIdsOf, noFiles, nodeUnit } from "./machine.ts";
import { fileFacts } from "./parsed.ts";

export interface BackupRequest {
  readonly kind: BackupKind;
  /** The host's declared name. */
  readonly host: string;
  readonly folder: string;
  /** The name of the backup set, as `<date>-<time>-<id>`. */
  readonly set: string;
  readonly data?: Archive["data"];
}

/** Taking the same backup again in one run replaces the earlier archive. */
export function takeBackup(cluster: Cluster, machine: Machine, request: BackupRequest): Archive {
  const { kind, host, folder, set, data } = request;
  const { path } = backupLocation(kind, host, { directory: folder, date: set.slice(0, 8), run: set.slice(9) });
  const takenAt = new Date(cluster.tick() * 1000).toISOString();
  const content = copyFiles(machine);
  const etcd = kind === "etcd-snapshot" && {
    etcd: { nodes: structuredClone(cluster.nodes), keys: machine.loadedKeys ?? [] },
  };
  const archive = {
    kind,
    host,
    set,
    archive: path,
    verified: true,
    takenAt,
    machine: machineIdsOf(machine),
    content,
    ...etcd,
    ...(data && { data }),
  };
  cluster.archives = [archive, ...cluster.archives.filter((other) => other.archive !== path)];
  return archive;
}

export function pruneArchives(cluster: Cluster, current: string, keep: number, outOfService?: readonly string[]): void {
  if (!isCompleteSet({ files: cluster.archives.filter(({ set }) => set === current) })) return;
  const expired = expiredBackups(cluster.archives, {
    keep,
    current,
    now: cluster.now * 1000,
    keptSets: [],
    outOfService,
  });
  cluster.archives = cluster.archives.filter((archive) => !expired.includes(archive));
}

function newSetName(cluster: Cluster): string {
  const time = new Date(cluster.tick() * 1000).toISOString().replaceAll(/[-:]/g, "");
  return `${time.slice(0, 8)}-${time.slice(9, 15)}-${cluster.newId().slice(0, 6)}`;
}

/** Simulates `openshift-masters backup --host`, which needs only SSH, and prunes nothing. */
export function saveHostFiles(cluster: Cluster, machine: Machine, folder: string): void {
  const request = { host: machine.name, folder, set: newSetName(cluster) };
  if (masterPaths.masterConfig in machine.files) takeBackup(cluster, machine, { ...request, kind: "master" });
  if (masterPaths.etcdConf in machine.files) takeBackup(cluster, machine, { ...request, kind: "etcd-config" });
}

/** Simulates `openshift-masters backup` from cron, which takes one backup set of the hosts in service. */
export function takeNightlyBackup(cluster: Cluster, folder: string, keep: number): void {
  const set = newSetName(cluster);
  const take = (kind: BackupKind, machines: readonly Machine[]): void => {
    for (const machine of machines) takeBackup(cluster, machine, { kind, host: machine.name, folder, set });
  };
  take("master", cluster.servingMasters);
  take("etcd-config", cluster.voters);
  for (const machine of cluster.hasQuorum ? cluster.voters.slice(0, 1) : []) {
    const hosts = Object.fromEntries(cluster.voters.map((voter) => [voter.name, masterFactsOf(cluster, voter)]));
    const data = machine.etcdData && { log: logOf(machine.etcdData), ...historyOfData(machine.name, { hosts }) };
    takeBackup(cluster, machine, { kind: "etcd-snapshot", host: machine.name, folder, set, data });
  }
  pruneArchives(cluster, set, keep);
}

export const backupRecordOf = ({ archive, takenAt, content }: Archive): BackupRecord => ({
  archive,
  path: archive,
  sha256: sha256Hex(archive),
  bytes: 50_000,
  files: Object.keys(content.files).length,
  takenAt,
});

/** Returns a master's archives that contain master-config.yaml, and therefore its credentials, newest first. */
export const completeArchivesOf = ({ archives }: Cluster, name: string): Archive[] =>
  archives.filter(
    ({ kind, host, content }) => kind === "master" && host === name && masterPaths.masterConfig in content.files,
  );

/** Unpacks an archive on an empty machine. The manifests go into `disabled/`. */
export function restoreArchive(machine: Machine, { content }: Archive, now: number): void {
  const { files, manifests, image, pki, keys } = copyFiles(content);
  for (const [path, { text }] of Object.entries(files)) machine.files[path] = { text, modified: now };
  machine.manifests = Object.fromEntries(Object.keys(manifests).map((name) => [name, "disabled"]));
  machine.services[nodeUnit] ??= { enabled: false, since: undefined };
  Object.assign(machine, { image, pki, keys });
}

/** Turns a sibling's archive into a new master's, with the product's own rules. @param live newer files of the sibling */
export function deriveArchive(source: Archive, derivation: Derivation, live: readonly FileFacts[] = []) {
  const { files, manifests, pki, keys, image } = source.content;
  const texts = Object.entries(files).flatMap(([path, { text }]) =>
    path === hostsFilePath ? [] : fileFacts(path, text),
  );
  const derived = deriveFiles(new Map([...texts, ...live].map((file) => [file.path, file])), derivation);
  const isKept = (path: string): boolean => isCopied(path, derivation.hasEtcd);
  const content: MachineFiles = {
    image,
    files: Object.fromEntries([...derived.files].map(([path, { text }]) => [path, { text, modified: 0 }])),
    manifests: filterKeys(manifests, (name) => isKept(`${masterPaths.pods}/${name}`)),
    keys: { ...keys, certificates: filterKeys(keys.certificates, isKept) },
    pki: {
      ...noFiles().pki,
      trust: { ...pki.trust, ...(!derivation.hasEtcd && { etcd: [] }) },
      certificates: pki.certificates.filter(({ path }) => isKept(path)),
    },
  };
  return { ...source, content, problems: derived.problems };
}

export function snapshotOfSet({ archives }: Cluster, name: string): Archive & Required<Pick<Archive, "etcd" | "data">> {
  const found = archives.find(({ set, etcd }) => set === name && etcd);
  if (!found?.etcd || !found.data) throw new Error(`the set ${name} has no snapshot`);
  return { ...found, etcd: found.etcd, data: found.data };
}
