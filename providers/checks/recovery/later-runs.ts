/** What `up` and `doctor` refuse during and after a `recover`, and what they accept because of it. */
import { isEmptyMachine } from "../../cluster/master/facts.ts";
import { masterPaths } from "../../cluster/paths.ts";
import { fieldByHost, withField, type Ledger } from "../../engine/ledger/ledger.ts";
import { stayingEtcd } from "../../engine/model/members.ts";
import {
  contestedHosts,
  isCutOff,
  lastRecovery,
  revivedHosts,
  rivalRecoveryOn,
  unfinishedRecovery,
} from "../../engine/model/recovered-cluster.ts";
import type { Change, World } from "../../engine/model/world.ts";
import { mapValues } from "../../formats/collections.ts";
import { hasAnswered, ifReachable, isReachable } from "../../formats/facts.ts";
import { recoverCommandLine } from "../../formats/recovery-record.ts";
import type { Settings } from "../../formats/settings.ts";
import { verbatim, type Explanation } from "../../formats/text/explained-error.ts";
import { cliCommand, manualPathInProject } from "../../formats/text/own-command.ts";
import { Refusal } from "../../formats/text/refusal.ts";

export const refuseRevivedHosts = (world: Pick<World, "hosts">): Refusal[] =>
  revivedHosts(world).map((name) => {
    const [rival, last] = [rivalRecoveryOn(name, world), lastRecovery(world)];
    const refuse = (explanation: Explanation, remedy: "power-off" | { do: "manual" }): Refusal =>
      new Refusal("gone-host-revived", explanation, { about: name, remedies: [remedy] });
    if (contestedHosts(world).includes(name))
      return refuse(
        {
          summary: `${name} is running again, and the recovery without it is not finished.`,
          details: "There are now two clusters, and each may have writes that the other lacks.",
          fix: `Wipe neither. Run \`${cliCommand("recover")}\` without options, which shows both, and how to keep each.`,
        },
        { do: "manual" },
      );
    if (rival && last)
      return refuse(
        {
          summary: `${name} is running again, and was recovered separately.`,
          details: `It records the recovery ${rival.id}, and ${last.members[0] ?? ""} records ${last.id}. Nothing shows which cluster is current.`,
          fix: "Wipe neither until you have chosen one. Then power off the hosts of the other.",
        },
        { do: "manual" },
      );
    return refuse(
      {
        summary: `${name} is running again, although etcd was recovered without it.`,
        details:
          "Its certificates are still valid. Its API server may serve the old data, and its controllers may act on that data.",
        fix: [
          `Power ${name} off now, and reinstall it before it starts again.`,
          `To keep the installation instead, move its manifests from ${masterPaths.pods} to ${masterPaths.disabled}, disable any etcd service, and reboot it. Then retire it. A later restore gives it a new member.`,
        ],
      },
      "power-off",
    );
  });

/** A host that was cut off, and that accepts a login but cannot be queried, may run with its old data. */
export const describeUncheckedHosts = (world: Pick<World, "hosts">): string[] =>
  Object.entries(world.hosts).flatMap(([name, facts]) =>
    !isReachable(facts) && hasAnswered(facts) && isCutOff(name, world)
      ? `${name} answers again, although etcd was recovered without it. Power it off, unless it was reinstalled. It could not be checked: ${facts.unreachable}`
      : [],
  );

/** Nothing else is checked while one of these holds, because the hosts may describe different clusters. */
export function refuseAfterRecovery(world: Pick<World, "hosts">): Refusal[] {
  const record = unfinishedRecovery(world);
  if (record === undefined || contestedHosts(world).length > 0) return refuseRevivedHosts(world);
  const callingOff = `It can still be called off. To keep the current data, run \`${cliCommand("recover")}\` without options, and follow its advice for that.`;
  const unfinished = new Refusal("recovery-unfinished", {
    summary: `The recovery ${record.id} is not finished.`,
    fix: [
      "Continue it with this command:",
      verbatim(recoverCommandLine(record.request)),
      record.isRestored ? "" : callingOff,
    ],
  });
  return [...refuseRevivedHosts(world), unfinished];
}

/** `up` replaces a master only beside a working one. */
export function refuseLostControlPlane({ hosts }: Pick<World, "hosts">, { masters }: Settings): Refusal[] {
  if (!Object.keys(masters).every((name) => isEmptyMachine(ifReachable(hosts[name])))) return [];
  return [
    new Refusal("machine-empty", {
      summary: "Every master is an empty machine.",
      fix: `If their addresses are correct, rebuild them with \`${cliCommand("recover")}\`. See ${manualPathInProject("docs/outage.md#every-master-is-lost")}.`,
    }),
  ];
}

/** Replaces the stored ids of the members that the last recovery created, and that still exist. */
export function withRecoveredMembers(ledger: Ledger, world: World, change: Change): Ledger {
  const { memberIds } = lastRecovery(world) ?? {};
  if (memberIds === undefined) return ledger;
  const members = stayingEtcd(world, change)?.etcd.members ?? [];
  const identities = mapValues(fieldByHost(ledger, "identity"), (identity, name) => {
    const member = members.find(({ id }) => id === memberIds[name]);
    return member === undefined ? identity : { ...identity, member: member.id };
  });
  return withField(ledger, "identity", identities);
}
