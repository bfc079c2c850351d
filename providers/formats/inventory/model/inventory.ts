/** This file defines what one inventory file declares (hosts, groups and variables), whether it is INI or YAML. */
import type { Explanation } from "../../text/explained-error.ts";
import type { RefusalCode } from "../../text/refusal-codes.ts";
import { Refusal } from "../../text/refusal.ts";

export type InventoryFormat = "ini" | "yaml";

/** A variable's value as written in the inventory. Values with the same format and text are equal for Ansible. */
export interface VariableValue {
  readonly form: InventoryFormat;
  /** For INI, the text after `=` without a host line's quotes. For YAML, the value as one line in flow style. */
  readonly text: string;
  /** The earlier mapping that this value overrides. Ansible merges both if its `hash_behaviour` is `merge`. */
  readonly over?: VariableValue;
}

export type Variables = ReadonlyMap<string, VariableValue>;

/** The address and login variables from the `group_vars` and `host_vars` folders next to an inventory. */
export interface VarsFiles {
  /** A hash over the inventory's files and all of its `group_vars` and `host_vars` files. */
  readonly digest: string;
  readonly groups: ReadonlyMap<string, Variables>;
  readonly hosts: ReadonlyMap<string, Variables>;
  /** Each host's variables from `ansible-inventory`. Undefined until that is run, and empty without a result. */
  readonly byAnsible?: ReadonlyMap<string, Variables>;
  /** The `group_vars` and `host_vars` files that could not be read, each with the reason. */
  readonly unread: readonly string[];
  readonly hasEncrypted?: boolean;
  /** For each vars file, the numbers of the lines that set a variable a second time. */
  readonly repeated: readonly { readonly path: string; readonly lines: readonly number[] }[];
}

export const noVarsFiles: VarsFiles = {
  digest: "",
  groups: new Map(),
  hosts: new Map(),
  unread: [],
  repeated: [],
};

/** One occurrence of a host in a group. */
export interface HostDeclaration {
  readonly group: string;
  readonly name: string;
  readonly line: number;
  /** The position in the order in which Ansible reads the file's hosts and groups. `mentionedGroups` uses it too. */
  readonly at: number;
  readonly variables: Variables;
  /** The port that follows the name, as in `host:2222`. */
  readonly port: string | undefined;
  /** The path of the file that lists the host. It is set only if the inventory has several files. */
  readonly file?: string;
}

export interface GroupChild {
  readonly group: string;
  readonly child: string;
  readonly line: number;
  readonly at: number;
}

/** The contents of an INI or YAML inventory file, in the order in which Ansible reads them. */
export interface Inventory {
  readonly hosts: readonly HostDeclaration[];
  /** Maps each group to the position in the file of its `[name]` or `[name:children]` header, or its YAML key. */
  readonly declaredGroups: ReadonlyMap<string, number>;
  /** Maps each group to the position in the file where it first appears, even in a `[name:vars]` header. */
  readonly mentionedGroups: ReadonlyMap<string, number>;
  readonly children: readonly GroupChild[];
  readonly variables: readonly { readonly group: string; readonly key: string; readonly value: VariableValue }[];
  /** The groups that have a `[name:vars]` section, with the line number of its header. */
  readonly varsSections: readonly { readonly group: string; readonly line: number }[];
  /** The numbers of the YAML lines that set a variable, or a key inside a variable, a second time. */
  readonly repeated?: readonly number[];
}

/** Chooses YAML if both the content and the extension (`.yml`, `.yaml`, `.json`, none) allow it, as Ansible does. */
export function detectInventoryFormat({ path, text }: Readonly<Record<"path" | "text", string>>): InventoryFormat {
  const hasYamlExtension = /\.(?:ya?ml|json)$/.test(path);
  if (!hasYamlExtension && /\.[^./]*$/.test(path)) return "ini";
  const firstLine = firstContentLine(text);
  if (hasYamlExtension) return /^\[[^\]:]+(?::\w+)?\]\s*(?:[#;].*)?$/.test(firstLine) ? "ini" : "yaml";
  return /^(?:---(?:\s|$)|\{|(?:"[^"]*"|'[^']*'|[^\s"'[\]{}=#:]+)\s*:(?:\s|$))/.test(firstLine) ? "yaml" : "ini";
}

/** Returns the first line that is neither blank nor a comment, trimmed. */
export const firstContentLine = (text: string): string =>
  /(?:^|\n)[^\S\n]*([^\s#;][^\n]*)/.exec(text)?.[1]?.trim() ?? "";

/** A refusal about an inventory line that cannot be parsed or edited. */
export class LineRefusal extends Refusal {
  /** The 1-based line number. */
  readonly line: number;
  constructor(code: RefusalCode, line: number, explanation: Explanation) {
    super(code, explanation, { about: `line ${line}` });
    this.line = line;
  }
}

/**
 * Throws a LineRefusal. The line is not quoted, as it may contain a password.
 * @param problem completes the summary "Inventory line 12 …"
 */
export function refuseLine(
  code: RefusalCode,
  line: number,
  problem: string,
  { details, fix = "Fix that line." }: Pick<Explanation, "details" | "fix"> = {},
): never {
  throw new LineRefusal(code, line, { summary: `Inventory line ${line} ${problem}.`, details, fix });
}

export function refuseEncrypted(line: number): never {
  refuseLine("inventory-encrypted", line, "is an ansible-vault header", {
    details: "The file is encrypted. This program cannot read or edit an encrypted inventory.",
    fix: "Decrypt the file with `ansible-vault decrypt`.",
  });
}
