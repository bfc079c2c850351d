/** What one inventory file declares, in whichever form it is written. */
import type { RefusalCode } from "../../text/refusal-codes.ts";
import { Refusal } from "../../text/refusal.ts";

/** A line that names a host in a group: `{ group: "masters", line: 12 }` (1-based). */
export interface GroupPlace {
  readonly group: string;
  readonly line: number;
}

/** How an inventory is written. */
export type InventoryForm = "ini" | "yaml";

/** A value as the file spells it: within one form, equal texts are equal values to every version of Ansible. */
export interface VariableValue {
  readonly form: InventoryForm;
  /** INI: the text behind `=`, without a host line's quotes. YAML: the value as one line of flow. */
  readonly text: string;
  /** The mapping that this one replaces, or is merged with where `hash_behaviour` is `merge`. */
  readonly over?: VariableValue;
}

export type Variables = ReadonlyMap<string, VariableValue>;

/** What `group_vars` and `host_vars` beside an inventory say of addresses and log-ins. */
export interface VarsFiles {
  /** Of these files and the inventory's own. */
  readonly digest: string;
  readonly groups: ReadonlyMap<string, Variables>;
  readonly hosts: ReadonlyMap<string, Variables>;
  /** What `ansible-inventory` says of each host; empty without an answer, absent until it is asked. */
  readonly byAnsible?: ReadonlyMap<string, Variables>;
  /** Files whose variables are unknown, each with the reason. */
  readonly unread: readonly string[];
  /** The lines of each file that set a variable a second time. */
  readonly repeated: readonly { readonly path: string; readonly lines: readonly number[] }[];
}

export const noVarsFiles: VarsFiles = {
  digest: "",
  groups: new Map(),
  hosts: new Map(),
  unread: [],
  repeated: [],
};

/** A place where a host is declared in a group. */
export interface HostDeclaration {
  readonly group: string;
  readonly name: string;
  readonly line: number;
  /** Its place in the order in which Ansible reads, as in `known`. */
  readonly at: number;
  readonly variables: Variables;
  /** A port behind the name: `host:2222`. */
  readonly port: string | undefined;
  /** Path, where the inventory has several files. */
  readonly file?: string;
}

export interface GroupChild {
  readonly group: string;
  readonly child: string;
  readonly line: number;
  readonly at: number;
}

/** An inventory file as both forms give it, in the order in which Ansible takes it in. */
export interface Inventory {
  readonly hosts: readonly HostDeclaration[];
  /** When a `[g]` or `[g:children]` header, or a YAML key, declares each group. */
  readonly declared: ReadonlyMap<string, number>;
  /** When each group becomes known, a `[g:vars]` header included. */
  readonly known: ReadonlyMap<string, number>;
  readonly children: readonly GroupChild[];
  readonly variables: readonly { readonly group: string; readonly key: string; readonly value: VariableValue }[];
  /** Groups that have a `[g:vars]` section, with the line. */
  readonly varsOf: readonly { readonly group: string; readonly line: number }[];
  /** Lines of YAML that set a variable, or a key within one, a second time. */
  readonly repeated?: readonly number[];
}

/** As Ansible decides: YAML if the name allows it (`.yml`, `.yaml`, `.json`, no ending) and the content looks so. */
export function inventoryForm({ path, text }: { readonly path: string; readonly text: string }): InventoryForm {
  const isNamedYaml = /\.(?:ya?ml|json)$/.test(path);
  if (!isNamedYaml && /\.[^./]*$/.test(path)) return "ini";
  const first = firstContentLine(text);
  if (isNamedYaml) return /^\[[^\]:]+(?::\w+)?\]\s*(?:[#;].*)?$/.test(first) ? "ini" : "yaml";
  return /^(?:---(?:\s|$)|\{|(?:"[^"]*"|'[^']*'|[^\s"'[\]{}=#:]+)\s*:(?:\s|$))/.test(first) ? "yaml" : "ini";
}

/** The first line that is neither blank nor a comment, trimmed. */
export function firstContentLine(text: string): string {
  for (let at = 0; at < text.length;) {
    const end = text.indexOf("\n", at);
    const line = text
      .slice(at, end < 0 ? text.length : end)
      .replace(/^\ufeff/, "")
      .trim();
    if (line !== "" && !/^[#;]/.test(line)) return line;
    if (end < 0) break;
    at = end + 1;
  }
  return "";
}

/** A line of an inventory that cannot be understood, or not edited. */
export class LineRefusal extends Refusal {
  /** 1-based. */
  readonly line: number;
  constructor(code: RefusalCode, line: number, text: string) {
    super(code, text, { about: `line ${line}` });
    this.line = line;
  }
}

/** @throws LineRefusal always, naming the line and what to do about it; what else stands there may be a password. */
export function refuseLine(code: RefusalCode, line: number, why: string, remedy = "mend it, then try again"): never {
  throw new LineRefusal(code, line, `inventory line ${line} ${why}; ${remedy}`);
}
