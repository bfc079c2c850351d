/** Checks whether a master can be restored from its backup archive onto a freshly installed machine. */
import { etcdRefusals } from "../../actions/etcd/health.ts";
import { hasHostName } from "../../cluster/host/facts.ts";
import { type MasterFacts, isEmptyMachine } from "../../cluster/master/facts.ts";
import { returningHosts, stayingAs } from "../../engine/model/change-hosts.ts";
import { type PreflightResult, mergeCheckResults } from "../../engine/model/check-result.ts";
import { clusterTraceOf, isTraceUnknown } from "../../engine/model/foreign-machines.ts";
import { identityOf, nodeNameOf } from "../../engine/model/identity.ts";
import { requireMasterFacts } from "../../engine/model/planner.ts";
import { lostMemberOf, lostMemberRemoval, pendingArchive } from "../../engine/model/returns.ts";
import { type Change, type World, observedNode } from "../../engine/model/world.ts";
import { pluralize } from "../../engine/pages/layout.ts";
import { type HostAddresses, ifReachable } from "../../formats/facts.ts";
import { isSameMachine, machineConfirmation } from "../../formats/machines.ts";
import { verbatim } from "../../formats/text/explained-error.ts";
import { manualPathInProject, pulumiCli } from "../../formats/text/own-command.ts";
import { escapeAsOneLine, escapeControls, quote, truncatedList } from "../../formats/text/quote.ts";
import { Refusal } from "../../formats/text/refusal.ts";
import { hostsWithEtcdDown } from "../broken-hosts.ts";
import { identityRiskOf } from "../host-identities.ts";
import { checkMachineAdvice, scaleUpAdvice } from "./advice.ts";

/** A freshly installed machine gets the cluster's keys only after the user has acknowledged its machine id. */
export function refuseUnconfirmedId(name: string, address: string, { identity }: MasterFacts, isNew = false): Refusal {
  const details = `The machine at ${address} looks freshly installed. It has no master-config.yaml and no static pod manifests.`;
  if (!/^[0-9a-f]{32}$/.test(identity.machineId))
    return new Refusal(
      "machine-empty",
      {
        summary: `${name} is an empty machine without a machine id.`,
        details: [
          details,
          `Before ${name} is ${isNew ? "built on" : "restored onto"} this machine, you will be asked to confirm the machine id. But /etc/machine-id contains no valid id.`,
        ],
        fix: `Run \`systemd-machine-id-setup\` on the machine at ${address}, then try again.`,
      },
      { about: name, remedies: [{ do: "run", host: name, command: "systemd-machine-id-setup" }] },
    );
  const risk = `${identityRiskOf("machine", name)}:${machineConfirmation(identity)}`;
  return new Refusal(
    "machine-empty",
    {
      summary: `${name} is an empty machine whose identity you must confirm.`,
      details: [
        details,
        isNew
          ? "Once you confirm it, it is built into a new master, and gets the cluster's private keys."
          : `Once you confirm it, the files and private keys of ${name} are restored onto it from the newest backup archive.`,
      ],
      fix: [
        `${checkMachineAdvice(`the machine that you installed as the new ${name}`, identity)}, acknowledge \`${risk}\`.`,
        `See ${manualPathInProject("docs/add-or-bring-back.md")}.`,
      ],
    },
    { about: name, risks: [risk] },
  );
}

