import { cpSync, existsSync, mkdirSync, renameSync, rmSync } from "node:fs";
import { basename, join } from "node:path";
import { runAlone } from "./alone.ts";
import { runCommand } from "./command.ts";
import { OLDEST_GO, cacheFolder, requireMachine } from "./needs.ts";
import { withProgress } from "./say.ts";

export interface GoProgram {
  /** File name of the program. */
  name: string;
  /** Go package of its `main`; `.` is that of `modules` itself. */
  package: string;
}

export interface GoBuild {
  /** Folder with the go.mod and go.sum to build from; copied, so that Go never writes into the checkout. */
  modules: string;
  /** Folder under the cache folder, with the version in its name: a program that is there is not built again. */
  into: string;
  programs: readonly GoProgram[];
  /** What the linker writes into them beyond `-s -w`, e.g. `-X …version.Version=v3.255.0`. */
  ldflags?: string;
  /** Source files of the modules that are built without, e.g. `github.com/coreos/etcd/client/keys.generated.go`. */
  without?: readonly string[];
  /** What a build from nothing takes, for the disk check; Go's own caches are most of it. */
  diskGiB?: number;
}

/** GiB that the builds under way here may still take: what has room for each may not have it for all. */
let promisedGiB = 0;

/** Titles of what is to be compiled, the one that is now first: a compiler takes every processor that there is. */
const compilations: string[] = [];
let lastCompilation: Promise<unknown> = Promise.resolve();

/**
 * The folder with the programs; those that are missing are built now, in one go: once a machine, by one process at a
 * time, each renamed into place when all are whole. Several calls at once download their modules beside each other and
 * compile in turn. Throws `MissingRequirement` when there is no Go or no space, `Failed` when a build fails.
 */
export async function goBuild(order: GoBuild): Promise<string> {
  const { modules, into, programs, diskGiB = 1 } = order;
  const folder = join(cacheFolder(), into);
  const missing = () => programs.filter(({ name }) => !existsSync(join(folder, name)));
  if (missing().length === 0) return folder;
  promisedGiB += diskGiB;
  try {
    requireMachine({ go: OLDEST_GO, diskGiB: promisedGiB, path: folder });
    const graph = `${into}-${basename(modules)}`;
    await runAlone(graph, `building ${into}`, async () => {
      const left = missing();
      if (left.length > 0) await buildGoPrograms({ ...order, programs: left }, folder, graph);
    });
  } finally {
    promisedGiB -= diskGiB;
  }
  return folder;
}

async function buildGoPrograms(order: GoBuild, folder: string, graph: string): Promise<void> {
  const { modules, programs, ldflags = "", without = [] } = order;
  const [first] = programs;
  const what = programs.length === 1 && first?.package !== "." ? first?.name : basename(folder);
  const source = join(cacheFolder(), "src", graph);
  const made = join(source, ".made");
  const log = join(cacheFolder(), "log", `${graph}.log`);
  rmSync(source, { recursive: true, force: true });
  cpSync(modules, source, { recursive: true });
  mkdirSync(made);
  const go = (as: string, args: readonly string[], mod = "mod") => {
    const env = { CGO_ENABLED: "0", GOTOOLCHAIN: "local", GOFLAGS: `-buildvcs=false -mod=${mod}`, GOWORK: "off" };
    // a lab that starts meanwhile has priority: it waits more than it computes
    return runCommand("nice", ["go", ...args], { as, cwd: source, env: { ...env, ...memorySettings() }, log });
  };
  try {
    const download = `downloading the Go modules of ${what}`;
    await withProgress(
      download,
      () => go(download, ["mod", "download"]),
      () => compilations[0] ?? `compiling ${what}`,
    );
    // Go takes no module apart, but a copy of them all
    if (without.length > 0) await go(`copying the Go modules of ${what}`, ["mod", "vendor"]);
    for (const file of without) rmSync(join(source, "vendor", file));
    // alone, a program may be called as it likes; several are named after their packages
    const file = ({ name, package: path }: GoProgram) => join(made, programs.length === 1 ? name : basename(path));
    const out = programs.length === 1 && first !== undefined ? file(first) : `${made}/`;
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
  const mine = lastCompilation.then(async () => {
    try {
      await withProgress(title, work, () => compilations[1]);
    } finally {
      compilations.shift();
    }
  });
  lastCompilation = mine.catch(() => undefined);
  return mine;
}

/** With memory to spare the compiler collects its garbage less often, which takes a part of its time. */
const memorySettings = (): Record<string, string> => (process.availableMemory() > 12 * 2 ** 30 ? { GOGC: "400" } : {});
