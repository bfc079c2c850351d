/** The server lines that the state keeps, so that lost ones can be restored. */
import { withLostLines } from "../../actions/pools/plan.ts";
import { withStaying } from "../../engine/model/change-edits.ts";
import {
  keepsBalancer,
  leavesAs,
  leavingHosts,
  stayingHosts,
  stayingMasters,
} from "../../engine/model/change-hosts.ts";
import { identityAtBalancer } from "../../engine/model/pools.ts";
import type { Change, World } from "../../engine/model/world.ts";
import { filterKeys } from "../../formats/collections.ts";
import { isReachable } from "../../formats/facts.ts";
import { hostServerEntries } from "../../formats/haproxy/edit.ts";
import { type KnownLines, knownLinesOf, restoreHostServers } from "../../formats/haproxy/remembered-lines.ts";
import { withRole } from "../../formats/roles.ts";
import { Refusal, undefinedIfRefused } from "../../formats/text/refusal.ts";

/** What cannot be put back, with the reason; one line each. */
export function unrestorableLines(world: World, change: Change, balancer: string, knownLines: KnownLines): string[] {
  const facts = world.balancers[balancer];
  if (!isReachable(facts) || facts.config.files.length === 0) return [];
  return stayingMasters(change).flatMap((name) => {
    const identity = identityAtBalancer(facts, name, change);
    try {
      restoreHostServers(facts.config, knownLines, identity);
      return [];
    } catch (error) {
      // whoever rebuilt the file has put it into other sections
      const isElsewhere = undefinedIfRefused(() => hostServerEntries(facts.config, identity).length > 0) === true;
      return error instanceof Refusal && !isElsewhere ? [error.at(balancer).message] : [];
    }
  });
}

/**
 * The server lines for the state; the old ones if the file is not understood. A leaving host's lines are kept until its
 * retirement ends, since a blocked drain may put them back.
 */
export function rememberedLines(world: World, change: Change, balancer: string, before: KnownLines): KnownLines {
  const facts = world.balancers[balancer];
  if (!isReachable(facts) || facts.config.files.length === 0) return before;
  // a leaving master that stays as a load balancer still counts as a master here
  const others = filterKeys(
    stayingHosts(change),
    (name) => !(leavesAs(name, change, "master") && keepsBalancer(name, change)),
  );
  const stays = { ...leavingHosts(change), ...others };
  const names = Object.keys(withRole(stays, "master"));
  const identities = names.map((name) => identityAtBalancer(facts, name, change));
  // as long as a line is lost, the place where it stood is not forgotten
  const whole = names.every(
    (name) => withLostLines(facts.config, facts, before, name, withStaying(change, stays)) === facts.config,
  );
  return whole ? (undefinedIfRefused(() => knownLinesOf(facts.config, identities)) ?? before) : before;
}
