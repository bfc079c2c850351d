/** Reads and edits the text of /etc/hosts. An edit adds or deletes whole lines, and keeps every other byte. */
import { canonicalAddress, isIpLiteral } from "./addresses.ts";
import { groupBy } from "./collections.ts";
import { mapLines } from "./text/lines.ts";

export const hostsFilePath = "/etc/hosts";

export interface HostsEntry {
  /** The 1-based line number. */
  readonly line: number;
  readonly address: string;
  /** The host names that follow the address, as written in the file. There is at least one. */
  readonly names: readonly string[];
}

const linesWithEndings = (text: string): string[] => mapLines(text, (body, eol) => body + eol);
const withoutNewline = (line: string): string => (line.endsWith("\n") ? line.slice(0, -1) : line);

/** Parses /etc/hosts. Lines that are not an address followed by names are left out, so that no edit touches them. */
export function parseHostsEntries(text: string): HostsEntry[] {
  return linesWithEndings(text).flatMap((rawLine, at): HostsEntry[] => {
    const line = withoutNewline(rawLine);
    // Skip a line with a lone carriage return, because an editor may show it to the administrator as two lines.
    if (/\r[^\r]/.test(line)) return [];
    const [address = "", ...names] = line.split("#", 1)[0]?.match(/[^ \t\r]+/g) ?? [];
    return isIpLiteral(address) && names.length > 0 ? [{ line: at + 1, address, names }] : [];
  });
}

export function withoutEntries(text: string, entries: readonly HostsEntry[]): string {
  const deletedLines = new Set(entries.map(({ line }) => line));
  return linesWithEndings(text)
    .filter((_line, at) => !deletedLines.has(at + 1))
    .join("");
}

const entryKey = ({ address, names }: HostsEntry): string => [address, ...names].map(canonicalAddress).join(" ");

/** Restores a host's deleted entries in /etc/hosts. `backupTexts` are earlier copies of the file, newest first. */
export function withRestoredEntries(
  text: string,
  backups: readonly string[],
  belongsToHost: (entry: HostsEntry) => boolean,
): string {
  const current = parseHostsEntries(text);
  const restored = backups.flatMap((copy) => {
    const missing = findDeletedEntries(current, parseHostsEntries(copy), belongsToHost);
    return missing.length === 0 ? [] : [{ copy, result: insertLines(text, copy, missing) }];
  });
  // Prefer a result that equals its backup. After several removals, only an older backup has the original line order.
  return (restored.find(({ copy, result }) => copy === result) ?? restored[0])?.result ?? text;
}

/** Finds the host's entries that only the backup has. Returns none if a newer entry uses one of their host names. */
function findDeletedEntries(
  current: readonly HostsEntry[],
  backupEntries: readonly HostsEntry[],
  belongsToHost: (entry: HostsEntry) => boolean,
): HostsEntry[] {
  const [currentKeys, backupKeys] = [new Set(current.map(entryKey)), new Set(backupEntries.map(entryKey))];
  const missing = backupEntries.filter((entry) => !currentKeys.has(entryKey(entry)) && belongsToHost(entry));
  const names = new Set(missing.flatMap((entry) => entry.names.map(canonicalAddress)));
  const isReplaced = current.some(
    (entry) => !backupKeys.has(entryKey(entry)) && entry.names.some((name) => names.has(canonicalAddress(name))),
  );
  return isReplaced ? [] : missing;
}

/** Inserts entries from a backup into `text`. Each goes after the nearest preceding line that is still in `text`. */
function insertLines(text: string, copy: string, entries: readonly HostsEntry[]): string {
  const lines = linesWithEndings(text);
  const positions = groupBy(lines.keys(), (at) => withoutNewline(lines[at] ?? ""));
  const linesToRestore = new Set(entries.map(({ line }) => line));
  const insertions: { at: number; line: string }[] = [];
  let at = 0;
  for (const [n, line] of linesWithEndings(copy).entries()) {
    const [first, second] = positions.get(withoutNewline(line)) ?? [];
    if (linesToRestore.has(n + 1)) insertions.push({ at, line });
    else if (at < lines.length && withoutNewline(lines[at] ?? "") === withoutNewline(line)) at += 1;
    else if (first !== undefined && second === undefined) at = first + 1;
  }
  const insertionsByIndex = groupBy(insertions, (insertion) => insertion.at);
  const insertedAt = (place: number): string[] => (insertionsByIndex.get(place) ?? []).map(({ line }) => line);
  const merged = [...lines.flatMap((line, place) => [...insertedAt(place), line]), ...insertedAt(lines.length)];
  return merged.map((line, place) => (place < merged.length - 1 ? `${withoutNewline(line)}\n` : line)).join("");
}
