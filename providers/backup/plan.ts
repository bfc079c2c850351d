/** Plans backups of the hosts in service. A backup of any other host may lack keys, yet replace an older good one. */
import { type ConfiguredContent, configuredContentOf, otherEtcdFiles } from "../cluster/archive/configured-content.ts";
import { type ArchiveMode, masterArchiveContent, excludeVolumesOption } from "../cluster/archive/script.ts";
import { hostReserve, lowDiskProblem, rootSquashProblem } from "../cluster/archive/shell.ts";
import { destroyableCredentials } from "../cluster/credentials/table.ts";
import { type EtcdFolders, etcdFoldersOf } from "../cluster/etcd/folders.ts";
import { type MasterFacts, runsEtcd } from "../cluster/master/facts.ts";
import { pathsOutside } from "../cluster/master/pod-mounts.ts";
import { apiPod, masterPaths } from "../cluster/paths.ts";
import { walFolder } from "../cluster/recovery/survey-scripts.ts";
import { withStaying } from "../engine/model/change-edits.ts";
import {
  type KnownHosts,
  addressInChange,
  leavesAs,
  leavingAs,
  leavingMasters,
  loginsOf,
  rejoiningMasters,
  returningHosts,
  stayingAs,
  stayingHosts,
  stayingMasters,
} from "../engine/model/change-hosts.ts";
import { hasMember } from "../engine/model/members.ts";
import { leavingMasterFacts, requireMasterFacts } from "../engine/model/planner.ts";
import { recoveryOfData, revivedHosts } from "../engine/model/recovered-cluster.ts";
import { lostMemberOf } from "../engine/model/returns.ts";
import type { Step } from "../engine/model/step.ts";
import type { Change, World } from "../engine/model/world.ts";
import { mapValues } from "../formats/collections.ts";
import { ifReachable, isReachable } from "../formats/facts.ts";
import { type Role, withRole } from "../formats/roles.ts";
import { cliCommand } from "../formats/text/own-command.ts";
import { sh } from "../formats/text/quote.ts";
import { Refusal } from "../formats/text/refusal.ts";

declare module "../engine/model/step.ts" {
  interface Steps {
    /** Consecutive `backup` steps in a plan run concurrently. */
    backup: ArchiveMode &
      Partial<ConfiguredContent> & {
        readonly what: "master" | "etcd-config" | "etcd-data";
        /** Whether to also back up the credentials that the retirement will destroy. They are found when the step runs. */
        readonly withCredentials?: true;
        /** True if the host took over a CA after this run's first backups. The archive then starts a new backup set. */
        readonly afterHandOver?: true;
        /** Set for `etcd-data`, whose manifest records the data's position. */
        readonly data?: { readonly folders: EtcdFolders; readonly recovery: string | undefined };
      };
  }
}

/** Plans a new backup of every reachable master that still has its files. The leaving masters come first. */
export const planBackups = (world: World, change: Change): Step<"backup">[] =>
  [
    ...leavingMasters(change).filter((name) => {
      const facts = leavingMasterFacts(world, change, name);
      return facts !== undefined && !lacksMasterFiles(facts);
    }),
    ...stayingMasters(change),
  ].map((host) => masterBackupStep(host, world, change));

/** Returns the command that saves one host's files. It repeats the SSH settings of the host's deleted entry. */
export function saveHostCommand(name: string, change: KnownHosts): string {
  const login = JSON.stringify(loginsOf(change)[name] ?? {});
  const host = `${name}=${addressInChange(name, change) ?? name}`;
  return cliCommand("backup", "--host", host, ...(login === "{}" ? [] : ["--login", login]));
}

/** Checks whether the change still has to remove or add an etcd member. */
export const changesMembers = (world: World, change: Change): boolean =>
  Object.keys(leavingAs(change, "etcd")).some((name) => hasMember(name, world, change) === true) ||
  [...rejoiningMasters(change), ...Object.keys(withRole(returningHosts(change), "etcd"))].some(
    (name) => hasMember(name, world, change) === false || lostMemberOf(name, world, change) !== undefined,
  );

/** A backup needs twice its size to be free, so that it never fills the disk. */
export const bytesForSnapshot = ({ backupBytes, etcd }: MasterFacts): number =>
  2 * (backupBytes + (etcd?.status?.dbSize ?? 0));

