/** Renders the follow-up actions for retired hosts as text for a terminal, and as a self-contained HTML page. */
import type { FollowUpAction } from "../../providers/checks/follow-up/action.ts";
import type { FollowUpReport, ReportedHost } from "../../providers/checks/follow-up/report.ts";
import {
  formatUtcMinute,
  pluralize,
  shortNames,
  toPage,
  wrapBullets,
  wrapHanging,
} from "../../providers/engine/pages/layout.ts";
import { cliCommand } from "../../providers/formats/text/own-command.ts";
import { truncatedList } from "../../providers/formats/text/quote.ts";
import { type OfStack, emptyMarkup, html, htmlPage, htmlRow, htmlTable, prose, withStack } from "./html.ts";

const stateLabels: Readonly<Record<ReportedHost["state"], string>> = {
  checked: "checked for remaining manual steps",
  foreign: "may belong to another cluster",
  off: "unreachable",
  unchecked: "could not be checked",
  unfinished: "its retirement is not finished",
  rejoined: "is in the cluster again",
  replaced: "not checked for credentials, because another machine now answers at this address",
  reused: "not checked for credentials",
};

function statusOf({ state, reason }: ReportedHost): string {
  // The list of actions already gives the reason for an unchecked host.
  if (reason === undefined || state === "unchecked") return stateLabels[state];
  return state === "replaced" ? `${stateLabels[state]} (${reason})` : `${stateLabels[state]}: ${reason}`;
}

function headlineOf({ hosts, actions, done, forgotten }: FollowUpReport): string {
  if (hosts.length === 0)
    return forgotten
      ? "The retired hosts can no longer be checked for remaining manual steps."
      : "This stack has no retired hosts.";
  if (actions.length === 0) return "No manual steps remain.";
  return done
    ? "The only remaining manual step concerns the retired host's disk."
    : `${pluralize(actions.length, "manual step remains", "manual steps remain")}.`;
}

const forgottenNotes = ({ forgotten }: FollowUpReport): string[] =>
  forgotten === undefined
    ? []
    : [
        `Not checked: ${truncatedList(forgotten, 10)}. The Pulumi state no longer tracks ${forgotten.length === 1 ? "this retired host" : "these retired hosts"}. That happens when a retired host is replaced, or when \`retireNodes\` is turned off. To see which manual steps remained at the time of the retirement, run \`${cliCommand("report", "--json")}\`.`,
      ];

/** Lists the retired hosts that an action concerns, and the hosts on which it must be performed. */
function scopeOf({ retired, on }: FollowUpAction, { hosts, actions }: FollowUpReport): string[] {
  const among = [...new Set([...hosts.map(({ name }) => name), ...actions.flatMap((action) => action.on)])];
  const isOwnHost = on.length > 0 && on.every((name) => retired.includes(name));
  return [
    ...(retired.length === 0 || isOwnHost ? [] : [`Retired hosts: ${shortNames(retired, among).join(", ")}`]),
    ...(on.length === 0 ? [] : [`Do this on: ${shortNames(on, among).join(", ")}`]),
  ];
}

export function reportText(report: OfStack<FollowUpReport>): string {
  const hosts = report.hosts.flatMap((host) =>
    wrapHanging(`${host.name} (${host.address}): ${statusOf(host)}`, "  ", "    "),
  );
  const actions = report.actions.flatMap((action, at) => [
    "",
    ...wrapHanging(action.title, `${at + 1}. `, "   "),
    ...scopeOf(action, report).flatMap((line) => wrapHanging(line, "   ", "       ")),
    ...wrapBullets(action.details, 3),
    // Commands are never wrapped, so that they can be pasted.
    ...(action.commands.length === 0 ? [] : ["", ...action.commands.map((command) => `     ${command}`)]),
  ]);
  return toPage([
    ...wrapHanging(withStack(headlineOf(report), report), "", ""),
    ...(hosts.length === 0 ? [] : ["", ...hosts]),
    ...actions,
    ...forgottenNotes(report).flatMap((note) => ["", ...wrapHanging(note, "", "")]),
  ]);
}

export function reportHtml(report: OfStack<FollowUpReport>): string {
  const rows = report.hosts.map((host) => htmlRow(host.name, host.address, prose(statusOf(host))));
  const actions = report.actions.map((action, at) => {
    const items = [...scopeOf(action, report), ...action.details].map((item) => html`<li>${prose(item)}</li>`);
    return html`<h2>${at + 1}. ${prose(action.title)}</h2>
      <ul>
        ${items}
      </ul>
      ${action.commands.length === 0 ? emptyMarkup : html`<pre>${action.commands.join("\n")}</pre>`}`;
  });
  const title = withStack("Follow-up for the retired hosts", report);
  return htmlPage(
    title,
    html`<h1>${title}</h1>
      <p>
        ${headlineOf(report)}<br />Checked at <time datetime="${report.made}">${formatUtcMinute(report.made)}</time>
      </p>
      ${rows.length === 0 ? emptyMarkup : htmlTable(["Host", "Address", "Status"], rows)} ${actions}
      ${forgottenNotes(report).map((note) => html`<p>${prose(note)}</p>`)}`,
  );
}
