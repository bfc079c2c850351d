/** Refuses a mistyped command or option with a suggestion, before Pulumi is downloaded for nothing. */
import { ownValue } from "../providers/formats/collections.ts";
import { PulumiArgs } from "../providers/formats/pulumi-args.ts";
import { cliCommand } from "../providers/formats/text/own-command.ts";
import { escapeControls } from "../providers/formats/text/quote.ts";
import { Refusal, orRefusal, undefinedIfRefused } from "../providers/formats/text/refusal.ts";
import { findSimilarWord } from "../providers/formats/text/similar-word.ts";
import { readProject, readYamlMapping } from "../providers/remote/machine/project-files.ts";
import { hasEngine } from "../tools/engine.ts";
import { commandVerbs, wordsOfCommand } from "./help.ts";
import { noProjectRefusal, projectFolder } from "./project.ts";
import { chooseStack } from "./stack-file.ts";

/** The commands of Pulumi 3.260, with their aliases. */
export const pulumiVerbs = `about api cancel config console convert convert-trace deployment destroy dn do down env
  gen-completion gen-markdown help import insights install login logout logs neo new org package plugin policy pre
  preview project refresh replay-events schema stack state template up update version view-trace watch whoami`.split(
  /\s+/,
);

const editingVerbs = ["retire", "decommission", "remove", "delete", "replace", "apply"];
const synonyms = { status: "doctor", health: "doctor", check: "doctor", history: "stack history", unlock: "lock" };

/** Returns "Did you mean …?" if a word of the command's help is similar to `typed`, and is not the same. */
export function suggestWord(verb: string, typed: string): string | undefined {
  const isOption = (word: string): boolean => word.startsWith("-");
  const words = [...wordsOfCommand(verb), "--cwd"].filter((word) => isOption(word) === isOption(typed));
  const meant = words.includes(typed) ? undefined : findSimilarWord(typed, words);
  return meant && `Did you mean \`${meant}\`?`;
}

function refuseUnknownVerb(verb: string): void {
  if (verb === "" || verb.startsWith("__") || pulumiVerbs.includes(verb)) return;
  const summary = `There is no command \`${escapeControls(verb)}\`.`;
  if (editingVerbs.includes(verb))
    throw new Refusal("usage", {
      summary,
      fix: `Edit the stack configuration instead: to retire a host, delete its entry. Then run \`${cliCommand("pulumi", "preview")}\` and \`${cliCommand("pulumi", "up")}\`.`,
    });
  const meant = ownValue(synonyms, verb) ?? findSimilarWord(verb, [...commandVerbs(), "config", "login", "version"]);
  if (meant !== undefined) throw new Refusal("usage", { summary, fix: `Did you mean \`${meant}\`?` });
  // A later Pulumi may have this command.
  if (!hasEngine()) throw new Refusal("usage", { summary, fix: "To list the commands, use --help." });
}

/** @param args a command line for Pulumi @throws Refusal */
export function refusePulumiMistakes(args: readonly string[]): void {
  const parsed = new PulumiArgs(args);
  const { verb, verbIndex, options } = parsed;
  refuseUnknownVerb(args[verbIndex] ?? "");
  if (![...commandVerbs(), "config"].includes(verb)) return;
  const subcommand = verb === "stack" ? args.slice(verbIndex + 1, verbIndex + 2).filter((arg) => /^\w/.test(arg)) : [];
  for (const word of [...subcommand, ...options.flatMap(({ name, offset }) => (offset === 0 ? `--${name}` : []))]) {
    const fix = suggestWord(verb, word);
    const summary = `\`${verb}\` has no ${word.startsWith("-") ? "option" : "subcommand"} \`${escapeControls(word)}\`.`;
    if (fix !== undefined) throw new Refusal("usage", { summary, fix });
  }
  // With a stack's full name or a URL, and for a list of all stacks, Pulumi needs no project.
  const isElsewhere = [...args, process.env["PULUMI_STACK"]].some((arg = "") =>
    /\/|^(?:-a$|--all|--project)/.test(arg),
  );
  if (!isElsewhere && !parsed.isOn("help") && readProject(projectFolder()).file === undefined) throw noProjectRefusal();
}

/** Pulumi's own error names no file, and for a wrong indentation it names the line of `config:`. */
export function warnOfInvalidYaml(args: readonly string[]): void {
  const parsed = new PulumiArgs(args);
  // Another file may be a pipe, which can be read only once.
  if (parsed.value("config-file") !== undefined) return;
  const choice = { stack: parsed.value("stack"), configFile: undefined };
  const chosen = undefinedIfRefused(() =>
    chooseStack(readProject(projectFolder()), choice, process.env["PULUMI_STACK"]),
  );
  const result = chosen && orRefusal(() => readYamlMapping(chosen.file));
  if (result instanceof Refusal) console.error(`Warning: ${escapeControls(result.message, true)}`);
}
