/** Plans the cluster's final verification, the report on each leaving host, and the destruction of its credentials. */
import { retiredAs } from "../../checks/destroying-credentials.ts";
import { leftoverFindings } from "../../checks/leftovers/findings.ts";
import { unsearchedPlaces } from "../../checks/leftovers/format.ts";
import { plannedShredCommands } from "../../cluster/credentials/destroy-script.ts";
import { type RetiredRole, destroyableCredentials } from "../../cluster/credentials/table.ts";
import type { Leftover } from "../../cluster/leftovers/finding.ts";
import { leavingAs, stayingMasters } from "../../engine/model/change-hosts.ts";
import { hasNoOperations } from "../../engine/model/planner.ts";
import type { ResourcePlans } from "../../engine/model/resource-plans.ts";
import { keepsAnotherRole } from "../../engine/model/search-patterns.ts";
import type { Step } from "../../engine/model/step.ts";
import type { Change, World } from "../../engine/model/world.ts";
import { ifReachable, isReachable } from "../../formats/facts.ts";

declare module "../../engine/model/step.ts" {
  interface Steps {
    report: {
      /** The places that still refer to the retired host. */
      readonly findings: readonly Leftover[];
      readonly notSwept: readonly string[];
      /** If the host is unreachable, the reason why. The host is then not inspected. */
      readonly gone: string | undefined;
      /** True if the previous step destroys the host's credentials. */
      readonly destroyed?: true;
      /** The role in which the host was retired. Undefined means as a master. */
      readonly as?: RetiredRole;
    };
    /** Destroys a retired host's credential files. They are only searched for when the step runs. */
    "destroy-credentials": object;
    "prove-cluster": {
      /** The time of the latest API start, in seconds since the epoch by that master's clock, or 0 if unknown. */
      readonly since: number;
    };
  }
}

/** Plans the report on each leaving host. Credentials are destroyed first, so the report lists those that remain. */
export const planReport = (world: World, change: Change, plans: ResourcePlans): Step[] => {
  const allFindings = leftoverFindings(world, change, plans);
  return Object.keys(leavingAs(change, "master", "etcd", "node")).flatMap((host, index): Step[] => {
    const facts = world.hosts[host];
    const unreachableReason = isReachable(facts)
      ? undefined
      : (facts?.unreachable ??
        "this run did not try to connect to the host. Check the host manually, and report this as a bug.");
    const retiredRole = retiredAs(host, change);
    // Nodes are not backed up, so their credentials are never destroyed.
    const canShred = retiredRole !== "node" && !keepsAnotherRole(host, world, change);
    const needsShred = change.settings.credentials === "destroy" && unreachableReason === undefined && canShred;
    const topicText = needsShred ? "the credentials that are left on the host" : "the credentials on the host";
    return [
      ...(needsShred ? [destroyStep(host, change)] : []),
      {
        do: "report",
        host,
        findings: allFindings.filter(({ leaving }) => leaving === host),
        notSwept: unsearchedPlaces(world),
        gone: unreachableReason,
        ...(needsShred ? { destroyed: true, line: "report" } : index === 0 && { beside: true }),
        ...(retiredRole !== "master" && { as: retiredRole }),
        title:
          retiredRole === "staying master"
            ? "report what still refers to this host's etcd member (read-only)"
            : `list the remaining references to this host, and ${unreachableReason === undefined ? topicText : "the credentials that are probably still on this unreachable host"} (read-only)`,
      },
    ];
  });
};

function destroyStep(host: string, change: Change): Step {
  const { directory, archive } = change.settings.backup;
  return {
    do: "destroy-credentials",
    line: "credentials",
    host,
    title: `destroy the credential files on this host, but only those that have a verified backup in ${archive}/${host}/ on the local machine`,
    commands: plannedShredCommands(
      destroyableCredentials(host, directory, retiredAs(host, change), change.hosts[host]?.credentialPaths),
    ),
    notes: [
      `The step keeps the host's backups (${directory}/${host}), etcd data, SSH keys and all files on network mounts.`,
      "The step first verifies that the host is the retired machine. Then it searches for the files.",
    ],
  };
}

export const maxVerifySeconds = 120;

/** Plans the read-only verification of the cluster, if a host leaves or joins in this run. */
export function planVerification(world: World, change: Change): Step[] {
  const [host] = stayingMasters(change);
  if (hasNoOperations(change) || host === undefined) return [];
  const masters = stayingMasters(change).flatMap((name) => ifReachable(world.hosts[name]) ?? []);
  const starts = masters.map(({ listeners, apiPort }) => listeners.find(({ port }) => port === apiPort)?.since ?? 0);
  const title = `wait up to ${maxVerifySeconds} s until every Node is Ready, the controllers have a leader and evicted pods run again (read-only)`;
  return [{ do: "prove-cluster", host, since: Math.max(0, ...starts), title }];
}
