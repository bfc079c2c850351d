/** Formats references to this program's commands and manual, which differ between a checkout and the npm package. */

/** Whether this program runs from a git checkout (TypeScript sources) rather than from the npm package (JavaScript). */
export const isCheckout = import.meta.filename.endsWith(".ts");

/** The folder that contains `providers`. Other files must not rely on their own path, since bundling changes it. */
export const codeFolder = import.meta.filename.split("/").slice(0, -4).join("/");

/** The root of the checkout or of the installed package. The package keeps its compiled files in a subfolder. */
export const programRoot = isCheckout ? codeFolder : codeFolder.slice(0, codeFolder.lastIndexOf("/"));

let projectOption: readonly string[] = [];

/** Makes every suggested command select this project, and not the checkout's own. Called at startup. */
export function suggestProject(quotedFolder: string): void {
  projectOption = ["--cwd", quotedFolder];
}

/** `cliCommand("lock", "show")` gives `npm run lock -- show` or `npx openshift-masters lock show`. */
export function cliCommand(verb: string, ...args: readonly string[]): string {
  const words = [...args, ...projectOption];
  return isCheckout
    ? ["npm", "run", verb, ...(words.length === 0 ? [] : ["--", ...words])].join(" ")
    : ["npx", "openshift-masters", ...(verb === "pulumi" ? [] : [verb]), ...words].join(" ");
}

/** Our command line sets this variable, which pulumi and the providers inherit. */
export const ownCliVariable = "OPENSHIFT_MASTERS_CLI";

let isOwnCli = false;

/** Called at startup, because how the user started the program is constant for the life of a process. */
export function setOwnCli(value: boolean): void {
  isOwnCli = value;
}

/** Returns one of pulumi's commands as this user types it: through our command line, or else as `pulumi up`. */
export const pulumiCli = (...words: readonly string[]): string =>
  isOwnCli ? cliCommand("pulumi", ...words) : ["pulumi", ...words].join(" ");

/** A page of the manual, relative to the root of the package, with an optional anchor. */
export type ManualLocation = `${string}.md${"" | `#${string}`}`;

/** Returns the absolute path of a page of the manual, so that it can be opened from any folder. */
export const manualPath = (location: ManualLocation): string => `${programRoot}/${location}`;

/** Returns a shorter path, from the project's folder, for a mention within a message. */
export const manualPathInProject = (location: ManualLocation): string =>
  isCheckout ? location : `node_modules/openshift-masters/${location}`;

/** Formats the pointer to the manual that ends an error or a help text. The path comes last, so it is easy to copy. */
export const manualLink = (location: ManualLocation): string => `See ${manualPath(location)}`;

/** The JSON Schema of `Pulumi.<stack>.yaml`, relative to the root of the package. */
export const stackSchemaPath = "docs/reference/stack.schema.json";
