/** Installs prebuilt programs from conda-forge, if this machine has conda. Each package is pinned by its hash. */
import { existsSync, mkdirSync, readFileSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { delimiter, join } from "node:path";
import { Failed, runCommand } from "./command.ts";
import { withProgress } from "./progress.ts";
import { cacheFolder, hasGo } from "./requirements.ts";
import { runExclusively } from "./run-exclusively.ts";

export interface PinnedPackage {
  name: string;
  version: string;
  build: string;
  /** The hexadecimal hash of the package file for linux-64. */
  sha256: string;
}

export interface CondaPackage extends PinnedPackage {
  /** The programs to keep from the package. */
  programs: readonly string[];
}

/** Finds micromamba, mamba or conda on PATH. Returns undefined on platforms other than linux-64. */
export function condaTool(path = process.env["PATH"] ?? ""): string | undefined {
  if (process.platform !== "linux" || process.arch !== "x64") return undefined;
  const folders = path.split(delimiter).filter((folder) => folder !== "");
  return ["micromamba", "mamba", "conda"]
    .flatMap((name) => folders.map((folder) => join(folder, name)))
    .find((file) => existsSync(file));
}

/**
 * Installs the programs into `folder` atomically, unless they are already there. Only one process installs at a time.
 * @param tool the result of `condaTool`
 * @throws Failed if a package cannot be downloaded, or does not match its pinned hash
 */
export function installFromConda(packages: readonly CondaPackage[], folder: string, tool: string): Promise<void> {
  const names = packages.flatMap(({ programs }) => programs);
  const files = names.map((name) => join(folder, name));
  return installOnce(packages, files, async (workFolder) => {
    const [prefix, ready] = [join(workFolder, "env"), join(workFolder, "programs")];
    try {
      await createEnvironment(packages, prefix, workFolder, tool);
      mkdirSync(ready);
      for (const name of names) renameSync(join(prefix, "bin", name), join(ready, name));
      rmSync(folder, { recursive: true, force: true });
      renameSync(ready, folder);
    } finally {
      // conda keeps a list of the user's environments, so remove this one from it.
      await runCommand(tool, ["env", "remove", "--yes", "--quiet", "--prefix", prefix]).catch(() => undefined);
    }
  });
}

/** Like `installFromConda`, but keeps the whole packages, for programs that need their libraries or configuration. */
export function installCondaEnvironment(
  packages: readonly PinnedPackage[],
  prefix: string,
  tool: string,
): Promise<void> {
  // conda writes the prefix into the programs, so the folder cannot be renamed once it is complete.
  const marker = join(prefix, "verified");
  return installOnce(packages, [marker], async (workFolder) => {
    rmSync(prefix, { recursive: true, force: true });
    await createEnvironment(packages, prefix, workFolder, tool);
    writeFileSync(marker, "");
  });
}

/** Runs `install` with a temporary folder, unless all of `files` exist. */
async function installOnce(
  packages: readonly PinnedPackage[],
  files: readonly string[],
  install: (workFolder: string) => Promise<void>,
): Promise<void> {
  const what = packages.map(({ name, version }) => `${name} ${version}`).join(", ");
  const key = `conda-${packages[0]?.name ?? ""}`;
  await runExclusively(key, `installing ${what}`, async () => {
    if (files.every((file) => existsSync(file))) return;
    const workFolder = join(cacheFolder(), "src", key);
    rmSync(workFolder, { recursive: true, force: true });
    mkdirSync(workFolder, { recursive: true });
    try {
      await withProgress(`installing ${what} from conda-forge`, () => install(workFolder));
    } finally {
      rmSync(workFolder, { recursive: true, force: true });
    }
  });
}

async function createEnvironment(
  packages: readonly PinnedPackage[],
  prefix: string,
  workFolder: string,
  tool: string,
): Promise<void> {
  // This machine's libraries are enough, so the dependencies are skipped. Installing them would take another minute.
  const from = ["--override-channels", "--channel", "conda-forge", "--no-deps"];
  const wanted = packages.map(({ name, version, build }) => `${name}=${version}=${build}`);
  await runCommand(tool, ["create", "--yes", "--quiet", "--prefix", prefix, ...from, ...wanted], {
    env: { CONDA_PKGS_DIRS: join(workFolder, "packages") },
    // With Go we can build from source instead, so do not wait longer for the network than a build would take.
    timeoutSeconds: hasGo() ? 300 : 1800,
  });
  for (const pinned of packages) verifyPackage(pinned, prefix);
}

/** @throws Failed unless the pinned package was installed. Not every conda tool reports that in its exit code. */
function verifyPackage({ name, version, build, sha256 }: PinnedPackage, prefix: string): void {
  const record = join(prefix, "conda-meta", `${name}-${version}-${build}.json`);
  if (!existsSync(record)) throw new Failed(`Could not install ${name} ${version} from conda-forge.`);
  const found = (JSON.parse(readFileSync(record, "utf8")) as { sha256?: string }).sha256;
  if (found !== sha256)
    throw new Failed(
      `${name} ${version} from conda-forge has the wrong checksum. Its SHA-256 is ${found ?? "unknown"}, but ${sha256} is expected.`,
    );
}
