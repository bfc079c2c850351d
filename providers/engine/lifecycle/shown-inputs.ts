/**
 * The inputs that show a resource's part of the change in Pulumi's diff. Only a preview has them. They are never stored,
 * so a diff never begins with what an earlier run did.
 */
import { groupBy } from "../../formats/collections.ts";
import { escapeAsOneLine, truncatedList } from "../../formats/text/quote.ts";
import { hasOperation } from "../model/change-hosts.ts";
import type { Inputs } from "../model/inputs.ts";
import { planRestoreStages } from "../model/resource-plans.ts";
import type { Step } from "../model/step.ts";
import type { Change } from "../model/world.ts";
import { truncateItems } from "../pages/layout.ts";
import { formatStepHosts, outlineRows } from "../pages/outline.ts";
import { stepLabel } from "../pages/steps.ts";
import type { ResourceCall } from "./resource-call.ts";
import { storedLedger } from "./resource-ledger.ts";
import { unknownValue, usesSavedPlan } from "./saved-plan.ts";

const maxLines = 6;
const restoreRow = "restore, done by MasterReturn";

/** A step that is repeated on several hosts is listed once. */
function describeSteps(steps: readonly Step[], change: Change): string[] {
  const lines = [...groupBy(steps, ({ title }) => title)].map(([title, same]) =>
    escapeAsOneLine(`on ${truncatedList(formatStepHosts(same, change).split(", "), 5)}: ${title}`),
  );
  return truncateItems(lines, maxLines, "see the plan");
}

/** Describes the steps of a restore that concern this resource. The resource that plans all stages runs them. */
async function partOfRestore(call: ResourceCall): Promise<Record<string, string[]>> {
  const { kind, session, news } = call;
  const stages = Object.keys(kind.restores ?? {});
  if (stages.length === 0 || stages.includes("host")) return {};
  const { world, change } = await call.observe(storedLedger(kind, news), ["returnFacts", "hostsRestore"]);
  const own = planRestoreStages(world, change, [kind]).map(stepLabel);
  const steps = planRestoreStages(world, change, session.chain.plans)
    .filter((step) => step.do in (kind.actions ?? {}) || own.includes(stepLabel(step)))
    .filter(({ host }) => (news["loadBalancer"] ?? host) === host);
  return steps.length === 0 ? {} : { [restoreRow]: describeSteps(steps, change) };
}

export async function shownInputs(call: ResourceCall): Promise<Inputs> {
  const planned = call.session.pages.planOf(call.label);
  if (planned === undefined) return {};
  const { world, change } = await call.observe(storedLedger(call.kind, call.news));
  const parts = [{ ...planned, open: [] }];
  const rows = hasOperation(change, "return") ? await partOfRestore(call) : {};
  // Pulumi sorts the inputs by name, so several rows are numbered.
  outlineRows({ world, change, parts, secondsOf: () => 0 }).forEach(({ brief, steps }, at, all) => {
    const number = all.length > 1 ? `${String(at + 1).padStart(String(all.length).length)}. ` : "";
    rows[escapeAsOneLine(`${number}${brief.what}: ${brief.on}`)] = describeSteps(steps, change);
  });
  // Pulumi shows this only if it updates the resource. Preflight's own inputs already show the change.
  if (Object.keys(rows).length === 0 && call.kind.checkChange === undefined)
    rows["state only"] = ["store new outputs and settings; no host is changed"];
  if (!usesSavedPlan(call.session)) return rows;
  // `up --plan` may omit an input only if its saved value is unknown, so the name must say everything.
  return Object.fromEntries(
    Object.entries(rows).flatMap(([row, lines], _at, all) =>
      (row === restoreRow || (lines.length === 1 && all.length === 1) ? lines : [row]).map((name) => [
        name,
        unknownValue,
      ]),
    ),
  );
}
