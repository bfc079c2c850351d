/** Lists the follow-up actions to perform on a retired host itself. */
import { shredCommands, wipeCommands } from "../../cluster/credentials/destroy-script.ts";
import {
  type CredentialFacts,
  type FoundCredential,
  describeUnfinishedSearch,
} from "../../cluster/credentials/facts.ts";
import { disableKeepalivedCommand } from "../../cluster/host/keepalived.ts";
import { auditLogWarning } from "../../engine/pages/follow-up.ts";
import { groupBy } from "../../formats/collections.ts";
import type { Unreachable } from "../../formats/facts.ts";
import { cliCommand, manualPathInProject } from "../../formats/text/own-command.ts";
import { escapeAsOneLine, truncatedList } from "../../formats/text/quote.ts";
import { type FollowUpAction, newAction } from "./action.ts";
import type { FormerHost } from "./facts.ts";

export function actionsOnHost(host: FormerHost): FollowUpAction[] {
  const { name, state, dataDescriptions } = host;
  const retired = [name];
  if (state.is === "unfinished") return [finishRetirementAction(name)];
  if (state.is === "foreign") {
    const advice = `${name} may be in service in another cluster. See ${manualPathInProject("docs/finish-a-retirement.md#a-host-may-belong-to-another-cluster")}.`;
    return [newAction("check-again", "Do not wipe or clean the host", { retired, details: [advice] })];
  }
  if (state.is === "rejoined") {
    const details = [
      `${name} was retired, but it is ${state.as} again. To keep it, add it to the stack configuration. Otherwise, see ${manualPathInProject("docs/finish-a-retirement.md")}.`,
    ];
    return [
      newAction("finish-retirement", "Find out why a retired host is in the cluster again", { retired, details }),
    ];
  }
  const details = dataDescriptions.map((relation) => `${name} ${relation}.`);
  const logActions = auditLogActions(host);
  return [
    ...(state.is === "unchecked" ? [recheckAction(host, state.why)] : []),
    ...logActions,
    ...(dataDescriptions.length === 0
      ? []
      : [newAction("move-data", "Move the data to another host", { retired, details })]),
    ...keepalivedActions(host),
    ...(state.is === "checked" ? credentialActions(host, state.credentials, state.keepReason) : []),
    ...(state.is === "unchecked" || logActions.length > 0 ? [] : wipeActions(host)),
  ];
}

function auditLogActions({ name, auditLogs = [] }: FormerHost): FollowUpAction[] {
  if ("unreachable" in auditLogs) return [checkAgainAction(name, `${name} still has audit logs`, auditLogs)];
  if (auditLogs.length === 0) return [];
  const details = [
    `${name} has the API's audit logs, which are in no backup: ${truncatedList(auditLogs, 5)}.`,
    "Copy them to another machine, and verify the copy. Then delete them on the retired host, to finish this step.",
  ];
  return [newAction("move-data", "Move the audit logs to another machine", { retired: [name], on: [name], details })];
}

const checkAgainAction = (name: string, whether: string, { unreachable }: Unreachable): FollowUpAction =>
  newAction("check-again", "Check the retired host again", {
    retired: [name],
    details: [`Could not check whether ${whether}. Cause: ${escapeAsOneLine(unreachable)}`],
  });

function keepalivedActions({ name, floatingAddresses = [] }: FormerHost): FollowUpAction[] {
  if ("unreachable" in floatingAddresses)
    return [checkAgainAction(name, `keepalived runs on ${name}`, floatingAddresses)];
  if (floatingAddresses.length === 0) return [];
  const details = [
    `${name} holds or could take ${floatingAddresses.join(", ")}. First check that keepalived runs on a remaining host.`,
  ];
  const fields = { retired: [name], on: [name], details, commands: [disableKeepalivedCommand] };
  return [newAction("remove-references", "Disable keepalived on the retired host", fields)];
}

export const upCommand = (): string => cliCommand("pulumi", "up");

export const finishRetirementAction = (name: string, details: readonly string[] = []): FollowUpAction =>
  newAction("finish-retirement", "Finish the retirement", { retired: [name], details, commands: [upCommand()] });

const recheckAction = ({ name, auditLogPaths }: FormerHost, reason: string): FollowUpAction =>
  newAction("check-again", "Check the retired host again", {
    retired: [name],
    details: [
      `Could not check which credentials remain on ${name}. Cause: ${escapeAsOneLine(reason)}`,
      "If the host is still running, fix the cause and run this report again.",
      ...auditLogWarning(name, auditLogPaths),
      "If the host is permanently powered off, wipe its disk. Then add `host-gone:<host name>` to `openshift-masters:acknowledge`, using the full name of the host.",
    ],
  });

