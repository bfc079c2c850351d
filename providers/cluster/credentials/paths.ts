/** Decides whether a file is a credential. Destroying and restoring credentials must use these same rules. */
import { globToRegExp } from "../../formats/text/quote.ts";
import { masterPaths } from "../paths.ts";
import type { Credential } from "./table.ts";

/** Patterns that detect a private key or a kubeconfig in a file. They must work in both `grep -E` and JavaScript. */
export const credentialPatterns = {
  key: "^ *-----BEGIN [A-Z ]*PRIVATE KEY-----.?$",
  kubeconfig: `(^|[^A-Za-z_-])clusters["']? *:`,
} as const;

export const hasCredentialContent = (text: string): boolean =>
  Object.values(credentialPatterns).some((source) => new RegExp(source, "m").test(text));

/** Larger files are skipped when file contents are searched for credentials. */
export const maxSearchedFileBytes = 256 * 1024;

/** The largest credential file that is read into memory when a master is restored, in bytes. */
export const maxCredentialBytes = 64 * 2 ** 20;

/** Checks that a credential file is small enough to restore, and that its name leaves space for a temporary suffix. */
export const isRestorable = (path: string, bytes: number): boolean =>
  bytes <= maxCredentialBytes && Buffer.byteLength(path.replace(/^.*\//s, "")) <= 200;

export const isHomeKubeconfig = (path: string): boolean => /.\/\.kube\/config[^/]*$/.test(path);

/** Static pod manifests are never destroyed, even if they contain a secret, because restoring a master needs them. */
export const isStaticPodPath = (path: string): boolean => path.startsWith(`${masterPaths.pods}/`);

/** Returns a function that checks whether a path is a known credential. A `~` in a known path matches any folder. */
export function credentialMatcher(table: readonly Credential[]): (path: string) => boolean {
  const globToPattern = (glob: string): string => globToRegExp(glob).source.replace(/^\^~/, "^.+");
  const pathPatterns = table
    .flatMap(({ files = [], folders = [] }) => [
      ...files.map(globToPattern),
      ...folders.map((folder) => globToPattern(folder).replace(/\$$/, "/")),
    ])
    .map((source) => new RegExp(source));
  return (path) => pathPatterns.some((pattern) => pattern.test(path));
}

/** Checks whether a file is in one of the folders that are searched for private keys and kubeconfigs. */
export const isSearchedPath = (table: readonly Credential[], path: string): boolean =>
  !isStaticPodPath(path) &&
  table.some(({ searchFolders = [] }) => searchFolders.some((folder) => path.startsWith(`${folder}/`)));
