/** The script that reads an inventory (a file or a folder) on its machine, and the parser of its output. */
import { type FileFacts, type PartlyKnown, type Unreachable, fileFromBytes } from "../../formats/facts.ts";
import { findOtherFiles } from "../../formats/inventory/files.ts";
import { detectInventoryFormat, firstContentLine } from "../../formats/inventory/model/inventory.ts";
import { InventoryTexts } from "../../formats/inventory/texts.ts";
import { escapeControls, quote, sh, truncatedList } from "../../formats/text/quote.ts";
import { maxFileBytes, withFramedOutput } from "../host/framed-output.ts";
import { findMatchingLines } from "../host/patterns.ts";
import { type Section, type Sections, parseFramedOutput, printedBy } from "../host/sections.ts";
import type { GitFacts } from "./git.ts";
import { exceptUnreadable, parseVarsFiles, variableFilesProbe } from "./variables/files.ts";

export interface InventoryFileFacts extends FileFacts {
  /** The resolved path, which differs from `path` if that is a link. */
  readonly real?: string;
  /** The names of this file's backup copies (`.before-*`), which are in the same folder, newest first. */
  readonly kept?: readonly string[];
  /** The content of the file's newest backup copies. Read only if a configured master is missing from the inventory. */
  readonly former?: readonly FileFacts[];
  /** The file's git state. Set only if the file is in a local git work tree. */
  readonly git?: GitFacts;
}

export interface InventoryFacts extends PartlyKnown {
  /** The inventory file, or all files that Ansible reads from the inventory folder. */
  readonly texts: InventoryTexts<InventoryFileFacts>;
  /** The inventory's path. Set only if the inventory is a folder. */
  readonly folder?: string;
  /** A phrase for messages that explains how the inventory was found. Set only if its path is not configured. */
  readonly through?: string;
  /** Why the files' git state is unknown. */
  readonly gitError?: string;
  /** The dynamic inventory scripts in the folder. */
  readonly scripts?: readonly string[];
  /** The files in the folder that Ansible does not read. */
  readonly notRead?: readonly string[];
  /** The files that Ansible ignores by default, but that openshift-ansible's playbooks read. */
  readonly ignoredFiles?: readonly InventoryFileFacts[];
  /** Files that only openshift-ansible's playbooks read, and that are too large or unreadable. */
  readonly unreadableFiles?: readonly string[];
  /** The full paths of the entries in `host_vars`, next to the inventory and next to the playbooks. */
  readonly hostVars?: readonly string[];
  /** The full paths of the `host_vars` entries that earlier runs moved to a `retired-*` folder, newest first. */
  readonly movedHostVars?: readonly string[];
  /** The files in `host_vars` and `group_vars` that mention a retiring host, with 1-based line numbers. */
  readonly named?: readonly { readonly path: string; readonly lines: readonly number[] }[];
  /** For each folder with more than `maxVariableFiles` such files, the first file that was not searched. */
  readonly unsearchedFrom?: readonly string[];
}

/** The limits for an inventory folder: the number of files, and their total size. */
const maxFiles = 100;
const maxTotalBytes = 4 * maxFileBytes;
const maxIgnoredFilesBytes = maxFileBytes;
/** The maximum number of `host_vars` and `group_vars` files to search below one folder. */
export const maxVariableFiles = 500;

/** Returns the inventory's files in Ansible's order, without the extra files that only openshift-ansible reads. */
export const inventoryFiles = ({ texts }: InventoryFacts): readonly InventoryFileFacts[] => texts.files;

/** @param git the git state of each file, in the order of `editableFiles` */
export function withGitFacts(facts: InventoryFacts, git: readonly (GitFacts | undefined)[]): InventoryFacts {
  const addGit = (file: InventoryFileFacts, state: GitFacts | undefined) => ({ ...file, ...(state && { git: state }) });
  const files = inventoryFiles(facts).map((file, at) => addGit(file, git[at]));
  const ignoredFiles = facts.ignoredFiles?.map((file, at) => addGit(file, git[files.length + at]));
  return { ...facts, texts: new InventoryTexts(files, facts.texts), ...(ignoredFiles && { ignoredFiles }) };
}

