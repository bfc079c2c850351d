/** Which credentials a retired master lacks, and their contents in its newest whole archive. */
import { join } from "node:path";
import type { ProbeContext } from "../lifecycle/probes.ts";
import type { ReturningMaster } from "../openshift/host/change-hosts.ts";
import { type Unknown, fileFromBytes } from "../openshift/host/facts.ts";
import { masterPaths } from "../openshift/host/paths.ts";
import { type RemoteHost, askHost } from "../remote/host/host.ts";
import { lookAtFiles } from "../restore/apply.ts";
import { type FileDifference, compareFiles } from "../restore/compare.ts";
import { destroyableCredentials } from "../retirement-report/credential-table.ts";
import { credentialMatcher, hashedFiles, hashedFilesScript } from "../retirement-report/destroy-script.ts";
import { sh } from "../text/quote.ts";
import { messageOf } from "../text/refusal.ts";
import type { ArchivedCredentials } from "./facts.ts";
import { type ArchivedFile, archivesOfMaster, readArchivedFiles } from "./look-archives.ts";

/** Without one of these no API starts; the rest is put back where an archive has it. */
const essentials = [
  masterPaths.masterConfig,
  ...["master.server.key", "master.etcd-client.key", "openshift-master.kubeconfig"].map(
    (file) => `/etc/origin/master/${file}`,
  ),
];

/** Undefined where it lacks nothing that it needs or that can be had. Never throws. */
export async function lookAtCredentials(
  session: ProbeContext,
  name: string,
  { address, machine, roles }: ReturningMaster,
): Promise<ArchivedCredentials | Unknown | undefined> {
  const table = destroyableCredentials(name, session.settings.backup.directory);
  const options = { what: "looking for credentials", deadline: 120, ok: "any" } as const;
  const files = await session
    .host(name, address)
    .ask(hashedFilesScript(table), options)
    .then(({ stdout }) => hashedFiles(stdout, table), messageOf);
  if (!Array.isArray(files)) return { unknown: `its credentials could not be listed (${files ?? "no whole answer"})` };
  const there = new Set(files.map(({ path }) => path));
  const isCredential = credentialMatcher(table);
  const folder = join(session.archive, name);
  let flaw = `no archive of this machine in ${folder} has them`;
  const archives = (await archivesOfMaster(folder)).filter(({ machineId }) => machineId === machine);
  for (const { archive, listed } of archives) {
    const paths = listed.filter((path) => isCredential(path) && !there.has(path));
    if (paths.length === 0) break;
    try {
      const archived = await readArchivedFiles(archive, paths, session.settings);
      await placeOnHost(session.host(name, address), archived.files);
      const config = archived.files.find(({ entry }) => `/${entry.path}` === masterPaths.masterConfig);
      return { archive, paths, masterConfig: config && fileFromBytes(masterPaths.masterConfig, config.bytes) };
    } catch (error) {
      flaw = messageOf(error);
    }
  }
  const needed = [...essentials, ...(roles.includes("etcd") ? ["/etc/etcd/peer.key", "/etc/etcd/server.key"] : [])];
  const missing = await absentAmong(
    session,
    { name, address },
    needed.filter((path) => !there.has(path)),
  );
  return missing.length === 0 ? undefined : { unknown: `it lacks ${missing.join(", ")}, and ${flaw}` };
}

/**
 * Where the files belong on the host, and what is there now. On Atomic Host, /root and /home are links into /var. Only
 * such links directly in `/` are followed, since only root can create them.
 * @param root in front of every path, for tests
 * @throws Refusal if a file cannot be restored there
 */
export async function placeOnHost(
  host: RemoteHost,
  archived: readonly ArchivedFile[],
  root = "",
): Promise<{ machineId: string; files: ArchivedFile[]; differences: FileDifference[] }> {
  const topOf = ({ entry }: ArchivedFile): string => entry.path.replace(/\/.*/s, "");
  const script = sh`cd ${`${root}/`} && for top in ${[...new Set(archived.map(topOf))]}; do
  [ ! -L "$top" ] || printf '%s %s\\n' "$top" "$(readlink -e -- "$top")"
done`;
  const { stdout } = await host.ask(script, { what: "resolving links in /", deadline: 30, limit: 65_536 });
  const links = stdout.replaceAll(` ${root}/`, " /").matchAll(/^(\w+) \/(\w[\w-]*(?:\/\w[\w-]*)*)$/gm);
  const targets = new Map([...links].map(([, top, target]) => [top, target]));
  const files = archived.map((file) => {
    const top = topOf(file);
    return { ...file, entry: { ...file.entry, path: (targets.get(top) ?? top) + file.entry.path.slice(top.length) } };
  });
  const entries = files.map(({ entry }) => entry);
  const { machineId, seen } = await lookAtFiles(host, entries, root);
  return { machineId, files, differences: compareFiles(entries, seen) };
}

/** The list of credentials has no links, which serve as well. */
async function absentAmong(
  session: ProbeContext,
  { name, address }: { readonly name: string; readonly address: string },
  paths: readonly string[],
): Promise<readonly string[]> {
  if (paths.length === 0) return [];
  const script = sh`for path in ${paths}; do [ ! -s "$path" ] || echo "$path"; done`;
  const options = { what: "looking for linked credentials", deadline: 30 };
  const linked = await askHost(session.host(name, address), script, options, (stdout) => stdout.split("\n"));
  return paths.filter((path) => !Array.isArray(linked) || !linked.includes(path));
}
