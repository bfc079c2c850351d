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
    throw new Refusal("release", "commit or put away what has changed first");
  if ((await git("tag", "--list", tag)) !== "")
    throw new Refusal("release", `${tag} is released already: give package.json the next version`);
  if (!readFileSync(join(root, "CHANGELOG.md"), "utf8").includes(`\n## ${version}\n`))
    throw new Refusal("release", `CHANGELOG.md has no section "## ${version}": tell users what is new for them`);
  await buildLab();
  const test = join(root, "tests/lab/package.test.ts");
  try {
    await withProgress("the package: installed, and a master retired with it", () =>
      runCommand(process.execPath, ["--disable-warning=ExperimentalWarning", "--test", test], {
        cwd: root,
        env: { OPENSHIFT_MASTERS_TEST_ALL: "1" },
      }),
    );
  } finally {
    await removeLab();
  }
  await git("tag", "--annotate", tag, "--message", `openshift-masters ${version}`);
  console.log(`${tag} is tagged; \`npm pack\` makes its tarball`);
  return 0;
});
