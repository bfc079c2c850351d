/** Adds server lines for adopted masters that a scale-up did not put into the haproxy pools. */
import type { BalancerFacts } from "../../cluster/haproxy/facts.ts";
import { adoptedMasters, hasOperation, leavingMasters } from "../../engine/model/change-hosts.ts";
import { establishedMasters } from "../../engine/model/joining.ts";
import { identityAtBalancer } from "../../engine/model/pools.ts";
import type { Change, World } from "../../engine/model/world.ts";
import { mapValues } from "../../formats/collections.ts";
import { fileWithText, isReachable } from "../../formats/facts.ts";
import { HaproxyConfig } from "../../formats/haproxy/config.ts";
import { apiLines } from "../../formats/haproxy/edit.ts";
import { addHostServers } from "../../formats/haproxy/new-servers.ts";
import { undefinedIfRefused } from "../../formats/text/refusal.ts";

/**
 * Adds server lines for the adopted masters that have none. Existing lines are assumed to be intentional.
 * @throws Refusal if the correct line cannot be derived with certainty
 */
export function adoptedServers(facts: BalancerFacts, change: Change): { config: HaproxyConfig; added: string[] } {
  const identity = (name: string) => identityAtBalancer(facts, name, change);
  const added = adoptedMasters(change).filter((name) => apiLines(facts.config, identity(name)).length === 0);
  if (added.length === 0) return { config: facts.config, added };
  const staying = Object.keys(establishedMasters(change));
  const others = (staying.length > 0 ? staying : leavingMasters(change)).map(identity);
  const config = added.reduce<HaproxyConfig>(
    (current, name) => addHostServers(current, identity(name), others),
    facts.config,
  );
  return { config, added };
}

/** Returns the facts as they will be once this configuration is written and loaded. */
export function factsAfterReload(facts: BalancerFacts, { files }: HaproxyConfig): BalancerFacts {
  const written = facts.config.files.map((file, at) => fileWithText(file, files[at]?.text ?? file.text));
  return { ...facts, config: new HaproxyConfig(written), unloaded: false };
}

/** Returns the World as it will be once the adopted masters have been added to the load balancers. */
export function withAdoptedServers(world: World, change: Change): World {
  if (!hasOperation(change, "adoption")) return world;
  const balancers = mapValues(world.balancers, (facts) =>
    isReachable(facts)
      ? (undefinedIfRefused(() => factsAfterReload(facts, adoptedServers(facts, change).config)) ?? facts)
      : facts,
  );
  return { ...world, balancers };
}
