import { cpSync, existsSync, mkdirSync, renameSync, rmSync } from "node:fs";
import { basename, join } from "node:path";
import { runCommand } from "./command.ts";
import { withProgress } from "./progress.ts";
import { OLDEST_GO, cacheFolder, requireMachine } from "./requirements.ts";
import { runExclusively } from "./run-exclusively.ts";

export interface GoProgram {
  /** The file name of the program. */
  name: string;
  /** The Go package that has its `main` function. `.` means the package in the `modules` folder itself. */
  package: string;
}

export interface GoBuild {
  /** The folder with go.mod and go.sum. It is copied, so that Go never writes into the checkout. */
  modules: string;
  /** The output folder in the cache. Its name must include the version, as existing programs are not rebuilt. */
  into: string;
  programs: readonly GoProgram[];
  /** Linker flags in addition to `-s -w`, such as `-X …version.Version=v3.260.0`. */
  ldflags?: string;
  /** Dependency source files to exclude, such as `github.com/coreos/etcd/client/keys.generated.go`. */
  without?: readonly string[];
  /** The disk space that a clean build needs, mostly for Go's own caches. */
  diskGiB?: number;
}

/** The disk space reserved by running builds. A disk that fits each build alone may not fit all of them. */
let reservedGiB = 0;

/** The titles of the queued compilations, the running one first. They run one at a time, as each uses all CPUs. */
const compilations: string[] = [];
let lastCompilation: Promise<unknown> = Promise.resolve();

/**
 * Builds any missing programs and returns their folder. Only one process builds a module at a time, and the programs
 * are moved into place once all are complete. Concurrent calls download in parallel but compile one at a time. Throws
 * `MissingRequirement` if Go or disk space is missing, and `Failed` if a build fails.
 */
export async function goBuild(request: GoBuild): Promise<string> {
  const { modules, into, programs, diskGiB = 1 } = request;
  const folder = join(cacheFolder(), into);
  const missing = () => programs.filter(({ name }) => !existsSync(join(folder, name)));
  if (missing().length === 0) return folder;
  reservedGiB += diskGiB;
  try {
    requireMachine({ go: OLDEST_GO, diskGiB: reservedGiB, path: folder });
    const graph = `${into}-${basename(modules)}`;
    await runExclusively(graph, `building ${into}`, async () => {
      const stillMissing = missing();
      if (stillMissing.length > 0) await buildGoPrograms({ ...request, programs: stillMissing }, folder, graph);
    });
  } finally {
    reservedGiB -= diskGiB;
  }
  return folder;
}

async function buildGoPrograms(request: GoBuild, folder: string, graph: string): Promise<void> {
  const { modules, programs, ldflags = "", without = [] } = request;
  const [first] = programs;
  const what = programs.length === 1 && first?.package !== "." ? first?.name : basename(folder);
  const source = join(cacheFolder(), "src", graph);
  const outputFolder = join(source, ".made");
  const log = join(cacheFolder(), "log", `${graph}.log`);
  rmSync(source, { recursive: true, force: true });
  cpSync(modules, source, { recursive: true });
  mkdirSync(outputFolder);
  const go = (as: string, args: readonly string[], mod = "mod") => {
    const env = { CGO_ENABLED: "0", GOTOOLCHAIN: "local", GOFLAGS: `-buildvcs=false -mod=${mod}`, GOWORK: "off" };
    // `nice` gives priority to a lab that is starting at the same time, which mostly waits and needs little CPU.
    return runCommand("nice", ["go", ...args], { as, cwd: source, env: { ...env, ...memorySettings() }, log });
  };
  try {
    const download = `downloading the Go modules of ${what}`;
    await withProgress(
      download,
      () => go(download, ["mod", "download"]),
      () => compilations[0] ?? `compiling ${what}`,
    );
    // Go does not allow deleting files from a cached module, so they are deleted from a vendored copy.
    if (without.length > 0) await go(`copying the Go modules of ${what}`, ["mod", "vendor"]);
    for (const file of without) rmSync(join(source, "vendor", file));
    // A single program can be given any name. With several programs, Go names them after their packages.
    const file = ({ name, package: path }: GoProgram) =>
      join(outputFolder, programs.length === 1 ? name : basename(path));
    const out = programs.length === 1 && first !== undefined ? file(first) : `${outputFolder}/`;
    const flags = ["-trimpath", "-gcflags=all=-dwarf=false", "-ldflags", `-s -w ${ldflags}`.trim(), "-o", out];
    const title = `compiling ${what}`;
    await compileInTurn(title, () =>
      go(
        title,
        ["build", ...flags, ...programs.map((program) => program.package)],
        without.length > 0 ? "vendor" : "mod",
      ),
    );
    mkdirSync(folder, { recursive: true });
    for (const program of programs) renameSync(file(program), join(folder, program.name));
  } finally {
    rmSync(source, { recursive: true, force: true });
  }
}

function compileInTurn(title: string, work: () => Promise<unknown>): Promise<unknown> {
  compilations.push(title);
  const compilation = lastCompilation.then(async () => {
    try {
      await withProgress(title, work, () => compilations[1]);
    } finally {
      compilations.shift();
    }
  });
  lastCompilation = compilation.catch(() => undefined);
  return compilation;
}

/** With enough memory, the compiler runs its garbage collector less often, which makes it faster. */
const memorySettings = (): Record<string, string> => (process.availableMemory() > 12 * 2 ** 30 ? { GOGC: "400" } : {});
