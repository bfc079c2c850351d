/** Names the facts that could not be read, and that the change can do without. Any other unknown fact refuses it. */
import type { PreflightCheck } from "../engine/model/check-result.ts";
import { groupBy, mapValues } from "../formats/collections.ts";
import { type PartlyKnown, ifReachable } from "../formats/facts.ts";
import { escapeAsOneLine, truncatedList } from "../formats/text/quote.ts";

export const checkUnknownFacts: PreflightCheck = (
  { hosts, balancers, profiles, undeclared, inventory, fitness = {} },
  { settings },
) => {
  const gitError = settings.inventory.commit ? ifReachable(inventory)?.gitError : undefined;
  const savedCopies = mapValues(undeclared?.kept ?? {}, (copies) =>
    "unknown" in copies ? { notChecked: [`the saved copies of its configuration (${copies.unknown})`] } : undefined,
  );
  const gaps = [
    hosts,
    balancers,
    profiles,
    mapValues(fitness, ({ facts }) => facts),
    savedCopies,
    { "the inventory": inventory },
  ]
    .flatMap((group = {}) => Object.entries<object>(group))
    .flatMap(([name, facts]) => ((facts as PartlyKnown).notChecked ?? []).map((what) => ({ name, what })));
  return {
    notes: [...groupBy(gaps, ({ what }) => what)].map(
      ([what, group]) =>
        `Not checked for ${truncatedList(
          group.map(({ name }) => name),
          3,
        )}: ${escapeAsOneLine(what)}.`,
    ),
    left:
      gitError === undefined
        ? []
        : [
            `Commit any edit of the inventory manually, because its git status was not checked. Cause: ${escapeAsOneLine(gitError)}`,
          ],
  };
};
