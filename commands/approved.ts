/** Implements `up --approved`, which applies exactly the approved plan or changes nothing. */
import { existsSync, readFileSync } from "node:fs";
import { planFileVariable, refuseUnplanned, previewedPlanSchema } from "../providers/engine/lifecycle/approval.ts";
import { type PlanDocument, planSchema } from "../providers/engine/pages/document.ts";
import { PulumiArgs } from "../providers/formats/pulumi-args.ts";
import { cliCommand } from "../providers/formats/text/own-command.ts";
import { Refusal } from "../providers/formats/text/refusal.ts";
import { errorCode } from "../providers/remote/host/errors.ts";
import { approvedPlanEnvVar } from "../providers/remote/record/origin.ts";
import { takeOption } from "./pulumi-args.ts";
import { sharedFile } from "./shared-file.ts";

/** Splits the value of `--approved` from the other arguments. Throws a Refusal if the preview would be skipped. */
export function parseApprovedOption(
  args: readonly string[],
  environment = process.env,
): { approved: string; rest: string[] } {
  const { value: approved = "", rest } = takeOption(args, "approved");
  if (approved === "" || approved.startsWith("-"))
    throw new Refusal("usage", {
      summary: "The option --approved needs a value.",
      fix: `Pass the ID of the plan, such as 7f3a-91c2-0b5d, or a file written by \`${cliCommand("plan", "--json")}\`.`,
    });
  if (new PulumiArgs(rest, environment).isOn("skip-preview"))
    throw new Refusal("usage", {
      summary: "The options --approved and --skip-preview (-f) cannot be combined.",
      details: "The preview is needed to compare the current plan with the approved plan.",
      fix: new PulumiArgs(rest).isOn("skip-preview") ? "Remove --skip-preview." : "Unset PULUMI_OPTION_SKIP_PREVIEW.",
    });
  return { approved, rest };
}

/**
 * Runs `up` with an approved plan.
 * @param run starts pulumi with additional environment variables, and returns its exit status
 */
export async function upApproved(
  approved: string,
  run: (environment: Readonly<Record<string, string>>) => Promise<number>,
): Promise<number> {
  const document = /^[\w-]+$/.test(approved) && !existsSync(approved) ? undefined : readPlanFile(approved);
  return withPlanFile(async (path) => {
    const code = await run({ [approvedPlanEnvVar]: document?.plan ?? approved, [planFileVariable]: path });
    if (code === 0 && !existsSync(path)) throw refuseUnplanned();
    if (code !== 0 && document !== undefined && existsSync(path)) {
      const current = previewedPlanSchema.parse(JSON.parse(readFileSync(path, "utf8")));
      // For a plan that continues an operation, the refusal lists the differences, without the steps that are done.
      const isExplained = current.approval.plan === document.plan || current.continues !== undefined;
      const differences = isExplained ? [] : planDifferences(document, current);
      if (differences.length > 0)
        console.error(`Differences from the approved plan:\n${differences.map((line) => `  ${line}`).join("\n")}`);
    }
    return code;
  });
}

/** Calls `work` with a temporary path to which a preview can write its plan, and deletes the file afterwards. */
export function withPlanFile<T>(work: (path: string) => Promise<T>): Promise<T> {
  const { path, remove } = sharedFile("plan.json");
  return Promise.resolve(path).then(work).finally(remove);
}

const maxDifferences = 20;

export function planDifferences(approved: PlanDocument, current: PlanDocument): string[] {
  const [before, after] = [planLines(approved), planLines(current)];
  const all = [
    ...(approved.title === current.title ? [] : [`approved: ${approved.title}`, `current:  ${current.title}`]),
    ...modifiedFiles(approved, current).map((file) => `${file} was modified after the approved plan was made`),
    ...[...before].filter((line) => !after.has(line)).map((line) => `only in the approved plan: ${line}`),
    ...[...after].filter((line) => !before.has(line)).map((line) => `only in the current plan: ${line}`),
  ];
  return all.length <= maxDifferences
    ? all
    : [...all.slice(0, maxDifferences), `… and ${all.length - maxDifferences} more`];
}

/** Lists the files that both plans edit, and whose content before the first edit differs. */
function modifiedFiles(approved: PlanDocument, current: PlanDocument): string[] {
  const [before, after] = [initialHashes(approved), initialHashes(current)];
  return [...before].filter(([file, hash]) => after.has(file) && after.get(file) !== hash).map(([file]) => file);
}

function initialHashes({ parts }: PlanDocument): Map<string, string> {
  const edits = parts
    .flatMap(({ steps }) => steps)
    .flatMap(({ host, files }) => files.map(({ path, before }) => [`${host}: ${path}`, before] as const));
  // Reversed, so that the first edit of each file wins.
  return new Map(edits.toReversed());
}

const planLines = ({ parts, accepted }: PlanDocument): Set<string> =>
  new Set([
    ...accepted.map((risk) => `acknowledged risk ${risk}`),
    ...parts.flatMap(({ steps, open }) => [
      ...open,
      ...steps.flatMap(({ host, title, commands, files }) => [
        `${host}: ${withoutRevision(title)}`,
        ...commands.map((command) => `${host}: ${command}`),
        ...files.map(
          ({ path, before, after }) =>
            `${host}: edit ${path} (file hash ${before.slice(0, 12)} before the edit, ${after.slice(0, 12)} after it)`,
        ),
      ]),
    ]),
  ]);

/** etcd's revision changes with every write, so it does not count as a difference. */
const withoutRevision = (title: string): string => title.replace(/ at revision \d+ or later/, "");

/** @throws Refusal if the file was not written by `plan --json` */
export function readPlanFile(path: string): PlanDocument {
  try {
    // `trim` also removes a byte order mark.
    return planSchema.parse(JSON.parse(readFileSync(path, "utf8").trim()));
  } catch (error) {
    const problem = "syscall" in Object(error) ? `cannot be read (${errorCode(error)})` : "is not a valid plan file";
    throw new Refusal("usage", {
      summary: `${path} ${existsSync(path) ? problem : "does not exist"}.`,
      fix: `Use a file written by \`${cliCommand("plan", "--json")}\`, and saved as UTF-8.`,
    });
  }
}
