/** Finds the credentials that a retired master is missing, and reads them from its newest intact archive. */
import { join } from "node:path";
import { filesReadByPods } from "../cluster/archive/configured-content.ts";
import { manifestPaths, manifestsIn } from "../cluster/archive/master-files.ts";
import {
  credentialMatcher,
  hasCredentialContent,
  isHomeKubeconfig,
  isRestorable,
  isSearchedPath,
  isStaticPodPath,
  maxCredentialBytes,
  maxSearchedFileBytes,
} from "../cluster/credentials/paths.ts";
import {
  emptyFilesScript,
  missingFilesScript,
  parseSelectedItems,
  usableHomesScript,
} from "../cluster/credentials/restore-scripts.ts";
import { type Credential, destroyableCredentials } from "../cluster/credentials/table.ts";
import type { ArchivedCredentials } from "../cluster/master/return-facts.ts";
import { isInVolumeFolder, masterPaths, sdnCniFile } from "../cluster/paths.ts";
import type { ProbeContext, Probes } from "../engine/lifecycle/probes.ts";
import { filePathsIn } from "../formats/archive-entries.ts";
import { type FileFacts, type Unknown, fileFromBytes } from "../formats/facts.ts";
import { type MachineIdentity, isCloneOf } from "../formats/machines.ts";
import type { Settings } from "../formats/settings.ts";
import { messageOf } from "../formats/text/explained-error.ts";
import { sh } from "../formats/text/quote.ts";
import { RemoteError } from "../remote/host/errors.ts";
import { type RemoteHost, queryOrThrow } from "../remote/host/host.ts";
import { textsOf } from "./new-machine/collect-sibling.ts";
import { fetchLastArchives } from "./off-site/apply-fetch.ts";
import { type VerifiedBackup, probeFiles, readBackup } from "./restore/apply.ts";
import { type FileDifference, compareFiles } from "./restore/compare.ts";
import { isGeneratedFile } from "./restore/validate.ts";
import { archivesOfHost } from "./store/catalogue.ts";
import { type ArchivedFile, archivesOfMaster, readVerifiedFiles } from "./store/master-archives.ts";
import { decryptionOptionsFor } from "./store/open-archive.ts";

/** The API cannot start without these files. Other credentials are restored only if an archive has them. */
const essentialFiles = [
  masterPaths.masterConfig,
  ...["master.server.key", "master.etcd-client.key", "openshift-master.kubeconfig"].map(
    (file) => `${masterPaths.masterFolder}/${file}`,
  ),
];

/** The configuration may keep a credential anywhere. Files that are routinely missing are no reason to open an archive. */
const mayBeCredential = (path: string): boolean =>
  !isGeneratedFile(path.slice(1)) &&
  !isStaticPodPath(path) &&
  !isInVolumeFolder(path) &&
  path !== sdnCniFile &&
  !/[\0-\x1f\ufffd]|^\/var\/.*\.log$/.test(path);

