/** Decides whether a host's machine may be deleted. Only positive proof of a finished retirement allows it. */
import { findStoredData } from "../../checks/dependents/data.ts";
import type { RetiredHostsObservation } from "../../checks/follow-up/facts.ts";
import { retirementsByHost, stateInCluster, storedMachineOf } from "../../checks/follow-up/former-hosts.ts";
import { findClusterUse } from "../../checks/hosts-file/due.ts";
import { type Ledger, isHostFinished } from "../../engine/ledger/ledger.ts";
import { type HostIdentity, isAddressOf } from "../../formats/addresses.ts";
import { type Settings, declaredHosts, hostLoginSettings } from "../../formats/settings.ts";
import { type Explanation, verbatim } from "../../formats/text/explained-error.ts";
import { pulumiCli } from "../../formats/text/own-command.ts";
import { quote } from "../../formats/text/quote.ts";
import { Refusal } from "../../formats/text/refusal.ts";

/** Lists the hosts whose machines this run may delete or replace without any check, separated by commas, or `all`. */
export const releaseVariable = "OPENSHIFT_MASTERS_RELEASE";

export const isListedForRelease = (host: string, list = ""): boolean =>
  list.split(",").some((item) => [host, "all"].includes(item.trim()));

const refuse = (host: string, { summary, details = [], fix }: Explanation & { fix: string }): Refusal =>
  new Refusal(
    "machine-guarded",
    {
      summary,
      details,
      fix: [
        fix,
        "To give up this machine regardless, set this variable for one run:",
        verbatim(`${releaseVariable}=${quote(host)}`),
      ],
    },
    { about: host },
  );

const keep = (host: string, details: string | readonly string[], fix: string): Refusal =>
  refuse(host, { summary: `The machine of ${host} must not be deleted yet.`, details, fix });

/** Pulumi asks the same question before a replacement and before a deletion with --target. */
export const refuseOtherMachine = (host: string): Refusal =>
  refuse(host, {
    summary: `The machine of ${host} would be replaced, or deleted with --target.`,
    details: "Its guard allows only a deletion in a run that can confirm the host's retirement.",
    fix: `Undo any change that replaces the machine. To delete it, delete the host's entry, the machine and its guard, and run \`${pulumiCli("up")}\` without --target.`,
  });

export const refuseUndeclaredHost = (host: string): Refusal =>
  new Refusal("settings", {
    summary: `A new MachineGuard is for the host ${host}, which the ControlPlane does not declare.`,
    fix: "Use the host's name from `masters`, `etcd.hosts` or `nodes`. If the host is retired, delete its guard.",
  });

/** A retired master may still be the host that has the Ansible inventory, for example. */
function findSettingThatUses(host: HostIdentity, settings: Settings): string | undefined {
  const { inventory, backup, ssh } = settings;
  const rehearsal = typeof backup.rehearsal === "boolean" ? undefined : backup.rehearsal;
  const ownBastions = Object.keys(declaredHosts(settings)).map((name) => {
    const { bastion } = hostLoginSettings(settings, name) ?? {};
    return [`\`bastion.host\` of ${name}`, bastion === false ? undefined : bastion?.host] as const;
  });
  const uses = [
    ["`inventory.host`", inventory.host],
    ["`inventory.address`", inventory.address],
    ["`backup.rehearsal.host`", rehearsal?.host],
    ["`backup.rehearsal.address`", rehearsal?.address],
    ["`ssh.bastion.host`", ssh.bastion?.host],
    ...ownBastions,
  ] as const;
  return uses.find(([, value]) => value !== undefined && isAddressOf(host, value))?.[0];
}

function storedIdentityOf(name: string, ledger: Ledger | undefined): HostIdentity {
  const { names, logIn } = ledger?.hosts[name] ?? {};
  const removal = ledger && retirementsByHost(ledger)[name];
  return { name, addresses: [removal?.address ?? [], logIn?.sshAddress ?? [], names?.others ?? []].flat() };
}

/** Checks what needs no query. @param ledger what Preflight has decided in this run, if Pulumi called it */
export function refuseWithoutRetirement(
  host: string,
  settings: Settings,
  ledger: Ledger | undefined,
): Refusal | undefined {
  const up = `\`${pulumiCli("up")}\``;
  if (Object.hasOwn(declaredHosts(settings), host))
    return keep(
      host,
      `${host} is still part of the cluster.`,
      `Keep the machine. Or delete the host's entry, and run ${up} without --target and --exclude to retire it.`,
    );
  const setting = findSettingThatUses(storedIdentityOf(host, ledger), settings);
  if (setting !== undefined)
    return keep(host, `The setting ${setting} still refers to it.`, "Use another host for that setting.");
  if (ledger === undefined)
    return keep(
      host,
      "This run skips the control plane, so it cannot confirm that the host is retired.",
      `Delete the machine from the program, and run ${up} without --target and --exclude.`,
    );
  if (Object.hasOwn(retirementsByHost(ledger), host)) return undefined;
  return keep(
    host,
    "The stack no longer declares the host, but has not retired it.",
    `Put the entry back and run ${up}. Then delete it again. For a node, also set \`retireNodes: true\`.`,
  );
}

export function refuseUnlessUnused(host: string, observed: RetiredHostsObservation): Refusal | undefined {
  const { world, change, idleChange, ledger } = observed;
  const up = `\`${pulumiCli("up")}\``;
  const removal = retirementsByHost(ledger)[host];
  const state =
    removal && stateInCluster(host, { removal, machine: storedMachineOf(ledger.hosts[host]) }, world, change);
  if (state?.is === "unchecked")
    return keep(host, `The retirement cannot be confirmed, because ${state.why}.`, `Fix that, and run ${up} again.`);
  if (removal === undefined || state?.is === "unfinished" || (removal.state !== "ended" && !isHostFinished(removal)))
    return keep(host, "Its retirement is not finished.", `Run ${up} to finish it.`);
  const use = state?.is === "rejoined" ? `it is ${state.as} again` : state && "why" in state ? state.why : undefined;
  const reason = use ?? findClusterUse(host, world, idleChange, change);
  if (reason !== undefined)
    return keep(host, `The host was retired, but ${reason}.`, "Find out whether that is the same machine.");
  const { found, unchecked } = findStoredData(host, world, change);
  const data = [
    ...found.map(({ relation }) => `- ${host} ${relation}.`),
    ...unchecked.flatMap(({ text, loss }) => (loss ? `- ${text}` : [])),
  ];
  return data.length === 0
    ? undefined
    : keep(host, data, `Make sure that no data is on the host, and run ${up} again.`);
}
