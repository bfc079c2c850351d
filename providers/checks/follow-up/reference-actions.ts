/** Lists the follow-up actions for files and cluster objects that still refer to retired hosts. */
import type { Leftover } from "../../cluster/leftovers/finding.ts";
import { forgottenBalancerRisk } from "../../engine/ledger/shared-balancers.ts";
import { groupBy } from "../../formats/collections.ts";
import { type HostsEntry, hostsFilePath } from "../../formats/hosts-file.ts";
import type { Settings } from "../../formats/settings.ts";
import { escapeAsOneLine, sh, truncatedList } from "../../formats/text/quote.ts";
import { needsManualFix } from "../leftovers/findings.ts";
import { type FollowUpAction, newAction } from "./action.ts";
import type { FormerHost, ReferenceSearch } from "./facts.ts";
import { finishRetirementAction, upCommand } from "./host-actions.ts";

export interface ReferenceContext {
  readonly hosts: readonly FormerHost[];
  readonly settings: Pick<Settings, "etcHosts">;
  /** The timestamp in the name of the backup copy that the suggested command makes of /etc/hosts. */
  readonly timestamp: string;
}

export function referenceActions(search: ReferenceSearch, context: ReferenceContext): FollowUpAction[] {
  const hostsInUse = new Set(context.hosts.flatMap(({ name, keepsRole }) => (keepsRole ? [name] : [])));
  const findings = search.findings.filter(({ isHarmless }) => !isHarmless);
  const hostsFileFindings = findings.filter(({ what, leaving }) => what === hostsFilePath && !hostsInUse.has(leaving));
  const searchGaps = search.uncheckedPlaces.map((place) => `Could not search ${escapeAsOneLine(place)}`);
  return [
    ...(searchGaps.length === 0
      ? []
      : [
          newAction("check-again", "Search these places manually for references to the retired hosts", {
            details: [...searchGaps, "If the cause is temporary, you can run this report again instead."],
          }),
        ]),
    ...Object.keys(search.hostsFiles).flatMap((host) => deletionActions(host, search, context)),
    ...hostsFileFindings.flatMap((finding) => keptEntryActions(finding, search)),
    ...findings.filter(({ what }) => what !== hostsFilePath).map(adviceAction),
  ];
}

/** An undeclared load balancer cannot be read, so its step stays open for as long as its risk is acknowledged. */
export function poolActions(hosts: readonly FormerHost[], acknowledge: readonly string[]): FollowUpAction[] {
  const retired = hosts.flatMap(({ name, retiredRole, isReused }) =>
    retiredRole === "master" && !isReused ? name : [],
  );
  const prefix = forgottenBalancerRisk("");
  return acknowledge
    .filter((risk) => risk.startsWith(prefix) && retired.length > 0)
    .map((risk) =>
      newAction("remove-references", `Remove the retired master from the pools of ${risk.slice(prefix.length)}`, {
        retired,
        details: [`Then remove \`${risk}\` from \`openshift-masters:acknowledge\`, which closes this step.`],
      }),
    );
}

const formatLineNumbers = ({ lines }: Pick<Leftover, "lines">): string =>
  `${lines.length === 1 ? "line" : "lines"} ${truncatedList(lines.map(String), 5)}`;

function adviceAction(finding: Leftover): FollowUpAction {
  const { leaving, on, what, lines, outcome } = finding;
  if (!needsManualFix(outcome))
    return finishRetirementAction(leaving, [`The retirement has not yet updated ${what} on ${on}.`]);
  const scope = { retired: [leaving], on: on === "the cluster" ? [] : [on] };
  const place = lines.length === 0 ? what : `${what}, ${formatLineNumbers(finding)}`;
  return newAction("remove-references", `Check the reference to the retired host in ${place}`, {
    ...scope,
    details: [outcome.left],
  });
}

/** Returns a sed expression that deletes the entry by its content, which is safe even if line numbers have changed. */
const sedDeleteExpression = ({ address, names }: HostsEntry): string =>
  String.raw`/^\s*${[address, ...names].map((word) => word.replaceAll(/[.*+?^$(){}|[\]\\/]/g, "\\$&")).join(String.raw`\s+`)}\s*(#.*)?$/d`;

function deletionActions(host: string, search: ReferenceSearch, context: ReferenceContext): FollowUpAction[] {
  const { file, verdicts = [] } = search.hostsFiles[host] ?? {};
  const cleanedHosts = new Set(context.hosts.flatMap(({ name, removal }) => (removal.hostsCleaned ? [name] : [])));
  const deletableEntries = verdicts.filter(({ kept }) => kept === undefined);
  return [...groupBy(deletableEntries, ({ retiredHost: retired }) => cleanedHosts.has(retired))].map(
    ([wasCleaned, group]) => {
      const path = file?.path ?? hostsFilePath;
      const expressions = [...new Set(group.flatMap(({ entries }) => entries.map(sedDeleteExpression)))];
      const firstStep =
        context.settings.etcHosts === "clean" ? "run" : "set `openshift-masters:etcHosts: clean` and run";
      return newAction("remove-references", `Delete the retired host's entries from ${hostsFilePath}`, {
        retired: group.map(({ retiredHost: retired }) => retired),
        on: [host],
        details: wasCleaned
          ? []
          : [
              `Run the command below on each host that is listed above. Alternatively, ${firstStep} \`${upCommand()}\`.`,
            ],
        // sed keeps a copy of the file with this suffix. If the master returns, its entries are restored from that copy.
        commands: [
          sh`sed -r ${`-i.before-${context.timestamp}`} ${expressions.flatMap((script) => ["-e", script])} ${path}`,
        ],
      });
    },
  );
}

function keptEntryActions(finding: Leftover, { keepReasons: held, hostsFiles }: ReferenceSearch): FollowUpAction[] {
  const scope = { retired: [finding.leaving], on: [finding.on] };
  const keepReason = held[finding.leaving];
  if (keepReason !== undefined)
    return [
      newAction("remove-references", `Keep the retired host's entries in ${hostsFilePath} for now`, {
        ...scope,
        details: [
          `The entries for ${finding.leaving} must stay, because ${keepReason}.`,
          "Run this report again later to see whether the entries can be deleted.",
        ],
      }),
    ];
  const { entries = [], kept } =
    hostsFiles[finding.on]?.verdicts.find(({ retiredHost: retired }) => retired === finding.leaving) ?? {};
  const lines = finding.lines.filter((line) => !entries.some((entry) => entry.line === line));
  const sharedLineTitle = `Remove the retired host's name or address from ${hostsFilePath}, ${formatLineNumbers({ lines })}`;
  const details = [
    "Edit the line manually. This program does not delete a line that also has another name or another host's address.",
  ];
  return [
    ...(kept === undefined
      ? []
      : [newAction("remove-references", `${hostsFilePath} still has entries for the retired host. ${kept}`, scope)]),
    ...(lines.length === 0 ? [] : [newAction("remove-references", sharedLineTitle, { ...scope, details })]),
  ];
}
