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
  return linesWithEndings(text).flatMap((rawLine, index): HostsEntry[] => {
    const line = withoutNewline(rawLine);
    // Skip a line with a lone carriage return, because an editor may show it to the administrator as two lines.
    if (/\r[^\r]/.test(line)) return [];
    const [address = "", ...names] = line.split("#", 1)[0]?.match(/[^ \t\r]+/g) ?? [];
    return isIpLiteral(address) && names.length > 0 ? [{ line: index + 1, address, names }] : [];
  });
}

export function withoutEntries(text: string, entries: readonly HostsEntry[]): string {
  const deletedLines = new Set(entries.map(({ line }) => line));
  return linesWithEndings(text)
    .filter((_line, index) => !deletedLines.has(index + 1))
    .join("");
}

const entryKey = ({ address, names }: HostsEntry): string => [address, ...names].map(canonicalAddress).join(" ");

/** Restores a host's deleted entries in /etc/hosts. `backupTexts` are earlier copies of the file, newest first. */
export function withRestoredEntries(
  text: string,
  backupTexts: readonly string[],
  belongsToHost: (entry: HostsEntry) => boolean,
): string {
  const currentEntries = parseHostsEntries(text);
  const candidates = backupTexts.flatMap((backup) => {
    const lostEntries = findDeletedEntries(currentEntries, parseHostsEntries(backup), belongsToHost);
    return lostEntries.length === 0 ? [] : [{ copy: backup, result: insertLines(text, backup, lostEntries) }];
  });
  // Prefer a result that equals its backup. After several removals, only an older backup has the original line order.
  return (candidates.find(({ copy: backup, result }) => backup === result) ?? candidates[0])?.result ?? text;
}

/** Finds the host's entries that only the backup has. Returns none if a newer entry uses one of their host names. */
function findDeletedEntries(
  currentEntries: readonly HostsEntry[],
  backupEntries: readonly HostsEntry[],
  belongsToHost: (entry: HostsEntry) => boolean,
): HostsEntry[] {
  const [currentKeys, backupKeys] = [new Set(currentEntries.map(entryKey)), new Set(backupEntries.map(entryKey))];
  const lostEntries = backupEntries.filter((entry) => !currentKeys.has(entryKey(entry)) && belongsToHost(entry));
  const names = new Set(lostEntries.flatMap((entry) => entry.names.map(canonicalAddress)));
  const isReplaced = currentEntries.some(
    (entry) => !backupKeys.has(entryKey(entry)) && entry.names.some((name) => names.has(canonicalAddress(name))),
  );
  return isReplaced ? [] : lostEntries;
}

/** Inserts entries from a backup into `text`. Each goes after the nearest preceding line that is still in `text`. */
function insertLines(text: string, backup: string, entries: readonly HostsEntry[]): string {
  const lines = linesWithEndings(text);
  const positions = groupBy(lines.keys(), (index) => withoutNewline(lines[index] ?? ""));
  const linesToRestore = new Set(entries.map(({ line }) => line));
  const insertions: { index: number; line: string }[] = [];
  let index = 0;
  for (const [backupIndex, line] of linesWithEndings(backup).entries()) {
    const [firstIndex, secondIndex] = positions.get(withoutNewline(line)) ?? [];
    if (linesToRestore.has(backupIndex + 1)) insertions.push({ index, line });
    else if (index < lines.length && withoutNewline(lines[index] ?? "") === withoutNewline(line)) index += 1;
    else if (firstIndex !== undefined && secondIndex === undefined) index = firstIndex + 1;
  }
  const insertionsByIndex = groupBy(insertions, (insertion) => insertion.index);
  const linesAddedAt = (place: number): string[] => (insertionsByIndex.get(place) ?? []).map(({ line }) => line);
  const allLines = [...lines.flatMap((line, place) => [...linesAddedAt(place), line]), ...linesAddedAt(lines.length)];
  return allLines.map((line, place) => (place < allLines.length - 1 ? `${withoutNewline(line)}\n` : line)).join("");
}
