/** Detects whether Pulumi refreshes before it plans. Providers are not told, so this file copies Pulumi's rules. */
import { parse } from "yaml";
import { z } from "zod";

const projectSchema = z.object({ options: z.object({ refresh: z.literal("always") }) });

function alwaysRefreshes(projectFile: string): boolean {
  try {
    return projectSchema.safeParse(parse(projectFile, { logLevel: "silent" })).success;
  } catch {
    return false;
  }
}

/** The `pulumi` options that forbid unexpected updates, even an update that only refreshes a resource's outputs. */
const strictOptionPattern = /^--(?:expect-no-changes|plan|save-plan)(?:=|$)/;

/** True for a preview or `up` that also refreshes. If in doubt it returns false, which only makes the run slower. */
export function isRefreshedPlan(
  args: readonly string[],
  environment: Readonly<Record<string, string | undefined>>,
  projectFile: string,
): boolean {
  const isPlanCommand = args.some((arg) => ["up", "update", "preview", "pre"].includes(arg));
  if (!isPlanCommand || args.includes("refresh") || args.includes("destroy")) return false;
  if (args.some((arg) => strictOptionPattern.test(arg)) || environment["PULUMI_OPTION_EXPECT_NO_CHANGES"]) return false;
  const flag = args.findLast((arg) => /^(?:--refresh|-r)(?:=|$)/.test(arg));
  const value = flag === undefined ? environment["PULUMI_OPTION_REFRESH"] : (flag.split("=")[1] ?? "true");
  return value === undefined || value === "" ? alwaysRefreshes(projectFile) : /^(?:1|t|true)$/i.test(value);
}
