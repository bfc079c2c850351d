/** The resources of a stack and their inputs, as the configuration declares them. */
import { addressesOf } from "../../formats/roles.ts";
import { type Settings, haproxiesIn } from "../../formats/settings.ts";
import { Refusal } from "../../formats/text/refusal.ts";
import { resourceChain } from "../../resources/chain.ts";
import { balancerTurns } from "../model/balancer-order.ts";
import { resourceLabel } from "../model/inputs.ts";
import type { Inputs, ResourceKind } from "./resource-definition.ts";
import type { Session } from "./session.ts";

export interface DeclaredResource {
  readonly kind: ResourceKind;
  readonly name: string;
  readonly inputs: Inputs;
}

const enabledKinds = (settings: Settings): ResourceKind[] =>
  (resourceChain as readonly ResourceKind[]).filter((kind) => kind.isEnabled?.(settings) ?? true);

/** Every resource gets the list of masters, so that deleting a master updates all of them. */
export const declaredInputs = (kind: ResourceKind, settings: Settings, name: string): Inputs => ({
  [kind.list]: addressesOf(settings.masters),
  ...kind.inputs?.(settings, name),
});

/** In the chain's order; load balancers of the kind `command` are not included. */
export function declaredResources(settings: Settings): DeclaredResource[] {
  const haproxies = Object.keys(haproxiesIn(settings));
  return enabledKinds(settings).flatMap((kind) =>
    (kind.name === undefined ? haproxies : [kind.name]).map((name) => ({
      kind,
      name,
      inputs: declaredInputs(kind, settings, name),
    })),
  );
}

/** Each resource's label, in the chain's order → those that it waits for itself; with all load balancers. */
export function waitingOrder(settings: Settings): Map<string, readonly string[]> {
  const order = new Map<string, readonly string[]>();
  // what the last resource waited for, and what the next one has to
  let [start, ends]: [readonly string[], readonly string[]] = [[], []];
  for (const kind of enabledKinds(settings)) {
    const turns =
      kind.name === undefined
        ? balancerTurns(Object.keys(settings.loadBalancers), settings).map((turn) =>
            turn.map((loadBalancer) => resourceLabel(kind, { loadBalancer })),
          )
        : [[kind.type]];
    if (kind.beside === undefined) [start, ends] = [ends, []];
    for (const [at, turn] of turns.entries()) for (const label of turn) order.set(label, turns[at - 1] ?? start);
    ends = [...ends, ...(turns.at(-1) ?? [])];
  }
  return order;
}

/** The labels of all that have to end before this resource begins, in the chain's order. */
function allBefore(settings: Settings, label: string): string[] {
  const order = waitingOrder(settings);
  const earlier = new Set(order.get(label));
  for (const known of earlier) for (const other of order.get(known) ?? []) earlier.add(other);
  const labels = declaredResources(settings).map(({ kind, inputs }) => resourceLabel(kind, inputs));
  return labels.filter((other) => earlier.has(other));
}

/** Set on a lab, a run may do a part of the chain. */
const partsVariable = "OPENSHIFT_MASTERS_PARTS";

/** @throws Refusal when `--target` or `--exclude` skipped earlier resources, and with them checks or backups */
export function requireWholeRun(session: Session, label: string): void {
  if (!session.pages.log.hasEngine || (session.settings.lab && process.env[partsVariable] !== undefined)) return;
  const missing = allBefore(session.settings, label).filter((earlier) => !session.learnt.checked.includes(earlier));
  if (missing.length > 0)
    throw new Refusal(
      "run-partial",
      `refused, nothing was touched: this run leaves out ${missing.join(", ")}, without which it is not known whether the change is safe: run \`pulumi up\` without --target and --exclude`,
    );
}
