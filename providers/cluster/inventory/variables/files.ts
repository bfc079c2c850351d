/** Finds and reads the files in `host_vars` and `group_vars` next to an inventory, following Ansible's rules. */
import { groupBy } from "../../../formats/collections.ts";
import { type Inventories, compareAnsibleOrder } from "../../../formats/inventory/files.ts";
import {
  LineRefusal,
  type Variables,
  type VarsFiles,
  noVarsFiles,
} from "../../../formats/inventory/model/inventory.ts";
import { keepUsedVariables } from "../../../formats/inventory/variables.ts";
import { readVariableFile } from "../../../formats/inventory/yaml/read.ts";
import { truncatedList } from "../../../formats/text/quote.ts";
import { Refusal, orRefusal } from "../../../formats/text/refusal.ts";
import { sha256Hex } from "../../../formats/text/sha256.ts";
import { maxFileBytes } from "../../host/framed-output.ts";
import { type Section, type Sections, printedBy } from "../../host/sections.ts";

/** The maximum number of files and folders to read. Their total size is limited to `maxFileBytes`. */
const maxVariableEntries = 5000;

/** Ignores the folders that Ansible cannot enter either. `variableFilesProbe` reports those that lack permissions. */
export const exceptUnreadable = "except 'No such file|Not a directory|Permission denied|symbolic links|loop detected'";

/** Reads the files in `host_vars` and `group_vars` next to the inventory, except those that Ansible skips. */
export const variableFilesProbe = `
value beside "$beside"
( cd -- "$beside" 2>/dev/null || exit 0
bytes=0 entries=0 cut=
${exceptUnreadable} find -L group_vars host_vars -maxdepth 8 \\( -name '.*' -o -name '*~' -o -name '*[[:cntrl:]]*' \\
  -o -path 'host_vars/retired-[0-9]*' \\
  -o -path '*/*/*' -name '*.*' ! \\( -type f \\( -name '*.yml' -o -name '*.yaml' -o -name '*.json' \\) \\) \\) -prune \\
  -o \\( -type f -o -type d \\) -printf '%y %s %p\\n' | { while read -r kind size path; do
  [ $entries -lt ${maxVariableEntries} ] || { cut=yes; break; }
  entries=$((entries + 1))
  value vars-path "$path"
  if [ "$kind" = d ]; then if [ -r "$path" ] && [ -x "$path" ]; then frame vars-file absent; else frame vars-file unreadable; fi
  elif [ $((bytes + size)) -gt ${maxFileBytes} ]; then frame vars-file large
  else bytes=$((bytes + size)); file vars-file "$path"; fi
done; value count:vars-path $entries; value count:vars-file $entries; value vars-cut "$cut"; } )`;

interface VariableEntry {
  /** A relative path that starts with `host_vars` or `group_vars`. */
  readonly path: string;
  /** The file's content from the probe's output. It is absent for a folder. */
  readonly part: Section;
}

export function variableEntriesIn(sections: Sections): VariableEntry[] {
  const paths = sections.counted("vars-path").map((path) => sections.text("vars-path", path));
  return sections.counted("vars-file").map((part, at) => ({ path: paths[at] ?? "", part }));
}

/** Parses `host_vars` and `group_vars`. Returns `previous`, including Ansible's output, if no file has changed. */
export function parseVarsFiles(
  sections: Sections,
  inventoryHashes: readonly string[],
  previous?: VarsFiles,
): VarsFiles {
  const entries = variableEntriesIn(sections);
  if (entries.every(({ part }) => part.state === "absent")) return noVarsFiles;
  const folder = sections.text("beside");
  const contents = entries.map(({ path, part }) => [path, part.state, printedBy(part)]);
  const digest = sha256Hex(JSON.stringify([folder, inventoryHashes, contents]));
  if (previous?.digest === digest) return previous;
  if (sections.text("vars-cut") !== "")
    return {
      ...noVarsFiles,
      digest,
      unread: [`${folder}/host_vars and group_vars (more than ${maxVariableEntries} files)`],
    };
  const files = entries.toSorted(compareAnsibleOrder).map((entry) => ({ ...entry, ...readEntryVariables(entry) }));
  return {
    digest,
    groups: variablesByName(files, "group_vars"),
    hosts: variablesByName(files, "host_vars"),
    unread: files.flatMap(({ path, problem }) => (problem === undefined ? [] : `${folder}/${path} (${problem})`)),
    hasEncrypted: files.some(({ encrypted }) => encrypted),
    repeated: files.map(({ path, repeated = [] }) => ({ path: `${folder}/${path}`, lines: repeated })),
  };
}

