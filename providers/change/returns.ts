/** How a change looks once its returning masters are back. */
import { mapValues } from "../collections.ts";
import { withRole, withoutEtcdRole } from "../openshift/host/roles.ts";
import type { Change } from "./world.ts";

/** `on 2026-12-01`, or `earlier`. */
export const retiredWhen = (left = "0"): string =>
  left === "0" ? "earlier" : `on ${new Date(Number(left) * 1000).toISOString().slice(0, 10)}`;

/** The change once they are back. */
export function afterReturn({ returns = {}, ...change }: Change): Change {
  return { ...change, stays: { ...change.stays, ...mapValues(returns, ({ address, roles }) => ({ address, roles })) } };
}

/** The change in which they are masters that stay, and whose members are joined again. */
export function asJoining(change: Change): Change {
  const joins = Object.keys(withRole(change.returns ?? {}, "etcd"));
  const after = afterReturn(change);
  return { ...after, stays: withoutEtcdRole(after.stays, joins), joins };
}
