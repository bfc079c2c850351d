/**
 * Pulumi starts three processes for a preview, and each would strip the types of some 400 files, resolve and compile
 * them. So a checkout keeps them as one file, named by the hash of all that went into it.
 */
import { createHash } from "node:crypto";
import { existsSync, mkdirSync, readFileSync, readdirSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { createRequire } from "node:module";
import { basename, dirname, join } from "node:path";
import type * as esbuild from "esbuild";
import { codeFolder, isCheckout } from "../../formats/text/own-command.ts";

/**
 * A module of this program. Where no bundle can be made or kept, its sources, through a `.mjs` of the same name if any.
 * @param entry its source, from the root of the checkout
 */
export function loadBundled(entry: string, root = codeFolder): unknown {
  const load = createRequire(join(root, "package.json"));
  if (!isCheckout) return load(join(root, entry.replace(/\.ts$/, ".js")));
  const forRequire = join(root, entry.replace(/\.ts$/, ".mjs"));
  return load(keptBundle(entry, root) ?? (existsSync(forRequire) ? forRequire : join(root, entry)));
}

function keptBundle(entry: string, root: string): string | undefined {
  try {
    const [stem, hash] = [basename(entry, ".ts"), hashOfSources(root, entry)];
    // within node_modules: it finds the packages that stay outside it, and goes when they are installed anew
    const path = join(root, "node_modules/.cache/openshift-masters", `${stem}.${hash}.cjs`);
    if (existsSync(path)) return path;
    mkdirSync(dirname(path), { recursive: true });
    const text = bundleOf(entry, root);
    if (hashOfSources(root, entry) !== hash) return undefined;
    for (const old of readdirSync(dirname(path)))
      if (old.startsWith(`${stem}.`) && !old.includes(hash)) rmSync(join(dirname(path), old), { force: true });
    writeFileSync(`${path}.${process.pid}`, text, { flush: true });
    renameSync(`${path}.${process.pid}`, path);
    return path;
  } catch {
    // the sources do the same; a fault in them is told by Node
    return undefined;
  }
}

/** Of our sources, of the packages' versions, and of where the checkout lies, which the bundle knows. */
function hashOfSources(root: string, entry: string): string {
  const folders = new Set(["providers", "components", dirname(entry)]);
  const sources = [...folders].flatMap((folder) =>
    readdirSync(join(root, folder), { recursive: true, encoding: "utf8" })
      .filter((name) => /\.(?:ts|mjs)$/.test(name))
      .map((name) => join(folder, name)),
  );
  const hash = createHash("sha256").update(root);
  for (const name of ["package-lock.json", ...sources.toSorted()])
    hash.update(`\0${name}\0`).update(readFileSync(join(root, name)));
  return hash.digest("hex").slice(0, 32);
}

function bundleOf(entry: string, root: string): Uint8Array {
  const { buildSync } = createRequire(join(root, "package.json"))("esbuild") as typeof esbuild;
  const [output] = buildSync({
    absWorkingDir: root,
    entryPoints: [entry],
    bundle: true,
    platform: "node",
    format: "cjs",
    // the engine's SDK keeps its state in its modules, and ssh2 has a compiled part
    external: ["@pulumi/*", "@grpc/*", "ssh2"],
    define: { "import.meta.filename": JSON.stringify(join(root, "providers/formats/text/own-command.ts")) },
    logLevel: "silent",
    write: false,
  }).outputFiles;
  if (output === undefined) throw new Error(`nothing was made of ${entry}`);
  return output.contents;
}
