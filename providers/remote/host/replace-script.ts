import { parentFolder } from "../../formats/host-paths.ts";
import { sh } from "../../formats/text/quote.ts";
import { cleanupOnExit, flushShell } from "../../formats/text/shell-cleanup.ts";

/** The ways in which replacing a file can fail, with their exit codes. Each leaves the original file unchanged. */
export const replaceFailures = {
  changed: {
    exit: 81,
    seen: "the file has changed since this run read it",
    remedy: "Find out what changed the file. Then start a new run, which plans the edit again.",
  },
  arrival: {
    exit: 82,
    seen: "the new content did not arrive completely",
    remedy: "Check the free disk space in the file's folder, and the connection to the host.",
  },
  attributes: {
    exit: 83,
    seen: "could not copy the owner, mode or SELinux label to the new file",
    remedy: "Copying these attributes needs root. Log in as root, or set `ssh.become: true`.",
  },
  validation: {
    exit: 84,
    seen: "the new content failed validation",
    remedy:
      "The new content is an edited copy of the current file. Check whether the current file has the same error. If so, fix the error in the current file.",
  },
  keeping: {
    exit: 85,
    seen: "could not save a backup copy of the old file",
    remedy: "Check the free disk space and the permissions of the folder for the backup copy.",
  },
} as const;

export interface ReplaceFileOptions {
  /** The file to replace. Symbolic links are followed, and are not replaced themselves. */
  readonly path: string;
  /** The SHA-256 (hexadecimal) that the file must still have. */
  readonly expected: string;
  readonly content: Buffer;
  /** Builds a script that validates the new file at its temporary path. Unless it exits with 0, nothing changes. */
  readonly validate?: (tempPath: string) => string;
  /** Full path for the old file's backup (mode 0600). Folders are created, and an earlier backup is renamed. */
  readonly backupPath: string;
  /** The folder for the temporary file, by default that of the old file. It must be on the same file system. */
  readonly temporaryFolder?: string;
  /** Full paths of other files to delete after the replacement is verified. Links and folders are not deleted. */
  readonly remove?: readonly string[];
  /** Whether the new file keeps the modification time of the old file. */
  readonly keepsTime?: boolean;
  /** A shell condition that must hold immediately before the rename. */
  readonly onlyIf?: string | undefined;
  /** Timeout in seconds, including validation. */
  readonly deadline: number;
}

export interface ReplaceScriptOptions extends Omit<ReplaceFileOptions, "content" | "validate" | "deadline"> {
  /** The path of the file to replace, with all symbolic links resolved. */
  readonly path: string;
  /** Where the new content is written first. It must be on the file system of `path`, so the rename is atomic. */
  readonly temporary: string;
  readonly newSha256: string;
  readonly validation: string | undefined;
}

/**
 * Builds the script that replaces a file. It checks the old file's hash at the start and again just before the rename,
 * as validation can be slow. A trap deletes the temporary file after a timeout (SIGTERM) or a lost connection (EOF).
 */
export function replaceScript(options: ReplaceScriptOptions): string {
  const { path, temporary, backupPath } = options;
  return [
    sh`set -Cu
umask 077
new=${temporary}`,
    cleanupOnExit('rm -f -- "$new"'),
    sh`hash() { sum=$(sha256sum < "$1") && printf %s "\${sum%% *}"; }
as_read() { [ "$(readlink -f -- ${path})" = ${path} ] && [ "$(hash ${path})" = ${options.expected} ]; }
as_read || exit ${replaceFailures.changed.exit}
cat > ${temporary} || exit ${replaceFailures.arrival.exit}`,
    copyAttributesShell(path, temporary),
    options.keepsTime === true ? sh`touch -r ${path} -- ${temporary} || exit ${replaceFailures.attributes.exit}` : "",
    sh`[ "$(hash ${temporary})" = ${options.newSha256} ] || exit ${replaceFailures.arrival.exit}`,
    options.validation === undefined
      ? ""
      : sh`/bin/sh -c ${options.validation} </dev/null >&2 || exit ${replaceFailures.validation.exit}`,
    backupShell(path, backupPath),
    flushShell,
    sh`flush ${temporary} ${backupPath} ${parentFolder(backupPath)}
[ "$(hash ${temporary})" = ${options.newSha256} ] || exit ${replaceFailures.arrival.exit}
as_read || exit ${replaceFailures.changed.exit}`,
    options.onlyIf === undefined ? "" : `{ ${options.onlyIf}; } || exit ${replaceFailures.validation.exit}`,
    sh`mv -fT -- ${temporary} ${path} || exit 1
flush ${parentFolder(path)} || :`,
    options.remove?.length ? removeFilesScript(options) : "",
  ].join("\n");
}

/**
 * Copies the old file's attributes to the new file. `cp --preserve=all` ignores failures, so the SELinux label is
 * verified. The modification time is updated, because tools that watch for changes would otherwise miss the new file.
 */
function copyAttributesShell(path: string, temporary: string): string {
  const { exit } = replaceFailures.attributes;
  return sh`cp --attributes-only --preserve=all -- ${path} ${temporary} || cp --attributes-only -p -- ${path} ${temporary} || exit ${exit}
[ "$(stat -c %u:%g:%a -- ${path})" = "$(stat -c %u:%g:%a -- ${temporary})" ] || exit ${exit}
if command -v selinuxenabled >/dev/null && selinuxenabled && [ "$(stat -c %C -- ${path})" != "$(stat -c %C -- ${temporary})" ]; then
  chcon --reference=${path} -- ${temporary} || exit ${exit}
fi
touch -- ${temporary} || exit ${exit}`;
}

/** Copies the old file to `backupPath`. If a different file is already there, that file gets a numbered suffix. */
function backupShell(path: string, backupPath: string): string {
  const { exit } = replaceFailures.keeping;
  return sh`mkdir -p -- ${parentFolder(backupPath)} || exit ${exit}
cmp -s -- ${path} ${backupPath} || cp -pT --backup=numbered -- ${path} ${backupPath} || exit ${exit}
chmod 600 -- ${backupPath} && cmp -s -- ${path} ${backupPath} || exit ${exit}`;
}

/** Deletes the regular files among `remove`. The replacement still succeeds if one of them cannot be deleted. */
const removeFilesScript = ({ path, newSha256, remove = [] }: ReplaceScriptOptions): string =>
  sh`[ "$(hash ${path})" = ${newSha256} ] || exit 0
for one in ${remove}; do [ ! -f "$one" ] || [ -L "$one" ] || rm -f -- "$one" || :; done
:`;
