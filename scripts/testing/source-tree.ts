/** Identifies the content of the checkout, whether or not it is committed. */
import { execFileSync } from "node:child_process";
import { createHash } from "node:crypto";
import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { codeFolder } from "../../providers/formats/text/own-command.ts";

/** The documentation, and the results that tests record. */
const isNotSource = /^docs\/|^tests\/(?:grid\/faults|results)\.json(?:\.part)?$|^(?!tests\/).*\.md$/;

/** The tests that need the lab run the code blocks of these pages, so those blocks count as source. */
const executedPages = [
  "rebuild-the-control-plane",
  "recover-from-an-interrupted-run",
  "restore-a-cluster",
  "use-in-your-program",
  "work-in-a-team",
].map((name) => `docs/how-to/${name}.md`);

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

/** Returns a hash of everything that can change the result of a story. */
export function sourceTreeHash(checkout = codeFolder): string {
  const paths = checkoutFiles(checkout).filter((path) => executedPages.includes(path) || !isNotSource.test(path));
  return hashOfFiles(paths, (path) => {
    const content = readFileSync(join(checkout, path));
    return executedPages.includes(path) ? (content.toString().match(/^ *```[^]*?^ *```$/gm) ?? []).join("") : content;
  });
}
