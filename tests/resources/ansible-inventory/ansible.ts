/** Queries how the locally installed Ansible reads inventories. One process handles any number of inventories. */
import { spawnSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { join } from "node:path";

const ansibleProgram = spawnSync("sh", ["-c", "command -v ansible-inventory"], { encoding: "utf8" }).stdout.trim();

/** A value for a test's `skip` option. `npm run test:lab` installs Ansible, but a run of one file may lack it. */
export const withoutAnsible =
  ansibleProgram === "" ? "there is no ansible-inventory here (apt-get install ansible-core)" : false;

/** Returns the ways in which the installed Ansible may differ from a current one. RHEL 7's does in both. */
export function ansibleAge(): { isBefore28: boolean; isOnPython2: boolean } {
  const { stdout } = spawnSync("ansible-inventory", ["--version"], { encoding: "utf8" });
  return { isBefore28: /^\S+ 2\.[0-7]\./.test(stdout), isOnPython2: stdout.includes("python version = 2.") };
}

/** A file's name and its text. The name's extension decides how Ansible parses the text. */
export type NameAndText = readonly [name: string, text: string];

export interface AnsibleCase {
  readonly files: readonly NameAndText[];
  /** Whether to merge variables, like `hash_behaviour = merge` in ansible.cfg. */
  readonly merge?: boolean;
  /** Variable values as they are written in a file, each with the format in which Ansible should parse it. */
  readonly values?: readonly (readonly ["ini" | "yaml", string])[];
}

export type AnsibleReading =
  | { readonly error: string }
  | {
      readonly error?: never;
      /** For each host: its sorted groups (including `all`) and its merged variables, printed with their types. */
      readonly hosts: Readonly<Record<string, { groups: string[]; variables: Record<string, string> }>>;
      /** The hosts of each group, in Ansible's order. */
      readonly groups: Readonly<Record<string, string[]>>;
      /** The parsed `values` of the case, each printed with its type. */
      readonly values: readonly string[];
    };

/** Returns how Ansible reads each case, in the order of the cases. */
export function readWithAnsible(cases: readonly AnsibleCase[]): AnsibleReading[] {
  const python = /^#! *(\S+)/.exec(readFileSync(ansibleProgram, "utf8"))?.[1] ?? "python3";
  const { status, stdout, stderr } = spawnSync(python, [join(import.meta.dirname, "ansible-dump.py")], {
    input: JSON.stringify(cases),
    encoding: "utf8",
    maxBuffer: 2 ** 30,
    timeout: 300_000,
  });
  if (status !== 0) throw new Error(`ansible-dump.py ended with ${status}: ${stderr}`);
  return JSON.parse(stdout) as AnsibleReading[];
}
