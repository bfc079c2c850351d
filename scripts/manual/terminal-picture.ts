/** Draws the text of a terminal session as an SVG picture. */

const [fontSize, charWidth, lineHeight, margin] = [13, 7.85, 17, 16];

const colours: readonly (readonly [RegExp, string])[] = [
  [/^\$ /, "#7ee787"],
  [/^== /, "#79c0ff"],
];

const escapeXml = (text: string): string => text.replace(/[&<>]/g, (char) => `&#${char.charCodeAt(0)};`);

export function renderTerminal(text: string, title: string): string {
  const lines = text.trimEnd().split("\n");
  const width = Math.ceil(Math.max(80, ...lines.map((line) => line.length)) * charWidth) + 2 * margin;
  const height = lines.length * lineHeight + 2 * margin;
  const rows = lines.flatMap((line, row) => {
    if (line.trim() === "") return [];
    const colour = colours.find(([pattern]) => pattern.test(line))?.[1] ?? "#e6edf3";
    const top = margin + fontSize + row * lineHeight;
    return `<text x="${margin}" y="${top}" fill="${colour}" xml:space="preserve">${escapeXml(line)}</text>`;
  });
  return [
    `<svg xmlns="http://www.w3.org/2000/svg" width="${width}" height="${height}" viewBox="0 0 ${width} ${height}" role="img" font-family="Menlo, Consolas, DejaVu Sans Mono, monospace" font-size="${fontSize}">`,
    `<title>${escapeXml(title)}</title>`,
    `<rect width="100%" height="100%" rx="8" fill="#0d1117"/>`,
    ...rows,
    "</svg>\n",
  ].join("\n");
}
