/** Formats references to this program's commands and manual, which differ between a checkout and the npm package. */
import { disarmProse, invocation } from "./invocation.ts";
import { quote } from "./quote.ts";
import type { ManualLocation } from "./refusal-codes.ts";

/** Whether this program runs from a git checkout (TypeScript sources) rather than from the npm package (JavaScript). */
export const isCheckout = import.meta.filename.endsWith(".ts");

/** The folder that contains `providers`. Other files must not rely on their own path, since bundling changes it. */
export const codeFolder = import.meta.filename.split("/").slice(0, -4).join("/");

/** The root of the checkout or of the installed package. The package keeps its compiled files in a subfolder. */
export const programRoot = isCheckout ? codeFolder : codeFolder.slice(0, codeFolder.lastIndexOf("/"));

/** Our command line sets this variable to the user's folder. Pulumi and the providers inherit it. */
export const ownCliVariable = "OPENSHIFT_MASTERS_CLI";

/** Returns the words that precede a command's arguments. */
export function commandStart(verb: string): string {
  const { isInstalled } = invocation;
  const npm = isInstalled ? "npm run" : `npm --prefix ${quote(programRoot)} run`;
  if (isCheckout)
    return /^(?:init|migrate|completion|<.*)$/.test(verb) ? `${npm} -s cli -- ${verb}` : `${npm} ${verb} --`;
  const program = isInstalled ? "npx openshift-masters" : `node ${quote(`${codeFolder}/commands/cli.js`)}`;
  return verb === "pulumi" ? program : `${program} ${verb}`;
}

/** The options of this run that a command does not accept. */
const rejectedOptions = (command: string): string[] => [
  ...(/^(?:demo|plugin)$/.test(command) ? ["stack", "config-file"] : []),
  ...(/^(?:init|migrate|cancel|stack)$/.test(command) ? ["config-file"] : []),
];

/** For each command that has been suggested, its form without this run's options and paths. */
const plainForms = new Map<string, string>();

function suggest(start: string, verb: string, args: readonly string[]): string {
  const words = verb === "pulumi" ? args : [verb, ...args];
  const options = (["stack", "config-file", "cwd"] as const).flatMap((name) => {
    const isUnwanted = args.includes(`--${name}`) || rejectedOptions(words[0] ?? "").includes(name);
    return invocation[name] && !isUnwanted ? [`--${name}`, invocation[name]] : [];
  });
  // In an argument, `=` needs no quotes.
  const quoted = (list: readonly string[]): string[] => list.map((word) => word.split("=").map(quote).join("="));
  const command = [start, ...quoted([...args, ...options])].join(" ").replace(/ --$/, "");
  plainForms.set(command, ["openshift-masters", ...quoted(words)].join(" "));
  return command;
}

/** `cliCommand("lock", "show")` gives `npx openshift-masters lock show`, quoted, and with this run's stack and folder. */
export const cliCommand = (verb: string, ...args: readonly string[]): string => suggest(commandStart(verb), verb, args);

/** Returns one of pulumi's commands as this user types it: through our command line, or else as `pulumi up`. */
export const pulumiCli = (...words: readonly string[]): string =>
  suggest(invocation.isOwnCli ? commandStart("pulumi") : "pulumi", "pulumi", words);

/** Prepares a message for the state, which must not depend on how and where a run was started. */
export const withPlainCommands = (text: string): string =>
  [...plainForms].reduce(
    (plain, [command, form]) => plain.replaceAll(`\`${command}\``, () => `\`${form}\``),
    disarmProse(text),
  );

/** Returns the absolute path of a page of the manual, so that it can be opened from any folder. */
export const manualPath = (location: ManualLocation): string => `${programRoot}/${location}`;

/** Returns a shorter path, from the project's folder, for a mention within a message. */
export const manualPathInProject = (location: ManualLocation): string =>
  isCheckout ? location : `node_modules/openshift-masters/${location}`;

/** Formats the pointer to the manual that ends an error or a help text. The path comes last, so it is easy to copy. */
export const manualLink = (location: ManualLocation): string => `See ${manualPath(location)}`;

/** The JSON Schema of `Pulumi.<stack>.yaml`, relative to the root of the package. */
export const stackSchemaPath = "docs/reference/stack.schema.json";
