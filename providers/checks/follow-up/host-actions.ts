/** Lists the follow-up actions to perform on a retired host itself. */
import { shredCommands, wipeCommands } from "../../cluster/credentials/destroy-script.ts";
import type { CredentialFacts, FoundCredential } from "../../cluster/credentials/facts.ts";
import { groupBy } from "../../formats/collections.ts";
import { cliCommand } from "../../formats/text/own-command.ts";
import { truncatedList } from "../../formats/text/quote.ts";
import { type FollowUpAction, newAction } from "./action.ts";
import type { FormerHost } from "./facts.ts";

export function actionsOnHost(host: FormerHost): FollowUpAction[] {
  const { name, state, dataDescriptions } = host;
  const retired = [name];
  if (state.is === "reused") return [];
  if (state.is === "unfinished") return [finishRetirementAction(name)];
  if (state.is === "rejoined") {
    const details = [
      `${name} is a Node or an etcd member again. Declare it, or see docs/how-to/finish-a-retirement.md.`,
    ];
    return [newAction("finish-retirement", "Check why a retired host is in the cluster", { retired, details })];
  }
  const details = dataDescriptions.map((relation) => `${name} ${relation}`);
  return [
    ...(state.is === "unchecked" ? [recheckAction(name, state.why)] : []),
    ...(dataDescriptions.length === 0
      ? []
      : [newAction("move-data", "Move the data to another host", { retired, details })]),
    ...(state.is === "checked" ? credentialActions(name, state.credentials, state.keepReason) : []),
    ...(state.is === "unchecked" ? [] : wipeActions(host)),
  ];
}

export const upCommand = cliCommand("pulumi", "up");

export const finishRetirementAction = (name: string, details: readonly string[] = []): FollowUpAction =>
  newAction("finish-retirement", "Finish the retirement", { retired: [name], details, commands: [upCommand] });

const recheckAction = (name: string, reason: string): FollowUpAction =>
  newAction("check-again", "Check the retired host again", {
    retired: [name],
    details: [
      `The credentials on ${name} could not be checked: ${reason}`,
      "If a host is off for good, wipe its disk and add `host-gone:<name>` to openshift-masters:acknowledge.",
    ],
  });

const pathOf = ({ path, files }: FoundCredential): string => (files === undefined ? path : `${path} (${files} files)`);

function credentialActions(name: string, { found, whole }: CredentialFacts, keepReason?: string): FollowUpAction[] {
  const filesToDestroy = found.filter(({ handling }) => handling === "destroy");
  const filesToReview = found.filter(({ handling }) => handling === "review");
  const scope = { retired: [name], on: [name] };
  const summariesByKind = [...groupBy(filesToDestroy, ({ of }) => of.what)].map(
    ([what, group]) => `${what}: ${truncatedList(group.map(pathOf), 2)}`,
  );
  const destroyAction =
    keepReason === undefined
      ? newAction("destroy-credentials", "Destroy the credentials that still open the cluster", {
          ...scope,
          details: [
            ...summariesByKind,
            "If somebody may have copied them, rotate them too: docs/how-to/rotate-credentials.md",
          ],
          commands: shredCommands(filesToDestroy),
        })
      : newAction("destroy-credentials", "Take the host out of service before its credentials are destroyed", {
          ...scope,
          details: [`${name}: ${keepReason}. See docs/how-to/finish-a-retirement.md.`],
        });
  const reviewAction = newAction(
    "review-credentials",
    "Decide whether these files are still needed, and destroy them if not",
    {
      ...scope,
      details: filesToReview.map(
        (credential) => `${name}: ${pathOf(credential)}: ${credential.reason ?? credential.of.what}`,
      ),
    },
  );
  return [
    ...(whole ? [] : [recheckAction(name, "the search was cut short")]),
    ...(filesToDestroy.length === 0 ? [] : [destroyAction]),
    ...(filesToReview.length === 0 ? [] : [reviewAction]),
  ];
}

function wipeActions({ name, retiredRole, removal, state, keepsRole, dataDescriptions }: FormerHost): FollowUpAction[] {
  const scope = { retired: [name], on: [name] };
  const filesToWipe =
    state.is === "checked" ? state.credentials.found.filter(({ handling }) => handling === "wipe") : [];
  if (keepsRole) {
    const commands = wipeCommands(filesToWipe);
    const title = "Destroy the backups and etcd's data when you no longer need them";
    const details = [`${name} still has another role, so do not wipe its disk.`];
    return filesToWipe.length === 0 ? [] : [newAction("wipe-disk", title, { ...scope, details, commands })];
  }
  const pastDependents = (removal.dependents ?? []).filter(
    (line) => !dataDescriptions.some((relation) => line.endsWith(relation)),
  );
  const rotateAdvice = `If the disk of ${name} may be in other hands, rotate its credentials: docs/how-to/rotate-credentials.md`;
  const details = [
    ...(filesToWipe.length === 0
      ? []
      : [`This also destroys the backups and etcd's data on ${name}, which hold every Secret.`]),
    ...pastDependents.map((line) => `Check first; at its retirement: ${line}`),
    ...(state.is === "off" && retiredRole === "master"
      ? ["Before you start a retired master, read docs/how-to/finish-a-retirement.md."]
      : []),
    ...(state.is === "checked" ? [] : [rotateAdvice]),
  ];
  return [
    state.is === "replaced"
      ? newAction("wipe-disk", "Make sure that the old disk was wiped; another machine has the address now", {
          retired: [name],
          details,
        })
      : newAction("wipe-disk", "Wipe the disk, once you are sure that the host will not return", { ...scope, details }),
  ];
}
