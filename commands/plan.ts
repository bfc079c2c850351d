/** The `plan` command runs a preview and renders it as a document. */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { existsSync } from "node:fs";
import { z } from "zod";
import { planFileVariable } from "../providers/engine/lifecycle/approval.ts";
import { type PlanDocument, planSchema } from "../providers/engine/pages/document.ts";
import { cliCommand, pulumiCli } from "../providers/formats/text/own-command.ts";
import { Refusal } from "../providers/formats/text/refusal.ts";
import { pulumiWithState, warnOfPluginDownload } from "../tools/engine.ts";
import { withProgress } from "../tools/progress.ts";
import { readPlanFile, withPlanFile } from "./approved.ts";
import { jsonText, printOrWrite, requireWritable } from "./command-line.ts";
import { planHtml } from "./documents/plan-html.ts";
import { planMarkdown } from "./documents/plan-markdown.ts";
import { parseCommandLine } from "./options.ts";
import { projectFolder } from "./project.ts";
import { relevantOutput } from "./up/pulumi-output.ts";

export async function planCommand(args: readonly string[]): Promise<number> {
  const { form, output, from, stack, configFile } = parseCommandLine("plan", args);
  requireWritable(output);
  const previewed = [
    ...(stack === undefined ? [] : ["--stack", stack]),
    ...(configFile === undefined ? [] : ["--config-file", configFile]),
  ];
  const text =
    form === "schema"
      ? jsonText(z.toJSONSchema(planSchema))
      : planText(from === undefined ? await previewPlan(previewed) : readPlanFile(from), form);
  printOrWrite(text, output);
  return 0;
}

function planText(plan: PlanDocument, form: string): string {
  const command = cliCommand("pulumi", "up", "--approved", plan.plan);
  if (form === "json") return jsonText(plan);
  return form === "html" ? planHtml(plan, command) : planMarkdown(plan, command);
}

/** Runs a preview and returns its plan. If the preview fails, prints its output and throws a Refusal. */
const previewPlan = (stack: readonly string[]): Promise<PlanDocument> =>
  withPlanFile(async (path) => {
    const { program, env } = await pulumiWithState(projectFolder());
    await warnOfPluginDownload(env);
    let text = "";
    await withProgress("planning", async () => {
      const child = spawn(program, ["preview", "--non-interactive", "--suppress-outputs", ...stack], {
        cwd: projectFolder(),
        env: { ...env, [planFileVariable]: path },
        stdio: ["ignore", "pipe", "pipe"],
      });
      for (const stream of [child.stdout, child.stderr])
        stream.setEncoding("utf8").on("data", (part: string) => (text += part));
      const [code] = (await once(child, "close")) as [number | null];
      if (code === 0) return;
      throw new Refusal(/^error: no stack (?:named|selected)/m.test(text) ? "stack-unknown" : "change-refused", {
        summary: "The preview failed, so no plan was written.",
        fix: "Fix the errors above, then run this command again.",
      });
    }).catch((error: unknown) => {
      process.stderr.write(`${relevantOutput(text.split("\n"))}\n\n`);
      throw error;
    });
    if (!existsSync(path))
      throw new Refusal("change-refused", {
        summary: "The preview succeeded, but did not produce a plan.",
        fix: `Run \`${pulumiCli("preview")}\` to see its output.`,
      });
    return readPlanFile(path);
  });
