/** `npm run release` installs the package as a user would, retires a lab master with it, and tags the commit. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { buildLab } from "../lab/build.ts";
import { removeLab } from "../lab/lab.ts";
import { Refusal } from "../providers/formats/text/refusal.ts";
import { packageVersion } from "../providers/remote/record/origin.ts";
import { runCommand } from "../tools/command.ts";
import { main, withProgress } from "../tools/progress.ts";

const root = join(import.meta.dirname, "..");
const git = (...args: readonly string[]): Promise<string> => runCommand("git", ["-C", root, ...args]);

await main(async () => {
  const version = packageVersion(root);
  const tag = `v${version}`;
  if ((await git("status", "--porcelain")) !== "")
    throw new Refusal("release", {
      summary: "The checkout has uncommitted changes.",
      fix: "Commit or stash them first.",
    });
  if ((await git("tag", "--list", tag)) !== "")
    throw new Refusal("release", {
      summary: `The tag ${tag} already exists.`,
      fix: "Set the next version in package.json.",
    });
  if (!readFileSync(join(root, "CHANGELOG.md"), "utf8").includes(`\n## ${version}\n`))
    throw new Refusal("release", {
      summary: `CHANGELOG.md has no section "## ${version}".`,
      fix: "Add that section, and describe what is new for users.",
    });
  await buildLab();
  const test = join(root, "tests/lab/package.test.ts");
  try {
    await withProgress("installing the package and retiring a master with it", () =>
      runCommand(process.execPath, ["--disable-warning=ExperimentalWarning", "--test", test], {
        cwd: root,
        env: { OPENSHIFT_MASTERS_TEST_ALL: "1" },
      }),
    );
  } finally {
    await removeLab();
  }
  await git("tag", "--annotate", tag, "--message", `openshift-masters ${version}`);
  console.log(`Created the tag ${tag}. Run \`npm pack\` to build the tarball.`);
  return 0;
});
