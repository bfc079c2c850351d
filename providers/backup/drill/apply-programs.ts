/** Gets the programs that a drill runs: from a local folder, or copied from the hosts and cached by their hash. */
import { access, chmod, constants, readdir, realpath, rm, stat } from "node:fs/promises";
import { join, resolve } from "node:path";
import { z } from "zod";
import { parseSizeAndHash } from "../../cluster/archive/script.ts";
import { Refusal, messageOf } from "../../formats/text/refusal.ts";
import type { RemoteHost } from "../../remote/host/host.ts";
import { expandHome } from "../../remote/machine/home.ts";
import { hashFile, manifestPath, readManifest } from "../store/local-archive.ts";
import { megabytes, receiveFile } from "../store/receive.ts";
import { parseAnswer } from "../store/verify-copy.ts";
import {
  type DrillProgram,
  drillProgramNames,
  drillPrograms,
  keptProgramsFolder,
  programCopyScript,
  programProbe,
  requireProgramSize,
} from "../../cluster/drill/programs.ts";

export interface FoundPrograms {
  /** Maps a name under /programs in the sandbox to a local file. */
  readonly files: Readonly<Record<string, string>>;
  /** A description of where the programs came from. */
  readonly from: string;
}

/** The maximum number of files that are used from a folder's `libexec`. */
const mostHelpers = 50;

/** Finds the four programs in a folder, and their helpers in `libexec`. @throws Refusal if one is not executable */
export async function programsInFolder(given: string): Promise<FoundPrograms> {
  const folder = resolve(expandHome(given));
  const helpers = (await readdir(join(folder, "libexec")).catch(() => [])).slice(0, mostHelpers);
  const files: Record<string, string> = {};
  for (const name of [...drillProgramNames, ...helpers.map((helper) => `libexec/${helper}`)]) {
    const file = await executableAt(join(folder, name));
    if (file === undefined)
      throw new Refusal(
        "drill-impossible",
        `${join(folder, name)} is missing, or no file that can be run: the folder of programs needs ${drillProgramNames.join(", ")}`,
      );
    files[name] = file;
  }
  return { files, from: folder };
}

async function executableAt(path: string): Promise<string | undefined> {
  try {
    await access(path, constants.X_OK);
    return (await stat(path)).isFile() ? await realpath(path) : undefined;
  } catch {
    return undefined;
  }
}

export interface ProgramSources {
  /** The local backup folder. */
  readonly archive: string;
  /** The hosts to copy the programs from, in order of preference. */
  readonly hosts: Readonly<Record<"master" | "etcd", readonly RemoteHost[]>>;
  readonly say: (text: string) => void;
}

const keptSchema = z.object({ program: z.string(), host: z.string(), sha256: z.string(), takenAt: z.string() });
type KeptProgram = z.infer<typeof keptSchema> & { readonly path: string };

/**
 * Returns the programs that the hosts currently run, and copies any that are not cached. If no host responds, returns
 * the last cached copies.
 * @throws Refusal if a program can be neither copied nor found in the cache
 */
export async function programsOfCluster(sources: ProgramSources): Promise<FoundPrograms> {
  const kept: KeptProgram[] = [];
  for (const name of drillProgramNames) kept.push(await programOfCluster(name, sources));
  return {
    files: Object.fromEntries(kept.map(({ program, path }) => [program, path])),
    from: [...new Set(kept.map(({ host, takenAt }) => `${host}, copied ${takenAt.slice(0, 10)}`))].join("; "),
  };
}

async function programOfCluster(name: DrillProgram, { archive, hosts, say }: ProgramSources): Promise<KeptProgram> {
  const folder = join(archive, keptProgramsFolder, name);
  const kept = await keptProgramsIn(folder);
  const failures: string[] = [];
  for (const host of hosts[drillPrograms[name]])
    try {
      const there = await askForProgram(host, name);
      const program =
        kept.find(({ sha256 }) => sha256 === there.sha256) ?? (await copyProgram(host, name, there, folder, say));
      for (const { path } of kept.filter((other) => other.path !== program.path))
        for (const file of [path, manifestPath(path)]) await rm(file, { force: true });
      return program;
    } catch (error) {
      failures.push(messageOf(error));
    }
  if (kept[0] !== undefined) return kept[0];
  throw new Refusal(
    "drill-impossible",
    `the cluster's ${name} cannot be copied, and none is kept in ${folder}: name a folder of programs with --programs or backup.programs\n${failures.join("\n")}`,
  );
}

/** Lists the cached programs whose hash still matches. */
async function keptProgramsIn(folder: string): Promise<KeptProgram[]> {
  const kept: KeptProgram[] = [];
  for (const name of (await readdir(folder).catch(() => [])).filter((file) => /^[0-9a-f]{64}$/.test(file))) {
    const path = join(folder, name);
    const { data } = keptSchema.safeParse(await readManifest(path));
    if (data?.sha256 !== name || (await hashFile(path)) !== name) continue;
    // A run may have been killed before it set the mode. On read-only media, the mode is already set.
    await chmod(path, 0o700).catch(() => undefined);
    kept.push({ ...data, path });
  }
  return kept;
}

async function askForProgram(host: RemoteHost, name: DrillProgram): Promise<{ bytes: number; sha256: string }> {
  const what = `looking for ${name}`;
  const { stdout } = await host.ask(programProbe(name), { what, deadline: 120 });
  return parseAnswer(host, what, () => {
    const there = parseSizeAndHash(stdout);
    requireProgramSize(name, there.bytes);
    return there;
  });
}

async function copyProgram(
  host: RemoteHost,
  name: DrillProgram,
  { bytes, sha256 }: { bytes: number; sha256: string },
  folder: string,
  say: (text: string) => void,
): Promise<KeptProgram> {
  say(`copying ${name} from ${host.name}, ${megabytes(bytes)}`);
  const path = join(folder, sha256);
  const about = { program: name, host: host.name, sha256, takenAt: new Date().toISOString() };
  const delivery = { script: programCopyScript(name), what: `copying ${name}`, announced: bytes, into: path, say };
  await receiveFile(host, delivery, async (arrived) => {
    if ((await arrived.sha256()) === sha256) return { format: 1, ...about, bytes };
    throw new Refusal(
      "backup-altered",
      `${host.name}: the copy of its ${name} has not the sha256 ${sha256} that it has there`,
    );
  });
  await chmod(path, 0o700);
  return { ...about, path };
}
