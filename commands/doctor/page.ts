/** Renders the result of `doctor` as text for a terminal, and as a self-contained HTML page. */
import type { DrillSummary } from "../../providers/backup/drill/report.ts";
import { isInFuture } from "../../providers/backup/sets.ts";
import { capitalizeReason } from "../../providers/engine/model/check-result.ts";
import type { HealthComponent } from "../../providers/engine/model/health/findings.ts";
import { renderParagraphs } from "../../providers/engine/pages/error-page.ts";
import {
  daysBetween,
  formatUtcMinute,
  pluralize,
  shortNames,
  toPage,
  wrapBullets,
  wrapText,
} from "../../providers/engine/pages/layout.ts";
import { formatDuration } from "../../providers/formats/text/duration.ts";
import { joinSentences } from "../../providers/formats/text/explained-error.ts";
import { cliCommand, manualPathInProject, pulumiCli } from "../../providers/formats/text/own-command.ts";
import { escapeAsOneLine, escapeControls } from "../../providers/formats/text/quote.ts";
import type { ManualLocation } from "../../providers/formats/text/refusal-codes.ts";
import { alignColumns } from "../../providers/remote/record/show.ts";
import { html, htmlList, htmlPage, htmlTable, prose, withStack } from "../documents/html.ts";
import type { Diagnosis, HostState, Problem, RetirementAnswer } from "./diagnosis.ts";
import { driftSections, limitLines } from "./drift.ts";
import { describePendingRemovals, hasOneMaster, verdictOf } from "./verdict.ts";

const columnTitles = ["", "can retire?", "fault", "API", "etcd", "pools", "cert expiry", "last backup"] as const;

const etcdLabels: Readonly<Record<string, string>> = { leads: "leader", none: "no member", "not healthy": "unhealthy" };

const isUnread = ({ etcd, certificateEnds }: HostState): boolean => etcd === "unknown" && certificateEnds === undefined;

function rowsOf({ hosts, masters, made }: Diagnosis): string[][] {
  const short = shortNames(hosts.map(({ name }) => name));
  return hosts.map((host, at) => {
    const answer = masters.find(({ name }) => name === host.name);
    return [
      short[at] ?? host.name,
      answer === undefined ? "?" : describeAnswer(answer, host),
      host.fault?.toUpperCase() ?? "–",
      host.api === "ready" ? "ready" : isUnread(host) ? "unknown" : "not ready",
      etcdLabels[host.etcd] ?? host.etcd,
      poolsOf(host),
      daysUntil(made, host.certificateEnds),
      ageOf(made, host.backup),
    ];
  });
}

function describeAnswer({ answer, seconds }: RetirementAnswer, { retiring }: HostState): string {
  if (answer === "with a risk") return answer;
  return seconds === undefined ? answer : `${retiring ? "pending" : answer}, ${formatDuration(seconds, "estimate")}`;
}

