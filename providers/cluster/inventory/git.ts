/** Reads the git state of inventory files, and commits edits to them. */
import { sh } from "../../formats/text/quote.ts";
import { parseFramedOutput, partUtf8, withFramedOutput } from "../host/framed-output.ts";

export interface GitFacts {
  /** The root folder of the work tree. */
  readonly top: string;
  readonly state: "clean" | "changed" | "untracked";
  /** The file's content at HEAD. Set only if the file has uncommitted changes. */
  readonly head?: Uint8Array;
}

const gitCommandPrefix = "git --literal-pathspecs -C";

/** Queries the git state of each file. `home` is the folder that contains the user's git configuration. */
export const gitProbe = (paths: readonly string[], home: string): string =>
  withFramedOutput(`command -v git >/dev/null 2>&1 || exit 0
${sh`export HOME=${home} GIT_OPTIONAL_LOCKS=0 GIT_TERMINAL_PROMPT=0`}
look() { # n path
  dir=$(dirname -- "$2")
  top=$(${gitCommandPrefix} "$dir" rev-parse --show-toplevel 2>/dev/null) || return 0
  [ -n "$top" ] || return 0
  value "top:$1" "$top"
  if ! ${gitCommandPrefix} "$dir" ls-files --error-unmatch -- "$2" >/dev/null 2>&1; then value "state:$1" untracked
  elif ${gitCommandPrefix} "$dir" diff --quiet HEAD -- "$2" 2>/dev/null; then value "state:$1" clean
  else
    value "state:$1" changed
    checked "head:$1" ${gitCommandPrefix} "$dir" show "HEAD:./$(basename -- "$2")"
  fi
}
${paths.map((path, index) => sh`look ${index} ${path}`).join("\n")}`);

/** Returns the git state of each probed path, in order. It is undefined for a path outside any work tree. */
export function parseGitFacts(stdout: string, pathCount: number): (GitFacts | undefined)[] {
  const sections = parseFramedOutput(stdout);
  return Array.from({ length: pathCount }, (_, index) => {
    const state = partUtf8(sections.get(`state:${index}`));
    if (state !== "clean" && state !== "changed" && state !== "untracked") return undefined;
    const head = sections.get(`head:${index}`);
    return { top: partUtf8(sections.get(`top:${index}`)), state, ...(head?.state === 0 && { head: head.bytes }) };
  });
}

export interface InventoryCommit {
  readonly top: string;
  /** The full paths to commit. Other staged files are not committed. */
  readonly paths: readonly string[];
  readonly message: string;
}

/** Commits the files with the user's git settings (author, hooks, signing). Succeeds if there is nothing to commit. */
export const commitScript = ({ top, paths, message }: InventoryCommit, home: string): string => sh`
export HOME=${home} GIT_TERMINAL_PROMPT=0 GIT_EDITOR=:
so() { git --literal-pathspecs -C ${top} diff --quiet HEAD -- ${paths}; }
! so || exit 0
git --literal-pathspecs -C ${top} commit -q -m ${message} -o -- ${paths} >&2 && so`;
