/** Checks whether a retired master can return. */
import { refuseExpiringCerts } from "../../actions/etcd/health.ts";
import { memberJoinRefusals } from "../../actions/etcd/join-refusals.ts";
import { trustsAll } from "../../cluster/master/certificates.ts";
import { type MasterFacts, runsEtcd } from "../../cluster/master/facts.ts";
import { imagesOf, repositoryOfImage } from "../../cluster/master/pod-mounts.ts";
import { apiPod, controllersPod, etcdPod, masterPaths } from "../../cluster/paths.ts";
import { hasOperation, returningHosts, stayingMasters, staysAs } from "../../engine/model/change-hosts.ts";
import { type PreflightCheck, catchRefusals, mergeCheckResults } from "../../engine/model/check-result.ts";
import { keepsControllersOff } from "../../engine/model/deviations.ts";
import { unhealthyMemberFault } from "../../engine/model/health/health.ts";
import { identityOf } from "../../engine/model/identity.ts";
import { isNodeRestored } from "../../engine/model/joining.ts";
import { hasMember, stayingEtcd } from "../../engine/model/members.ts";
import { planRestoreStages } from "../../engine/model/resource-plans.ts";
import {
  asRejoining,
  formatRetirementDate,
  ownMasterConfig,
  pendingArchive,
  withoutLostMember,
} from "../../engine/model/returns.ts";
import type { Change, World } from "../../engine/model/world.ts";
import { ifReachable, isReachable } from "../../formats/facts.ts";
import { describeMachineChange, isCloneOf, machineConfirmation } from "../../formats/machines.ts";
import { differingSettings } from "../../formats/master-config.ts";
import { hasRole } from "../../formats/roles.ts";
import { type Explanation, explanationText, linesOfParagraphs } from "../../formats/text/explained-error.ts";
import { manualPathInProject } from "../../formats/text/own-command.ts";
import { escapeControls } from "../../formats/text/quote.ts";
import type { RefusalCode } from "../../formats/text/refusal-codes.ts";
import { Refusal } from "../../formats/text/refusal.ts";
import { keptGapNotes, keptStateNotes } from "../deviations.ts";
import { identityRiskOf } from "../host-identities.ts";
import { checkMachineAdvice, noFactsReason, scaleUpAdvice, scaleUpAlternative } from "./advice.ts";
import { checkNewMachine } from "./new-machines.ts";
import { checkAgainstPeers } from "./peer-differences.ts";

/** Refuses a returning master that is unreachable or is a different machine. Any other error would follow from this. */
export function refuseWrongReturnHost(world: World, change: Change): Refusal[] {
  return Object.entries(returningHosts(change)).flatMap(([name, { address, left, machine, isReinstalled, isNew }]) => {
    const facts = world.hosts[name];
    const [verb, participle] = isNew ? ["add", "added"] : ["restore", "restored"];
    const context = isReinstalled
      ? `This run would ${isNew ? "build" : "restore"} ${name} ${isNew ? "on" : "onto"} a new machine.`
      : `${name} was retired ${formatRetirementDate(left)}. It is in the stack configuration again, so this run would restore it.`;
    if (!isReachable(facts)) {
      return new Refusal(
        "restore-unreachable",
        {
          summary: `${name} cannot be ${participle}, because it is unreachable.`,
          details: [context, facts?.unreachable ?? noFactsReason],
          fix: `Make ${name} reachable over SSH. If you do not want to ${verb} it, delete the entry of ${name} from \`openshift-masters:masters\` instead.`,
        },
        { about: name, remedies: ["repair", "delete-entry"] },
      );
    }
    if (world.returnFacts?.archives?.[name] !== undefined) return [];
    const other = describeMachineChange(facts.identity, machine);
    if (other === undefined) return [];
    const risks = isCloneOf(facts.identity, machine)
      ? [`${identityRiskOf("machine", name)}:${machineConfirmation(facts.identity)}`]
      : [];
    return new Refusal(
      "restore-other-machine",
      {
        summary: `${name} cannot be ${participle}, because a different machine has its address.`,
        details: [
          context,
          `The machine at ${address} is not the expected one: ${other}.`,
          "That machine is not freshly installed, so it cannot be set up from the master's backup.",
        ],
        fix: [
          `If the original machine still exists, give it the address ${address} again.`,
          ...risks.map(
            (risk) =>
              `This may also be the disk of ${name} after a repair or a move. ${checkMachineAdvice(name, facts.identity)}, acknowledge \`${risk}\`.`,
          ),
          `If this machine is meant to replace ${name}, install its operating system again. It can then be set up from the backup.`,
          scaleUpAlternative(name),
        ],
      },
      { about: name, risks, remedies: [{ do: "manual" }, "delete-entry"] },
    );
  });
}

