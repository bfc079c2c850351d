/** Renders the result of `doctor` as text for a terminal, and as a self-contained HTML page. */
import type { DrillSummary } from "../../providers/backup/drill/report.ts";
import { isInFuture } from "../../providers/backup/sets.ts";
import { formatFault } from "../../providers/engine/model/check-result.ts";
import {
  daysBetween,
  formatUtcMinute,
  pageColumns,
  pluralize,
  shortNames,
  wrapBullets,
  wrapText,
} from "../../providers/engine/pages/layout.ts";
import { formatDuration } from "../../providers/formats/text/duration.ts";
import { cliCommand } from "../../providers/formats/text/own-command.ts";
import { escapeAsOneLine, escapeControls } from "../../providers/formats/text/quote.ts";
import { alignColumns } from "../../providers/remote/record/show.ts";
import type { Diagnosis, HostState, RetirementAnswer } from "./diagnosis.ts";
import { findingSections } from "./findings.ts";
import { html, htmlList, htmlPage, htmlTable } from "./html.ts";

const columnTitles = ["", "can retire?", "API", "etcd", "pools", "cert expiry", "last backup"] as const;

/** Explains the cells of the table whose column title is too short to do so. */
const legendOf = ({ hosts, masters }: Diagnosis): string[] => [
  ...(masters.some(({ seconds }) => seconds !== undefined)
    ? ['The time under "can retire?" is how long the retirement would take.']
    : []),
  ...(hosts.some(({ pools }) => Object.keys(pools).length > 0)
    ? ['"pools" shows on how many load balancers haproxy sees the master as up.']
    : []),
];

const etcdLabels: Readonly<Record<string, string>> = { leads: "leader", none: "no member" };

function rowsOf({ hosts, masters, made }: Diagnosis): string[][] {
  const short = shortNames(hosts.map(({ name }) => name));
  return hosts.map((host, at) => {
    const answer = masters.find(({ name }) => name === host.name);
    return [
      short[at] ?? host.name,
      answer === undefined ? "?" : describeAnswer(answer),
      host.api === "ready" ? "ready" : "not ready",
      etcdLabels[host.etcd] ?? host.etcd,
      poolsOf(host),
      daysUntil(made, host.certificateEnds),
      ageOf(made, host.backup),
    ];
  });
}

const describeAnswer = ({ answer, seconds }: RetirementAnswer): string =>
  seconds === undefined ? answer : `${answer}, ${formatDuration(seconds, "estimate")}`;

function poolsOf({ pools }: HostState): string {
  const states = Object.values(pools);
  const up = states.filter((state) => state === "up").length;
  return states.length === 0 ? "–" : up === states.length ? "up" : `${up} of ${states.length} up`;
}

function daysUntil(made: string, end: string | undefined): string {
  if (end === undefined) return "unknown";
  const left = daysBetween(made, end);
  return left < 0 ? "expired" : left > 90 ? end.slice(0, 10) : `in ${pluralize(left, "day")}`;
}

function ageOf(made: string, at: string | undefined): string {
  if (at === undefined) return "none found";
  if (isInFuture(Date.parse(at), Date.parse(made))) return "future date";
  const days = daysBetween(at, made);
  return days <= 0 ? "today" : `${pluralize(days, "day")} old`;
}

/** Describes the last successful drill (a test boot of a backup), and any failures since then. */
function drillLines({ made, drills }: Diagnosis): string[] {
  if (drills === undefined) return [];
  const { passed, failed, notTried, damaged } = drills;
  const describe = ({ at, set }: DrillSummary): string => {
    const ago = daysBetween(at, made) === 0 ? "" : `, ${pluralize(daysBetween(at, made), "day")} ago`;
    return `${formatUtcMinute(at)}${ago}${set === "" ? "" : `, backup set ${set}`}`;
  };
  const never =
    failed === undefined
      ? [`No backup has been tested on this machine. To test one, run \`${cliCommand("drill")}\`.`]
      : [];
  const withoutPass = damaged === undefined ? never : [`It is not known whether a drill has passed. ${damaged}`];
  return [
    ...(notTried === undefined ? [] : [`COULD NOT RUN on ${describe(notTried)}. Cause: ${notTried.says}`]),
    ...(failed === undefined ? [] : [`FAILED on ${describe(failed)}. Cause: ${failed.says}`]),
    ...(passed === undefined ? withoutPass : [`Passed on ${describe(passed)}: ${passed.says}`]),
  ];
}

/** Groups the lines by the masters that they apply to. Each line appears once, in order of first occurrence. */
function groupByMasters(
  masters: readonly RetirementAnswer[],
  linesOf: (answer: RetirementAnswer) => readonly string[],
  title: (names: string) => string,
): PageSection[] {
  const groups = new Map<string, string[]>();
  for (const line of new Set(masters.flatMap(linesOf))) {
    const affected = masters.filter((answer) => linesOf(answer).includes(line)).map(({ name }) => name);
    const names = affected.length === masters.length && affected.length > 1 ? "any master" : affected.join(", ");
    groups.set(names, [...(groups.get(names) ?? []), line]);
  }
  return [...groups].map(([names, lines]) => ({ title: title(names), lines }));
}

