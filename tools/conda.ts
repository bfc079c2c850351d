/** Installs prebuilt programs of conda-forge, if this machine has a conda; each package is pinned by its hash. */
import { existsSync, mkdirSync, readFileSync, renameSync, rmSync } from "node:fs";
import { delimiter, join } from "node:path";
import { runAlone } from "./alone.ts";
import { Failed, runCommand } from "./command.ts";
import { cacheFolder, hasGo } from "./needs.ts";
import { withProgress } from "./say.ts";

export interface CondaPackage {
  name: string;
  version: string;
  build: string;
  /** Hexadecimal, of the package's file for linux-64. */
  sha256: string;
  /** Which of its programs are kept. */
  programs: readonly string[];
}

/** The one that is found first on PATH; undefined also where there are no packages for this machine. */
export function condaTool(path = process.env["PATH"] ?? ""): string | undefined {
  if (process.platform !== "linux" || process.arch !== "x64") return undefined;
  const folders = path.split(delimiter).filter((folder) => folder !== "");
  return ["micromamba", "mamba", "conda"]
    .flatMap((name) => folders.map((folder) => join(folder, name)))
    .find((file) => existsSync(file));
}

/**
 * The programs are in `folder`: once a machine, by one process at a time, all of them or none.
 * @param tool a `condaTool`
 * @throws Failed when a package cannot be had, or is not the one that is pinned
 */
export async function installFromConda(packages: readonly CondaPackage[], folder: string, tool: string): Promise<void> {
  const what = packages.map(({ name, version }) => `${name} ${version}`).join(", ");
  await runAlone(`conda-${packages[0]?.name ?? ""}`, `installing ${what}`, async () => {
    if (packages.every(({ programs }) => programs.every((name) => existsSync(join(folder, name))))) return;
    await withProgress(`installing ${what} from conda-forge`, () => installPrograms(packages, folder, tool));
  });
}

async function installPrograms(packages: readonly CondaPackage[], folder: string, tool: string): Promise<void> {
  const unfinished = join(cacheFolder(), "src", `conda-${packages[0]?.name ?? ""}`);
  const prefix = join(unfinished, "env");
  rmSync(unfinished, { recursive: true, force: true });
  mkdirSync(unfinished, { recursive: true });
  const at = ["--yes", "--quiet", "--prefix", prefix];
  try {
    // the programs are linked statically or with libc alone: what the packages depend on would take a minute more
    const from = ["--override-channels", "--channel", "conda-forge", "--no-deps"];
    const wanted = packages.map(({ name, version, build }) => `${name}=${version}=${build}`);
    await runCommand(tool, ["create", ...at, ...from, ...wanted], {
      env: { CONDA_PKGS_DIRS: join(unfinished, "packages") },
      // with Go there is another way, and a network slower than a build is not worth a wait
      timeoutSeconds: hasGo() ? 300 : 1800,
    });
    for (const pinned of packages) verifyPackage(pinned, prefix);
    const ready = join(unfinished, "programs");
    mkdirSync(ready);
    for (const name of packages.flatMap(({ programs }) => programs))
      renameSync(join(prefix, "bin", name), join(ready, name));
    rmSync(folder, { recursive: true, force: true });
    renameSync(ready, folder);
  } finally {
    // the tool keeps a list of all environments of a user
    await runCommand(tool, ["env", "remove", ...at]).catch(() => undefined);
    rmSync(unfinished, { recursive: true, force: true });
  }
}

/** @throws Failed unless the pinned package was installed: not every tool's exit status shows that */
function verifyPackage({ name, version, build, sha256 }: CondaPackage, prefix: string): void {
  const record = join(prefix, "conda-meta", `${name}-${version}-${build}.json`);
  if (!existsSync(record)) throw new Failed(`${name} ${version} was not installed from conda-forge`);
  const found = (JSON.parse(readFileSync(record, "utf8")) as { sha256?: string }).sha256;
  if (found !== sha256)
    throw new Failed(
      `${name} ${version} of conda-forge is not the pinned one: sha256 ${found ?? "unknown"}, not ${sha256}`,
    );
}
