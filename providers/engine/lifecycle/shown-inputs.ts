/** The inputs that exist only for Pulumi's diff: the hosts that a resource declares, or else one line about its work. */
import { escapeAsOneLine } from "../../formats/text/quote.ts";
import type { Inputs } from "../model/inputs.ts";
import { pluralize } from "../pages/layout.ts";
import { outlineRows } from "../pages/outline.ts";
import type { ResourceCall } from "./resource-call.ts";
import { storedLedger } from "./resource-ledger.ts";
import { unknownValue, usesSavedPlan } from "./saved-plan.ts";

/** Pulumi cuts off a longer value. */
const maxBytes = 150;

async function describeWork(call: ResourceCall): Promise<[key: string, text: string] | undefined> {
  const planned = call.session.pages.planOf(call.label);
  if (planned === undefined) return undefined;
  const observed = await call.observe(storedLedger(call.kind, call.news));
  const [row, next] = outlineRows({ ...observed, parts: [{ ...planned, open: [] }], secondsOf: () => 0 });
  // Pulumi shows this only if it updates the resource. Preflight's own inputs already show the change.
  if (row === undefined) return call.kind.checkChange ? undefined : ["state only", "no steps of its own"];
  const text = escapeAsOneLine(row.brief.on);
  const count = `${pluralize(planned.steps.length, "step")}, listed in the plan`;
  // In a preview, an input replaces the output of the same name, such as `etcd`. So the key has a prefix.
  return next ? ["steps", count] : [`step ${row.brief.what}`, Buffer.byteLength(text) > maxBytes ? count : text];
}

/** No other stored property has a space in its name. */
export const isDeclaredHost = (key: string): boolean => key.includes(" ");

/**
 * Each declared host is an input of its own. Its value is empty, because Pulumi then omits the unchanged ones. The line
 * about the work is never stored, so a diff never begins with what an earlier run did.
 * @param olds the stored inputs, which have no hosts until the first `up` after an upgrade
 */
export async function shownInputs(call: ResourceCall, olds: Inputs): Promise<Inputs> {
  const { pages, settings } = call.session;
  const [before, hosts] = [Object.keys(olds).filter(isDeclaredHost), call.kind.declares?.(settings) ?? []];
  const showsChange = before.length > 0 && before.toSorted().join() !== hosts.toSorted().join();
  const line = pages.isPreview && pages.log.hasEngine && !showsChange ? await describeWork(call) : undefined;
  return {
    ...Object.fromEntries(hosts.map((host) => [host, {}])),
    // `up --plan` may omit an input only if its saved value is unknown.
    ...(line && { [line[0]]: usesSavedPlan(call.session) ? unknownValue : line[1] }),
  };
}