/** Returns every file that a retirement may edit. */
export const editableFiles = (facts: InventoryFacts): readonly InventoryFileFacts[] => [
  ...inventoryFiles(facts),
  ...(facts.ignoredFiles ?? []),
];

/** Returns the path of the inventory as the administrator gave it, which is a file or a folder. */
export const inventoryPathOf = ({ folder, texts }: InventoryFacts): string => folder ?? texts.files[0]?.path ?? "";

/**
 * Reads an inventory without changing it. A folder is read as in Ansible 2.6 to 2.14: recursively, in byte order, and
 * without hidden files, `host_vars`, `group_vars`, `vars_plugins` and the default `inventory_ignore_extensions`.
 * openshift-ansible 3.11 ignores fewer extensions; the extra files that it reads are reported separately.
 * @param pattern a regular expression to search for in the variable files; if empty, they are not searched
 */
export const inventoryProbe = (path: string, pattern = ""): string =>
  withFramedOutput(`count=0 total=0 strays=0 strayed=0
kept() { for one in "$1".before-*; do
  [ ! -f "$one" ] || [ -L "$one" ] || stat -c '%.9Z %n' -- "$one"
done | sort -rn; }
shebang() { [ -f "$1" ] && [ -x "$1" ] && [ "$(head -c 2 -- "$1" 2>/dev/null | tr -d '\\0')" = '#!' ]; }
one() { # path, its number
  real=$(readlink -f -- "$1") || real=$1
  value "path:$2" "$1"
  value "real:$2" "$real"
  part "kept:$2" kept "$real"
  if shebang "$1"; then frame "file:$2" script; return 0; fi
  size=$(stat -Lc %s -- "$1" 2>/dev/null || echo 0)
  case $2 in
    s*) [ "$size" -gt ${maxIgnoredFilesBytes} ] || strayed=$((strayed + size)); [ "$size" -le ${maxIgnoredFilesBytes} ] && [ $strayed -le ${maxIgnoredFilesBytes} ] ;;
    *) total=$((total + size)); [ $total -le ${maxTotalBytes} ] ;;
  esac || { frame "file:$2" large; return 0; }
  file "file:$2" "$1"
}
read_too() {
  if [ -z "$2" ]; then count=$((count + 1)); [ $count -gt ${maxFiles} ] || one "$1" $count
  else strays=$((strays + 1)); [ $strays -gt ${maxFiles} ] || one "$1" s$strays; fi
}
walk() { for entry in "$1"/*; do # folder, how deep, stray
  [ -L "$entry" ] || exists "$entry" || continue
  case \${entry##*/} in
    host_vars | group_vars | vars_plugins) ;;
    *.pyc | *.ini | *.cfg) value ignored "$entry" ;;
    *.pyo | *.swp | *.bak | *~ | *.rpm | *.md | *.txt | *.rst | *.orig | *.retry) into "$entry" "$2" stray ;;
    *) into "$entry" "$2" "$3" ;;
  esac
done; }
into() { if [ -d "$1" ] && [ "$2" -lt 8 ]; then walk "$1" $(($2 + 1)) "$3"; else read_too "$1" "$3"; fi; }
${sh`root=${path}`}
if [ -d "$root" ]; then value kind folder; walk "\${root%/}" 0 ""; else value kind file; read_too "$root" ""; fi
value count "$count"
value strays "$strays"
if [ -d "$root" ]; then beside=\${root%/}; else beside=$(dirname -- "$root"); fi
${variableFilesProbe}
${pattern === "" ? "value hostvars; value aside; value named" : variableMentionsShell(pattern)}`);

/** The playbook folders of the openshift-ansible package. Ansible also reads variables next to a playbook. */
const playbookFolders = ["/usr/share/ansible/openshift-ansible", "/usr/share/ansible/openshift-ansible/playbooks"];

