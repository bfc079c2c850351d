/** `npm run release` tags the commit, if every part of `npm run test:all` has a result that counts for it. */
import { codeFolder } from "../providers/formats/text/own-command.ts";
import { Failed, runCommand } from "../tools/command.ts";
import { main } from "../tools/progress.ts";
import { checkRelease } from "./testing/release-check.ts";
import { TestResults, allTestParts } from "./testing/results.ts";
import { runQuickTests } from "./testing/run-quick.ts";

await main(async () => {
  const results = new TestResults();
  const version = await checkRelease(codeFolder, results, allTestParts());
  // The manual is not part of the source tree, so it may have changed since its tests ran.
  if (!(await runQuickTests({ files: ["tests/docs.test.ts"] }))) throw new Failed("The manual's tests have failed.");
  const table = results.format(allTestParts());
  const message = `openshift-masters ${version}\n\n${table}`;
  await runCommand("git", ["-C", codeFolder, "tag", "--annotate", `v${version}`, "--message", message]);
  console.log(`${table}\nCreated the tag v${version}. Run \`npm pack\` to build the tarball.`);
  return 0;
});
