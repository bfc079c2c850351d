/** LoadBalancerPool's part in a return: the master's server lines come back where they were, at every haproxy. */
import { poolsToLeave, putBackStep } from "../../actions/pools/plan-out-of-service.ts";
import { planBalancerReturn } from "../../actions/pools/plan-put-back.ts";
import { returningMasters } from "../../engine/model/change-hosts.ts";
import { isNodeRestored, keptTextsOf } from "../../engine/model/joining.ts";
import { requireBalancerFacts } from "../../engine/model/planner.ts";
import { identityAtBalancer, isOutOfPool } from "../../engine/model/pools.ts";
import { afterReturn } from "../../engine/model/returns.ts";
import type { Step } from "../../engine/model/step.ts";
import type { Change, Planner, World } from "../../engine/model/world.ts";
import type { HostIdentity } from "../../formats/addresses.ts";
import { filterKeys, mapValues } from "../../formats/collections.ts";
import { isReachable } from "../../formats/facts.ts";
import { hostServerEntries } from "../../formats/haproxy/edit.ts";
import { type KnownLines, knownLinesOf } from "../../formats/haproxy/remembered-lines.ts";
import { haproxiesIn } from "../../formats/settings.ts";
import { Refusal, undefinedIfRefused } from "../../formats/text/refusal.ts";

/** @throws Refusal where a haproxy would stay without a master that has not come back yet */
export const planPoolsReturn: Planner = (world, change) => {
  const names = Object.keys(returningMasters(change));
  const after = afterReturn(change);
  // the steps before make their APIs ready
  const hosts = mapValues(
    filterKeys(world.hosts, (name) => names.includes(name)),
    (facts) => (isReachable(facts) ? { ...facts, readiness: { ...facts.readiness, ready: true } } : facts),
  );
  return Object.keys(haproxiesIn(change.settings)).flatMap((balancer): Step[] => {
    const lines = formerLines(balancer, world, change);
    const { step, missing } = planBalancerReturn({ ...world, hosts }, after, balancer, lines, names);
    for (const [name, why] of Object.entries(missing))
      if (!isNodeRestored(name, world, change))
        throw new Refusal(
          "server-line-missing",
          `${name} cannot be put back into the pools of ${balancer}: ${why}; add its server lines there first, with \`check\`, which keeps them DOWN until its API runs`,
          { about: `${name} ${balancer}` },
        );
    const putBack = (name: string): Step => putBackStep(name, balancer, change);
    // this run disables a new machine in the file: that is undone first, so that the file is as the edit expects it
    const keptOut = names.filter((name) => poolsToLeave(name, world, change).includes(balancer));
    // a killed run may have left a master disabled
    const leftOut = names.filter((name) => !keptOut.includes(name) && isOutOfPool(world, after, balancer, name));
    return [...keptOut.map(putBack), ...(step ? [step] : []), ...leftOut.map(putBack)];
  });
};

/** Where the masters' server lines stood, by the newest text of each file that has lines of the most masters. */
function formerLines(balancer: string, world: World, change: Change): KnownLines {
  const facts = requireBalancerFacts(world, change, balancer);
  const identities = Object.keys(returningMasters(change)).map((name) => identityAtBalancer(facts, name, change));
  const former = facts.config.withTexts(({ path, text }) => {
    const countMasters = (copy: string): number => {
      const config = facts.config.withTexts((file) => (file.path === path ? copy : file.text));
      const isListed = (host: HostIdentity): boolean =>
        hostServerEntries(config, host).some(({ file }) => file === path);
      return undefinedIfRefused(() => identities.filter(isListed).length) ?? 0;
    };
    if (countMasters(text) === identities.length) return text;
    const texts = [text, ...keptTextsOf(balancer, path, world)];
    const counts = texts.map(countMasters);
    return texts[counts.indexOf(Math.max(...counts))] ?? text;
  });
  return knownLinesOf(former, identities);
}
