/** A plan as a page for a change board: one file, to be read on a screen, on a phone, on paper, or aloud. */
import { roundDuration, shortNames } from "../../providers/pages/layout.ts";
import type { PlanDocument, StepDocument } from "../../providers/pages/document.ts";
import { type Markup, diffLines, html, emptyMarkup, htmlPage } from "./html.ts";

/** @param command does exactly this plan */
export function planHtml(plan: PlanDocument, command: string): string {
  const { title, standing, parts, seconds, restoreFrom, made } = plan;
  const about =
    parts.length === 0
      ? emptyMarkup
      : html`<br />About
          ${roundDuration(seconds)}${restoreFrom === undefined ? "" : `; from step ${restoreFrom} on, going back takes a restore`}.`;
  const body = html`<h1>${title}</h1>
    <p>${standing}${about}</p>
    <p>
      Plan <code>${plan.plan}</code>, made <time datetime="${made}">${made.slice(0, 16).replace("T", " ")} UTC</time>
    </p>
    ${clusterDrawing(plan)} ${parts.length === 0 ? emptyMarkup : stepsTable(plan)}
    ${list("Left to you", plan.leftToYou)}${list("To know", plan.toKnow)}${list("Risks that are accepted", plan.accepted)}
    ${parts.length === 0 ? emptyMarkup : stepsInFull(plan)}
    ${
      parts.length === 0
        ? emptyMarkup
        : html`<h2>To do exactly this</h2>
            <pre>${command}</pre>
            <p>It refuses, before anything is touched, when a file, a command or a host is another one by then.</p>`
    }`;
  return htmlPage(title, body);
}

const list = (title: string, items: readonly string[]): Markup =>
  items.length === 0
    ? emptyMarkup
    : html`<h2>${title}</h2>
        <ul>
          ${items.map((item) => html`<li>${item}</li>`)}
        </ul> `;

function stepsTable({ parts }: PlanDocument): Markup {
  const rows = parts.map(
    ({ what, on, seconds }, at) =>
      html`<tr>
        <td>${at + 1}</td>
        <th scope="row"><a href="#step-${at + 1}">${what}</a></th>
        <td>${on}</td>
        <td class="time">${roundDuration(seconds)}</td>
      </tr> `,
  );
  return html`<h2>Steps, in this order</h2>
    <table>
      <thead>
        <tr>
          <th scope="col">#</th>
          <th scope="col">What</th>
          <th scope="col">Where</th>
          <th scope="col" class="time">Time</th>
        </tr>
      </thead>
      <tbody>
        ${rows}
      </tbody>
    </table>`;
}

function stepsInFull({ parts }: PlanDocument): Markup {
  const sections = parts.map(
    ({ what, steps, open }, at) =>
      html`<h3 id="step-${at + 1}">${at + 1} ${what}</h3>
        <ol>
          ${[...open.map((item) => html`<li>${item}</li>`), ...steps.map(stepOf)]}
        </ol> `,
  );
  return html`<h2>Every file and command</h2>
    ${sections}`;
}

function stepOf({ host, title, commands, notes, files }: StepDocument): Markup {
  const summary = html`<strong>${host}</strong>: ${title}`;
  if (commands.length + notes.length + files.length === 0) return html`<li>${summary}</li>`;
  return html`<li>
    <details>
      <summary>${summary}</summary>
      ${notes.map((note) => html`<p>${note}</p>`)}${
        commands.length === 0 ? emptyMarkup : html`<pre>${commands.join("\n")}</pre>`
      }${files.map(({ diff }) => html`<pre>${diffLines(diff)}</pre>`)}
    </details>
  </li> `;
}

/** The cluster before and after: each host a box. */
function clusterDrawing({ cluster, title }: PlanDocument): Markup {
  const { balancers, masters, etcd } = cluster;
  const all = [...balancers, ...masters.map(({ name }) => name), ...etcd];
  const short = new Map(shortNames(all).map((name, at) => [all[at], name]));
  const row = (label: string, items: readonly Markup[]): Markup =>
    items.length === 0
      ? emptyMarkup
      : html`<ul aria-label="${label}">
          ${items}
        </ul>`;
  const drawn = (when: string, isAfter: boolean): Markup =>
    html`<figure>
      <figcaption>${when}</figcaption>
      ${row(
        "Load balancers",
        balancers.map((name) => html`<li>${short.get(name) ?? name}<small>load balancer</small></li>`),
      )}${row(
        "Masters",
        masters
          .filter(({ leaves }) => !isAfter || !leaves)
          .map(({ name, leaves, etcd }) => {
            const has = etcd === "none" ? "API" : etcd === "leader" && !isAfter ? "API, etcd (leads)" : "API, etcd";
            return html`<li class="${leaves ? "leaves" : "stays"}">
              ${short.get(name) ?? name}<small>${has}${leaves ? ", leaves" : ""}</small>
            </li>`;
          }),
      )}${row(
        "Hosts of etcd",
        etcd.map((name) => html`<li>${short.get(name) ?? name}<small>etcd</small></li>`),
      )}
    </figure> `;
  const changes = masters.some(({ leaves }) => leaves);
  return html`<div class="cluster" role="group" aria-label="${title}: the cluster">
    ${drawn("Today", false)}${changes ? drawn("Afterwards", true) : emptyMarkup}
  </div>`;
}
