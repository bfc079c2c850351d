/** The process that `runWithOldTools` starts in its mount namespace. Its argument is a `TestSelection` as JSON. */
import { main } from "../../tools/progress.ts";
import { runLocalFiles } from "./run-files.ts";
import { runQuickTests } from "./run-quick.ts";
import type { TestSelection } from "./selection.ts";
import { tierPatterns } from "./tiers.ts";

await main(async () => {
  const selection = JSON.parse(process.argv[2] ?? "") as TestSelection;
  const local = selection.files.filter((path) => tierPatterns.local.test(path));
  const quick = selection.files.filter((path) => !local.includes(path));
  const passed = [
    local.length === 0 || (await runLocalFiles(local)),
    quick.length === 0 || (await runQuickTests({ ...selection, files: quick })),
  ];
  return passed.every(Boolean) ? 0 : 1;
});
