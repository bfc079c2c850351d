/** Lists the follow-up actions to perform on a retired host itself. */
import { shredCommands, wipeCommands } from "../../cluster/credentials/destroy-script.ts";
import type { CredentialFacts, FoundCredential } from "../../cluster/credentials/facts.ts";
import { groupBy } from "../../formats/collections.ts";
import { cliCommand } from "../../formats/text/own-command.ts";
import { truncatedList } from "../../formats/text/quote.ts";
import { type FollowUpAction, newAction } from "./action.ts";
import type { FormerHost } from "./facts.ts";

export function actionsOnHost(host: FormerHost): FollowUpAction[] {
  const { name, state, data } = host;
  const retired = [name];
  if (state.is === "reused") return [];
  if (state.is === "unfinished") return [finishRetirementAction(name)];
  if (state.is === "rejoined") {
    const details = [`${name} is a Node or an etcd member again. Declare it, or see docs/retired-host.md.`];
    return [newAction("finish-retirement", "Check why a retired host is in the cluster", { retired, details })];
  }
  const details = data.map((relation) => `${name} ${relation}`);
  return [
    ...(state.is === "unchecked" ? [recheckAction(name, state.why)] : []),
    ...(data.length === 0 ? [] : [newAction("move-data", "Move the data to another host", { retired, details })]),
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
  const toDestroy = found.filter(({ handling }) => handling === "destroy");
  const toReview = found.filter(({ handling }) => handling === "review");
  const scope = { retired: [name], on: [name] };
  const kindSummaries = [...groupBy(toDestroy, ({ of }) => of.what)].map(
    ([what, group]) => `${what}: ${truncatedList(group.map(pathOf), 2)}`,
  );
  const destroyAction =
    keepReason === undefined
      ? newAction("destroy-credentials", "Destroy the credentials that still open the cluster", {
          ...scope,
          details: [...kindSummaries, "If somebody may have copied them, rotate them too: docs/rotate.md"],
          commands: shredCommands(toDestroy),
        })
      : newAction("destroy-credentials", "Take the host out of service before its credentials are destroyed", {
          ...scope,
          details: [`${name}: ${keepReason}. See docs/retired-host.md.`],
        });
  const reviewAction = newAction(
    "review-credentials",
    "Decide whether these files are still needed, and destroy them if not",
    {
      ...scope,
      details: toReview.map(
        (credential) => `${name}: ${pathOf(credential)}: ${credential.reason ?? credential.of.what}`,
      ),
    },
  );
  return [
    ...(whole ? [] : [recheckAction(name, "the search was cut short")]),
    ...(toDestroy.length === 0 ? [] : [destroyAction]),
    ...(toReview.length === 0 ? [] : [reviewAction]),
  ];
}

function wipeActions({ name, as, removal, state, keepsRole, data }: FormerHost): FollowUpAction[] {
  const scope = { retired: [name], on: [name] };
  const toWipe = state.is === "checked" ? state.credentials.found.filter(({ handling }) => handling === "wipe") : [];
  if (keepsRole) {
    const commands = wipeCommands(toWipe);
    const title = "Destroy the backups and etcd's data when you no longer need them";
    const details = [`${name} still has another role, so do not wipe its disk.`];
    return toWipe.length === 0 ? [] : [newAction("wipe-disk", title, { ...scope, details, commands })];
  }
  const pastDependents = (removal.dependents ?? []).filter((line) => !data.some((relation) => line.endsWith(relation)));
  const rotateAdvice = `If the disk of ${name} may be in other hands, rotate its credentials: docs/rotate.md`;
  const details = [
    ...(toWipe.length === 0
      ? []
      : [`This also destroys the backups and etcd's data on ${name}, which hold every Secret.`]),
    ...pastDependents.map((line) => `Check first; at its retirement: ${line}`),
    ...(state.is === "off" && as === "master" ? ["Before you start a retired master, read docs/retired-host.md."] : []),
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
