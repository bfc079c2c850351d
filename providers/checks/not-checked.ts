/** Names the facts that could not be read, and that the change can do without. Any other unknown fact refuses it. */
import type { PreflightCheck } from "../engine/model/check-result.ts";
import type { Finding } from "../engine/model/health/findings.ts";
import type { World } from "../engine/model/world.ts";
import { groupBy, mapValues } from "../formats/collections.ts";
import { type PartlyKnown, ifReachable } from "../formats/facts.ts";
import { escapeAsOneLine, truncatedList } from "../formats/text/quote.ts";

/** @param host empty for a query of the API */
export const uncheckedFinding = (host: string, summary: string): Finding => ({
  code: "not-checked",
  host,
  part: host === "" ? "query" : "reading",
  explanation: { summary },
});

export const isFailedCheck = ({ code, part }: Finding): boolean =>
  code === "not-checked" && (part === "query" || part === "reading");

const describeGap = (hosts: readonly string[], what: string): string =>
  `Not checked for ${truncatedList([...new Set(hosts)], 3)}: ${escapeAsOneLine(what)}.`;

export function findUnknownFacts({
  hosts,
  balancers,
  profiles,
  undeclared,
  inventory,
  fitness = {},
}: World): Finding[] {
  const savedCopies = mapValues(undeclared?.kept ?? {}, (copies) =>
    "unknown" in copies ? { notChecked: [`the saved copies of its configuration (${copies.unknown})`] } : undefined,
  );
  const hostChecks = mapValues(fitness, ({ facts }) => facts);
  return [hosts, balancers, profiles, hostChecks, savedCopies, { "the inventory": inventory }]
    .flatMap((group = {}) => Object.entries<PartlyKnown | object>(group))
    .flatMap(([name, facts]) =>
      ((facts as PartlyKnown).notChecked ?? []).map((what) => ({
        ...uncheckedFinding(name, describeGap([name], what)),
        variant: what,
      })),
    );
}

/** Returns a line for each failed check. A fact that several hosts lack is named once. */
export const describeFailedChecks = (findings: readonly Finding[]): string[] =>
  [...groupBy(findings.filter(isFailedCheck), (each) => each.variant ?? each).values()].map((group) => {
    const [{ variant, explanation }] = group;
    const hosts = group.map(({ host }) => host);
    return variant === undefined ? explanation.summary : describeGap(hosts, variant);
  });

export const checkUnknownFacts: PreflightCheck = (world, change, _before, _plans, findings) => {
  const gitError = change.settings.inventory.commit ? ifReachable(world.inventory)?.gitError : undefined;
  const commit = "Commit any edit of the inventory manually, because its git status was not checked.";
  return {
    notes: describeFailedChecks(findings),
    left: gitError === undefined ? [] : [`${commit} Cause: ${escapeAsOneLine(gitError)}`],
  };
};
