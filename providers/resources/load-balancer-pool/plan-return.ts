/** Plans to restore a returning master's server lines at their former positions, on every haproxy. */
import { balancersToDisableIn, planBalancerReturn, putBackStep } from "../../actions/pools/plan-out-of-service.ts";
import { returningMasters } from "../../engine/model/change-hosts.ts";
import { poolsList, wasUnlisted } from "../../engine/model/deviations.ts";
import { isNodeRestored, savedCopiesOf } from "../../engine/model/joining.ts";
import { requireBalancerFacts } from "../../engine/model/planner.ts";
import { identityAtBalancer, isOutOfPool, isApiBalancer } from "../../engine/model/pools.ts";
import { afterReturn } from "../../engine/model/returns.ts";
import type { Step } from "../../engine/model/step.ts";
import type { Change, Planner, World } from "../../engine/model/world.ts";
import type { HostIdentity } from "../../formats/addresses.ts";
import { filterKeys, mapValues } from "../../formats/collections.ts";
import { isReachable } from "../../formats/facts.ts";
import { hostServerEntries } from "../../formats/haproxy/edit.ts";
import { type RecordedLines, recordServerLines } from "../../formats/haproxy/recorded-lines.ts";
import { haproxiesIn } from "../../formats/settings.ts";
import { Refusal, undefinedIfRefused } from "../../formats/text/refusal.ts";

/** @throws Refusal if a master's haproxy server lines cannot be restored, unless its Node is already restored */
export const planPoolsReturn: Planner = (world, change) => {
  const names = Object.keys(returningMasters(change));
  const changeAfterReturn = afterReturn(change);
  // Plan as if the returning masters' APIs were ready, because the earlier steps start them.
  const hosts = mapValues(
    filterKeys(world.hosts, (name) => names.includes(name)),
    (facts) => (isReachable(facts) ? { ...facts, readiness: { ...facts.readiness, ready: true } } : facts),
  );
  return Object.keys(haproxiesIn(change.settings)).flatMap((balancer): Step[] => {
    if (!isApiBalancer(balancer, world, change)) return [];
    const listedNames = names.filter((name) => !wasUnlisted(name, change, poolsList, balancer));
    const haproxyLines = formerServerLines(balancer, listedNames, world, change);
    const { step, missingHosts } = planBalancerReturn(
      { ...world, hosts },
      changeAfterReturn,
      balancer,
      haproxyLines,
      listedNames,
    );
    for (const [name, reason] of Object.entries(missingHosts))
      if (!isNodeRestored(name, world, change))
        throw new Refusal(
          "server-line-missing",
          {
            summary: `Cannot restore the server lines of ${name} on the load balancer ${balancer}.`,
            details: `Cause: ${reason}`,
            fix: [
              "To let this program restore the server lines, fix the cause and run the same command again.",
              `Alternatively, add the server lines of ${name} to the haproxy configuration on ${balancer} manually. Give each line the \`check\` option, so that haproxy waits until the API server runs. Then run the same command again.`,
            ],
          },
          { about: `${name} ${balancer}` },
        );
    const reenableStep = (name: string): Step => putBackStep(name, balancer, change);
    // An earlier step disables the server lines of a freshly installed master. They are enabled again first, because
    // the edit was planned against the original text of haproxy.cfg.
    const newlyDisabledHosts = names.filter((name) => balancersToDisableIn(name, world, change).includes(balancer));
    // A killed run may have left a master's server lines disabled in haproxy.cfg.
    const stillDisabledHosts = names.filter(
      (name) => !newlyDisabledHosts.includes(name) && isOutOfPool(world, changeAfterReturn, balancer, name),
    );
    return [...newlyDisabledHosts.map(reenableStep), ...(step ? [step] : []), ...stillDisabledHosts.map(reenableStep)];
  });
};

/** Finds the returning masters' old haproxy server lines, in the newest file version that lists the most of them. */
function formerServerLines(balancer: string, names: readonly string[], world: World, change: Change): RecordedLines {
  const facts = requireBalancerFacts(world, change, balancer);
  const identities = names.map((name) => identityAtBalancer(facts, name, change));
  const formerConfig = facts.config.withTexts(({ path, text }) => {
    const countMasters = (copy: string): number => {
      const config = facts.config.withTexts((file) => (file.path === path ? copy : file.text));
      const isListed = (host: HostIdentity): boolean =>
        hostServerEntries(config, host).some(({ file }) => file === path);
      return undefinedIfRefused(() => identities.filter(isListed).length) ?? 0;
    };
    if (countMasters(text) === identities.length) return text;
    const texts = [text, ...savedCopiesOf(balancer, path, world)];
    const counts = texts.map(countMasters);
    return texts[counts.indexOf(Math.max(...counts))] ?? text;
  });
  return recordServerLines(formerConfig, identities);
}