/** Finds the credentials to restore on a returning master, if any. Never throws. `root` is a path prefix for tests. */
export async function collectCredentials(
  session: ProbeContext,
  name: string,
  { address, machine, roles, facts }: Parameters<Probes["missingCredentials"]>[2],
  root = "",
): Promise<ArchivedCredentials | Unknown | undefined> {
  const host = session.host(name, address);
  const credentialTable = destroyableCredentials(name, session.settings.backup.directory);
  const folder = join(session.archive, name);
  const notFetched = await fetchLastArchives(session, name);
  // The master's hardware may have changed since its retirement, so the newest archive shows which clone it was.
  const archives = (await archivesOfMaster(await archivesOfHost(session, name)))
    .filter((archive) => archive.machine.machineId === machine.machineId)
    .filter((archive, _index, [newest]) => !isCloneOf(archive.machine, newest?.machine));
  // A standard file is not required if the configuration uses another file instead.
  const usedPaths = facts?.files.masterConfig && [masterPaths.masterConfig, ...filesReadByPods(facts)];
  const requiredPaths = [
    ...essentialFiles,
    ...(roles.includes("etcd") ? ["peer.key", "server.key"].map((file) => `${masterPaths.etcdFolder}/${file}`) : []),
  ].filter((path) => usedPaths?.includes(path) ?? true);
  const candidates = [...new Set([...requiredPaths, ...archives.flatMap(({ listed }) => listed)])].filter(
    mayBeCredential,
  );
  const stdin = Buffer.from(candidates.map((path) => `${path}\n`).join(""));
  const missingPaths = await selectOnHost(host, "credential files", missingFilesScript(root), candidates, stdin).catch(
    messageOf,
  );
  if (typeof missingPaths === "string") return failedCheck(missingPaths);
  let problem = `No usable backup archive in ${folder} contains the missing files. Archives from an earlier installation of ${name} are not usable. If you keep archives elsewhere, copy the newest archive and its .json manifest to ${folder}.${notFetched.map((text) => ` ${text}`).join("")}`;
  for (const { archive, listed } of archives) {
    const paths = listed.filter((path) => missingPaths.includes(path));
    if (paths.length === 0) break;
    try {
      const files = await readCredentials(archive, paths, credentialTable, session.settings);
      const restorableFiles = await planRestore(host, archive, files, root);
      if (restorableFiles.paths.length === 0) break;
      return restorableFiles;
    } catch (error) {
      if (error instanceof RemoteError) return failedCheck(error.message);
      problem = `Could not prepare to restore the missing files from the backup archive ${archive}. First, fix the following error and try again. Cause: ${messageOf(error)}`;
    }
  }
  const script = emptyFilesScript(requiredPaths.map((path) => root + path));
  const missingRequiredPaths = await selectOnHost(host, "the required credential files", script, requiredPaths).catch(
    messageOf,
  );
  if (typeof missingRequiredPaths === "string") return failedCheck(missingRequiredPaths);
  return missingRequiredPaths.length === 0
    ? undefined
    : { unknown: `${name} is missing ${missingRequiredPaths.join(", ")}. ${problem}` };
}

const failedCheck = (cause: string): Unknown => ({
  unknown: `It is not known whether any credential file is missing. First, try again. Cause: ${cause}`,
});

/** Runs a script on the host and returns the `items` that it selects. Throws if it fails or its output is incomplete. */
function selectOnHost<T>(
  host: RemoteHost,
  subject: string,
  script: string,
  items: readonly T[],
  stdin?: Buffer,
): Promise<T[]> {
  const options = { what: `checking for ${subject}`, deadline: 120, ...(stdin && { stdin }) };
  return queryOrThrow(host, script, options, (stdout) => parseSelectedItems(stdout, items));
}

/** Lists the keys and password files that the archived configuration refers to. */
async function readConfiguredSecrets(backup: VerifiedBackup, settings: Settings): Promise<readonly string[]> {
  const { masterConfig, etcdConf } = masterPaths;
  const present = filePathsIn(backup.entries);
  const archivedPaths = [masterConfig, etcdConf, ...manifestPaths].filter((path) => present.has(path));
  const texts = textsOf(await readVerifiedFiles(backup, archivedPaths, settings));
  const files = { masterConfig: texts.get(masterConfig), etcdConf: texts.get(etcdConf) };
  return filesReadByPods({ files, manifests: manifestsIn(texts) }, "secrets");
}

