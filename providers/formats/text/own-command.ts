/** Formats references to this program's commands and manual, which differ between a checkout and the npm package. */

/** Whether this program runs from a git checkout (TypeScript sources) rather than from the npm package (JavaScript). */
export const isCheckout = import.meta.filename.endsWith(".ts");

/** The folder that contains `providers`. Other files must not rely on their own path, since bundling changes it. */
export const codeFolder = import.meta.filename.split("/").slice(0, -4).join("/");

/** The root of the checkout or of the installed package. The package keeps its compiled files in a subfolder. */
export const programRoot = isCheckout ? codeFolder : codeFolder.slice(0, codeFolder.lastIndexOf("/"));

/** `cliCommand("lock", "show")` gives `npm run lock -- show` or `npx openshift-masters lock show`. */
export const cliCommand = (verb: string, ...words: readonly string[]): string =>
  isCheckout
    ? ["npm", "run", verb, ...(words.length === 0 ? [] : ["--", ...words])].join(" ")
    : ["npx", "openshift-masters", ...(verb === "pulumi" ? [] : [verb]), ...words].join(" ");

export interface ManualLocation {
  /** The path of the documentation file, relative to the root of the package. */
  readonly page: string;
  readonly section?: string;
}

/** Formats the pointer to the manual that ends a refusal or help text. The path comes last, so it is easy to copy. */
export const manualLink = ({ page, section }: ManualLocation): string =>
  `More ${section === undefined ? "" : `under "${section}" `}in ${programRoot}/${page}`;
