/** Reduces pulumi's non-interactive output to what a user must read. Only lines that are known to be routine are dropped. */

const ownType = String.raw`(?:pulumi:pulumi:Stack|openshift:cluster:ControlPlane|pulumi-nodejs:dynamic/openshift:\w+)`;

/** The status of one of our resources, the refresh or unchanged state of any resource, a heading, or a sign of life. */
const routineRow = new RegExp(
  String.raw`^(?: [-+~ ]{1,3} ?${ownType} .*| ~ +\S+ \S+ refresh(?:ing)?\b[^[]*| {4}\S+ \S+ *|(?:Previewing update|Updating) \(.*|@ [a-z ]+\.+|\^C received; cancelling.*|Note that terminating immediately .*|)$`,
);

const routineDiagnostic = new RegExp(
  String.raw`^(?: {2}${ownType} \(.*\):| +error: (?:(?:update|preview) failed|1 error occurred:|${ownType} resource '.*' has a problem: *))$`,
);

/** True for the line with which pulumi begins a preview or an update. */
export const isPhaseHeading = (line: string): boolean => /^(?:Previewing update|Updating) \(/.test(line);

/** @param lines the output of one preview or one update */
export function relevantOutput(lines: readonly string[]): string {
  const sections = `${lines.join("\n")}\n`.split(/^(?=(?:Diagnostics|Outputs|Resources):$|Duration: )/m);
  const texts = sections.map((section) => {
    const [heading = "", ...rest] = section.split("\n");
    if (heading === "Diagnostics:")
      return rest
        .filter((line) => !routineDiagnostic.test(line))
        .map((line) => line.replace(/^ {4}(?:\t\* )?/, ""))
        .join("\n");
    // An error that follows the totals is not indented.
    if (/^(?:Outputs:|Resources:|Duration: )/.test(heading)) return rest.filter((line) => /^\S/.test(line)).join("\n");
    // Pulumi ends its sign of life without a line break if it is interrupted.
    const rows = [heading, ...rest].map((line) => line.replace(/^@ [a-z ]+\.{3,}(?= |\^C)/, ""));
    return rows.filter((line) => !routineRow.test(line)).join("\n");
  });
  // While a setting is unknown, Pulumi repeats one warning for every resource.
  return texts
    .join("\n\n")
    .replaceAll(/\n(?: *\n){2,}/g, "\n\n")
    .replace(/^\s*\n/, "")
    .trimEnd()
    .split("\n\n")
    .filter((text, at, all) => !text.startsWith("warning: ") || text !== all[at - 1])
    .join("\n\n");
}