/** Lists the `host_vars` entries, and the lines in variable files that mention a retiring host. */
const variableMentionsShell = (pattern: string): string => `
in_folders() { for dir in "$beside" ${playbookFolders.join(" ")}; do "$@"; done; }
entries_of() { for entry in "$1"/*; do [ ! -e "$entry" ] || printf '%s\\0' "$entry"; done; }
hostvars() { entries_of "$dir/host_vars"; }
aside() { ${exceptUnreadable} ls -dt -- "$dir/host_vars"/retired-[0-9]* | while IFS= read -r aside; do entries_of "$aside"; done; }
named() { searched=0; ${exceptUnreadable} find -L "$dir/host_vars" "$dir/group_vars" -type f -size -8192 ! -path '*/host_vars/retired-[0-9]*' | sort | head -n ${maxVariableFiles + 1} | while IFS= read -r file; do
    searched=$((searched + 1)); [ $searched -le ${maxVariableFiles} ] || { printf 'cut %s\\0' "$file"; break; }
    [ -r "$file" ] || continue
    lines=$(timed 5 grep -aniE -m 50 -e ${quote(pattern)} -- "$file" | cut -d : -f 1 | tr '\\n' ,)
    [ -z "$lines" ] || printf '%s\\0' "$lines $file"
  done; }
for list in hostvars aside named; do part $list in_folders $list; done
`;

/** Parses an inventory, or says why it cannot be edited. Reuses `previous`, and skips no file that `pattern` matches. */
export function parseInventoryFacts(
  stdout: string,
  path: string,
  previous?: InventoryTexts,
  pattern = "",
): InventoryFacts | Unreachable {
  const parts = parseFramedOutput(stdout);
  const isFolder = parts.text("kind") === "folder";
  const count = parts.number("count");
  if (count > maxFiles)
    return {
      unreachable: `The folder ${path} has more than ${maxFiles} files, which is the limit. Use a single inventory file instead`,
    };
  const valuesOf = (name: string): string[] => parts.text(name).split("\0").filter(Boolean);
  const skippedPaths = parts.list("ignored").map(printedBy).filter(Boolean);
  const textFiles: InventoryFileFacts[] = [];
  const scripts: string[] = [];
  for (let n = 1; n <= count; n += 1) {
    const name = isFolder ? parts.text(`path:${n}`) : path;
    const part = parts.get(`file:${n}`);
    if (isFolder && part.state === "script") scripts.push(name);
    if (isFolder && part.state === "present" && isKeyOrBinary(part.bytes)) skippedPaths.push(name);
    if (scripts.includes(name) || skippedPaths.includes(name)) continue;
    const problem = findFileProblem(name, part);
    if (problem !== undefined) return { unreachable: problem };
    textFiles.push(parseFileFacts(parts, String(n), name));
  }
  for (const other of isFolder ? findOtherFiles(textFiles) : [])
    if (pattern === "" || findMatchingLines(other.text, pattern).length === 0) skippedPaths.push(other.path);
  const files = textFiles.filter((file) => !skippedPaths.includes(file.path));
  const duplicateFile = files.find((file, at) => files.findIndex(({ real }) => real === file.real) < at);
  if (duplicateFile !== undefined)
    return {
      unreachable: `These paths in the inventory folder lead to the same file: ${files.flatMap((file) => (file.real === duplicateFile.real ? [file.path] : [])).join(", ")}. Remove symbolic links until only one of these paths is left`,
    };
  const extraFiles = parseIgnoredFiles(parts);
  if (files.length === 0 && scripts[0] !== undefined) return { unreachable: scriptProblem(scripts[0]) };
  if (files.length === 0)
    return {
      unreachable: `The folder ${path} has no file that Ansible would read${describeSkipped([...skippedPaths, ...extraFiles.ignoredFiles.map((file) => file.path)])}. Give the path of the inventory file instead of the folder`,
    };
  const unsearchedFrom = valuesOf("named").flatMap((text) => /^cut (.*)$/s.exec(text)?.[1] ?? []);
  const hashes = files.map(({ sha256 }) => sha256);
  return {
    texts: new InventoryTexts(files, previous, parseVarsFiles(parts, hashes, previous?.varsFiles)),
    ...(isFolder && {
      folder: path,
      scripts: [...scripts, ...extraFiles.scripts],
      notRead: [...skippedPaths, ...extraFiles.notRead].filter((name) => !isPreEditCopy(name)),
      ignoredFiles: extraFiles.ignoredFiles.filter(({ real }) => files.every((file) => file.real !== real)),
      unreadableFiles: extraFiles.unreadableFiles,
    }),
    hostVars: valuesOf("hostvars"),
    ...(valuesOf("aside").length > 0 && { movedHostVars: valuesOf("aside") }),
    named: valuesOf("named").flatMap(parseMatchingLines),
    ...(unsearchedFrom.length > 0 && { unsearchedFrom }),
  };
}

