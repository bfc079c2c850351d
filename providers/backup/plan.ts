import { type ConfiguredContent, configuredContentOf, otherEtcdFiles } from "../cluster/archive/configured-content.ts";
import { type ArchiveMode, masterArchiveContent, excludeVolumesOption } from "../cluster/archive/script.ts";
import { hostReserve, lowDiskProblem, rootSquashProblem } from "../cluster/archive/shell.ts";
import { destroyableCredentials } from "../cluster/credentials/table.ts";
import { type EtcdFolders, etcdFoldersOf } from "../cluster/etcd/folders.ts";
import type { MasterFacts } from "../cluster/master/facts.ts";
import { pathsOutside } from "../cluster/master/pod-mounts.ts";
import { masterPaths } from "../cluster/paths.ts";
import { walFolder } from "../cluster/recovery/survey-scripts.ts";
import {
  type KnownHosts,
  addressInChange,
  leavesAs,
  leavingAs,
  leavingMasters,
  loginsOf,
  rejoiningMasters,
  returningHosts,
  stayingMasters,
} from "../engine/model/change-hosts.ts";
import { hasMember } from "../engine/model/members.ts";
import { leavingMasterFacts, requireMasterFacts } from "../engine/model/planner.ts";
import { lostMemberOf } from "../engine/model/returns.ts";
import { recoveryOfData } from "../engine/model/recovered-cluster.ts";
import type { Step } from "../engine/model/step.ts";
import type { Change, World } from "../engine/model/world.ts";
import { ifReachable } from "../formats/facts.ts";
import { withRole } from "../formats/roles.ts";
import { cliCommand } from "../formats/text/own-command.ts";
import { sh } from "../formats/text/quote.ts";
import { lacksMasterFiles } from "./in-service.ts";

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