export const untrackedHostAction = (name: string): FollowUpAction =>
  newAction("check-again", "Check the retired host manually", {
    retired: [name],
    details: [
      "The host may still have credentials, and the Pulumi state no longer has its address.",
      "Destroy its credentials or wipe its disk. Then add `host-gone:<host name>` to `openshift-masters:acknowledge`, using the full name of the host.",
    ],
  });

const pathOf = ({ path, files }: FoundCredential): string => (files === undefined ? path : `${path} (${files} files)`);

function credentialActions(host: FormerHost, facts: CredentialFacts, keepReason?: string): FollowUpAction[] {
  const { name } = host;
  const { found, whole } = facts;
  const filesToDestroy = found.filter(({ handling }) => handling === "destroy");
  const filesToReview = found.filter(({ handling }) => handling === "review");
  const scope = { retired: [name], on: [name] };
  const summariesByKind = [...groupBy(filesToDestroy, ({ of }) => of.what)].map(
    ([what, group]) => `${what}: ${truncatedList(group.map(pathOf), 2)}`,
  );
  const destroyAction =
    keepReason === undefined
      ? newAction("destroy-credentials", "Destroy the credentials that still give access to the cluster", {
          ...scope,
          details: [
            ...summariesByKind,
            `If somebody may have copied these credentials, also rotate them. See ${manualPathInProject("docs/rotate-credentials.md")}.`,
          ],
          commands: shredCommands(filesToDestroy),
        })
      : newAction("destroy-credentials", "Do not destroy the credentials on the retired host yet", {
          ...scope,
          details: [
            `It is not safe to destroy the credentials on ${name}. Cause: ${escapeAsOneLine(keepReason)}`,
            `Fix the cause and run this report again. See ${manualPathInProject("docs/finish-a-retirement.md")}.`,
          ],
        });
  const reviewAction = newAction(
    "review-credentials",
    "Decide whether these files are still needed, and destroy them if not",
    {
      ...scope,
      details: filesToReview.map((credential) => {
        const { of, reason } = credential;
        const reasonText = reason === undefined ? "" : ` It is not destroyed automatically, because ${reason}.`;
        return `${pathOf(credential)} on ${name}: ${of.what}.${reasonText}`;
      }),
    },
  );
  return [
    ...(whole ? [] : [recheckAction(host, describeUnfinishedSearch(facts))]),
    ...(filesToDestroy.length === 0 ? [] : [destroyAction]),
    ...(filesToReview.length === 0 ? [] : [reviewAction]),
  ];
}

function wipeActions(host: FormerHost): FollowUpAction[] {
  const { name, retiredRole, removal, state, keepsRole, dataDescriptions } = host;
  const scope = { retired: [name], on: [name] };
  const filesToWipe =
    state.is === "checked" ? state.credentials.found.filter(({ handling }) => handling === "wipe") : [];
  if (keepsRole) {
    const commands = wipeCommands(filesToWipe);
    const title = "Destroy the backups and the etcd data when you no longer need them";
    const details = [
      `Do not wipe the whole disk of ${name}. The host still has another role in the cluster, for example as a load balancer.`,
      "Run the commands below instead. They destroy only the backups and the old etcd data.",
    ];
    return filesToWipe.length === 0 ? [] : [newAction("wipe-disk", title, { ...scope, details, commands })];
  }
  const pastDependents = (removal.dependents ?? []).filter(
    (line) => !dataDescriptions.some((relation) => line.endsWith(relation)),
  );
  const rotateAdvice = `If somebody else may have access to the disk of ${name}, rotate the credentials that were on it. See ${manualPathInProject("docs/rotate-credentials.md")}.`;
  const details = [
    ...(host.auditLogs === undefined ? auditLogWarning(name, host.auditLogPaths) : []),
    ...(filesToWipe.length === 0
      ? []
      : [
          `Wiping the disk also destroys the backups and the etcd data on ${name}, which contain every Secret of the cluster.`,
          `If the host has several disks, wipe each one that holds any of these: ${escapeAsOneLine(filesToWipe.map(({ path }) => path).join(", "))}.`,
        ]),
    ...pastDependents.map(
      (line) => `Before you wipe the disk, check whether this finding from the retirement still applies: ${line}`,
    ),
    ...(state.is === "off" && retiredRole === "master"
      ? [
          `${name} is unreachable, and probably powered off. Disconnect the host from the cluster's network before you power it on. If the host was already unreachable when it was retired, its control plane starts again at boot. See ${manualPathInProject("docs/finish-a-retirement.md")}.`,
        ]
      : []),
    ...(state.is === "checked" ? [] : [rotateAdvice]),
  ];
  const isOtherMachine = state.is === "replaced" || state.is === "reused";
  const title = isOtherMachine
    ? "Verify that the retired host's disk was wiped (a different machine now has its address)"
    : "Wipe the disk when you are sure that you will not restore the host";
  return [newAction("wipe-disk", title, { retired: [name], on: isOtherMachine ? [] : [name], details })];
}
