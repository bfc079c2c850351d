/** Gets the binaries that a backup drill runs: from a local folder, or copied from the hosts and cached by hash. */
import { chmod, readdir, realpath, rm } from "node:fs/promises";
import { join, resolve } from "node:path";
import { z } from "zod";
import { parseSizeAndHash } from "../../cluster/archive/script.ts";
import {
  type DrillProgram,
  drillProgramNames,
  hostRoleByProgram,
  programCacheFolder,
  programCopyScript,
  programProbe,
  requireProgramSize,
} from "../../cluster/drill/programs.ts";
import { messageOf } from "../../formats/text/explained-error.ts";
import { escapeAsOneLine } from "../../formats/text/quote.ts";
import { Refusal } from "../../formats/text/refusal.ts";
import type { RemoteHost } from "../../remote/host/host.ts";
import { isExecutableFile } from "../../remote/machine/command-plugin.ts";
import { expandHome } from "../../remote/machine/home.ts";
import { hashFile, manifestPath, readManifest } from "../store/local-archive.ts";
import { formatMB, receiveFile } from "../store/receive.ts";
import { parseHostOutput } from "../store/verify-copy.ts";

export interface FoundPrograms {
  /** Maps a name under /programs in the sandbox to a local file. */
  readonly files: Readonly<Record<string, string>>;
  readonly origin: string;
}

const maxLibexecFiles = 50;

/** Finds the drill's binaries in a folder, and their helpers in `libexec`. @throws Refusal if one is not executable */
export async function programsInFolder(folderPath: string, names = drillProgramNames): Promise<FoundPrograms> {
  const folder = resolve(expandHome(folderPath));
  const helpers = (await readdir(join(folder, "libexec")).catch(() => [])).slice(0, maxLibexecFiles);
  const files: Record<string, string> = {};
  for (const name of [...names, ...helpers.map((helper) => `libexec/${helper}`)]) {
    const file = join(folder, name);
    if (!isExecutableFile(file))
      throw new Refusal("drill-impossible", {
        summary: `${file} is missing or is not executable.`,
        fix: `Make sure that ${folder} contains these executable binaries, which the drill (test boot) runs: ${drillProgramNames.join(", ")}.`,
      });
    files[name] = await realpath(file);
  }
  return { files, origin: folder };
}

export interface ProgramSources {
  /** The local backup folder. */
  readonly archive: string;
  /** A local folder with the binaries to use, instead of copying them from the hosts. */
  readonly programs?: string | undefined;
  /** The hosts to copy the programs from, in order of preference. */
  readonly hosts: Readonly<Record<"master" | "etcd", readonly RemoteHost[]>>;
  readonly log: (text: string) => void;
}

const cacheSchema = z.object({ program: z.string(), host: z.string(), sha256: z.string(), takenAt: z.string() });
type CachedProgram = z.infer<typeof cacheSchema> & { readonly path: string };

/**
 * Copies the binaries that the hosts run into a local cache, if necessary. If no host responds, the cache is used.
 * @throws Refusal if a binary can be neither copied nor found in the cache
 */
export async function findPrograms(sources: ProgramSources, names = drillProgramNames): Promise<FoundPrograms> {
  if (sources.programs !== undefined) return programsInFolder(sources.programs, names);
  const cachedPrograms: CachedProgram[] = [];
  for (const name of names) cachedPrograms.push(await fetchProgram(name, sources));
  return {
    files: Object.fromEntries(cachedPrograms.map(({ program, path }) => [program, path])),
    origin: [...new Set(cachedPrograms.map(({ host, takenAt }) => `${host}, copied ${takenAt.slice(0, 10)}`))].join(
      "; ",
    ),
  };
}

async function fetchProgram(name: DrillProgram, { archive, hosts, log }: ProgramSources): Promise<CachedProgram> {
  const folder = join(archive, programCacheFolder, name);
  const cachedPrograms = await cachedProgramsIn(folder);
  const failures: string[] = [];
  for (const host of hosts[hostRoleByProgram[name]])
    try {
      const hostFile = await probeProgram(host, name);
      const program =
        cachedPrograms.find(({ sha256 }) => sha256 === hostFile.sha256) ??
        (await copyProgram(host, name, hostFile, folder, log));
      for (const { path } of cachedPrograms.filter((other) => other.path !== program.path))
        for (const file of [path, manifestPath(path)]) await rm(file, { force: true });
      return program;
    } catch (error) {
      failures.push(`- Attempt ${failures.length + 1} (${host.name}): ${escapeAsOneLine(messageOf(error))}`);
    }
  if (cachedPrograms[0] !== undefined) return cachedPrograms[0];
  throw new Refusal("drill-impossible", {
    summary: `Could not copy the ${name} binary from any host for the drill (test boot).`,
    details: [`No earlier download is cached in ${folder}.`, ...failures],
    fix: `Fix the cause and run the drill again. Or put these binaries in a local folder: ${drillProgramNames.join(", ")}. Then set \`--programs\` or \`backup.programs\` to that folder.`,
  });
}

/** Lists the cached binaries whose content still matches the SHA-256 in their file name. */
async function cachedProgramsIn(folder: string): Promise<CachedProgram[]> {
  const cachedPrograms: CachedProgram[] = [];
  for (const name of (await readdir(folder).catch(() => [])).filter((file) => /^[0-9a-f]{64}$/.test(file))) {
    const path = join(folder, name);
    const { data } = cacheSchema.safeParse(await readManifest(path));
    if (data?.sha256 !== name || (await hashFile(path)) !== name) continue;
    // A killed run may have left the binary non-executable. Errors are ignored, as the cache may be read-only.
    await chmod(path, 0o700).catch(() => undefined);
    cachedPrograms.push({ ...data, path });
  }
  return cachedPrograms;
}

async function probeProgram(host: RemoteHost, name: DrillProgram): Promise<{ bytes: number; sha256: string }> {
  const what = `checking the ${name} binary`;
  const { stdout } = await host.ask(programProbe(name), { what, deadline: 120 });
  return parseHostOutput(host, what, () => {
    const hostFile = parseSizeAndHash(stdout);
    requireProgramSize(name, hostFile.bytes);
    return hostFile;
  });
}

async function copyProgram(
  host: RemoteHost,
  name: DrillProgram,
  { bytes, sha256 }: { bytes: number; sha256: string },
  folder: string,
  log: (text: string) => void,
): Promise<CachedProgram> {
  log(`downloading the ${name} binary from ${host.name} (${formatMB(bytes)})`);
  const path = join(folder, sha256);
  const metadata = { program: name, host: host.name, sha256, takenAt: new Date().toISOString() };
  const transfer = {
    script: programCopyScript(name),
    what: `reading the ${name} binary`,
    announced: bytes,
    into: path,
    log,
  };
  const program = await receiveFile(host, transfer, async (download) => {
    if ((await download.sha256()) === sha256)
      return { manifest: { format: 1, ...metadata, bytes }, result: { ...metadata, path } };
    throw new Refusal("backup-altered", {
      summary: `The downloaded ${name} binary does not have the SHA-256 hash of the original on ${host.name} (${sha256}).`,
    });
  });
  await chmod(path, 0o700);
  return program;
}
