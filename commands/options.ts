/** Parses a command's arguments by the table in `help-texts.ts`, from which their types follow too. */
import { resolve } from "node:path";
import { parseArgs } from "node:util";
import { explanationsOf, linesOfParagraphs, messageOf } from "../providers/formats/text/explained-error.ts";
import { escapeControls } from "../providers/formats/text/quote.ts";
import { Refusal } from "../providers/formats/text/refusal.ts";
import { errorCode } from "../providers/remote/host/errors.ts";
import { expandHome } from "../providers/remote/machine/home.ts";
import { type OwnCommandName, helpByName, type ownCommandHelp } from "./help-texts.ts";
import { formats, termsOf, usageOf } from "./help.ts";
import { suggestWord } from "./mistakes.ts";

type CamelCase<Name> = Name extends `${infer First}-${infer Rest}` ? `${First}${Capitalize<CamelCase<Rest>>}` : Name;
type NameOf<Term> = Term extends `${string}--${infer Rest}`
  ? Rest extends `${infer Name} ${string}`
    ? Name
    : Rest
  : never;
type ValueOf<Term, Help> = Help extends { repeatable: readonly (infer Name)[] }
  ? NameOf<Term> extends Name
    ? string[]
    : SingleValue<Term>
  : SingleValue<Term>;
type SingleValue<Term> = Term extends `${string}>` ? string | undefined : boolean;

/** Each option under its name in camel case. */
export type ParsedOptions<
  Name extends OwnCommandName,
  Help extends { options: object } = (typeof ownCommandHelp)[Name],
> = {
  readonly [Term in keyof Help["options"] as CamelCase<NameOf<Term>>]: ValueOf<Term, Help>;
} & {
  readonly form: "text" | Extract<NameOf<keyof Help["options"]>, (typeof formats)[number]>;
  /** Empty if none was given. */
  readonly subcommand: string;
  readonly operands: readonly string[];
};

export class UnknownSubcommand extends Error {
  readonly typed: string;

  constructor(typed: string) {
    super(`Unknown subcommand "${escapeControls(typed)}".`);
    this.typed = typed;
  }
}

/** Makes the path absolute, so that it remains valid after `openStack` has changed the working directory. */
export const resolveUserPath = (path: string): string => resolve(expandHome(path));

export const camelCase = (name: string): string => name.replace(/-(.)/g, (_, letter: string) => letter.toUpperCase());

/** @throws Refusal with the command's usage */
export const parseCommandLine = <Name extends OwnCommandName>(
  command: Name,
  args: readonly string[],
): ParsedOptions<Name> => optionParser(command, (options) => options)(args);

/** @param refine checks and converts what the table cannot express. Its errors are shown with the command's usage too. */
export const optionParser =
  <Name extends OwnCommandName, T>(command: Name, refine: (options: ParsedOptions<Name>) => T) =>
  (args: readonly string[]): T => {
    try {
      return refine(readOptions(command, args) as ParsedOptions<Name>);
    } catch (error) {
      const [explanation = { summary: messageOf(error) }] = explanationsOf(error);
      const [, option] = errorCode(error) === "ERR_PARSE_ARGS_UNKNOWN_OPTION" ? explanation.summary.split("'") : [];
      const typed = error instanceof UnknownSubcommand ? error.typed : option;
      const suggestion = typed === undefined ? undefined : suggestWord(command, typed);
      throw new Refusal("usage", {
        ...explanation,
        ...(option !== undefined && { summary: `Unknown option '${escapeControls(option)}'.` }),
        fix: [...linesOfParagraphs(suggestion ?? explanation.fix), usageOf(command)],
      });
    }
  };

function readOptions(command: OwnCommandName, args: readonly string[]): object {
  const { repeatable = [], required = [] } = helpByName[command];
  const { options } = termsOf(command);
  const config = options.map(({ name, short, value }) => {
    return [name, { type: value ? "string" : "boolean", multiple: true, ...(short && { short }) }] as const;
  });
  const { values, positionals } = parseArgs({
    args: [...args],
    options: Object.fromEntries(config),
    allowPositionals: true,
  });
  const entries = options.map(({ name, short, value }) => {
    const given = (values[name] ?? []).map(String);
    if (given.length === 0 && required.includes(name)) throw new Error(`The option --${name} is required.`);
    if (given.length > 0 && value.endsWith("…")) given.push(...positionals.splice(0));
    // As in Pulumi, `-s=prod` is accepted too.
    const texts = given.map((text) =>
      /^<(?:file|folder)>$/.test(value) ? resolveUserPath(text) : short ? text.replace(/^=/, "") : text,
    );
    return [
      camelCase(name),
      value === "" ? given.length > 0 : repeatable.includes(name) ? texts : texts.at(-1),
    ] as const;
  });
  const [form = "text", otherForm] = formats.filter((name) => name in values);
  if (otherForm !== undefined) throw new Error(`The options --${form} and --${otherForm} cannot be combined.`);
  return { ...Object.fromEntries(entries), form, ...readOperands(command, positionals) };
}

function readOperands(
  command: OwnCommandName,
  words: readonly string[],
): { subcommand: string; operands: readonly string[] } {
  const { operands: terms } = termsOf(command);
  const term = terms.find(({ name }) => name === words[0]) ?? terms.find(({ name }) => name === "");
  const { name: subcommand = "", value = "" } = term ?? {};
  const [operands, count] = [words.slice(subcommand === "" ? 0 : 1), value.split("<").length - 1];
  const surplus = value.endsWith("…") ? undefined : operands[count];
  if (surplus !== undefined && subcommand === "" && terms.some(({ name }) => name !== ""))
    throw new UnknownSubcommand(words[0] ?? "");
  if (surplus !== undefined) throw new Error(`Unexpected argument "${escapeControls(surplus)}".`);
  if (subcommand !== "" && operands.length < count) throw new Error(`\`${command} ${subcommand}\` needs ${value}.`);
  if (subcommand === "" && helpByName[command].required?.includes("subcommand"))
    throw new Error("Specify a subcommand.");
  return { subcommand, operands };
}