export const canStoreSnapshot = (facts: MasterFacts): boolean =>
  (facts.freeForBackup ?? Infinity) >= bytesForSnapshot(facts);

/** Predicts whether a host can keep that many bytes. The host checks again when it writes them. */
export const keepsReserve = (
  { freeForBackup = Infinity, totalForBackup = 0 }: Partial<MasterFacts>,
  bytes: number,
): boolean => freeForBackup - bytes >= hostReserve * totalForBackup;

function archiveModeOf(host: string, world: World, { settings }: Change): ArchiveMode {
  const { directory } = settings.backup;
  const facts: Partial<MasterFacts> = ifReachable(world.hosts[host]) ?? {};
  const { freeForBackup = Infinity, backupBytes = 0, isRootSquashed } = facts;
  const problem = isRootSquashed ? rootSquashProblem : "is full, read-only or not responding";
  if (freeForBackup <= 2 * backupBytes) return { noHostCopy: `${directory} ${problem}` };
  return keepsReserve(facts, backupBytes)
    ? {}
    : { noHostCopy: `${directory}/${host} ${lowDiskProblem}`, isFolderUsable: true };
}

export const singleCopyNote = (host: string, reason: string): string =>
  `The backup of ${host} has no second copy on that host: ${reason}.`;

export const singleCopyNotes = (steps: readonly Step[]): string[] =>
  steps.flatMap((step) =>
    step.do === "backup" && step.noHostCopy !== undefined ? singleCopyNote(step.host, step.noHostCopy) : [],
  );

export function etcdConfigBackupStep(host: string, world: World, change: Change): Step<"backup"> {
  const mode = archiveModeOf(host, world, change);
  const note = mode.noHostCopy === undefined ? "" : "; there is no second copy on the host";
  const mounted = otherEtcdFiles(ifReachable(world.hosts[host]));
  return {
    do: "backup",
    what: "etcd-config",
    host,
    ...mode,
    ...(mounted.length > 0 && { mounted }),
    title: `back up ${[masterPaths.etcdFolder, ...mounted].join(", ")} to a separate archive${note}`,
  };
}

/** The database is read before the log, which must not be the older of the two. */
export function memberDataBackupStep(
  host: string,
  world: World,
  data = { folders: etcdFoldersOf(requireMasterFacts(world, host)), recovery: recoveryOfData(host, world) },
): Step<"backup"> {
  const { folders } = data;
  return {
    do: "backup",
    what: "etcd-data",
    host,
    data,
    noHostCopy: "the host has the data itself",
    mounted: [`${folders.member}/snap`, walFolder(folders)],
    title: `copy the member's data and ${masterPaths.etcdFolder} to this machine, and verify the copy`,
  };
}

export function masterBackupStep(host: string, world: World, change: Change): Step<"backup"> {
  const content = configuredContentOf(ifReachable(world.hosts[host]));
  const { directory, archive, encrypt } = change.settings.backup;
  // Credentials are destroyed only if an archive contains them, so this backup has to include them.
  const destroysCredentials = change.settings.credentials === "destroy" && leavesAs(host, change, "master");
  const files = destroysCredentials ? destroyableCredentials(host, directory).flatMap(({ files = [] }) => files) : [];
  const paths = [...masterArchiveContent.paths, ...content.mounted];
  const extraFiles = pathsOutside(paths, files);
  const encryptionNote = encrypt === undefined ? "" : ` (encrypted with the public key in ${encrypt})`;
  const mode = archiveModeOf(host, world, change);
  const localCopy = `${archive}/${host}/ on this machine${encryptionNote}`;
  return {
    do: "backup",
    what: "master",
    host,
    ...mode,
    ...content,
    ...(destroysCredentials && { withCredentials: true }),
    title:
      mode.noHostCopy === undefined
        ? `back up the master's files to ${directory}/${host}/ on the host and to ${localCopy}, then verify both copies`
        : `back up the master's files to ${localCopy}, then verify the archive; there is no second copy on the host`,
    commands: [
      `tar -cf - ${excludeVolumesOption} -C / ${sh`${paths.map((path) => path.slice(1))}`}   # missing paths are skipped`,
      ...(destroysCredentials
        ? [
            `# also back up the credentials that will be destroyed in ${extraFiles.join(" ")} (~ means every home folder)`,
          ]
        : []),
      ...content.leftOut.map((path) => `# mounted by a static pod, but not backed up: ${path}`),
    ],
  };
}

