/** How a change looks once its returning masters are back. */
import { mapValues } from "../../formats/collections.ts";
import { withRole } from "../../formats/roles.ts";
import { withRejoining, withReturning, withStaying } from "./change-edits.ts";
import { returningHosts, stayingHosts } from "./change-hosts.ts";
import type { Change } from "./world.ts";

/** `on 2026-12-01`, or `earlier`. */
export const retiredWhen = (left = "0"): string =>
  left === "0" ? "earlier" : `on ${new Date(Number(left) * 1000).toISOString().slice(0, 10)}`;

/** The change once they are back. */
export function afterReturn(change: Change): Change {
  const back = mapValues(returningHosts(change), ({ address, roles }) => ({ address, roles }));
  return withStaying(withReturning(change, {}), { ...stayingHosts(change), ...back });
}

/** The change in which they are masters that stay, and whose members are joined again. */
export const asJoining = (change: Change): Change =>
  withRejoining(afterReturn(change), Object.keys(withRole(returningHosts(change), "etcd")));
