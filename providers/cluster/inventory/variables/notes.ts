/** What the administrator is told of an inventory's variables. No value is shown: any may be a secret. */
import type { Inventories } from "../../../formats/inventory/files.ts";
import type { VariablesBeside } from "../../../formats/inventory/model/inventory.ts";
import { firstOfList } from "../../../formats/text/quote.ts";

export const repeatedVariableNotes = ({ files, beside }: Inventories): string[] =>
  [...files.map(({ path, inventory }) => ({ path, lines: inventory.repeated ?? [] })), ...beside.repeated]
    .filter(({ lines }) => lines.length > 0)
    .map(
      ({ path, lines }) =>
        `${path} sets a variable a second time in line ${firstOfList(lines.map(String), 10)}: the last value counts, as for Ansible`,
    );

/** One note, or none. */
export const unreadVariableNotes = ({ unread }: VariablesBeside): string[] =>
  unread.length === 0
    ? []
    : [
        `the variables in ${firstOfList(unread, 4)} were not read: if an address or a log-in stands there, make \`ansible-inventory --list\` work in the project's folder without a question (for a vault, by ANSIBLE_CONFIG or ANSIBLE_VAULT_PASSWORD_FILE)`,
      ];