type EntryVariables = Partial<ReturnType<typeof readVariableFile>> & Readonly<{ problem?: string; encrypted?: true }>;

function readEntryVariables({ part }: VariableEntry): EntryVariables {
  if (part.state === "absent") return {};
  if (part.state === "large") return { problem: `the variable files total more than ${maxFileBytes / 2 ** 20} MiB` };
  if (part.state !== "present") return { problem: part.state === "unreadable" ? "no read permission" : part.unknown };
  if (part.bytes.includes(0)) return { problem: "it contains NUL bytes and may be UTF-16; save it as UTF-8" };
  const read = orRefusal(() => readVariableFile(printedBy(part)));
  if (!(read instanceof Refusal)) return { variables: keepUsedVariables(read.variables), repeated: read.repeated };
  if (read.code === "inventory-encrypted") return { problem: "encrypted by ansible-vault", encrypted: true };
  // The parser's error message is not shown, because it may quote a secret.
  return { problem: `line ${read instanceof LineRefusal ? read.line : 1} is not a valid YAML \`name: value\` pair` };
}

/** As in Ansible, a host or group uses the first of `name`, `.yml`, `.yaml`, `.json`. In a folder, later files win. */
function variablesByName(files: readonly (VariableEntry & EntryVariables)[], folder: string): Map<string, Variables> {
  const folderFiles = files.filter(({ path }) => path.startsWith(`${folder}/`));
  const filesByName = groupBy(folderFiles, ({ path }) => path.split("/")[1] ?? "");
  const variablesByOwner = new Map<string, Variables>();
  for (const name of filesByName.keys()) {
    const hostOrGroup = name.replace(/\.(?:ya?ml|json)$/, "");
    const usedFiles =
      ["", ".yml", ".yaml", ".json"].map((extension) => filesByName.get(hostOrGroup + extension)).find(Boolean) ?? [];
    variablesByOwner.set(hostOrGroup, new Map(usedFiles.flatMap(({ variables = [] }) => [...variables])));
  }
  return variablesByOwner;
}

export const repeatedVariableNotes = ({ files, varsFiles }: Inventories): string[] =>
  [...files.map(({ path, inventory }) => ({ path, lines: inventory.repeated ?? [] })), ...varsFiles.repeated]
    .filter(({ lines }) => lines.length > 0)
    .map(
      ({ path, lines }) =>
        `${path} sets a variable more than once (line ${truncatedList(lines.map(String), 10)}). The last value is used, as in Ansible.`,
    );

export function unreadVariableNotes({ unread, hasEncrypted = false }: VarsFiles): string[] {
  if (unread.length === 0) return [];
  const vaultAdvice = hasEncrypted
    ? " The command must not prompt for the vault password. Set ANSIBLE_VAULT_PASSWORD_FILE, or set ANSIBLE_CONFIG to an ansible.cfg that names the password file."
    : "";
  return [
    `Could not read the Ansible variables in ${truncatedList(unread, 4)}. No action is needed unless these variables set host addresses or SSH logins. In that case, this program needs \`ansible-inventory --list\` to read the variables. Make sure that this command works in the folder that contains Pulumi.yaml.${vaultAdvice}`,
  ];
}
