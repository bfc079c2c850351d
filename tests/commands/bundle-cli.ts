/** Bundles the CLI for the tests, which start it a hundred times. Starting it from source takes a second each time. */
import { mkdirSync, mkdtempSync, readFileSync, rmSync } from "node:fs";
import { dirname, join } from "node:path";
import { pathToFileURL } from "node:url";
import { type Plugin, build } from "esbuild";
import { codeFolder } from "../../providers/formats/text/own-command.ts";

/** Each module keeps the `import.meta` of its source file. */
const sourcePaths: Plugin = {
  name: "source-paths",
  setup: (bundler) =>
    bundler.onLoad({ filter: /\.(?:ts|mjs)$/ }, ({ path }) => {
      const meta = { filename: path, dirname: dirname(path), url: pathToFileURL(path).href };
      const contents = readFileSync(path, "utf8").replace(
        /import\.meta\.(filename|dirname|url)/g,
        (_all, key: keyof typeof meta) => JSON.stringify(meta[key]),
      );
      return { contents, loader: "default" };
    }),
};

/** The bundle is deleted when this process exits. */
export async function bundleCli(): Promise<{ entry: string; compileCache: string }> {
  // The bundle is written below node_modules, so that it can resolve its external packages.
  const cache = join(codeFolder, "node_modules/.cache");
  mkdirSync(cache, { recursive: true });
  const folder = mkdtempSync(join(cache, "test-cli-"));
  process.once("exit", () => rmSync(folder, { recursive: true, force: true }));
  await build({
    entryPoints: [join(codeFolder, "commands/cli.ts")],
    outdir: folder,
    outExtension: { ".js": ".mjs" },
    bundle: true,
    splitting: true,
    keepNames: true,
    platform: "node",
    format: "esm",
    external: ["@pulumi/*", "ssh2"],
    banner: { js: 'const require = process.getBuiltinModule("node:module").createRequire(import.meta.url);' },
    plugins: [sourcePaths],
    logLevel: "error",
  });
  return { entry: join(folder, "cli.mjs"), compileCache: join(folder, "compiled") };
}