function poolsOf({ pools }: HostState): string {
  const states = Object.values(pools);
  const up = states.filter((state) => state === "up").length;
  return states.length === 0 ? "–" : up === states.length ? "up" : `${up}/${states.length} up`;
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
function drillLines({ made, drills, problems }: Diagnosis): string[] {
  if (drills === undefined) return [];
  const { passed, failed, notTried, damaged } = drills;
  const describe = ({ at, set }: DrillSummary): string => {
    const ago = daysBetween(at, made) === 0 ? "" : `, ${pluralize(daysBetween(at, made), "day")} ago`;
    return `${formatUtcMinute(at)}${ago}${set === "" ? "" : `, backup set ${set}`}`;
  };
  // A drill is not what to do during a fault.
  const never =
    failed === undefined && problems.length === 0 ? [`No backup has been tested. Run \`${cliCommand("drill")}\`.`] : [];
  const withoutPass = damaged === undefined ? never : [`It is not known whether a drill has passed. ${damaged}`];
  return [
    ...(notTried === undefined ? [] : [`COULD NOT RUN on ${describe(notTried)}. Cause: ${notTried.says}`]),
    ...(failed === undefined ? [] : [`FAILED on ${describe(failed)}. Cause: ${failed.says}`]),
    ...(passed === undefined ? withoutPass : [`Passed on ${describe(passed)}`]),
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

const partNames: Partial<Record<HealthComponent, string>> = {
  api: "API server",
  controllers: "controllers",
  member: "etcd member",
  node: "Node",
  endpoints: "Endpoints",
  sdn: "sdn pod",
};

/** Returns what follows a problem's summary and its next step. */
function paragraphsOf({ code, details, affects, fix }: Problem): string[] {
  const parts = affects.flatMap((part) =>
    part === "member" && code.startsWith("member-") ? [] : (partNames[part] ?? []),
  );
  return [...details, ...(parts.length > 0 ? [`Also failing as a result: ${parts.join(", ")}.`] : []), ...fix.slice(1)];
}

/** Returns the rest of the first problem, whose summary and next step are the verdict. */
function firstProblemParagraphs(diagnosis: Diagnosis): string[] {
  const [problem] = diagnosis.problems;
  if (problem === undefined) return [];
  const [name, ...others] = problem.hosts;
  const host = diagnosis.hosts.find((each) => each.name === name && !each.retiring);
  if (host === undefined || problem.outage || others.length > 0 || hasOneMaster(diagnosis))
    return paragraphsOf(problem);
  // `doctor` may not have read the state, but an adoption leaves a backup.
  const adoption =
    host.backup === undefined
      ? ` If the cluster is not adopted yet, first see ${manualPathInProject("docs/retire.md#retire-a-sick-master")}`
      : "";
  return [
    ...paragraphsOf(problem),
    `If you cannot repair ${host.name}, you can still retire it, even if the table says \`no\`: delete its entry from \`openshift-masters:masters\`. \`${pulumiCli("preview")}\` then shows what that takes.${adoption}`,
  ];
}

const manualOf = ({ problems: [problem] }: Diagnosis): string[] =>
  problem === undefined ? [] : [`See ${manualPathInProject(problem.manual as ManualLocation)}`];

function sectionsOf(diagnosis: Diagnosis): PageSection[] {
  const { problems, pending, urgent = [], notChecked = diagnosis.unchecked, made, stack = "<stack>" } = diagnosis;
  const withExpired = problems.flatMap(({ code, hosts }) => (code.endsWith("-certificate-expiry") ? hosts : []));
  const expiringCertificates = diagnosis.expiringCertificates.filter(
    ({ host = "", expires }) => expires > made || !withExpired.includes(host),
  );
  // What it would take to retire the only master is of no use.
  const masters = hasOneMaster(diagnosis) ? [] : diagnosis.masters;
  // The checks of a retirement that a problem blocks fail for the same reason.
  const isBlocked = problems.length > 0 && masters.some(({ answer }) => answer === "no");
  const dependents = masters.flatMap(({ dependents: lines = [], uncheckedDependents = [] }) =>
    lines.filter((line) => !isBlocked || !uncheckedDependents.includes(line)),
  );
  const notes = (isBlocked ? [] : (masters[0]?.toKnow ?? [])).filter(
    (text) => masters.every(({ toKnow }) => toKnow.includes(text)) && ![...notChecked, ...urgent].includes(text),
  );
  // While a retirement is pending, the other answers are about retiring a second master with it.
  const asked = masters.some(({ name }) => pending.includes(name))
    ? masters.filter(({ name }) => pending.includes(name))
    : masters;
  const accept = groupByMasters(
    asked,
    (answer) => (answer.accept === undefined ? [] : [answer.accept]),
    (names) => `To retire ${names}, accept these risks in Pulumi.${stack}.yaml`,
  );
  return [
    {
      title: problems[0]?.outage ? "Problems on the hosts" : "Other problems",
      lines: problems.slice(1).map((each) => joinSentences([each.summary, each.fix[0] ?? "", ...paragraphsOf(each)])),
    },
    {
      title: "Pending",
      lines:
        problems.length > 0 && pending.length > 0 ? [`${capitalizeReason(describePendingRemovals(diagnosis))}.`] : [],
    },
    ...groupByMasters(
      asked,
      ({ obstacles }) => obstacles,
      (names) => `To fix or accept before retiring ${names}`,
    ),
    ...accept.map((section) => ({ ...section, verbatim: true as const })),
    { title: "Lost keys", lines: diagnosis.lostKeys ?? [] },
    { title: `Backups need attention (run \`${cliCommand("backup")}\`)`, lines: diagnosis.backupProblems ?? [] },
    ...driftSections({ ...diagnosis, expiringCertificates }, made),
    { title: "Not checked", lines: limitLines(notChecked) },
    { title: "What depends on the masters", lines: [...new Set(dependents)] },
    { title: "Last drill (test boot of a backup)", lines: drillLines(diagnosis) },
    { title: "Notes", lines: notes },
  ].filter(({ lines }) => lines.length > 0);
}

const textColumns = 79;

/** Moves the columns that do not fit into a further table, which repeats the first column. */
function fitTable(rows: readonly (readonly string[])[], count = rows[0]?.length ?? 0): string[] {
  const lines = alignColumns(rows.map((row) => row.slice(0, count))).map((line) => `  ${line}`);
  if (count > 2 && lines.some(({ length }) => length > textColumns + 1)) return fitTable(rows, count - 1);
  return count === rows[0]?.length
    ? lines
    : [...lines, "", ...fitTable(rows.map((row) => row.toSpliced(1, count - 1)))];
}

export function diagnosisText(diagnosis: Diagnosis): string {
  const { summary, next } = verdictOf(diagnosis);
  const sections = sectionsOf(diagnosis).flatMap(({ title, lines, verbatim }) => [
    "",
    ...wrapText(`${title}:`, textColumns),
    ...(verbatim ? lines : wrapBullets(lines, 2)),
  ]);
  const explanation = [...renderParagraphs(firstProblemParagraphs(diagnosis), textColumns - 2), ...manualOf(diagnosis)];
  return toPage([
    ...wrapText(withStack(summary, diagnosis), textColumns),
    ...wrapText(next ?? "", textColumns),
    ...explanation.map((line) => `  ${line}`.trimEnd()),
    ...(next === undefined ? [] : [""]),
    ...wrapText(diagnosis.standing, textColumns),
    ...fitTable([columnTitles, ...rowsOf(diagnosis)]),
    ...sections,
  ]);
}

export function diagnosisHtml(diagnosis: Diagnosis): string {
  const { summary, next } = verdictOf(diagnosis);
  const cells = rowsOf(diagnosis).map(
    ([name = "", ...more]) =>
      html`<tr>
        <th scope="row">${name}</th>
        ${more.map((cell, at) => html`<td data-label="${columnTitles[at + 1] ?? ""}">${cell}</td>`)}
      </tr> `,
  );
  const explanationsOf = (line: string): string[] => {
    const answers = diagnosis.masters.filter(({ accept }) => accept === line);
    return [
      ...new Set(answers.flatMap(({ against, obstacles }) => against.filter((text) => !obstacles.includes(text)))),
    ];
  };
  const sections = sectionsOf(diagnosis).map(({ title, lines, verbatim }) =>
    verbatim
      ? html`<h2>Risks to accept</h2>
          ${lines.flatMap(explanationsOf).map((text) => html`<p>${prose(escapeAsOneLine(text))}</p>`)}
          <p>${title}:</p>
          <pre>${escapeControls(lines.join("\n"), true)}</pre>`
      : htmlList(title, lines.map(escapeAsOneLine)),
  );
  const names = diagnosis.hosts.flatMap(({ name, called }) =>
    called.length > 0 ? `${name}: ${called.join(", ")}` : [],
  );
  const title = diagnosis.stack === undefined ? "Cluster health" : `Cluster health of the stack ${diagnosis.stack}`;
  return htmlPage(
    title,
    html`<h1>${title}</h1>
      <p><strong>${prose(summary)}</strong> ${prose(next ?? "")}</p>
      ${[...firstProblemParagraphs(diagnosis), ...manualOf(diagnosis)].map((text) => html`<p>${prose(text)}</p>`)}
      <p>
        ${diagnosis.standing}<br />Checked at
        <time datetime="${diagnosis.made}">${formatUtcMinute(diagnosis.made)}</time>
      </p>
      <div class="cards">${htmlTable(["Master", ...columnTitles.slice(1)], cells)}</div>
      ${sections}${htmlList("Other names and addresses of the masters", names)}`,
  );
}