/** Checks that the host runs this role. If it does not, a new backup could cause its good backups to be pruned. */
const runsRole = (role: Role, facts: MasterFacts): boolean =>
  role === "master"
    ? facts.files.masterConfig !== undefined && facts.pods.includes(apiPod.manifest)
    : role === "etcd" && facts.files.etcdConf !== undefined && runsEtcd(facts);

function reasonNotBackedUp(role: "master" | "etcd", facts: World["hosts"][string] | undefined): string {
  if (!isReachable(facts))
    return (
      facts?.unreachable ?? "this run unexpectedly skipped it. Run the backup again, and report a bug if this repeats."
    );
  if (role === "etcd")
    return facts.files.etcdConf === undefined ? "its etcd.conf is missing or unreadable." : "it does not run etcd.";
  return facts.files.masterConfig === undefined
    ? "its master-config.yaml is missing or unreadable."
    : "it has no static pod for the API server.";
}

/** Lists reachable leaving hosts that are out of service. They may have lost keys, so their old archives are kept. */
export const inactiveLeavingHosts = (world: World, change: Change): string[] =>
  Object.keys(leavingAs(change, "master", "etcd")).filter((name) => {
    const facts = world.hosts[name];
    return isReachable(facts) && !runsRole(leavesAs(name, change, "master") ? "master" : "etcd", facts);
  });

/** Detects a freshly installed machine, or a master whose credentials were destroyed. Neither is worth backing up. */
export const lacksMasterFiles = (facts: MasterFacts): boolean =>
  facts.files.masterConfig === undefined && facts.unreadable.length === 0 && !facts.pods.includes(apiPod.manifest);

export const lacksEtcdFiles = (facts: MasterFacts): boolean =>
  facts.files.etcdConf === undefined && facts.unreadable.length === 0;

/**
 * Limits the change to the masters and etcd members that are reachable and in service, and reports the others. This is
 * for backups outside `up`, where the configuration has not been checked against the cluster.
 * @throws Refusal if the members belong to different etcd clusters
 */
export function hostsInService(world: World, change: Change): { change: Change; missed: string[] } {
  const skipMessages: string[] = [];
  const declaredHosts = stayingAs(change, "master", "etcd");
  const revived = revivedHosts(world);
  const liveHosts = mapValues(stayingHosts(change), (host, name) => {
    const facts = world.hosts[name];
    if (!(name in declaredHosts)) return undefined;
    if (revived.includes(name)) {
      skipMessages.push(`${name} was not backed up: etcd was recovered without it. Power it off.`);
      return undefined;
    }
    const roles = isReachable(facts) ? host.roles.filter((role) => runsRole(role, facts)) : [];
    const mainRole = host.roles.includes("master") ? "master" : "etcd";
    if (!roles.includes(mainRole))
      skipMessages.push(`${name} was not backed up: ${reasonNotBackedUp(mainRole, facts)}`);
    return roles.length === 0 ? undefined : { ...host, roles };
  });
  const clusterIds = Object.entries(
    mapValues(withRole(liveHosts, "etcd"), (_address, name) => ifReachable(world.hosts[name])?.etcd?.status?.clusterId),
  );
  const foreignMember = clusterIds.find(([, id]) => id !== clusterIds[0]?.[1]);
  if (foreignMember !== undefined)
    throw new Refusal("backup-other-cluster", {
      summary: `${clusterIds[0]?.[0] ?? ""} and ${foreignMember[0]} belong to different etcd clusters.`,
      details:
        "Both hosts are in the stack configuration, but a backup must come from a single cluster. Nothing was backed up.",
      fix: `If an address is wrong, correct it. After a manual restore, choose one cluster with \`${cliCommand("recover")}\`.`,
    });
  return { change: withStaying(change, liveHosts), missed: skipMessages };
}

/** For each session, the hosts that were backed up after they took over a CA from a leaving host. */
const backedUpCaHosts = new WeakMap<object, readonly string[]>();

export function noteBackupAfterHandOver(session: object, host: string): void {
  backedUpCaHosts.set(session, [...(backedUpCaHosts.get(session) ?? []), host]);
}

export const isBackedUpAfterHandOver = (session: object, host: string): boolean =>
  backedUpCaHosts.get(session)?.includes(host) === true;
