/** Extracts what the demos show from pulumi's non-interactive output. */
import { relevantOutput } from "../../commands/up/pulumi-output.ts";

/** Extracts the plan summary that `preview --diff` prints last, after all files and commands. */
export function extractPlanPage(preview: string): string {
  const lines = preview.split("\n");
  const end = lines.findIndex((line) => /^ {4}plan [\da-f-]+$/.test(line));
  const begin = lines.findLastIndex((line, at) => at < end && line.startsWith("[")) + 2;
  return lines
    .slice(begin, end + 1)
    .map((line) => (line === "" ? "" : `    ${line}`))
    .join("\n");
}

/** Returns the program's messages and pulumi's errors, indented. */
export const extractMessages = (output: string): string =>
  relevantOutput(output.split("\n")).replaceAll(/^(?=.)/gm, "    ");
