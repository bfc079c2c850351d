/** Records haproxy's server lines in the stack's state, so that they can be restored if they go missing. */
import { restoreLostLines } from "../../actions/pools/plan.ts";
import { withStaying } from "../../engine/model/change-edits.ts";
import { leavesAs, leavingHosts, sharesRole, stayingHosts, stayingMasters } from "../../engine/model/change-hosts.ts";
import { identityAtBalancer } from "../../engine/model/pools.ts";
import type { Change, World } from "../../engine/model/world.ts";
import { filterKeys } from "../../formats/collections.ts";
import { isReachable } from "../../formats/facts.ts";
import { hostServerEntries } from "../../formats/haproxy/edit.ts";
import { type RecordedLines, publicServerLines, restoreHostServers } from "../../formats/haproxy/recorded-lines.ts";
import { withRole } from "../../formats/roles.ts";
import { Refusal, undefinedIfRefused } from "../../formats/text/refusal.ts";

/** Returns one message for each remaining master whose missing haproxy server lines cannot be restored. */
export function describeLostServerLines(
  world: World,
  change: Change,
  balancer: string,
  knownLines: RecordedLines,
): string[] {
  const facts = world.balancers[balancer];
  if (!isReachable(facts) || facts.config.files.length === 0) return [];
  return stayingMasters(change).flatMap((name) => {
    const identity = identityAtBalancer(facts, name, change);
    try {
      restoreHostServers(facts.config, knownLines, identity);
      return [];
    } catch (error) {
      // Missing server lines are no problem if haproxy.cfg was rewritten and now lists the master in other sections.
      const isInOtherSection = undefinedIfRefused(() => hostServerEntries(facts.config, identity).length > 0) === true;
      return error instanceof Refusal && !isInOtherSection ? [error.at(balancer).message] : [];
    }
  });
}

/**
 * Returns the haproxy server lines to store in the state, or the stored ones if haproxy.cfg cannot be parsed. A leaving
 * host's lines are kept until it is fully retired, because they may be restored after a blocked drain.
 */
export function serverLinesToStore(
  world: World,
  change: Change,
  balancer: string,
  oldLines: RecordedLines,
): RecordedLines {
  const facts = world.balancers[balancer];
  if (!isReachable(facts) || facts.config.files.length === 0) return oldLines;
  // A host that stops being a master but stays as a load balancer keeps its master role, so its lines are stored.
  const remainingHosts = filterKeys(
    stayingHosts(change),
    (name) => !(leavesAs(name, change, "master") && sharesRole(name, change, "balancer")),
  );
  const hosts = { ...leavingHosts(change), ...remainingHosts };
  const names = Object.keys(withRole(hosts, "master"));
  const identities = names.map((name) => identityAtBalancer(facts, name, change));
  // While a server line is missing from haproxy.cfg, keep the stored lines, so that its position is not forgotten.
  const hasAllLines = names.every(
    (name) => restoreLostLines(facts.config, facts, oldLines, name, withStaying(change, hosts)) === facts.config,
  );
  return hasAllLines ? (undefinedIfRefused(() => publicServerLines(facts.config, identities)) ?? oldLines) : oldLines;
}
