/** `npm test [-- PATH… | TITLE] [--watch | --old-tools | --tools FOLDER]` runs the tests that need only Node and a shell. */
import { parseArgs } from "node:util";
import { toolsFolderOf, toolsVariable } from "../lab/host-tools.ts";
import { Failed } from "../tools/command.ts";
import { main } from "../tools/progress.ts";
import { compiledModules } from "../tools/requirements.ts";
import { runWithOldTools } from "./testing/old-tools.ts";
import { runQuickTests, watchQuickTests } from "./testing/run-quick.ts";
import { selectQuickTests } from "./testing/selection.ts";
import { hostScriptTests } from "./testing/tiers.ts";

await main(async () => {
  const { values, positionals } = parseArgs({ strict: false, options: { tools: { type: "string" } } });
  if (!["", "watch", "old-tools", "tools"].includes(Object.keys(values).join()))
    throw new Failed("usage: npm test -- [PATH… | TITLE] [--watch | --old-tools | --tools FOLDER]");
  const selection = selectQuickTests(positionals);
  process.env["NODE_COMPILE_CACHE"] = compiledModules();
  if (values.tools !== undefined) process.env[toolsVariable] = toolsFolderOf(String(values.tools));
  if ("old-tools" in values || "tools" in values)
    return (await runWithOldTools(positionals.length > 0 ? selection : { files: hostScriptTests() })) === true ? 0 : 1;
  if (values["watch"] === undefined) return (await runQuickTests(selection, positionals.length > 0)) ? 0 : 1;
  await watchQuickTests(selection);
  return 0;
});