export const checkReturns: PreflightCheck = (world, change, _before, plans) => {
  if (!hasOperation(change, "return")) return {};
  const [peer = ""] = stayingMasters(change).filter((name) => isReachable(world.hosts[name]));
  const hosts = Object.keys(returningHosts(change)).flatMap((name) => {
    const [facts, peerFacts] = [ifReachable(world.hosts[name]), ifReachable(world.hosts[peer])];
    if (facts === undefined || peerFacts === undefined) return [];
    const host = { name, facts, peer, peerFacts, hasEtcd: hasRole(returningHosts(change), name, "etcd") };
    const gapNotes = keptGapNotes(name, change);
    if (isNodeRestored(name, world, change))
      return [{ notes: gapNotes, transient: host.hasEtcd ? refuseFailingMember(host) : [] }];
    // Other checks report problems with the remaining members.
    const worldAfterRemoval = withoutLostMember(name, world, change);
    const joinRefusals =
      host.hasEtcd && hasMember(name, worldAfterRemoval, change) === false
        ? memberJoinRefusals(name, worldAfterRemoval, change)
        : [];
    const result = {
      refusals: [
        ...refuseUnusableHost(host, world, change),
        ...joinRefusals.filter(({ about, code }) => code !== "etcd-down" && !staysAs(about, change, "etcd")),
      ],
      transient: [
        ...(returningHosts(change)[name]?.wasOut === true ? refuseBusyPorts(host) : []),
        ...(host.hasEtcd && hasMember(name, worldAfterRemoval, change) ? refuseFailingMember(host) : []),
      ],
      notes: [...keptStateNotes(name, world, change), ...gapNotes, ...notesOnHost(host, world, change)],
    };
    return [result, checkAgainstPeers(name, facts, world, change), checkNewMachine(name, world, change)];
  });
  return mergeCheckResults([...hosts, { refusals: catchRefusals(() => planRestoreStages(world, change, plans)) }]);
};

interface StartingHost {
  readonly name: string;
  readonly facts: MasterFacts;
  readonly hasEtcd: boolean;
  /** What cannot be done if a check fails. The default is `restored`. */
  readonly verb?: string;
}

interface HostAndPeer extends StartingHost {
  readonly peer: string;
  readonly peerFacts: MasterFacts;
}

/** No step helps a member that is already enabled. It may still be catching up. */
export function refuseFailingMember({ name, facts, verb = "restored" }: StartingHost): Refusal[] {
  if (!runsEtcd(facts) || !facts.etcdData || !facts.nodeService?.active || facts.etcd?.healthy) return [];
  const explanation = {
    summary: `${name} cannot be ${verb} while its etcd member is not healthy.`,
    details: explanationText(unhealthyMemberFault(name, facts).explanation),
    fix: `Repair etcd on ${name}. Or delete its entry, and finish its retirement. A later restore gives it a new member.`,
  };
  return [new Refusal("member-unhealthy", explanation, { about: name, remedies: ["repair-etcd", "delete-entry"] })];
}

function* refuseUnusableHost(host: HostAndPeer, world: World, change: Change): Generator<Refusal> {
  const { name, facts, hasEtcd, peer, peerFacts } = host;
  const remedies = [{ do: "manual" }, { do: "delete-entry", hosts: [name] }] as const;
  const refusal = (code: RefusalCode, subject: string, explanation: Explanation): Refusal =>
    new Refusal(code, explanation, {
      about: `${name} ${subject}`,
      remedies: code === "file-unreadable" ? [] : remedies,
    });
  const needsEtcd = hasEtcd && facts.etcd?.healthy !== true;
  const manifests = [
    apiPod.manifest,
    ...(keepsControllersOff(name, world, change) ? [] : [controllersPod.manifest]),
    ...(needsEtcd ? [etcdPod.manifest] : []),
  ];
  const missingItems = [
    ...manifests
      .filter((manifest) => ![...facts.pods, ...facts.disabledPods].includes(manifest))
      .map((manifest) => `${masterPaths.disabled}/${manifest}`),
    ...(needsEtcd && facts.files.etcdConf === undefined ? [masterPaths.etcdConf] : []),
    ...(facts.nodeService === undefined ? ["the node service's systemd unit"] : []),
  ];
  if (missingItems.length > 0)
    yield refusal("restore-incomplete", missingItems.join(", "), {
      summary: `${name} cannot be restored, because required files are missing.`,
      details: ["The host is missing:", ...missingItems.map((item) => `- ${item}`)],
      fix: [
        `Copy the missing files to ${name} from its backup archive. Look for the archive in ${change.settings.backup.archive}/${name}/ on the local machine.`,
        scaleUpAlternative(name),
      ],
    });
  for (const reason of facts.unreadable)
    yield refusal("file-unreadable", reason, {
      summary: `${name} cannot be restored, because one of its files cannot be read.`,
      details: reason,
      fix: `On ${name}, make sure that this path is a readable file of at most 4 MiB.`,
    });
  const credentials = world.returnFacts?.credentials[name];
  if (credentials !== undefined && "unknown" in credentials)
    yield refusal("restore-no-credentials", "credentials", {
      summary: `${name} cannot be restored, because its credentials are missing or could not be checked.`,
      details: escapeControls(credentials.unknown, true),
      fix: [
        `Fix the problem above, then try again. If credential files are missing and you have them elsewhere, you can copy them to ${name} yourself.`,
        scaleUpAlternative(name),
      ],
    });
  if (returningHosts(change)[name]?.wasOut !== true) return;
  const etcdHostFacts = ifReachable(world.hosts[stayingEtcd(world, change)?.host ?? ""]);
  const caFiles = [
    [masterPaths.masterCa, peerFacts.trust.openshift, facts.trust.openshift],
    [masterPaths.etcdCa, hasEtcd ? (etcdHostFacts?.trust.etcd ?? []) : [], facts.trust.etcd],
  ] as const;
  for (const [path, peerValues, ownHashes] of caFiles)
    if (!trustsAll(ownHashes, peerValues))
      yield refusal("restore-outdated", path, {
        summary: `${name} cannot be restored, because it has an outdated CA.`,
        details: `Its ${path} does not contain the CA that the cluster uses now.`,
        fix: scaleUpAdvice(name),
      });
  for (const { about, explanation } of refuseExpiringCerts(name, facts, hasEtcd, true))
    yield refusal("restore-outdated", `certificate ${about}`, {
      summary: `${name} cannot be restored with an expired or expiring certificate.`,
      details: [explanation.summary, ...linesOfParagraphs(explanation.details)],
      fix: scaleUpAdvice(name),
    });
  for (const [image, other] of differingImages(facts, peerFacts)) {
    const summary = `${name} cannot be restored, because it would run a different version.`;
    const imageText = `uses the image ${escapeControls(image)}, but ${peer} runs ${escapeControls(other)}.`;
    yield refusal(
      "restore-outdated",
      image,
      pendingArchive(name, world) === undefined
        ? {
            summary,
            details: `A static pod manifest in ${masterPaths.disabled} on ${name} ${imageText}`,
            fix: [
              `Replace that manifest on ${name} with the manifest of the same name from ${peer}.`,
              scaleUpAlternative(name),
            ],
          }
        : { summary, details: `A static pod manifest in its backup archive ${imageText}`, fix: scaleUpAdvice(name) },
    );
  }
}

