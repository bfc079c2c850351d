/** Edits pulumi's command line: removes our own options, and adds those that keep its output and history readable. */
import { PulumiArgs, isUpdateVerb } from "../providers/formats/pulumi-args.ts";

/** Drops the options that precede the command. */
export const argsFromCommand = (args: readonly string[]): string[] =>
  args.slice(Math.max(0, new PulumiArgs(args).verbIndex));

export const wantsHelp = (args: readonly string[]): boolean => new PulumiArgs(args).isOn("help");

/** Checks whether the command adds an entry to the stack's history, and the user gave no message for it. */
export function needsHistoryMessage(args: readonly string[]): boolean {
  const parsed = new PulumiArgs(args);
  return parsed.verb === "up" && parsed.value("message") === undefined;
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
