/** Edits pulumi's command line: removes our own options, and adds those that keep its output and history readable. */
import { resolve } from "node:path";
import { PulumiArgs, isUpdateVerb } from "../providers/formats/pulumi-args.ts";
import { describeOrigin, runOrigin } from "../providers/remote/record/origin.ts";

/** Drops the options that precede the command. */
export const argsFromCommand = (args: readonly string[]): string[] =>
  args.slice(Math.max(0, new PulumiArgs(args).verbIndex));

export const wantsHelp = (args: readonly string[]): boolean => new PulumiArgs(args).isOn("help");

export const writesState = (args: readonly string[]): boolean =>
  ["up", "refresh", "destroy"].includes(new PulumiArgs(args).verb);

/** Checks whether the command adds an entry to the stack's history, and the user gave no message for it. */
export function needsHistoryMessage(args: readonly string[]): boolean {
  const parsed = new PulumiArgs(args);
  return parsed.verb === "up" && parsed.value("message") === undefined;
}

/** Adds to the history's message who runs the change, and which plan was confirmed or approved. */
export function withOrigin(change: string, env: NodeJS.ProcessEnv): string {
  const { plan, confirmed } = runOrigin(env);
  const approval = plan === undefined ? "" : `, ${confirmed ? "confirmed" : "approved"} plan ${plan}`;
  return `${change} (by ${describeOrigin(env)}${approval})`;
}

/** Removes an option that has a value from the arguments, in all its spellings. Of `-ys prod`, `-y` remains. */
export function takeOption(args: readonly string[], name: string): { value: string | undefined; rest: string[] } {
  const parsed = new PulumiArgs(args);
  const rest = args.flatMap((arg, at) => {
    const taken = parsed.options.find((option) => option.name === name && option.first <= at && at <= option.last);
    if (taken === undefined) return [arg];
    return at === taken.first && taken.offset > 1 ? [arg.slice(0, taken.offset)] : [];
  });
  return { value: parsed.value(name), rest };
}

/** Returns one option from these arguments, to pass on to another command. */
export function optionArgs(args: readonly string[], name: string): string[] {
  const value = new PulumiArgs(args).value(name);
  return value === undefined ? [] : [`--${name}`, value];
}

/** Adds our defaults before the user's options. They hide the outputs, which would scroll the summary off screen. */
export function withDefaultOptions(args: readonly string[], message?: string): string[] {
  const parsed = new PulumiArgs(args);
  if (!isUpdateVerb(parsed.verb) || parsed.isOn("help")) return [...args];
  const displayOptions = parsed.isOn("json")
    ? []
    : ["--suppress-outputs", ...(message === undefined ? [] : ["--message", message])];
  // Without `--run-program`, a refresh uses the last update's SSH settings and ignores a changed key or address.
  const runProgram = parsed.verb === "refresh" && parsed.value("run-program") === undefined ? ["--run-program"] : [];
  return args.toSpliced(parsed.verbIndex + 1, 0, ...displayOptions, ...runProgram);
}

const displayableOptions =
  /^(?:stack|config-file|message|yes|skip-preview|refresh|color|non-interactive|skip-plugin-pre-install)$/;

/** Checks whether our progress display can replace pulumi's table. Any other option may ask for pulumi's own output. */
export function canDisplayProgress(
  args: readonly string[],
  environment: NodeJS.ProcessEnv,
  isTerminal: boolean,
): boolean {
  const parsed = new PulumiArgs(args, environment);
  const fromEnvironment = Object.keys(environment).flatMap((name) =>
    environment[name] ? (/^PULUMI_OPTION_(.*)/.exec(name)?.[1]?.toLowerCase().replaceAll("_", "-") ?? []) : [],
  );
  const names = [...parsed.options.map(({ name }) => name), ...fromEnvironment];
  // Our question follows a `preview`, which has neither of these options.
  const cannotAsk = isTerminal && !parsed.isOn("yes") && ["yes", "skip-preview"].some((name) => names.includes(name));
  return /^(?:preview|up)$/.test(parsed.verb) && !cannotAsk && names.every((name) => displayableOptions.test(name));
}

const pathOptionPattern =
  /^--(?:config-file|event-log|file|import-file|plan|policy-pack|policy-pack-config|save-plan)$/;

/** Makes the paths in the arguments absolute, so that they stay valid in another folder. */
export const withAbsolutePaths = (args: readonly string[], folder: string): string[] =>
  args.map((arg, at) => {
    const [, option = args[at - 1] ?? "", path = arg] = /^(--[\w-]+)=(.*)$/s.exec(arg) ?? [];
    if (!pathOptionPattern.test(option) || path === "" || path.startsWith("-")) return arg;
    return arg.slice(0, -path.length) + resolve(folder, path);
  });