/** Refuses a machine that is in use or has no archive. @param withoutArchive follows "If no usable archive exists," */
export function refuseRestoreOn(
  name: string,
  address: string,
  world: World,
  withoutArchive: string,
): Refusal | undefined {
  const [facts, archive] = [requireMasterFacts(world, name), world.returnFacts?.archives?.[name]];
  if (facts.nodeService?.active === true)
    return new Refusal(
      "restore-occupied",
      {
        summary: `${name} cannot be restored onto a machine that runs a node service.`,
        details: `${facts.nodeService.unit} is running on the machine at ${address}, so that machine may be in use.`,
        fix: [
          `If the machine is not a node of any cluster, run \`systemctl disable --now ${quote(facts.nodeService.unit)}\` on it.`,
          "If the machine is in use, leave the service running. The restore then needs another, freshly installed machine.",
        ],
      },
      { about: name },
    );
  if (archive !== undefined && "unknown" in archive)
    return new Refusal(
      "restore-no-archive",
      {
        summary: `${name} cannot be restored onto the new machine yet.`,
        details: [
          `The new machine at ${address} needs the master's files from a backup archive, but there is a problem:`,
          escapeControls(archive.unknown, true),
        ],
        fix: ["Fix the problem above if you can, and try again.", `If no usable archive exists, ${withoutArchive}`],
      },
      { about: name, remedies: [{ do: "manual" }, "delete-entry"] },
    );
  return undefined;
}

/** Refuses a freshly installed machine that is unacknowledged or has no backup. Other errors would follow from this. */
export function refuseFreshMachines(world: World, change: Change, before?: HostAddresses): Refusal[] {
  const stayingRefusals = Object.entries(stayingAs(change, "master")).flatMap(([name, address]) => {
    const facts = ifReachable<MasterFacts>(world.hosts[name]);
    if (!isEmptyMachine(facts)) return [];
    const { members, node } = clusterTraceOf(name, world, change);
    // In the first run nothing is stored yet, so only the cluster can show that this host was a master.
    const wasMaster = before === undefined ? members.length > 0 || node?.master === true : before[name] === address;
    if (wasMaster) return refuseUnconfirmedId(name, address, facts);
    const explanation = {
      summary: `${name} is an empty machine, and the first run of a stack only adopts the running masters.`,
      fix: `Delete its entry, and run \`${pulumiCli("up")}\`. Then add the entry again, to build a new master on it.`,
    };
    const options = { about: name, remedies: ["delete-entry"] } as const;
    return before || isTraceUnknown(world, change) ? [] : new Refusal("addition-not-alone", explanation, options);
  });
  const returnRefusals = Object.entries(returningHosts(change)).flatMap(([name, { address, machine, isNew }]) => {
    const facts = ifReachable<MasterFacts>(world.hosts[name]);
    if (facts === undefined || world.returnFacts?.archives?.[name] === undefined) return [];
    const withoutArchive = `you must reinstall the master. ${scaleUpAdvice(name)}`;
    const obstacle =
      isNew && !facts.nodeService?.active ? undefined : refuseRestoreOn(name, address, world, withoutArchive);
    return obstacle ?? (isSameMachine(facts.identity, machine) ? [] : refuseUnconfirmedId(name, address, facts, isNew));
  });
  return [...stayingRefusals, ...returnRefusals];
}

/** Refuses a new machine with the wrong host name, because its kubelet would register under the wrong Node name. */
export function refuseWrongHostName(name: string, world: World, change: Change, ifWrongMachine: string): Refusal[] {
  const identity = ifReachable(world.hosts[name])?.identity;
  if (identity === undefined || identity.hostname === "") return [];
  if ([name, ...identityOf(name, change).addresses].some((known) => hasHostName(identity, known))) return [];
  const node = escapeControls(nodeNameOf(name, change));
  const command = `hostnamectl set-hostname ${quote(node)}`;
  return [
    new Refusal(
      "restore-other-name",
      {
        summary: `The new machine for ${name} has the wrong host name.`,
        details: `Its host name is ${escapeControls(identity.hostname)}, so it would not register as Node ${node}.`,
        fix: [`If it is the right machine, run \`${command}\` on it.`, `If it is the wrong machine, ${ifWrongMachine}`],
      },
      { about: name, remedies: [{ do: "run", host: name, command }, "delete-entry"] },
    ),
  ];
}

