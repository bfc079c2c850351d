/** Which paths and contents the table of credentials means. Destroying and restoring must agree on that. */
import { globExpression } from "../../formats/text/quote.ts";
import { masterPaths } from "../paths.ts";
import type { Credential } from "./table.ts";

/** What the content search looks for in a line. Both grep -E and JavaScript read these expressions. */
export const searchedContents = {
  key: "^ *-----BEGIN [A-Z ]*PRIVATE KEY-----.?$",
  kubeconfig: `(^|[^A-Za-z_-])clusters["']? *:`,
} as const;

export const hasSearchedContent = (text: string): boolean =>
  Object.values(searchedContents).some((source) => new RegExp(source, "m").test(text));

/** The largest file that the content search reads, in bytes. */
export const largestSearchedFile = 256 * 1024;

/** The largest credential that a return reads into memory, in bytes. */
export const largestCredential = 64 * 2 ** 20;

/** A return prepares each file under a longer name. */
export const isRestorable = (path: string, bytes: number): boolean =>
  bytes <= largestCredential && Buffer.byteLength(path.replace(/^.*\//s, "")) <= 200;

export const isHomeKubeconfig = (path: string): boolean => /.\/\.kube\/config[^/]*$/.test(path);

/** A return needs the manifests of the static pods, whatever they hold. */
export const isAmongStaticPods = (path: string): boolean => path.startsWith(`${masterPaths.pods}/`);

/** Whether the table lists a file, by name or by its folder. Any folder may be a home folder. */
export function credentialMatcher(table: readonly Credential[]): (path: string) => boolean {
  const sourceOf = (glob: string): string => globExpression(glob).source.replace(/^\^~/, "^.+");
  const expressions = table
    .flatMap(({ files = [], folders = [] }) => [
      ...files.map(sourceOf),
      ...folders.map((folder) => sourceOf(folder).replace(/\$$/, "/")),
    ])
    .map((source) => new RegExp(source));
  return (path) => expressions.some((expression) => expression.test(path));
}

/** Whether the table's content search covers a file. */
export const isSearchedPath = (table: readonly Credential[], path: string): boolean =>
  !isAmongStaticPods(path) && table.some(({ searched = [] }) => searched.some((top) => path.startsWith(`${top}/`)));
