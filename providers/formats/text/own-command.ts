/** Refers to this program's commands and manual, as they are found in a checkout or in the installed package. */

/** A checkout runs its sources; a package has them compiled. */
export const isCheckout = import.meta.filename.endsWith(".ts");

/** The folder that has `providers`. This is the only file there that asks where it lies: a bundle lies elsewhere. */
export const codeFolder = import.meta.filename.split("/").slice(0, -4).join("/");

/** The root of the checkout, or of the installed package, whose compiled files lie a folder deeper. */
export const programRoot = isCheckout ? codeFolder : codeFolder.slice(0, codeFolder.lastIndexOf("/"));

/** `ownCommand("lock", "show")`: `npm run lock -- show`, or `npx openshift-masters lock show`. */
export const ownCommand = (verb: string, ...words: readonly string[]): string =>
  isCheckout
    ? ["npm", "run", verb, ...(words.length === 0 ? [] : ["--", ...words])].join(" ")
    : ["npx", "openshift-masters", ...(verb === "pulumi" ? [] : [verb]), ...words].join(" ");

export interface ManualPlace {
  /** From the root of the package. */
  readonly page: string;
  /** A heading of that page. */
  readonly section?: string;
}

/** The last line of a refusal or a help. The path comes last and whole, so that it can be copied. */
export const manualLine = ({ page, section }: ManualPlace): string =>
  `More ${section === undefined ? "" : `under "${section}" `}in ${programRoot}/${page}`;
