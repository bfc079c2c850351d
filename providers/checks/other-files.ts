/** Checks that all planned file edits are possible, and reports the nodes and file contents that will not be edited. */
import { planFlannel } from "../actions/plan-flannel.ts";
import { etcdConfReader } from "../cluster/master/facts.ts";
import { masterPaths } from "../cluster/paths.ts";
import { allWithRole, stayingAs } from "../engine/model/change-hosts.ts";
import { type PreflightCheck, capitalizeReason, catchRefusals } from "../engine/model/check-result.ts";
import { identityOf } from "../engine/model/identity.ts";
import { establishedMasters, incomingMembers } from "../engine/model/joining.ts";
import { clusterPlanners } from "../engine/model/resource-plans.ts";
import { observedNodes } from "../engine/model/world.ts";
import { pluralize } from "../engine/pages/layout.ts";
import { formatHosts } from "../engine/pages/outline.ts";
import { canonicalAddress } from "../formats/addresses.ts";
import { groupBy } from "../formats/collections.ts";
import { describeUnreachable, ifReachable, isReachable } from "../formats/facts.ts";
import { parseFlannelEndpoints } from "../formats/flanneld.ts";
import { findUnmarkedComments } from "../formats/shell-assignments.ts";
import { escapeControls, truncatedList } from "../formats/text/quote.ts";
import { undefinedIfRefused } from "../formats/text/refusal.ts";
import { urlsToAdd } from "./etcd/client-lists.ts";
import { withLoneServersAccepted } from "./load-balancers.ts";

export const checkUnreachableNodes: PreflightCheck = (world) => ({
  notes: Object.entries(world.nodes).flatMap(([name, facts]) =>
    isReachable(facts)
      ? []
      : [
          `This run does not update the etcd endpoints in the flannel configuration of ${name}. The next run tries again. The node ${describeUnreachable(facts)}. Cause: ${capitalizeReason(facts.unreachable)}`,
        ],
  ),
});

/** The flannel configuration is only edited on declared hosts, so undeclared Nodes are reported. */
export const checkUndeclaredNodes: PreflightCheck = (world, change) => {
  const steps = undefinedIfRefused(() => planFlannel(world, change)) ?? [];
  const removedHosts = [...new Set(steps.flatMap(({ takesOut = [] }) => takesOut))];
  const [peer = ""] = Object.keys(establishedMasters(change));
  const peerText = ifReachable(world.hosts[peer])?.files.flanneld?.text ?? "";
  const endpoints = undefinedIfRefused(() => parseFlannelEndpoints(peerText)) ?? [];
  const urls = urlsToAdd(endpoints, incomingMembers(change), world, change).join(", ");
  const effects = [
    ...(removedHosts.length > 0 ? [`keep ${formatHosts(removedHosts, change)}`] : []),
    ...(urls === "" ? [] : [`not get ${urls}`]),
  ];
  if (effects.length === 0) return {};
  const declared = Object.keys(allWithRole(change, "node")).map((name) => identityOf(name, change));
  const knownAliases = new Set(declared.flatMap(({ name, addresses }) => [name, ...addresses]).map(canonicalAddress));
  const undeclaredNodes = observedNodes(world)
    .filter(
      ({ name, address = "", addresses = [] }) =>
        ![name, address, ...addresses].some((alias) => knownAliases.has(canonicalAddress(alias))),
    )
    .map(({ name }) => escapeControls(name));
  if (undeclaredNodes.length === 0) return {};
  const nodes = `${pluralize(undeclaredNodes.length, "node")} (${truncatedList(undeclaredNodes, 3)})`;
  return {
    left: [
      `flannel on ${nodes} will ${effects.join(" and will ")} as an etcd endpoint. This run only edits the nodes in \`openshift-masters:nodes\`. Add each node to that list before you apply this change, or edit ${masterPaths.flanneld} on each node manually.`,
    ],
  };
};

/** Reports comment lines in etcd.conf that lack a `#`, since a shell runs them. Their text may be secret and is hidden. */
export const checkUnmarkedComments: PreflightCheck = ({ hosts }, change) => {
  const places = Object.keys(stayingAs(change, "etcd")).flatMap((host) => {
    const facts = ifReachable(hosts[host]);
    const notes =
      facts && etcdConfReader(facts) === "shell" ? findUnmarkedComments(facts.files.etcdConf?.text ?? "") : [];
    return [...groupBy(notes, (note) => note.isHarmless)].map(([isHarmless, group]) => {
      const lines = group.map(({ line }) => String(line));
      const effect = isHarmless
        ? "etcd still starts, but a shell tries to run such a line as a command at each start."
        : "etcd may fail the next time it starts.";
      const finding =
        lines.length === 1
          ? `Line ${lines.join()} of ${masterPaths.etcdConf} is neither a setting nor a comment.`
          : `Lines ${truncatedList(lines, 5)} of ${masterPaths.etcdConf} are neither settings nor comments.`;
      const text = `${finding} ${effect} Put # at the start of any line that is meant as a comment.`;
      return { host, text };
    });
  });
  return {
    notes: [...groupBy(places, ({ text }) => text)].map(
      ([text, group]) => `${group.map(({ host }) => host).join(", ")}: ${text}`,
    ),
  };
};

/** Tries every edit in memory on the hosts' current files, so that a failing edit is refused before anything changes. */
export const checkEdits: PreflightCheck = (world, change, _before, plans) => {
  const changeWithRisksAccepted = withLoneServersAccepted(world, change);
  // Other checks report unreachable hosts, quorum problems, and pools with a single server.
  return {
    refusals: clusterPlanners(change, plans)
      .flatMap((plan) => catchRefusals(() => plan(world, changeWithRisksAccepted)))
      .filter(({ code }) => code !== "removal-unsafe"),
  };
};
