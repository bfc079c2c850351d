/** The conditions for a release. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { Refusal } from "../../providers/formats/text/refusal.ts";
import { packageVersion } from "../../providers/remote/record/origin.ts";
import { runCommand } from "../../tools/command.ts";
import type { TestResults } from "./results.ts";

/**
 * Returns the version that the checkout can be released as.
 * @param parts the tests that must have passed
 * @throws Refusal if it is not ready
 */
export async function checkRelease(checkout: string, results: TestResults, parts: readonly string[]): Promise<string> {
  const git = (...args: readonly string[]): Promise<string> => runCommand("git", ["-C", checkout, ...args]);
  const version = packageVersion(checkout);
  if ((await git("status", "--porcelain")) !== "")
    throw new Refusal("release", {
      summary: "The checkout has uncommitted changes.",
      fix: "Commit or stash them first.",
    });
  if ((await git("tag", "--list", `v${version}`)) !== "")
    throw new Refusal("release", {
      summary: `The tag v${version} already exists.`,
      fix: "Set the next version in package.json.",
    });
  if (!readFileSync(join(checkout, "CHANGELOG.md"), "utf8").includes(`\n## ${version}\n`))
    throw new Refusal("release", {
      summary: `CHANGELOG.md has no section "## ${version}".`,
      fix: "Add that section, and describe what is new for users.",
    });
  const missing = parts.filter((part) => !results.countsForRelease(part));
  if (missing.length > 0)
    throw new Refusal("release", {
      summary: "Not every part of the tests has a result that counts for this release.",
      details: `These have failed, have not run, or must run again: ${missing.join(", ")}.`,
      fix: "Run `npm run test:all`, and commit its results. It skips the parts that already count.",
    });
  const scripts = results.scriptsNotPassedOnRhel7();
  if (scripts.length > 0)
    throw new Refusal("release", {
      summary: "Not every host script has passed on RHEL 7's tools.",
      details: `These are new or have changed: ${scripts.join(", ")}.`,
      fix: "Run `npm run test:all -- --tools FOLDER --programs FOLDER`, and commit its results. lab/README.md says how to fill the folders.",
    });
  return version;
}
