/** Builds the document that the `report` command shows. Its fields are the output of `report --json`. */
import type { RetiredRole } from "../../cluster/credentials/table.ts";
import type { Settings } from "../../formats/settings.ts";
import { type FollowUpAction, groupActions, newAction } from "./action.ts";
import type { FollowUpFacts, FormerHostState } from "./facts.ts";
import { actionsOnHost, untrackedHostAction, upCommand } from "./host-actions.ts";
import { poolActions, referenceActions } from "./reference-actions.ts";

export interface ReportedHost {
  readonly name: string;
  readonly address: string;
  readonly retiredAs: RetiredRole;
  readonly state: FormerHostState["is"];
  /** Why the host was not checked. */
  readonly reason?: string;
}

export interface FollowUpReport {
  readonly format: 1;
  /** When the report was created, in ISO 8601 format. */
  readonly made: string;
  /** True if the only remaining action is to wipe disks. */
  readonly done: boolean;
  readonly hosts: readonly ReportedHost[];
  readonly actions: readonly FollowUpAction[];
  /** Retired hosts that are not checked, because their address is no longer stored or another host has replaced them. */
  readonly forgotten?: readonly string[];
}

export function followUpReport(
  facts: FollowUpFacts,
  settings: Pick<Settings, "etcHosts" | "acknowledge">,
  now: Date,
): FollowUpReport {
  const { hosts, searches, mastersToRestart, untracked = [] } = facts;
  const createdAt = now.toISOString();
  const timestamp = createdAt.slice(0, 19).replaceAll(/\D/g, "");
  const restartAction = newAction(
    "restart-apis",
    "Restart the API servers, which still use the old list of etcd members",
    {
      details: [
        `Set \`openshift-masters:restart: now\` and run the following command. It restarts the API server on ${mastersToRestart.join(", ")}, one master at a time.`,
      ],
      commands: [upCommand()],
    },
  );
  const actions = groupActions([
    ...(mastersToRestart.length === 0 ? [] : [restartAction]),
    ...hosts.flatMap(actionsOnHost),
    ...poolActions(hosts, settings.acknowledge),
    ...untracked.map(untrackedHostAction),
    ...searches.flatMap((search) => referenceActions(search, { hosts, settings, timestamp })),
  ]);
  return {
    format: 1,
    made: createdAt,
    done: actions.every(({ kind }) => kind === "wipe-disk"),
    hosts: hosts.map(({ name, removal, retiredRole, state }) => ({
      name,
      address: removal.address,
      retiredAs: retiredRole,
      state: state.is,
      ...("why" in state && { reason: state.why }),
    })),
    actions,
  };
}