/** @param model the machine whose packages and images are needed */
export function refuseLackingSoftware(name: string, world: World, model = "the old machine"): Refusal[] {
  const { packages, images = [], withoutDigest = [] } = pendingArchive(name, world)?.lacks ?? {};
  const refuseMissing = (what: string, commands: readonly string[], moreAdvice: readonly string[] = []): Refusal[] => {
    const explanation = {
      summary: `The new machine for ${name} is missing ${what}.`,
      details: "This program does not install packages or pull images.",
      fix: [
        "Run this on the new machine:",
        ...commands.map((command) => verbatim(escapeControls(command))),
        ...moreAdvice,
      ],
    };
    return commands.length === 0
      ? []
      : [new Refusal("restore-not-installed", explanation, { about: `${name} ${what}` })];
  };
  const tagWarnings =
    withoutDigest.length === 0
      ? []
      : [
          `No other master reported a registry digest for ${escapeControls(withoutDigest.join(", "))}. The command above uses the tag instead, and a tag may point to a different image by now.`,
          "If you need exactly the image that the other masters use, copy it instead of pulling it:",
          "- On a master that has the image, run `docker save -o image.tar <image>`.",
          "- Copy image.tar to the new machine, and run `docker load -i image.tar` there.",
        ];
  return [
    ...refuseMissing(`packages that ${model} had`, packages === undefined ? [] : [packages]),
    ...refuseMissing("images that a master needs", images, tagWarnings),
  ];
}

/** Checks the new machine's packages and images, that the old machine is off, and that the old member can be removed. */
export function checkNewMachine(name: string, world: World, change: Change): Partial<PreflightResult> {
  // Other checks report problems with the remaining members.
  const shouldCheckMember =
    lostMemberOf(name, world, change) !== undefined && hostsWithEtcdDown(world, change).length === 0;
  const memberResult = { refusals: shouldCheckMember ? etcdRefusals(world, lostMemberRemoval(name, change)) : [] };
  if (pendingArchive(name, world) === undefined) return memberResult;
  const stillRunning = {
    summary: `The old machine of ${name} may still be running.`,
    details: `Node ${name} is still Ready. A Node becomes NotReady within a minute after its machine stops.`,
    fix: "Power off the old machine permanently, and wait until the Node is NotReady.",
  };
  return mergeCheckResults([
    memberResult,
    {
      refusals: [
        ...refuseWrongHostName(
          name,
          world,
          change,
          `delete the entry of ${name} from \`openshift-masters:masters\`. ${name} is then treated as retired, and is not restored.`,
        ),
        ...refuseLackingSoftware(name, world),
      ],
      transient:
        observedNode(name, world)?.ready === true
          ? [new Refusal("restore-still-alive", stillRunning, { about: name })]
          : [],
      notes: notesOnArchive(name, world),
    },
  ]);
}

/** Says how old the restored files will be, and what the new machine will lack. */
export function notesOnArchive(name: string, world: World, sibling?: string): string[] {
  const archive = pendingArchive(name, world);
  if (archive === undefined) return [];
  const { optionalMissing } = archive.lacks;
  const holdsCa = (ifReachable(world.hosts[name])?.authority.length ?? 0) > 0;
  const ageNotes = [
    `The files of ${name}${holdsCa ? ", including the serial numbers of its CAs," : ""} will be restored from the backup of ${archive.takenAt.slice(0, 10)}. Later changes are not included.`,
    ...archive.passedOver.map((reason) => `A newer backup archive of ${name} was skipped: ${escapeAsOneLine(reason)}`),
  ];
  return [
    // A new master is built from the backup that the run takes.
    ...(sibling === undefined ? ageNotes : []),
    ...(archive.notes ?? []).map((note) => escapeAsOneLine(note)),
    ...(optionalMissing.length === 0
      ? []
      : [
          `The new machine for ${name} lacks ${pluralize(optionalMissing.length, "optional package")} that ${sibling ?? "the old one"} had: ${truncatedList(optionalMissing, 5)}. The full list is in packages.txt in the backup archive.`,
        ]),
  ];
}