interface PageSection {
  readonly title: string;
  readonly lines: readonly string[];
  /** True if the lines must not be wrapped or bulleted, because the user pastes them. */
  readonly verbatim?: true;
}

function dependentLines(masters: readonly RetirementAnswer[]): string[] {
  const free = masters.filter(({ dependents }) => dependents?.length === 0).map(({ name }) => name);
  const among = masters.map(({ name }) => name);
  return [
    ...new Set(masters.flatMap(({ dependents = [] }) => dependents)),
    ...(free.length === 0
      ? []
      : [`No volume, egress IP or workload was found that depends on ${shortNames(free, among).join(", ")}.`]),
  ];
}

function sectionsOf(diagnosis: Diagnosis): PageSection[] {
  const { masters } = diagnosis;
  const notes = masters[0]?.toKnow.filter((text) => masters.every(({ toKnow }) => toKnow.includes(text))) ?? [];
  const accept = groupByMasters(
    masters,
    (answer) => (answer.accept === undefined ? [] : [answer.accept]),
    (names) =>
      `To accept the risks of retiring ${names}, put this line in Pulumi.<stack>.yaml. It replaces your current \`acknowledge\` line, if any, and keeps the risks that you already accepted`,
  );
  return [
    { title: "Degraded masters", lines: diagnosis.hosts.flatMap(({ faults }) => faults.map(formatFault)) },
    ...groupByMasters(
      masters,
      (answer) => answer.against.filter((text) => diagnosis.urgent?.includes(text) !== true),
      (names) => `Problems to fix or accept before retiring ${names}`,
    ),
    { title: `Backups need attention (run \`${cliCommand("backup")}\`)`, lines: diagnosis.backupProblems ?? [] },
    ...findingSections(diagnosis, diagnosis.made),
    { title: "What depends on the masters", lines: dependentLines(masters) },
    { title: "Last drill (test boot of a backup)", lines: drillLines(diagnosis) },
    { title: "Notes", lines: masters.length > 1 ? notes : [] },
    ...accept.map((section) => ({ ...section, verbatim: true as const })),
  ].filter(({ lines }) => lines.length > 0);
}

export function diagnosisText(diagnosis: Diagnosis): string {
  const table = alignColumns([columnTitles, ...rowsOf(diagnosis)]).map((line) => `  ${line}`);
  const sections = sectionsOf(diagnosis).flatMap(({ title, lines, verbatim }) => [
    "",
    ...wrapText(`${title}:`, pageColumns),
    ...(verbatim ? lines : wrapBullets(lines, 2)),
  ]);
  const legend = legendOf(diagnosis).map((line) => `  ${line}`);
  const urgent = diagnosis.urgent ? ["Urgent:", ...wrapBullets(diagnosis.urgent, 2), ""] : [];
  const lines = [
    ...urgent,
    diagnosis.standing,
    "",
    ...table,
    ...(legend.length === 0 ? [] : ["", ...legend]),
    ...sections,
  ];
  return `${lines.map((line) => escapeControls(line)).join("\n")}\n`;
}

export function diagnosisHtml(diagnosis: Diagnosis): string {
  const cells = rowsOf(diagnosis).map(
    ([name = "", ...more]) =>
      html`<tr>
        <th scope="row">${name}</th>
        ${more.map((cell) => html`<td>${cell}</td>`)}
      </tr> `,
  );
  const sections = sectionsOf(diagnosis).map(({ title, lines, verbatim }) => {
    const items = lines.map(escapeAsOneLine);
    return verbatim
      ? html`<h2>${title}</h2>
          <pre>${escapeControls(lines.join("\n"), true)}</pre>`
      : htmlList(title, items);
  });
  const names = diagnosis.hosts.flatMap(({ name, called }) =>
    called.length > 0 ? `${name}: ${called.join(", ")}` : [],
  );
  const title = "Cluster health and readiness for a retirement";
  return htmlPage(
    title,
    html`<h1>${title}</h1>
      ${htmlList("Urgent", (diagnosis.urgent ?? []).map(escapeAsOneLine))}
      <p>
        ${diagnosis.standing}<br />Checked at
        <time datetime="${diagnosis.made}">${formatUtcMinute(diagnosis.made)}</time>
      </p>
      ${htmlTable(["Master", ...columnTitles.slice(1)], cells)}
      ${legendOf(diagnosis).map((line) => html`<p>${line}</p>`)}
      ${sections}${htmlList("For information: other names and addresses of each master, reported by the host or its Node object", names)}`,
  );
}