const parseFileFacts = (parts: Sections, fileId: string, path: string): InventoryFileFacts => {
  const real = parts.text(`real:${fileId}`) || path;
  const kept = parseBackupNames(real, parts.text(`kept:${fileId}`));
  return { ...fileFromBytes(path, parts.bytes(`file:${fileId}`) ?? new Uint8Array()), real, kept };
};

/** Parses the inventory files that only openshift-ansible reads. Unreadable files are listed, and are not an error. */
function parseIgnoredFiles(parts: Sections) {
  const ignoredFiles: InventoryFileFacts[] = [];
  const [scripts, skippedPaths, unreadableFiles]: [string[], string[], string[]] = [[], [], []];
  const count = parts.number("strays");
  for (let n = 1; n <= Math.min(count, maxFiles); n += 1) {
    const path = parts.text(`path:s${n}`);
    const part = parts.get(`file:s${n}`);
    if (part.state === "script") scripts.push(path);
    else if (part.state !== "present") unreadableFiles.push(path);
    else if (isKeyOrBinary(part.bytes)) skippedPaths.push(path);
    else if (ignoredFiles.every(({ real }) => real !== parts.text(`real:s${n}`)))
      ignoredFiles.push(parseFileFacts(parts, `s${n}`, path));
  }
  if (count > maxFiles) unreadableFiles.push(`${count - maxFiles} more`);
  return { ignoredFiles, scripts, notRead: skippedPaths, unreadableFiles };
}

/** Detects a key, a certificate or a binary file. Ansible warns about such a file and continues with the others. */
const isKeyOrBinary = (bytes: Buffer): boolean =>
  bytes.subarray(0, 8000).includes(0) || firstContentLine(bytes.toString("utf8", 0, 8000)).startsWith("-----BEGIN ");

function parseMatchingLines(text: string): NonNullable<InventoryFacts["named"]>[number][] {
  const [, lines = "", path = ""] = /^([\d,]+) (.*)$/s.exec(text) ?? [];
  return path === "" ? [] : [{ path, lines: lines.split(",").filter(Boolean).map(Number) }];
}

export const hostVarsOf = ({ hostVars = [] }: InventoryFacts, names: ReadonlySet<string>): string[] =>
  hostVars.filter((path) => {
    const name = path.slice(path.lastIndexOf("/") + 1);
    return names.has(name) || names.has(name.replace(/\.(?:ya?ml|json)$/, ""));
  });

/** Returns the original path of a `host_vars` entry that was moved to a `retired-*` folder. */
export const originalHostVarsPath = (movedPath: string): string => movedPath.replace(/\/[^/]+(\/[^/]+)$/, "$1");

const describeSkipped = (skippedPaths: readonly string[]): string =>
  skippedPaths.length === 0
    ? ""
    : `. When Ansible reads a folder, it skips ${skippedPaths.map((name) => escapeControls(name)).join(", ")}`;

const dynamicInventoryAdvice =
  "Use a static inventory file instead. When you retire a host, also remove it from the dynamic inventory's data source manually";

const scriptProblem = (path: string): string =>
  `${path} is a dynamic inventory script. This program does not run or edit such scripts. ${dynamicInventoryAdvice}`;