/** Refuses if a port that the master needs is in use, by another service or by a static pod that is still stopping. */
export function refuseBusyPorts({ name, facts, hasEtcd, verb = "restored" }: StartingHost): Refusal[] {
  const remedies = [{ do: "manual" }, { do: "delete-entry", hosts: [name] }] as const;
  const ports = {
    [apiPod.manifest]: facts.apiPort,
    [controllersPod.manifest]: controllersPod.port,
    ...(hasEtcd && { [etcdPod.manifest]: etcdPod.port }),
  };
  return Object.entries(ports)
    .filter(
      ([manifest, port]) =>
        !facts.pods.includes(manifest) && facts.listeners.some((listener) => listener.port === port),
    )
    .map(([manifest, port]) => {
      const explanation = {
        summary: `${name} cannot be ${verb}, because port ${port} is in use.`,
        details: `Another process on ${name} listens on this port, which the static pod in ${manifest} needs.`,
        fix: `Stop that process. If you do not want ${name} to be ${verb}, delete the entry of ${name} from \`openshift-masters:masters\` instead.`,
      };
      return new Refusal("restore-occupied", explanation, { about: `${name} ${port}`, remedies });
    });
}

/** Returns pairs of this master's image and the peer's image where the versions differ, as after an upgrade. */
export function differingImages(facts: MasterFacts, peerFacts: MasterFacts): [string, string][] {
  const peerValues = imagesOf(peerFacts.manifests);
  return imagesOf(facts.manifests).flatMap((image) => {
    const other = peerValues.find((candidate) => repositoryOfImage(candidate) === repositoryOfImage(image));
    return other === undefined || peerValues.includes(image) ? [] : [[image, other]];
  });
}

function* notesOnHost({ name, peer, peerFacts }: HostAndPeer, world: World, change: Change): Generator<string> {
  const { wasOut, marks } = returningHosts(change)[name] ?? {};
  if (wasOut !== true) return;
  const hosts = asRejoining(change);
  const changedSettings = differingSettings(
    { text: ownMasterConfig(name, world)?.text ?? "", host: identityOf(name, hosts) },
    { text: peerFacts.files.masterConfig?.text ?? "", host: identityOf(peer, hosts) },
  );
  if (changedSettings.length > 0)
    yield `These settings in master-config.yaml differ between ${name} and ${peer}: ${escapeControls(changedSettings.join(", "))}. If they were changed on ${peer} while ${name} was retired, copy the new values to ${name} before you apply this plan.`;
  if (marks === undefined)
    yield `No Node labels were saved for ${name}, so its Node will only get the labels that its kubelet sets. Add any other labels after the run.`;
  for (const [balancer, { kind }] of Object.entries(change.settings.loadBalancers))
    if (kind === "command")
      yield `Make sure that the load balancer ${balancer} has a health check. This run adds ${name} to ${balancer} before the API server is running. ${name} must get no traffic until its API server is ready. See ${manualPathInProject("docs/add-or-bring-back.md#restore-a-retired-master")}.`;
}
