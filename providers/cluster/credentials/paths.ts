/** Matches paths and file contents against the credential table. Destroying and restoring must use the same rules. */
import { globExpression } from "../../formats/text/quote.ts";
import { masterPaths } from "../paths.ts";
import type { Credential } from "./table.ts";

/** The patterns of the content search. They must be valid for both `grep -E` and JavaScript. */
export const searchedContents = {
  key: "^ *-----BEGIN [A-Z ]*PRIVATE KEY-----.?$",
  kubeconfig: `(^|[^A-Za-z_-])clusters["']? *:`,
} as const;

export const hasSearchedContent = (text: string): boolean =>
  Object.values(searchedContents).some((source) => new RegExp(source, "m").test(text));

/** The largest file that the content search reads, in bytes. */
export const largestSearchedFile = 256 * 1024;

/** The largest credential file that is read into memory when a master is restored, in bytes. */
export const largestCredential = 64 * 2 ** 20;

/** The name's length is limited because a restore first writes each file under a longer, temporary name. */
export const isRestorable = (path: string, bytes: number): boolean =>
  bytes <= largestCredential && Buffer.byteLength(path.replace(/^.*\//s, "")) <= 200;

export const isHomeKubeconfig = (path: string): boolean => /.\/\.kube\/config[^/]*$/.test(path);

/** Static pod manifests are never destroyed, even if they contain a secret, because restoring a master needs them. */
export const isAmongStaticPods = (path: string): boolean => path.startsWith(`${masterPaths.pods}/`);

/** Builds a test for whether the table lists a file, by name or by its folder. `~` matches any folder. */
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

/** Checks whether a file is inside a folder that the content search covers. */
export const isSearchedPath = (table: readonly Credential[], path: string): boolean =>
  !isAmongStaticPods(path) && table.some(({ searched = [] }) => searched.some((top) => path.startsWith(`${top}/`)));