/** Reads credential files from an archive. A file at an unknown path is included only if its content is a credential. */
async function readCredentials(
  archive: string,
  paths: readonly string[],
  table: readonly Credential[],
  settings: Settings,
): Promise<ArchivedFile[]> {
  const backup = await readBackup(archive, decryptionOptionsFor(settings.backup.identity));
  const entries = new Map(backup.entries.map((entry) => [`/${entry.path}`, entry]));
  const secrets = await readConfiguredSecrets(backup, settings);
  const isCredentialPath = credentialMatcher(table);
  // Match registry logins by suffix, as their archived path differs if /root or /var/lib/origin is a symbolic link.
  const isKnownPath = (path: string): boolean =>
    isCredentialPath(path) || secrets.includes(path) || path.endsWith("/.docker/config.json");
  const wantedPaths = paths.filter((path) => {
    const entry = entries.get(path);
    const { size = Infinity } = (entry?.type === "link" ? entries.get(`/${entry.target ?? ""}`) : entry) ?? {};
    return (
      isRestorable(path, size) && (isKnownPath(path) || (isSearchedPath(table, path) && size <= maxSearchedFileBytes))
    );
  });
  const files = await readVerifiedFiles(backup, wantedPaths, settings, maxCredentialBytes);
  return files.filter(
    ({ entry, bytes }) => isKnownPath(`/${entry.path}`) || hasCredentialContent(bytes.toString("latin1")),
  );
}

export const isHomeFolderFile = ({ entry }: ArchivedFile): boolean => isHomeKubeconfig(`/${entry.path}`);

/** Selects the restorable credential files. @throws Refusal if a file outside the home folders cannot be restored */
async function planRestore(
  host: RemoteHost,
  archive: string,
  files: readonly ArchivedFile[],
  root: string,
): Promise<ArchivedCredentials> {
  const clusterFiles = files.filter((file) => !isHomeFolderFile(file));
  if (clusterFiles.length > 0) await locateOnHost(host, clusterFiles, root);
  const homeFiles = files.filter(isHomeFolderFile).map(({ entry }) => entry);
  const usableHomeFiles =
    homeFiles.length === 0
      ? []
      : await selectOnHost(host, "home folders", usableHomesScript(homeFiles, root), homeFiles);
  const fileFactsOf = (path: string): FileFacts | undefined => {
    const file = clusterFiles.find(({ entry }) => `/${entry.path}` === path);
    return file && fileFromBytes(path, file.bytes);
  };
  return {
    archive,
    paths: [...clusterFiles.map(({ entry }) => entry), ...usableHomeFiles].map(({ path }) => `/${path}`),
    skipped: homeFiles.filter((entry) => !usableHomeFiles.includes(entry)).map(({ path }) => `/${path}`),
    masterConfig: fileFactsOf(masterPaths.masterConfig),
    masterEnv: fileFactsOf(masterPaths.masterEnv),
  };
}

export const folderLinksScript = (root: string, folders: readonly string[]): string =>
  sh`cd ${`${root}/`} && for top in ${folders}; do
  [ ! -L "$top" ] || printf '%s %s\\n' "$top" "$(readlink -e -- "$top")"
done`;

/**
 * Resolves the archived files' paths on the host (on Atomic Host, /root and /home are links), and compares the files.
 * Only links directly in `/` are followed, because only root can create those. Tests set `root` as a path prefix.
 * @throws Refusal if a file cannot be restored at its path
 */
export async function locateOnHost(
  host: RemoteHost,
  archivedFiles: readonly ArchivedFile[],
  root = "",
): Promise<{ machine: MachineIdentity; files: ArchivedFile[]; differences: FileDifference[] }> {
  const topFolderOf = ({ entry }: ArchivedFile): string => entry.path.replace(/\/.*/s, "");
  const { stdout } = await host.ask(folderLinksScript(root, [...new Set(archivedFiles.map(topFolderOf))]), {
    what: "locating the folders for the restored files",
    deadline: 30,
    limit: 65_536,
  });
  const links = stdout.replaceAll(` ${root}/`, " /").matchAll(/^(\w+) \/(\w[\w-]*(?:\/\w[\w-]*)*)$/gm);
  const targets = new Map([...links].map(([, topFolder, target]) => [topFolder, target]));
  const files = archivedFiles.map((file) => {
    const topFolder = topFolderOf(file);
    return {
      ...file,
      entry: { ...file.entry, path: (targets.get(topFolder) ?? topFolder) + file.entry.path.slice(topFolder.length) },
    };
  });
  const entries = files.map(({ entry }) => entry);
  const { machine, seen } = await probeFiles(host, entries, root);
  return { machine, files, differences: compareFiles(entries, seen) };
}
