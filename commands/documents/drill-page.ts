/** Renders the result of a drill as text for a terminal, and as a self-contained HTML page. */
import type { BootedBackupSet, DrillReport } from "../../providers/backup/drill/report.ts";
import { isInFuture } from "../../providers/backup/sets.ts";
import {
  daysBetween,
  formatUtcMinute,
  labelledItems,
  pluralize,
  toPage,
  truncateItems,
  wrapBullets,
} from "../../providers/engine/pages/layout.ts";
import { groupBy } from "../../providers/formats/collections.ts";
import { formatDuration } from "../../providers/formats/text/duration.ts";
import { escapeAsOneLine, truncatedList } from "../../providers/formats/text/quote.ts";
import { type OfStack, emptyMarkup, html, htmlList, htmlPage, htmlRow, htmlTable, prose, withStack } from "./html.ts";
import { backupsTable } from "./record-html.ts";

type LabelledLines = readonly [label: string, lines: readonly string[]];

function titleOf({ set, result, booted }: DrillReport): string {
  if (result === "not tried")
    return set === "" ? "The drill COULD NOT RUN" : `The drill of backup set ${set} COULD NOT RUN`;
  return booted === undefined
    ? `Backup set ${set} FAILED the test boot`
    : `Backup set ${set} passed the test boot in ${formatDuration(booted.seconds, "estimate")}`;
}

function describeAge(from: string, to: string): string {
  if (isInFuture(Date.parse(from), Date.parse(to)))
    return "which is in the future. This does not affect the test result. Check the clocks of this machine and of the machine that ran the backup.";
  const hours = Math.floor((Date.parse(to) - Date.parse(from)) / 3_600_000);
  if (hours < 1) return "less than an hour ago";
  return `${hours < 48 ? pluralize(hours, "hour") : `${Math.floor(hours / 24)} days`} ago`;
}

function factsOf({ made, cause, passedOver, files, booted }: DrillReport): LabelledLines[] {
  const newer: LabelledLines = ["skipped sets", passedOver.slice(0, 3)];
  if (booted === undefined) return [["reason", (cause ?? "").split("\n").filter(Boolean)], newer];
  const { master, member, revision, takenAt, versions, programsFrom, memory, todayUnknown } = booted;
  const source =
    master === member ? `the API server and etcd of ${master}` : `the API server of ${master} and etcd of ${member}`;
  return [
    ["snapshot", [`etcd revision ${revision}, taken ${formatUtcMinute(takenAt)}, ${describeAge(takenAt, made)}`]],
    ["booted", [`${source}, isolated from the network, using ${Math.round(memory / 2 ** 20)} MiB of memory`]],
    ["verified", [`all ${files.length} files of the set are unchanged since the backup`]],
    ["programs", [`${versions.join(", ")} (from ${programsFrom})`]],
    newer,
    [
      "note",
      todayUnknown === undefined
        ? []
        : [`The backup's object counts were not compared with the live cluster. Cause: ${todayUnknown}`],
    ],
  ];
}

/** Lists the certificates, grouped by expiry date. */
const certificateLines = ({ certificates }: BootedBackupSet, made: string): string[] =>
  [...groupBy(certificates, ({ ends }) => ends.slice(0, 10))].map(([day, group]) => {
    const left = daysBetween(made, group[0].ends);
    const names = group.map(({ path }) => path.replace(/^\/etc\/(?:origin\/master\/)?|\.crt$/g, ""));
    const soon = left > 90 ? "" : ` (${pluralize(left, "day")} left)`;
    return `${left < 0 ? `EXPIRED on ${day}` : `valid until ${day}${soon}`}: ${names.join(", ")}`;
  });

/** Matches the packages that a replacement machine must have in the same version. */
const criticalPackage = /^(?:origin|atomic-openshift|etcd|docker|cri-o|containerd|flannel)(?:-node)?[- ]\d/;

/** Lists what a real restore needs in addition to the backup, with at most `maxNames` names in each list. */
function prerequisiteLines(
  { lacks: { packages, images, absent, leftOut, others } }: BootedBackupSet,
  maxNames: number,
): string[] {
  const critical = packages.filter((name) => criticalPackage.test(name));
  const listed = (what: string, all: readonly string[]): string[] =>
    all.length === 0 ? [] : [`${what}: ${truncatedList(all, maxNames)}`];
  return [
    `the master's ${pluralize(packages.length, "package")} (listed in packages.txt in the archive)${critical.length === 0 ? "" : `, including ${truncatedList(critical, maxNames)}`}`,
    ...listed("container images", images),
    ...listed("paths that did not exist on the master", absent),
    ...listed("paths that were not backed up", leftOut),
    ...others,
  ];
}

const liveCountCell = ({ backup, today }: BootedBackupSet["objects"][number]): string =>
  today === undefined
    ? "?"
    : today === backup
      ? "same"
      : `${today} (${today > backup ? "+" : "−"}${Math.abs(today - backup)})`;

function objectLines({ objects }: BootedBackupSet): string[] {
  const row = (kind: string, backup: string, today: string): string =>
    `    ${kind.padEnd(20)}${backup.padStart(8)}   ${today}`;
  const shown = objects.filter(({ backup, today = 0 }) => backup + today > 0);
  return [
    row("objects", "backup", "live cluster"),
    ...shown.map((object) => row(`  ${object.kind}`, String(object.backup), liveCountCell(object))),
  ];
}

export function drillText(report: OfStack<DrillReport>): string {
  const { booted, made } = report;
  const details = booted && [
    "",
    ...objectLines(booted),
    "",
    ...labelledItems("certificates", certificateLines(booted, made)),
    "",
    "    a real restore may also need the following, which is not in the backup:",
    ...wrapBullets(prerequisiteLines(booted, 3), 6),
  ];
  const facts = factsOf(report).flatMap(([label, lines]) => labelledItems(label, lines));
  return toPage([withStack(titleOf(report), report), "", ...facts, ...(details ?? [])]);
}

/** Returns the problems to print on stderr, so that cron mails them even if the report is never opened. */
export function drillProblems(report: DrillReport): string {
  if (report.result === "failed") return drillText(report);
  if (report.passedOver.length === 0) return "";
  const reasons = truncateItems(report.passedOver, 3, "add --json to list all").map((reason) => `  - ${reason}\n`);
  return `Warning: The drill skipped newer backup sets, because they are not usable:\n${reasons.join("")}`;
}

export function drillHtml(report: OfStack<DrillReport>): string {
  const { booted, made, files } = report;
  const facts = [["date", [formatUtcMinute(made)]] as const, ...factsOf(report)].flatMap(([label, lines]) =>
    lines.map((line) => htmlRow(label, prose(escapeAsOneLine(line)))),
  );
  const objects = (booted?.objects ?? []).map((object) => htmlRow(object.kind, object.backup, liveCountCell(object)));
  const details =
    booted === undefined
      ? emptyMarkup
      : html`<h2>Objects</h2>
          ${htmlTable(["Kind", "In the backup", "In the live cluster"], objects)}
          ${htmlList("Certificates", certificateLines(booted, made))}
          ${htmlList("Not in the backup, but possibly needed for a real restore", prerequisiteLines(booted, 100))}`;
  const title = withStack(titleOf(report), report);
  return htmlPage(
    title,
    html`<h1>${title}</h1>
      <table>
        <tbody>
          ${facts}
        </tbody>
      </table>
      ${details} ${files.length === 0 ? emptyMarkup : backupsTable(files)}`,
  );
}
