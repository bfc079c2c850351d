/** `npm test [-- PATH… | TITLE] [--watch]` runs the tests that need only Node and a shell. */
import { parseArgs } from "node:util";
import { Failed } from "../tools/command.ts";
import { main } from "../tools/progress.ts";
import { compiledModules } from "../tools/requirements.ts";
import { runQuickTests, watchQuickTests } from "./testing/run-quick.ts";
import { selectQuickTests } from "./testing/selection.ts";

await main(async () => {
  const { values, positionals } = parseArgs({ options: { watch: { type: "boolean" } }, strict: false });
  if (Object.keys(values).some((name) => name !== "watch"))
    throw new Failed("usage: npm test -- [PATH… | TITLE] [--watch]");
  const selection = selectQuickTests(positionals);
  process.env["NODE_COMPILE_CACHE"] = compiledModules();
  if (values.watch === undefined) return (await runQuickTests(selection, positionals.length > 0)) ? 0 : 1;
  await watchQuickTests(selection);
  return 0;
});