/** Lists the parts of an inventory folder that were not read, for a message about a missing host. */
export const unreadInventoryNotes = ({ scripts = [], notRead = [] }: InventoryFacts): string[] => [
  ...scripts.map((path) => `${scriptProblem(escapeControls(path))}.`),
  ...(notRead[0] ? [`Ansible ignores these files in the inventory folder: ${truncatedList(notRead, 10)}.`] : []),
];

function findFileProblem(path: string, part: Section): string | undefined {
  if (part.state === "absent") return `${path} does not exist`;
  if (part.state === "large")
    return `${path} is too large. The limits are ${maxFileBytes / 2 ** 20} MiB for one inventory file and ${maxTotalBytes / 2 ** 20} MiB for an inventory folder`;
  if (part.state === "script") return scriptProblem(path);
  if (part.state === "unreadable") return `${path} is not a readable file`;
  if (part.state !== "present") return `${path} could not be read: ${part.unknown}`;
  if (part.bytes.includes(0))
    return `${path} contains NUL bytes, so Ansible cannot read it. The file may have been saved as UTF-16 on Windows. Save the file as UTF-8`;
  const text = printedBy(part);
  return detectInventoryFormat({ path, text }) === "yaml" && /^["']?plugin["']?\s*:\s*\S/m.test(text)
    ? `${path} configures a dynamic inventory plugin, so the hosts are not listed in this file. ${dynamicInventoryAdvice}`
    : undefined;
}

/**
 * Matches copies such as `hosts.before-213301-a1b2c3.cfg`, or `….2.cfg` for a second copy in one run. Both Ansible and
 * openshift-ansible ignore `.cfg` files. Earlier releases used `.orig`, no extension, or a trailing number.
 */
const backupSuffixPattern = /\.before-\d{6}-[0-9a-f]{6}(?:\.\d+)?(?:\.(?:cfg|orig))?(?:\.~\d+~)?$/;
/** Checks whether a file is a backup copy (`.before-*`) that this program made before it edited the original. */
export const isPreEditCopy = (name: string): boolean => backupSuffixPattern.test(name);

/** Extracts the names of a file's backup copies (`.before-*`) from lines of the form `timestamp path`. */
const parseBackupNames = (real: string, text: string): string[] =>
  text
    .split("\n")
    .map((line) => line.replace(/^\S+ /, ""))
    .filter((path) => path.startsWith(real) && backupSuffixPattern.exec(path)?.index === real.length)
    .map((path) => path.slice(path.lastIndexOf("/") + 1));

/** How many backup copies of each inventory file to read if a configured master is missing from the inventory. */
const maxCopiesRead = 8;

export const inventoryCopiesProbe = (facts: InventoryFacts): string =>
  withFramedOutput(
    newestBackupsOf(facts)
      .map(({ path, at }) => sh`file ${at} ${path}`)
      .join("\n"),
  );

export function withInventoryCopies(facts: InventoryFacts, stdout: string): InventoryFacts {
  const parts = parseFramedOutput(stdout);
  const backups = newestBackupsOf(facts).flatMap(({ path, at, of }) => {
    const copy = parts.file(at, path);
    return copy === undefined ? [] : [{ of, copy }];
  });
  const files = inventoryFiles(facts).map((file) => ({
    ...file,
    former: backups.filter(({ of }) => of === file.path).map(({ copy }) => copy),
  }));
  return { ...facts, texts: new InventoryTexts(files, facts.texts) };
}

const newestBackupsOf = (facts: InventoryFacts): { path: string; at: string; of: string }[] =>
  inventoryFiles(facts)
    .flatMap(({ path, real = path, kept = [] }) =>
      kept.slice(0, maxCopiesRead).map((name) => ({ of: path, path: real.slice(0, real.lastIndexOf("/") + 1) + name })),
    )
    .map((file, at) => ({ ...file, at: `former:${at}` }));

/** Returns the paths of an inventory file's oldest backup copies, so that `keep` remain after one more is made. */
export function oldCopiesToDelete({ path, real = path, kept = [] }: InventoryFileFacts, keep: number): string[] {
  const folder = real.slice(0, real.lastIndexOf("/") + 1);
  return kept.slice(Math.max(0, keep - 1)).map((name) => folder + name);
}
