/** Parses pulumi's command line, and adds the options that keep its output and history readable. */

const updateVerbs = ["up", "update", "preview", "pre", "refresh", "destroy"];
/** Matches the options that take their value as a separate argument. */
const optionsWithValue =
  /^(?:-[CsmcpQ]|--(?:cwd|stack|message|config|config-file|parallel|color|plan|save-plan|secrets-provider|target|exclude|exec-kind))$/;

export const verbAt = (words: readonly string[]): number =>
  words.findIndex((word, at) => !word.startsWith("-") && !optionsWithValue.test(words[at - 1] ?? ""));

/** Drops the options that precede the command. */
export const fromVerb = (words: readonly string[]): string[] => words.slice(Math.max(0, verbAt(words)));

const hasOption = (words: readonly string[], ...names: readonly string[]): boolean =>
  words.some((word) => names.some((name) => word === name || word.startsWith(`${name}=`)));

export const wantsHelp = (words: readonly string[]): boolean => hasOption(words, "--help", "-h");

/** Checks whether the command adds an entry to the stack's history, and the user gave no message for it. */
export const wantsMessage = (words: readonly string[]): boolean =>
  ["up", "update"].includes(words[verbAt(words)] ?? "") && !hasOption(words, "-m", "--message");

/**
 * Removes an option from the arguments, in any of pulumi's spellings: `--stack a`, `--stack=a`, `-s a`, `-sa` and
 * `-s=a`. If the option is repeated, the last value wins.
 */
export function takeOption(
  words: readonly string[],
  long: string,
  short: string,
): { value: string | undefined; rest: string[] } {
  const joined = new RegExp(`^(?:${long}=|${short}=?)(.*)$`);
  const [left, rest] = [[...words], [] as string[]];
  let value: string | undefined;
  for (let word = left.shift(); word !== undefined; word = left.shift()) {
    if (word === long || word === short) value = left.shift() ?? "";
    else if (joined.test(word)) value = word.replace(joined, "$1");
    else if (word === "--") rest.push(word, ...left.splice(0));
    else rest.push(word, ...left.splice(0, optionsWithValue.test(word) ? 1 : 0));
  }
  return { value, rest };
}

/** Returns the `--stack` option from these arguments, to pass on to another command. */
export function stackWords(words: readonly string[]): string[] {
  const { value } = takeOption(words, "--stack", "-s");
  return value === undefined ? [] : ["--stack", value];
}

/** Without `--run-program`, a refresh uses the last update's SSH settings and ignores a changed key or address. */
const runsProgram = (words: readonly string[], verb: string): string[] =>
  verb === "refresh" && !hasOption(words, "--run-program") ? ["--run-program"] : [];

/** Adds our defaults before the user's options. They hide the outputs, which would scroll the summary off screen. */
export function readableWords(words: readonly string[], message?: string): string[] {
  const at = verbAt(words);
  const verb = words[at] ?? "";
  if (!updateVerbs.includes(verb) || wantsHelp(words)) return [...words];
  const forPeople = hasOption(words, "--json", "-j")
    ? []
    : ["--suppress-outputs", ...(message === undefined ? [] : ["--message", message])];
  return [...words.slice(0, at + 1), ...forPeople, ...runsProgram(words, verb), ...words.slice(at + 1)];
}
