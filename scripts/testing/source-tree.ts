/** Reads the content of the checkout, whether or not it is committed, and compares it with earlier commits. */
import { execFileSync, spawnSync } from "node:child_process";
import { createHash } from "node:crypto";
import { existsSync, globSync, readFileSync } from "node:fs";
import { basename, join } from "node:path";
import { codeFolder } from "../../providers/formats/text/own-command.ts";
import { sha256Hex } from "../../providers/formats/text/sha256.ts";

/** The documentation, and the results that tests record. */
const isNotSource = /^docs\/|^tests\/(?:grid\/faults|results)\.json(?:\.part)?$|^(?!tests\/).*\.md$/;

/** The tests that need the lab run the code blocks of these pages, so those blocks count as source. */
const executedPages = ["outage", "restore-files", "teams", "tutorial", "your-program"].map((name) => `docs/${name}.md`);

/** Lists the files that git tracks or would track, relative to the checkout. */
export const checkoutFiles = (checkout = codeFolder): string[] =>
  execFileSync("git", ["ls-files", "-z", "--cached", "--others", "--exclude-standard"], {
    cwd: checkout,
    encoding: "utf8",
  })
    .split("\0")
    .filter((path) => path !== "" && existsSync(join(checkout, path)))
    .sort();

/** Returns a short hash of the files' paths and contents. */
export function hashOfFiles(paths: readonly string[], read: (path: string) => string | Buffer): string {
  const hash = createHash("sha256");
  for (const path of paths) hash.update(`${path}\0`).update(createHash("sha256").update(read(path)).digest());
  return hash.digest("hex").slice(0, 12);
}

/** Returns git's output, or undefined if it fails, for example because the clone does not have a commit. */
function queryGit(checkout: string, ...args: readonly string[]): string | undefined {
  const { status, stdout } = spawnSync("git", args, { cwd: checkout, encoding: "utf8" });
  return status === 0 ? stdout.trim() : undefined;
}

export const headCommit = (checkout: string): string =>
  execFileSync("git", ["rev-parse", "--short=12", "HEAD"], { cwd: checkout, encoding: "utf8" }).trim();

const codeBlocks = (page = ""): string => (page.match(/^ *```[^]*?^ *```$/gm) ?? []).join("");

/** Checks that nothing that can change the result of a story differs between the checkout and the commit. */
export function hasSourceOf(checkout: string, commit: string): boolean {
  const changed = queryGit(checkout, "diff", "-z", "--name-only", "--no-renames", commit, "--");
  const untracked = queryGit(checkout, "ls-files", "-z", "--others", "--exclude-standard");
  if (changed === undefined || untracked === undefined) return false;
  return `${changed}${untracked}`.split("\0").every((path) => {
    if (!executedPages.includes(path)) return path === "" || isNotSource.test(path);
    const current = existsSync(join(checkout, path)) ? readFileSync(join(checkout, path), "utf8") : "";
    return codeBlocks(current) === codeBlocks(queryGit(checkout, "show", `${commit}:${path}`));
  });
}

export const goldenScriptsFolder = "tests/fixtures/host-scripts";

/** Maps the name of each host script to the hash of its golden file. */
export const hostScriptHashes = (checkout: string): Record<string, string> =>
  Object.fromEntries(
    globSync(`${goldenScriptsFolder}/*.sh`, { cwd: checkout })
      .sort()
      .map((path) => [basename(path, ".sh"), sha256Hex(readFileSync(join(checkout, path))).slice(0, 12)]),
  );

/** Lists the host scripts that are new or have changed since the commit. That is all of them if the clone lacks it. */
export function scriptsChangedSince(checkout: string, commit: string): string[] {
  const changed = queryGit(checkout, "diff", "--name-only", "--no-renames", commit, "--", goldenScriptsFolder);
  return Object.keys(hostScriptHashes(checkout)).filter((name) => changed?.includes(`/${name}.sh`) ?? true);
}

/**
 * Checks that the commit is in the checkout's history, and later than the previous release. A clone without tags does
 * not know that release, so only the commits that already had the current version are known to be later.
 */
export function isSincePreviousRelease(checkout: string, commit: string): boolean {
  const isAncestor = (earlier: string, later: string): boolean =>
    queryGit(checkout, "merge-base", "--is-ancestor", earlier, later) !== undefined;
  if (!isAncestor(commit, "HEAD")) return false;
  const tag = queryGit(checkout, "describe", "--tags", "--abbrev=0", "--match", "v[0-9]*");
  if (tag !== undefined) return !isAncestor(commit, tag);
  const versionChange = queryGit(checkout, "log", "-1", "--format=%H", '-G"version":', "--", "package.json");
  return versionChange !== undefined && isAncestor(versionChange, commit);
}
