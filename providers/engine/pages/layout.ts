/** Text for a screen of 80 columns. */

/** Columns that a page has: the engine indents it by four. */
export const pageColumns = 75;

/** Words, and commands in backticks: these are never broken, so that they can be copied. */
const unbrokenPieces = (text: string): string[] => text.match(/(?:`[^`]*`|\S)+/g) ?? [];

/** Wraps between pieces; a piece that is longer than a line gets a line of its own. */
export function wrapText(text: string, width: number): string[] {
  const lines: string[] = [];
  for (const piece of unbrokenPieces(text)) {
    const line = lines.at(-1);
    if (line === undefined || line.length + 1 + piece.length > width) lines.push(piece);
    else lines[lines.length - 1] = `${line} ${piece}`;
  }
  return lines;
}

/** The first lines; the last of them says that there is more. */
export function firstLines(lines: readonly string[], most: number, width: number): string[] {
  if (lines.length <= most) return [...lines];
  const last = unbrokenPieces(lines[most - 1] ?? "");
  while (last.length > 0 && last.join(" ").length + 2 > width) last.pop();
  return [...lines.slice(0, most - 1), [...last, "…"].join(" ")];
}

/**
 * Items under each other, behind a word in the margin. What is too long for its line begins further left.
 * @param most lines of an item
 */
export function labelledItems(label: string, items: readonly string[], most = Infinity): string[] {
  const [margin, hanging] = [18, 2];
  const width = pageColumns - margin - hanging;
  const lines = items.flatMap((item) =>
    firstLines(wrapText(item, width), most, width).map((line, at) => {
      const indent = at === 0 ? margin : margin + hanging;
      return " ".repeat(Math.max(6, Math.min(indent, pageColumns - line.length))) + line;
    }),
  );
  const [first = "", ...more] = lines;
  if (lines.length === 0) return [];
  const head = `    ${label}`;
  return first.startsWith(" ".repeat(margin)) ? [head.padEnd(margin) + first.trimStart(), ...more] : [head, ...lines];
}

/** Names without their common domain: `master-0, master-1`. */
export function shortNames(names: readonly string[], among: readonly string[] = names): string[] {
  const first = (name: string): string => (/^[\d.]+$|:/.test(name) ? name : (name.split(".")[0] ?? name));
  const isUnique = new Set(among.map(first)).size === new Set(among).size;
  return names.map((name) => (isUnique ? first(name) : name));
}

export const pluralize = (n: number, singular: string, plural = `${singular}s`): string =>
  `${n} ${n === 1 ? singular : plural}`;

/** `2026-11-24 02:00 UTC`, of a time in ISO 8601. */
export const minuteInUtc = (at: string): string => `${at.slice(0, 16).replace("T", " ")} UTC`;

/** Whole days between two times in ISO 8601. */
export const daysBetween = (from: string, to: string): number =>
  Math.floor((Date.parse(to) - Date.parse(from)) / 86_400_000);

/** Each item wrapped behind a dash. @param indent columns before the dash */
export const dashedItems = (items: readonly string[], indent: number): string[] =>
  items.flatMap((item) =>
    wrapText(item, pageColumns - indent - 2).map((part, at) => `${" ".repeat(indent)}${at === 0 ? "-" : " "} ${part}`),
  );

/** The first items, and one that counts the others. @param rest where the others are found */
export const firstItems = (items: readonly string[], most: number, rest: string): string[] =>
  items.length <= most ? [...items] : [...items.slice(0, most), `and ${items.length - most} more: ${rest}`];
