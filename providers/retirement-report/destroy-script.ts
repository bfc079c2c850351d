/** The scripts that hash and destroy a host's credentials, and the commands for doing it by hand. */
import { answerParts, scriptInParts } from "../openshift/host/framed-answers.ts";
import { globExpression, quote, sh } from "../text/quote.ts";
import type { Credential } from "./credential-table.ts";
import { quoteGlob } from "./find-credentials.ts";

/** A regular file on the host. */
export interface HashedFile {
  readonly path: string;
  /** Its content's hash, hexadecimal. */
  readonly sha256: string;
}

/** The most files of one look: a first master has some for every etcd member that was ever made. */
const most = 5000;

const relative = (path: string): string => path.replace(/^\//, "");

/**
 * Hashes the table's regular files; a link may point to anybody's file. @param root a prefix of all paths, for tests
 */
export function hashedFilesScript(table: readonly Credential[], root = ""): string {
  const files = table.flatMap((credential) => credential.files ?? []).map((glob) => quoteGlob(relative(glob)));
  const folders = table.flatMap((credential) => credential.folders ?? []).map((path) => quote(relative(path)));
  return scriptInParts(
    sh`list() {
cd ${`${root}/`} || return
{ find ` +
      `${files.join(" ")} -maxdepth 0 -type f -exec sha256sum -- {} +
  find ${folders.join(" ")} -xdev -type f -exec sha256sum -- {} +; } 2>/dev/null | head -n ${most}
echo end; }
part files list`,
  );
}

/** Whether the table has a path. */
export function credentialMatcher(table: readonly Credential[]): (path: string) => boolean {
  const globs = table.flatMap((credential) => credential.files ?? []).map(globExpression);
  const folders = table.flatMap((credential) => credential.folders ?? []);
  return (path) => globs.some((glob) => glob.test(path)) || folders.some((folder) => path.startsWith(`${folder}/`));
}

/** Reads the output of `hashedFilesScript`, taking only files of the table; undefined if it was cut off. */
export function hashedFiles(stdout: string, table: readonly Credential[]): HashedFile[] | undefined {
  const lines = Buffer.from(answerParts(stdout).get("files")?.bytes ?? [])
    .toString("latin1")
    .split("\n")
    .slice(0, most + 1);
  if (!lines.includes("end")) return undefined;
  const isMeant = credentialMatcher(table);
  const files = lines.flatMap((line) => {
    // sha256sum escapes names with a newline or backslash: such files are left to the administrator
    const [, sha256 = "", path = ""] = /^([0-9a-f]{64}) {2}([ -~]{1,400})$/.exec(line) ?? [];
    const isPath = path !== "" && path.split("/").every((part) => part !== "" && part !== "." && part !== "..");
    return isPath && isMeant(`/${path}`) ? [[`/${path}`, sha256] as const] : [];
  });
  return [...new Map(files)].map(([path, sha256]) => ({ path, sha256 }));
}

/**
 * Destroys these files, each only if it is still what was hashed. Safe to run twice; what fails is said on standard
 * error. Files of one content go together: they may be one file with several names, and the first to go would change
 * the others. Certificates are public and only removed, since openshift-ansible links the authority's own one into
 * every folder.
 * @param machine the host's machine id; on another machine nothing is done, exit 3
 */
export function destroyFilesScript(machine: string, files: readonly HashedFile[], root = ""): string {
  const contents = [...new Set(files.map(({ sha256 }) => sha256))];
  const withContent = (hash: string) => files.filter(({ sha256 }) => sha256 === hash).map(({ path }) => relative(path));
  return [
    sh`cd ${`${root}/`} || exit 1
[ "$(head -c 64 etc/machine-id 2>/dev/null)" = ${machine} ] || { echo "this is another machine" >&2; exit 3; }`,
    String.raw`destroy() {
  hash=$1; shift
  for file; do
    shift
    if [ -f "$file" ] && [ ! -L "$file" ] && printf '%s  %s
' "$hash" "$file" | sha256sum -c --status 2>/dev/null; then set -- "$@" "$file"; fi
  done
  for file; do
    case $file in *.crt) rm -f -- "$file" ;; *) shred -u -- "$file" ;; esac
  done
}`,
    ...contents.map((hash) => sh`destroy ${hash} ${withContent(hash)}`),
    "exit 0",
  ].join("\n");
}

/** Paths a command line names at most: an administrator pastes it. */
const perCommand = 40;

/** Commands that destroy all credentials, backups last. @param there the paths found; undefined: the whole table */
export function destroyCommands(table: readonly Credential[], there: ReadonlySet<string> | undefined): string[] {
  const commands = (lastUndo: boolean): string[] => {
    const some = table.filter((credential) => (credential.lastUndo === true) === lastUndo);
    const folders = some.flatMap((credential) => credential.folders ?? []).filter((path) => there?.has(path) ?? true);
    if (there === undefined) {
      const files = some.flatMap((credential) => credential.files ?? []);
      return [...(files.length === 0 ? [] : [`shred -u -- ${files.join(" ")}`]), ...folders.map(emptied)];
    }
    const globs = some.flatMap((credential) => credential.files ?? []).map(globExpression);
    const others = table
      .filter((credential) => !some.includes(credential))
      .flatMap((credential) => credential.files ?? [])
      .map(globExpression);
    const mine = [...there].filter(
      (path) => globs.some((glob) => glob.test(path)) && (!lastUndo || !others.some((glob) => glob.test(path))),
    );
    return [...chunks(mine).map((paths) => sh`shred -u -- ${paths}`), ...folders.map(emptied)];
  };
  return [...commands(false), ...commands(true)];
}

const emptied = (folder: string): string => sh`find ${folder} -xdev -type f -exec shred -u -- {} +`;
const chunks = (paths: readonly string[]): string[][] =>
  Array.from({ length: Math.ceil(paths.length / perCommand) }, (_, n) =>
    paths.slice(n * perCommand, (n + 1) * perCommand),
  );
