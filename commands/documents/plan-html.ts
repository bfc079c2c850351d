/** Renders a plan as one HTML file for a change board. It suits desktops, phones, printing and screen readers. */
import { type PlanDocument, formatUndoHint } from "../../providers/engine/pages/document.ts";
import { formatUtcMinute, shortNames } from "../../providers/engine/pages/layout.ts";
import { type MergedStep, mergeSameSteps } from "../../providers/engine/pages/steps.ts";
import { formatDuration } from "../../providers/formats/text/duration.ts";
import { type Markup, diffLines, emptyMarkup, html, htmlList, htmlPage, htmlTable, prose } from "./html.ts";

/** @param command the command line that applies exactly this plan */
export function planHtml(plan: PlanDocument, command: string): string {
  const { title, warnings = [], standing, parts, seconds, made } = plan;
  const about =
    parts.length === 0
      ? emptyMarkup
      : html`<br />Takes about ${formatDuration(seconds, "estimate")}${prose(formatUndoHint(plan))}.`;
  const howToApply = html`<h2>Apply this plan</h2>
    <pre>${command}</pre>
    <p>
      This command first checks that the plan is still the same. If a file, command or host differs from this document,
      nothing is changed.
    </p>`;
  const body = html`<h1>${title}</h1>
    ${plan.continues === undefined ? emptyMarkup : html`<p>${plan.continues}</p>`}
    ${warnings.map((warning) => html`<p class="cut"><strong>Warning:</strong> ${prose(warning)}</p>`)}
    <p>${standing}${about}</p>
    <p>Plan <code>${plan.plan}</code>, created <time datetime="${made}">${formatUtcMinute(made)}</time></p>
    ${clusterDrawing(plan)} ${parts.length === 0 ? emptyMarkup : stepsTable(plan)}
    ${htmlList("Manual steps", plan.leftToYou)}${htmlList("Notes", plan.toKnow)}
    ${htmlList("Accepted risks", plan.accepted)} ${parts.length === 0 ? emptyMarkup : [stepDetails(plan), howToApply]}`;
  return htmlPage(title, body);
}

function stepsTable({ parts }: PlanDocument): Markup {
  const rows = parts.map(
    ({ what, on, seconds }, at) =>
      html`<tr>
        <td>${at + 1}</td>
        <th scope="row"><a href="#step-${at + 1}">${what}</a></th>
        <td>${prose(on)}</td>
        <td class="time">${formatDuration(seconds, "estimate")}</td>
      </tr> `,
  );
  return html`<h2>Steps</h2>
    ${htmlTable(["#", "What", "Where"], rows, "Time")}`;
}

function stepDetails({ parts }: PlanDocument): Markup {
  const sections = parts.map(
    ({ what, steps, open }, at) =>
      html`<h3 id="step-${at + 1}">${at + 1} ${what}</h3>
        <ul>
          ${[...open.map((item) => html`<li>${prose(item)}</li>`), ...mergeSameSteps(steps).map(renderStep)]}
        </ul> `,
  );
  return html`<h2>Files and commands</h2>
    ${sections}`;
}

function renderStep({ label, title, commands, notes, files }: MergedStep): Markup {
  const summary = html`<strong>${label}</strong>: ${prose(title)}`;
  if (commands.length + notes.length + files.length === 0) return html`<li>${summary}</li>`;
  return html`<li>
    <details>
      <summary>${summary}</summary>
      ${notes.map((note) => html`<p>${prose(note)}</p>`)}${
        commands.length === 0 ? emptyMarkup : html`<pre>${commands.join("\n")}</pre>`
      }${files.map(({ diff }) => html`<pre>${diffLines(diff)}</pre>`)}
    </details>
  </li> `;
}

const maxNodeBoxes = 12;

/** Draws the cluster before and after the change, with one box for each host. */
function clusterDrawing({ cluster, title }: PlanDocument): Markup {
  const { balancers, masters, etcd } = cluster;
  const { membersLeave = [], membersJoin = [], mastersReturn = [], nodesLeave = [] } = cluster;
  const all = [...balancers, ...masters.map(({ name }) => name), ...etcd, ...nodesLeave];
  const short = new Map(shortNames(all).map((name, at) => [all[at], name]));
  const row = (label: string, items: readonly Markup[]): Markup =>
    items.length === 0
      ? emptyMarkup
      : html`<ul aria-label="${label}">
          ${items}
        </ul>`;
  const box = (name: string, role: string): Markup => html`<li>${short.get(name) ?? name}<small>${role}</small></li>`;
  const balancerBoxes = balancers.map((name) => box(name, "load balancer"));
  const etcdBoxes = (isAfter: boolean): Markup[] =>
    etcd.flatMap((name) =>
      !membersLeave.includes(name) ? [box(name, "etcd")] : isAfter ? [] : [box(name, "etcd, to be removed")],
    );
  const masterBoxes = (isAfter: boolean): Markup[] =>
    masters
      .filter(({ name, leaves }) => (isAfter ? !leaves : !mastersReturn.includes(name)))
      .map(({ name, leaves, etcd, apiStopped }) => {
        const isMember = isAfter
          ? membersJoin.includes(name) || (etcd !== "none" && !membersLeave.includes(name))
          : etcd !== "none";
        const api = apiStopped ? "API stopped" : "API";
        const roles = !isMember ? api : etcd === "leader" && !isAfter ? `${api}, etcd leader` : `${api}, etcd`;
        return html`<li class="${leaves ? "leaves" : "stays"}">
          ${short.get(name) ?? name}<small>${roles}${leaves ? ", to be retired" : ""}</small>
        </li>`;
      });
  // The plan lists only the nodes being retired, so the "After" figure shows no nodes.
  const boxed = nodesLeave.length > maxNodeBoxes ? nodesLeave.slice(0, maxNodeBoxes - 1) : nodesLeave;
  const nodeBoxes = [
    ...boxed.map((name) => html`<li class="leaves">${short.get(name) ?? name}<small>node, to be retired</small></li>`),
    ...(boxed.length === nodesLeave.length
      ? []
      : [html`<li class="leaves">${nodesLeave.length - boxed.length} more<small>nodes, to be retired</small></li>`]),
  ];
  const figure = (when: string, isAfter: boolean): Markup =>
    html`<figure>
      <figcaption>${when}</figcaption>
      ${row("Load balancers", balancerBoxes)}${row("Masters", masterBoxes(isAfter))}${row("etcd hosts", etcdBoxes(isAfter))}
      ${row("Nodes to retire", isAfter ? [] : nodeBoxes)}
    </figure> `;
  const changes =
    masters.some(({ leaves }) => leaves) ||
    membersLeave.length + membersJoin.length + mastersReturn.length + nodesLeave.length > 0;
  return html`<div class="cluster" role="group" aria-label="${title}: the cluster">
    ${figure("Now", false)}${changes ? figure("After", true) : emptyMarkup}
  </div>`;
}
