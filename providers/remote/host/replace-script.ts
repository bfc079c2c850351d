/** The script that replaces a file on its host. Its standard input is the new content. */
import { sh } from "../../formats/text/quote.ts";
import { cleanupOnExit, flushShell } from "../../formats/text/shell-cleanup.ts";

/** Exit codes for a stop before the rename, which leaves everything as it was. */
export const replaceStops = {
  changed: {
    exit: 81,
    seen: "the file changed since it was read",
    remedy: "look at what changed it, then plan again",
  },
  arrival: {
    exit: 82,
    seen: "not all of the new content arrived",
    remedy: "check the folder's free space and the connection",
  },
  attributes: {
    exit: 83,
    seen: "owner, mode or SELinux label could not be put on the new file",
    remedy: "use a user who may change them (root, or become: true)",
  },
  validation: { exit: 84, seen: "the check of the new file said no", remedy: "the old file is still in place" },
  keeping: {
    exit: 85,
    seen: "the old file could not be kept",
    remedy: "check the free space and the rights where it is to be kept",
  },
} as const;

export interface ReplaceScriptOptions {
  /** Resolved; no part of it a link. */
  readonly path: string;
  /** On the same file system, so that the rename is one. */
  readonly temporary: string;
  readonly keepAs: string;
  /** sha256 of the old content, and of the new. */
  readonly expected: string;
  readonly arrives: string;
  readonly validation: string | undefined;
  /** Full paths; removed last. */
  readonly remove: readonly string[];
  readonly keepsTime?: boolean;
}

/**
 * The hash of the old file is compared twice: before anything is written, and right before the rename, since validation
 * may take its time. `timeout` or a lost connection ends it by TERM or the end of input: the trap then clears up.
 */
export function replaceScript(options: ReplaceScriptOptions): string {
  const { path, temporary, keepAs } = options;
  return [
    sh`set -Cu
umask 077
new=${temporary}`,
    cleanupOnExit('rm -f -- "$new"'),
    sh`hash() { sum=$(sha256sum < "$1") && printf %s "\${sum%% *}"; }
as_read() { [ "$(readlink -f -- ${path})" = ${path} ] && [ "$(hash ${path})" = ${options.expected} ]; }
as_read || exit ${replaceStops.changed.exit}
cat > ${temporary} || exit ${replaceStops.arrival.exit}`,
    likeTheOld(path, temporary),
    options.keepsTime === true ? sh`touch -r ${path} -- ${temporary} || exit ${replaceStops.attributes.exit}` : "",
    sh`[ "$(hash ${temporary})" = ${options.arrives} ] || exit ${replaceStops.arrival.exit}`,
    options.validation === undefined
      ? ""
      : sh`/bin/sh -c ${options.validation} </dev/null >&2 || exit ${replaceStops.validation.exit}`,
    keepTheOld(path, keepAs),
    flushShell,
    sh`flush ${temporary} ${keepAs} ${parentFolder(keepAs)}
[ "$(hash ${temporary})" = ${options.arrives} ] || exit ${replaceStops.arrival.exit}
as_read || exit ${replaceStops.changed.exit}
mv -fT -- ${temporary} ${path} || exit 1
flush ${parentFolder(path)} || :`,
    options.remove.length === 0 ? "" : removeScript(path, options),
  ].join("\n");
}

/**
 * `all` copies extended attributes and the label, but does not fail where it cannot; so the label is checked where
 * SELinux is on. The new file keeps its own time: with the old one, tools that look for changes would miss this one.
 */
function likeTheOld(path: string, temporary: string): string {
  const { exit } = replaceStops.attributes;
  return sh`cp --attributes-only --preserve=all -- ${path} ${temporary} || cp --attributes-only -p -- ${path} ${temporary} || exit ${exit}
[ "$(stat -c %u:%g:%a -- ${path})" = "$(stat -c %u:%g:%a -- ${temporary})" ] || exit ${exit}
if command -v selinuxenabled >/dev/null && selinuxenabled && [ "$(stat -c %C -- ${path})" != "$(stat -c %C -- ${temporary})" ]; then
  chcon --reference=${path} -- ${temporary} || exit ${exit}
fi
touch -- ${temporary} || exit ${exit}`;
}

const parentFolder = (path: string): string => path.replace(/\/[^/]*$/, "") || "/";

/** A second run with the same name must not replace the original by its successor. */
function keepTheOld(path: string, keepAs: string): string {
  const { exit } = replaceStops.keeping;
  return sh`mkdir -p -- ${parentFolder(keepAs)} || exit ${exit}
cmp -s -- ${path} ${keepAs} || cp -pT --backup=numbered -- ${path} ${keepAs} || exit ${exit}
chmod 600 -- ${keepAs} && cmp -s -- ${path} ${keepAs} || exit ${exit}`;
}

/** Removes only files. If one cannot be removed, the replacement still counts as done. */
const removeScript = (path: string, { arrives, remove }: ReplaceScriptOptions): string =>
  sh`[ "$(hash ${path})" = ${arrives} ] || exit 0
for one in ${remove}; do [ ! -f "$one" ] || [ -L "$one" ] || rm -f -- "$one" || :; done
:`;
