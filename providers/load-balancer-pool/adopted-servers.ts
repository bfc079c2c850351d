/** The pools with the masters that a scale-up has left out of them. */
import { establishedMasters } from "../change/joining.ts";
import type { Change, World } from "../change/world.ts";
import { mapValues } from "../collections.ts";
import { HaproxyConfig } from "../openshift/haproxy/config.ts";
import type { BalancerFacts } from "../openshift/haproxy/facts.ts";
import { addHostServers } from "../openshift/haproxy/new-servers.ts";
import { apiLines, identityAtBalancer } from "../openshift/haproxy/switch.ts";
import { adoptedMasters, hasOperation, leavingMasters } from "../openshift/host/change-hosts.ts";
import { fileWithText, isReachable } from "../openshift/host/facts.ts";
import { unlessRefused } from "../text/refusal.ts";

/**
 * The configuration with the adopted masters that it has no line for; whoever has one was put there on purpose.
 * @throws Refusal where a line would be a guess
 */
export function adoptedServers(facts: BalancerFacts, change: Change): { config: HaproxyConfig; added: string[] } {
  const identity = (name: string) => identityAtBalancer(facts, name, change);
  const added = adoptedMasters(change).filter((name) => apiLines(facts.config, identity(name)).length === 0);
  if (added.length === 0) return { config: facts.config, added };
  const staying = Object.keys(establishedMasters(change));
  const others = (staying.length > 0 ? staying : leavingMasters(change)).map(identity);
  const config = added.reduce<HaproxyConfig>((now, name) => addHostServers(now, identity(name), others), facts.config);
  return { config, added };
}

/** The facts once this configuration is written and loaded. */
export function balancerWith(facts: BalancerFacts, { files }: HaproxyConfig): BalancerFacts {
  const written = facts.config.files.map((file, at) => fileWithText(file, files[at]?.text ?? file.text));
  return { ...facts, config: new HaproxyConfig(written), unloaded: false };
}

/** The world as the steps after those of the load balancers find it. */
export function withAdoptedServers(world: World, change: Change): World {
  if (!hasOperation(change, "adoption")) return world;
  const balancers = mapValues(world.balancers, (facts) =>
    isReachable(facts)
      ? (unlessRefused(() => balancerWith(facts, adoptedServers(facts, change).config)) ?? facts)
      : facts,
  );
  return { ...world, balancers };
}
