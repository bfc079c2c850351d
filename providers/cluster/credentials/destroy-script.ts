/** The script that destroys a host's credentials, and the commands for doing it manually. */
import { splitIntoChunks } from "../../formats/collections.ts";
import type { MachineIdentity } from "../../formats/machines.ts";
import { quote, sh } from "../../formats/text/quote.ts";
import { machineLineShell } from "../host/probe.ts";
import type { FoundCredential, HashedFile } from "./facts.ts";
import { localPathsShell } from "./local-paths-shell.ts";
import type { Credential, CredentialHandling } from "./table.ts";

/**
 * `destroy HASH PATH…` checks all files with the same content before it shreds any, because they may be hard links to
 * one file. Certificates are public and are only unlinked, since openshift-ansible hard-links the CA certificate into
 * every folder.
 *
 * `destroy_in_home HASH PATH` opens the file once, and then checks and overwrites that open file, because the user
 * could replace the file or its folder with a link at any time.
 */
const destroyShell = String.raw`is_plain() { resolve "$1"
  case $? in 1) return 1 ;; 2) printf '%s is not on a local file system\n' "$1" >&2; return 1 ;; esac
  [ "$real" = "$1" ] && [ -f ".$1" ]; }
has_hash() { [ "$(sha256sum <"$2" | cut -c 1-64)" = "$1" ]; }
destroy() {
  hash=$1; shift
  for file; do
    shift
    if is_plain "$file" && has_hash "$hash" ".$file"; then set -- "$@" ".$file"; fi
  done
  for file; do
    case $file in *.crt) rm -f -- "$file" ;; *) shred -u -- "$file" ;; esac
  done
}
destroy_in_home() (
  is_plain "$2" && cd -P ".${"${2%/*}"}" && [ "$(pwd -P)" = "$root${"${2%/*}"}" ] || exit
  file=./${"${2##*/}"}; open=/proc/self/fd/3
  exec 3<"$file"
  [ "$(readlink $open)" = "$root$2" ] && [ -f $open ] && [ "$(stat -Lc %h $open)" = 1 ] && has_hash "$1" $open &&
    shred -- $open && rm -f -- "$file"
)`;

/**
 * Destroys each file if it is on a local file system and its hash is unchanged. Safe to run twice. Errors go to stderr.
 * @param machine the machine as it was just read; on any other machine the script does nothing and exits with 3
 */
export function destroyFilesScript(machine: MachineIdentity, files: readonly HashedFile[], testRoot = ""): string {
  const systemFiles = files.filter(({ inUserHome }) => !inUserHome);
  const pathsWithHash = (hash: string) => systemFiles.filter(({ sha256 }) => sha256 === hash).map(({ path }) => path);
  return [
    localPathsShell(testRoot),
    `${machineLineShell(".")} | grep -qiF ${quote(`machine ${machine.machineId} ${machine.systemUuid ?? ""}`)} || { echo "the machine ID or system UUID has changed, so this is a different machine and no file was destroyed" >&2; exit 3; }`,
    destroyShell,
    ...files.filter(({ inUserHome }) => inUserHome).map(({ sha256, path }) => sh`destroy_in_home ${sha256} ${path}`),
    ...[...new Set(systemFiles.map(({ sha256 }) => sha256))].map((hash) => sh`destroy ${hash} ${pathsWithHash(hash)}`),
    "exit 0",
  ].join("\n");
}

/** The maximum number of paths in one command, so that an administrator can still paste it. */
const maxPathsPerCommand = 40;

const batchPaths = (paths: readonly string[]): string[][] => splitIntoChunks(paths, maxPathsPerCommand);

const findShredAction = "-exec shred -u -- {} +";

/** Builds the commands that shred files. In a user's home folder, they first check that the file is not a link. */
export const shredFileCommands = (files: readonly Pick<FoundCredential, "path" | "inUserHome">[]): string[] => [
  ...batchPaths(files.filter(({ inUserHome }) => !inUserHome).map(({ path }) => path)).map(
    (paths) => sh`shred -u -- ${paths}`,
  ),
  ...files
    .filter(({ inUserHome }) => inUserHome)
    .map(
      ({ path }) => `${sh`[ "$(readlink -e ${path})" = ${path} ] && find ${path} -type f -links 1`} ${findShredAction}`,
    ),
];

function commandsFor(credentials: readonly FoundCredential[], handling: CredentialHandling): string[] {
  const items = credentials.filter((item) => item.handling === handling);
  const folders = items.filter(({ files }) => files !== undefined).map(({ path, realPath = path }) => realPath);
  return [
    ...shredFileCommands(items.filter(({ files }) => files === undefined)),
    ...folders.map((folder) => `find ${quote(folder)} -xdev -type f ${findShredAction}`),
  ];
}

/** Returns the commands that shred the credentials marked `destroy`. The administrator runs them as root. */
export const shredCommands = (credentials: readonly FoundCredential[]): string[] => commandsFor(credentials, "destroy");

/** Returns the commands that shred a host's backups and etcd's data. The administrator runs them as root. */
export const wipeCommands = (credentials: readonly FoundCredential[]): string[] => commandsFor(credentials, "wipe");

const quoteGlob = (glob: string): string =>
  glob
    .split("*")
    .map((piece) => (piece === "" ? "" : quote(piece)))
    .join("*");

/** Builds shred commands for a host that could not be probed. They skip network mounts, and shred backups last. */
export function unprobedShredCommands(table: readonly Credential[]): string[] {
  const pathEntries = table.filter(({ review, content }) => review === undefined && content === undefined);
  const localDiskFilter = String.raw`\( -fstype xfs -o -fstype ext4 -o -fstype ext3 -o -fstype btrfs \)`;
  return [
    pathEntries.filter(({ neededForUndo }) => !neededForUndo),
    pathEntries.filter(({ neededForUndo }) => neededForUndo),
  ]
    .flatMap((group) => batchPaths(group.flatMap(({ files = [], folders = [] }) => [...files, ...folders])))
    .map((globs) => `find ${globs.map(quoteGlob).join(" ")} -xdev -type f ${localDiskFilter} ${findShredAction}`);
}

const contentDescriptions = {
  secret: "files that contain a cloud key or a password",
  kubeconfig: "kubeconfigs in which every entry is for this cluster",
  key: "private keys",
} as const;

const shownGlob = (glob: string): string => glob.replace(/(?<=^~\/|^(?!~\/)).+/s, quoteGlob);

/** Returns the shred commands to display in the plan. They list every file that might be destroyed. */
export function plannedShredCommands(table: readonly Credential[]): string[] {
  const pathEntries = table.filter(({ content }) => content === undefined);
  const contentMatchCommands = table.flatMap(({ files = [], searchFolders = [], content }) => {
    if (content === undefined) return [];
    const paths = [...files, ...searchFolders.map((folder) => `${folder}/**`)];
    const homeFolderNote = paths.some((path) => path.startsWith("~")) ? " in every home folder" : "";
    return `shred -u -- ${paths.map(shownGlob).join(" ")}   # searches these paths${homeFolderNote} and shreds only ${contentDescriptions[content]}`;
  });
  return [
    `shred -u -- ${pathEntries.flatMap(({ files = [] }) => files.map(shownGlob)).join(" ")}`,
    ...pathEntries
      .flatMap(({ folders = [] }) => folders)
      .map((folder) => `find ${shownGlob(folder)} -xdev -type f ${findShredAction}`),
    "# The commands below are not run as written. The step searches their paths, and shreds only the kind of file that is named at the end of each line.",
    ...contentMatchCommands,
  ];
}
