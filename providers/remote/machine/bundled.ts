/**
 * Pulumi starts three processes for a preview, and each would have to compile about 400 TypeScript files. When run from
 * a git checkout, the program therefore caches them as one bundle, named after the hash of all its inputs.
 */
import { createHash } from "node:crypto";
import { existsSync, mkdirSync, readFileSync, readdirSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { createRequire } from "node:module";
import { basename, dirname, join } from "node:path";
import type * as esbuild from "esbuild";
import { codeFolder, isCheckout } from "../../formats/text/own-command.ts";

/**
 * Loads a module from its cached bundle. If bundling fails, loads its `.mjs` wrapper if it has one, or else its source.
 * @param entry the module's source file, relative to the root of the checkout
 */
export function loadBundled(entry: string, root = codeFolder): unknown {
  const requireFromRoot = createRequire(join(root, "package.json"));
  if (!isCheckout) return requireFromRoot(join(root, entry.replace(/\.ts$/, ".js")));
  const mjsWrapper = join(root, entry.replace(/\.ts$/, ".mjs"));
  return requireFromRoot(cachedBundle(entry, root) ?? (existsSync(mjsWrapper) ? mjsWrapper : join(root, entry)));
}

function cachedBundle(entry: string, root: string): string | undefined {
  try {
    const [stem, hash] = [basename(entry, ".ts"), hashOfSources(root, entry)];
    // The bundle is kept in node_modules, so that it finds external packages and is deleted when they are reinstalled.
    const path = join(root, "node_modules/.cache/openshift-masters", `${stem}.${hash}.cjs`);
    if (existsSync(path)) return path;
    mkdirSync(dirname(path), { recursive: true });
    const text = buildBundle(entry, root);
    if (hashOfSources(root, entry) !== hash) return undefined;
    for (const cachedFile of readdirSync(dirname(path)))
      if (cachedFile.startsWith(`${stem}.`) && !cachedFile.includes(hash))
        rmSync(join(dirname(path), cachedFile), { force: true });
    writeFileSync(`${path}.${process.pid}`, text, { flush: true });
    renameSync(`${path}.${process.pid}`, path);
    return path;
  } catch {
    // Bundling failed, so the caller loads the source files. They behave the same, and Node reports errors in them.
    return undefined;
  }
}

/** Hashes our sources, the package versions, and the checkout's path, which is embedded in the bundle. */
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

function buildBundle(entry: string, root: string): Uint8Array {
  const { buildSync } = createRequire(join(root, "package.json"))("esbuild") as typeof esbuild;
  const [output] = buildSync({
    absWorkingDir: root,
    entryPoints: [entry],
    bundle: true,
    platform: "node",
    format: "cjs",
    // The Pulumi SDK keeps state in its modules, and ssh2 has a native addon, so these cannot be bundled.
    external: ["@pulumi/*", "ssh2"],
    define: { "import.meta.filename": JSON.stringify(join(root, "providers/formats/text/own-command.ts")) },
    logLevel: "silent",
    write: false,
  }).outputFiles;
  if (output === undefined) throw new Error(`esbuild produced no output for ${entry}`);
  return output.contents;
}
