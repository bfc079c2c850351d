/** Pure: which credentials of the table lie on a host, by hash, and what destroys them there, as scripts; and the reader of the first. */
import { answerParts, scriptInParts } from "../openshift/host/framed-answers.ts";
import { globExpression, quote, sh } from "../text/quote.ts";
import { quoteGlob } from "./credentials-script.ts";
import type { Credential } from "./credentials.ts";

/** A regular file on the host. */
export interface HashedFile {
  readonly path: string;
  /** Of its content, hexadecimal. */
  readonly sha256: string;
}

/** Files that one look tells at most: a first master has some for every member of etcd that was ever made. */
const most = 5000;

const relative = (path: string): string => path.replace(/^\//, "");

/**
 * Hashes every regular file of the table. A link is none: what it points to may be anybody's.
 * @param root put in front of every path; for tests
 */
export function hashedFilesScript(table: readonly Credential[], root = ""): string {
  const files = table.flatMap((one) => one.files ?? []).map((glob) => quoteGlob(relative(glob)));
  const folders = table.flatMap((one) => one.folders ?? []).map((path) => quote(relative(path)));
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

/**
 * What a host said of `hashedFilesScript`. Only files that the table means count, whatever the host says.
 * @returns undefined when the answer is not whole
 */
export function hashedFiles(stdout: string, table: readonly Credential[]): HashedFile[] | undefined {
  const lines = Buffer.from(answerParts(stdout).get("files")?.bytes ?? [])
    .toString("latin1")
    .split("\n")
    .slice(0, most + 1);
  if (!lines.includes("end")) return undefined;
  const globs = table.flatMap((one) => one.files ?? []).map(globExpression);
  const folders = table.flatMap((one) => one.folders ?? []);
  const isMeant = (path: string): boolean =>
    globs.some((glob) => glob.test(path)) || folders.some((folder) => path.startsWith(`${folder}/`));
  const found = lines.flatMap((line) => {
    // sha256sum begins the line of a name with a newline or backslash in it otherwise: such a file is left to people
    const [, sha256 = "", path = ""] = /^([0-9a-f]{64}) {2}([ -~]{1,400})$/.exec(line) ?? [];
    const isPath = path !== "" && path.split("/").every((part) => part !== "" && part !== "." && part !== "..");
    return isPath && isMeant(`/${path}`) ? [[`/${path}`, sha256] as const] : [];
  });
  return [...new Map(found)].map(([path, sha256]) => ({ path, sha256 }));
}

/**
 * Destroys these files, each only if it is still what was hashed. Safe to run twice; what fails is said on standard error.
 * Files of one content go together: they may be one file with several names, and the first to go would change the others. Certificates are public and only removed, since
 * openshift-ansible links the authority's own one into every folder.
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

/**
 * What destroys it all on that host, the last undo last.
 * @param there only these; undefined: nobody looked, and the whole table is meant
 */
export function destroyCommands(table: readonly Credential[], there: ReadonlySet<string> | undefined): string[] {
  const commands = (lastUndo: boolean): string[] => {
    const some = table.filter((one) => (one.lastUndo === true) === lastUndo);
    const folders = some.flatMap((one) => one.folders ?? []).filter((path) => there?.has(path) ?? true);
    if (there === undefined) {
      const files = some.flatMap((one) => one.files ?? []);
      return [...(files.length === 0 ? [] : [`shred -u -- ${files.join(" ")}`]), ...folders.map(emptied)];
    }
    const globs = some.flatMap((one) => one.files ?? []).map(globExpression);
    const others = table
      .filter((one) => !some.includes(one))
      .flatMap((one) => one.files ?? [])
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
