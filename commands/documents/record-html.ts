/** Renders a run as audit evidence: who ran it and when, the approved plan, steps, backups and earlier attempts. */
import { shortNames } from "../../providers/engine/pages/layout.ts";
import type { LocalBackup } from "../../providers/formats/archive-entries.ts";
import { escapeAsOneLine, escapeControls } from "../../providers/formats/text/quote.ts";
import { labelOfStatus } from "../../providers/remote/record/entries.ts";
import { operationsText, operationsOfRun } from "../../providers/remote/record/operations.ts";
import type { RecordedRun } from "../../providers/remote/record/read.ts";
import { factsOfRun, formatElapsed } from "../../providers/remote/record/show.ts";
import { type RecordVerification, describeUnreadLines } from "../recorded-lines.ts";
import { type Markup, emptyMarkup, html, htmlPage, htmlRow, htmlTable, prose, withStack } from "./html.ts";

/** A backup that a run took, as described by its manifest. */
export interface RunBackup extends Readonly<LocalBackup> {
  readonly host: string;
}

export interface RunEvidence {
  /** The chosen run and the earlier attempts at the same retirement, oldest first. */
  readonly runs: readonly [RecordedRun, ...RecordedRun[]];
  readonly isAlive: (run: RecordedRun) => boolean;
  readonly backups: readonly RunBackup[];
  /** The SHA-256 of these runs' lines in the transcript, and the number of those lines. */
  readonly digest: { readonly sha256: string; readonly lines: number };
  /** The result of checking that these lines have not been altered. */
  readonly proof: RecordVerification;
  /** The number of lines in the whole transcript that are truncated or were not written by this program. */
  readonly unread: number;
}

const capitalized = (text: string): string => text.charAt(0).toUpperCase() + text.slice(1);

export function recordHtml({ runs, isAlive, backups, digest, proof, unread }: RunEvidence): string {
  const last = runs.at(-1) ?? runs[0];
  const title = withStack(capitalized(operationsText(operationsOfRun(last, 3))), last.begin);
  const proofLines = proof.lines.map((line) => html`${prose(line)}<br />`);
  const body = html`<h1>${title}</h1>
    ${proof.good ? emptyMarkup : html`<p class="cut">${proofLines}</p>`}
    ${runs.length === 1 ? emptyMarkup : html`<p>This change took ${runs.length} runs. Each run resumed where the previous run stopped.</p>`}
    ${runs.map((run) => runSection(run, isAlive(run)))} ${backups.length === 0 ? emptyMarkup : backupsTable(backups)}
    <h2>Source and integrity</h2>
    <p>
      This page was generated from ${digest.lines} lines of the audit record, whose SHA-256 is
      <code>${digest.sha256}</code>. To detect later changes to these lines, generate the page again and compare the
      hashes.
      ${proof.good && proof.sealed ? "Each line has a checksum that also covers the previous line of the same run. All checksums are valid." : emptyMarkup}
    </p>
    ${proof.good && proofLines.length > 0 ? html`<p>${proofLines}</p>` : emptyMarkup}
    ${describeUnreadLines(unread).map((text) => html`<p>${prose(text)}</p>`)}`;
  return htmlPage(title, body);
}

function runSection(run: RecordedRun, isAlive: boolean): Markup {
  const facts = [
    ...factsOfRun(run, isAlive),
    ...run.hosts.flatMap(({ state, reason }) => (state === "booted" ? [["Backup drill", reason] as const] : [])),
  ];
  const all = [...run.steps.values()];
  const hosts = shortNames(all.map(({ begin: step }) => step.host));
  const steps = all.map(({ begin: step, end: done }, at) => {
    const result = done ? labelOfStatus(done.result) : isAlive ? "in progress" : "no result recorded";
    return html`<tr>
      <td>${step.at.slice(11, 19)}</td>
      <th scope="row">${escapeControls(hosts[at] ?? step.host)}</th>
      <td>
        ${prose(step.title)}${done?.reason === undefined ? emptyMarkup : html`<br />${prose(escapeAsOneLine(done.reason))}`}
      </td>
      <td>${result}</td>
      <td class="time">${formatElapsed(done?.seconds)}</td>
    </tr> `;
  });
  return html`<h2>Run ${run.run}</h2>
    <table>
      <tbody>
        ${facts.map(([what, value]) => htmlRow(capitalized(what), escapeAsOneLine(value)))}
      </tbody>
    </table>
    <h3>Steps of ${run.run}</h3>
    ${htmlTable(["Started", "Host", "Step", "Result"], steps, "Duration")}`;
}

const backupRow = ({ host, archive, sha256, bytes }: RunBackup): Markup =>
  html`<tr>
    <th scope="row">${host}</th>
    <td>${archive}</td>
    <td><code>${sha256}</code></td>
    <td class="time">${bytes}</td>
  </tr> `;

export const backupsTable = (backups: readonly RunBackup[]): Markup =>
  html`<h2>Backups</h2>
    ${htmlTable(["Host", "File", "SHA-256"], backups.map(backupRow), "Bytes")}`;
