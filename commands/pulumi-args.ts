/** Parses pulumi's command line, and adds the options that keep its output and history readable. */

const updateVerbs = ["up", "update", "preview", "pre", "refresh", "destroy"];
/** Matches the options that take their value as a separate argument. */
const optionsWithValue =
  /^(?:-[CsmcpQ]|--(?:cwd|stack|message|config|config-file|parallel|color|plan|save-plan|secrets-provider|target|exclude|exec-kind))$/;

export const commandIndex = (args: readonly string[]): number =>
  args.findIndex((arg, at) => !arg.startsWith("-") && !optionsWithValue.test(args[at - 1] ?? ""));

/** Drops the options that precede the command. */
export const argsFromCommand = (args: readonly string[]): string[] => args.slice(Math.max(0, commandIndex(args)));

const hasOption = (args: readonly string[], ...names: readonly string[]): boolean =>
  args.some((arg) => names.some((name) => arg === name || arg.startsWith(`${name}=`)));

export const wantsHelp = (args: readonly string[]): boolean => hasOption(args, "--help", "-h");

/** Checks whether the command adds an entry to the stack's history, and the user gave no message for it. */
export const needsHistoryMessage = (args: readonly string[]): boolean =>
  ["up", "update"].includes(args[commandIndex(args)] ?? "") && !hasOption(args, "-m", "--message");

/**
 * Removes an option from the arguments, in any of pulumi's spellings: `--stack a`, `--stack=a`, `-s a`, `-sa` and
 * `-s=a`. If the option is repeated, the last value wins.
 */
export function takeOption(
  args: readonly string[],
  long: string,
  short: string,
): { value: string | undefined; rest: string[] } {
  const joined = new RegExp(`^(?:${long}=|${short}=?)(.*)$`);
  const [left, rest] = [[...args], [] as string[]];
  let value: string | undefined;
  for (let arg = left.shift(); arg !== undefined; arg = left.shift()) {
    if (arg === long || arg === short) value = left.shift() ?? "";
    else if (joined.test(arg)) value = arg.replace(joined, "$1");
    else if (arg === "--") rest.push(arg, ...left.splice(0));
    else rest.push(arg, ...left.splice(0, optionsWithValue.test(arg) ? 1 : 0));
  }
  return { value, rest };
}

/** Returns the `--stack` option from these arguments, to pass on to another command. */
export function stackArgs(args: readonly string[]): string[] {
  const { value } = takeOption(args, "--stack", "-s");
  return value === undefined ? [] : ["--stack", value];
}

/** Without `--run-program`, a refresh uses the last update's SSH settings and ignores a changed key or address. */
const runProgramOption = (args: readonly string[], verb: string): string[] =>
  verb === "refresh" && !hasOption(args, "--run-program") ? ["--run-program"] : [];

/** Adds our defaults before the user's options. They hide the outputs, which would scroll the summary off screen. */
export function withDefaultOptions(args: readonly string[], message?: string): string[] {
  const at = commandIndex(args);
  const verb = args[at] ?? "";
  if (!updateVerbs.includes(verb) || wantsHelp(args)) return [...args];
  const displayOptions = hasOption(args, "--json", "-j")
    ? []
    : ["--suppress-outputs", ...(message === undefined ? [] : ["--message", message])];
  return [...args.slice(0, at + 1), ...displayOptions, ...runProgramOption(args, verb), ...args.slice(at + 1)];
}
