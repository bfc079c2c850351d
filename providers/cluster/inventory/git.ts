/** Reads the git state of inventory files, and commits edits to them. */
import { QueryFailed } from "../../formats/facts.ts";
import { sh } from "../../formats/text/quote.ts";
import { withFramedOutput } from "../host/framed-output.ts";
import { parseFramedOutput } from "../host/sections.ts";

export interface GitFacts {
  /** The root folder of the work tree. */
  readonly top: string;
  readonly state: "clean" | "changed" | "untracked";
  /** The file's content at HEAD. Set only if the file has uncommitted changes. */
  readonly head?: Uint8Array;
}

/** `git_in FOLDER ARGUMENT…` is `git -C`, which RHEL 7's git lacks. */
const gitShell = `git_in() ( cd -- "$1" || exit 128; shift; exec git --literal-pathspecs "$@" )`;

/** Queries the git state of each file. `home` is the folder that contains the user's git configuration. */
export const gitProbe = (paths: readonly string[], home: string): string =>
  withFramedOutput(`${gitShell}
${sh`export HOME=${home} GIT_OPTIONAL_LOCKS=0 GIT_TERMINAL_PROMPT=0`}
answers() { said=$(git_in "$dir" "$@" 2>&1); case $? in 0) return 0 ;; 1) return 1 ;; esac; printf '%s\\n' "$said" >&2; exit 1; }
look() { # n path
  dir=$(dirname -- "$2")
  top=$(except '^warning:|[Nn]ot a git repository|^Stopping at|must be run in a work tree' git_in "$dir" rev-parse --show-toplevel)
  [ -n "$top" ] || { frame "state:$1" absent; return; }
  value "top:$1" "$top"
  if ! answers ls-files --error-unmatch -- "$2"; then value "state:$1" untracked
  elif answers rev-parse -q --verify HEAD && answers diff --quiet HEAD -- "$2"; then value "state:$1" clean
  else
    value "state:$1" changed
    checked "head:$1" git_in "$dir" show "HEAD:./$(basename -- "$2")"
  fi
}
${paths.map((path, index) => sh`look ${index} ${path}`).join("\n")}`);

/** Returns the git state of each probed path, in order. It is undefined for a path outside any work tree. */
export function parseGitFacts(stdout: string, pathCount: number): (GitFacts | undefined)[] {
  const sections = parseFramedOutput(stdout);
  return Array.from({ length: pathCount }, (_, index) => {
    const state = sections.bytes(`state:${index}`)?.toString("utf8");
    if (state === undefined) return undefined;
    if (state !== "clean" && state !== "changed" && state !== "untracked")
      throw new QueryFailed("could not understand the file's git state");
    const head = sections.get(`head:${index}`);
    return { top: sections.text(`top:${index}`), state, ...(head.state === "present" && { head: head.bytes }) };
  });
}

export interface InventoryCommit {
  readonly top: string;
  /** The full paths to commit. Other staged files are not committed. */
  readonly paths: readonly string[];
  readonly message: string;
}

/**
 * Commits the files with the user's git settings (author, hooks, signing). Succeeds if there is nothing to commit.
 * Each file is compared separately, because RHEL 7's `git diff --quiet` stops at a file that was only touched.
 */
export const commitScript = ({ top, paths, message }: InventoryCommit, home: string): string =>
  gitShell +
  sh`
export HOME=${home} GIT_TERMINAL_PROMPT=0 GIT_EDITOR=:
so() { for file in ${paths}; do git_in ${top} diff --quiet HEAD -- "$file" || return; done; }
! so || exit 0
git_in ${top} commit -q -m ${message} -o -- ${paths} >&2 && so`;
