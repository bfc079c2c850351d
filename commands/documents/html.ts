/** Builds HTML with all values escaped. The pages are self-contained: they load nothing and run no scripts. */
import { disarm } from "../../providers/formats/text/invocation.ts";
import { escapeControls } from "../../providers/formats/text/quote.ts";

/** HTML that is already escaped. Create it only with the `html` template tag. */
export class Markup {
  readonly #text: string;
  constructor(text: string) {
    this.#text = text;
  }
  toString(): string {
    return this.#text;
  }
}

type MarkupValue = string | number | Markup | readonly Markup[];

const entities: Readonly<Record<string, string>> = {
  "&": "&amp;",
  "<": "&lt;",
  ">": "&gt;",
  '"': "&quot;",
  "'": "&#39;",
};
const escapeHtml = (text: string): string =>
  escapeControls(text, true).replaceAll(/[&<>"']/g, (char) => entities[char] ?? char);

/** A template tag that keeps the literal markup and escapes the values, as in html`<p>${text}</p>`. */
export const html = (parts: TemplateStringsArray, ...values: readonly MarkupValue[]): Markup =>
  new Markup(parts.reduce((text, part, at) => text + valueMarkup(values[at - 1] ?? "") + part));

const valueMarkup = (value: MarkupValue): string =>
  typeof value === "object" ? [value].flat().join("") : escapeHtml(String(value));

export const emptyMarkup = new Markup("");

/** Renders a message, with the parts in backticks as code. */
export const prose = (text: string): Markup =>
  html`${text.split(/`([^`]+)`/).map((part, at) => (at % 2 === 0 ? html`${part}` : html`<code>${disarm(part)}</code>`))}`;

/** Renders a heading and a list, or nothing if the list is empty. */
export function htmlList(title: string, items: readonly string[]): Markup {
  if (items.length === 0) return emptyMarkup;
  return html`<h2>${prose(title)}</h2>
    <ul>
      ${items.map((item) => html`<li>${prose(item)}</li>`)}
    </ul> `;
}

export const htmlRow = (heading: string, ...cells: readonly MarkupValue[]): Markup =>
  html`<tr>
    <th scope="row">${heading}</th>
    ${cells.map((cell) => html`<td>${cell}</td>`)}
  </tr>`;

/** @param numberColumn the heading of an additional last column, which is right-aligned */
export function htmlTable(columns: readonly string[], rows: readonly Markup[], numberColumn?: string): Markup {
  const headings = columns.map((column) => html`<th scope="col">${column}</th>`);
  if (numberColumn !== undefined) headings.push(html`<th scope="col" class="time">${numberColumn}</th>`);
  return html`<table>
    <thead>
      <tr>
        ${headings}
      </tr>
    </thead>
    <tbody>
      ${rows}
    </tbody>
  </table>`;
}

const style = `
:root { color-scheme: light dark; --line: #8888; --soft: #8881; --add: light-dark(#116329, #7ee787); --cut: light-dark(#a40e26, #ffa198) }
* { box-sizing: border-box }
body { font: 16px/1.5 system-ui, sans-serif; margin: 0 auto; max-width: 62rem; padding: 1rem; overflow-wrap: anywhere }
h1 { font-size: 1.6rem; line-height: 1.2; margin: .5rem 0 } h2 { font-size: 1.2rem; margin: 2rem 0 .5rem } h3 { font-size: 1rem; margin: 1.2rem 0 .3rem }
code, pre { font: .85rem/1.45 ui-monospace, monospace } pre { background: var(--soft); margin: .4rem 0; padding: .5rem; white-space: pre-wrap }
table { border-collapse: collapse; width: 100% } th, td { border-bottom: 1px solid var(--line); padding: .3rem .6rem .3rem 0; text-align: left; vertical-align: top }
th, td:first-child { overflow-wrap: normal; white-space: nowrap } td.time, th.time { text-align: right; padding-right: 0; white-space: nowrap }
ol, ul { margin: .3rem 0; padding-left: 1.6rem } summary { cursor: pointer }
.add { color: var(--add) } .cut { color: var(--cut) }
.cluster { display: flex; flex-wrap: wrap; gap: 1rem } .cluster figure { border: 1px solid var(--line); flex: 1 1 20rem; margin: 0; padding: .6rem }
.cluster ul { display: grid; gap: .5rem; grid-template-columns: repeat(auto-fit, minmax(6rem, 1fr)); list-style: none; padding: 0 } .cluster li { border: 2px solid; border-radius: .4rem; padding: .3rem .5rem }
.cluster .leaves { border-style: dashed; color: var(--cut) } .cluster small { display: block }
.cards td { overflow-wrap: normal }
@media (max-width: 44rem) { .cards thead { display: none } .cards tr { border-bottom: 1px solid var(--line); display: block; padding: .4rem 0 } .cards th, .cards td { border: 0; display: block; padding: 0 } .cards td::before { content: attr(data-label); display: inline-block; opacity: .75; width: 7rem } }
@media print { body { font-size: 10pt; max-width: none; padding: 0 } details::details-content { block-size: auto; content-visibility: visible } tr, figure { break-inside: avoid } h2, h3 { break-after: avoid } }
`;

/** A document that may know the name of its stack. */
export type OfStack<T = unknown> = T & { readonly stack?: string | undefined };

/** Puts the stack's name before the title of a page, in text or HTML. */
export const withStack = (title: string, { stack }: OfStack = {}): string =>
  stack === undefined ? title : `Stack ${escapeControls(stack)}: ${title}`;

export const htmlPage = (title: string, body: Markup): string => `<!doctype html>
<html lang="en">
<head>
<meta charset="utf-8">
<meta http-equiv="Content-Security-Policy" content="default-src 'none'; style-src 'unsafe-inline'">
<meta name="viewport" content="width=device-width">
<title>${escapeHtml(title)}</title>
<style>${style}</style>
</head>
<body>
<main>
${String(body)}
</main>
</body>
</html>
`;

/** Colours the lines of a unified diff. The leading + or - is kept, so colour is not the only indicator. */
export const diffLines = (diff: string): Markup[] =>
  diff.split("\n").map((line) => {
    const text = `${line}\n`;
    if (/^\+(?!\+\+ )/.test(line)) return html`<span class="add">${text}</span>`;
    return /^-(?!-- )/.test(line) ? html`<span class="cut">${text}</span>` : html`${text}`;
  });
