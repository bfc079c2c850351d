/** Checks whether a retired master can return. */
import { refuseExpiringCerts } from "../../actions/etcd/health.ts";
import { memberJoinRefusals } from "../../actions/etcd/join-refusals.ts";
import type { MasterFacts } from "../../cluster/master/facts.ts";
import { imagesOf, repositoryOfImage } from "../../cluster/master/pod-mounts.ts";
import { apiPod, controllersPod, etcdPod, masterPaths } from "../../cluster/paths.ts";
import { hasOperation, returningHosts, stayingMasters, staysAs } from "../../engine/model/change-hosts.ts";
import { type PreflightCheck, mergeCheckResults, catchRefusals } from "../../engine/model/check-result.ts";
import { describeMachineChange, identityOf } from "../../engine/model/identity.ts";
import { isNodeRestored } from "../../engine/model/joining.ts";
import { hasMember, stayingEtcd } from "../../engine/model/members.ts";
import {
  pendingArchive,
  asRejoining,
  ownMasterConfig,
  formatRetirementDate,
  withoutLostMember,
} from "../../engine/model/returns.ts";
import type { Change, World } from "../../engine/model/world.ts";
import { ifReachable, isReachable } from "../../formats/facts.ts";
import { differingSettings } from "../../formats/master-config.ts";
import { hasRole } from "../../formats/roles.ts";
import { escapeControls } from "../../formats/text/quote.ts";
import type { RefusalCode } from "../../formats/text/refusal-codes.ts";
import { Refusal } from "../../formats/text/refusal.ts";
import { checkNewMachine, scaleUpAdvice } from "./new-machines.ts";
import { checkAgainstPeers } from "./peer-differences.ts";

/** Refuses a returning master that is unreachable or is a different machine. Any other error would follow from this. */
export function refuseWrongReturnHost(world: World, change: Change): Refusal[] {
  return Object.entries(returningHosts(change)).flatMap(([name, { address, left, machine, anew }]) => {
    const facts = world.hosts[name];
    const subject = `${name} ${anew ? "is being put on a new machine" : `was retired ${formatRetirementDate(left)} and is to come back`}`;
    if (!isReachable(facts)) {
      const text = `${subject}, and cannot be reached (${facts?.unreachable ?? "it was not looked at"}): make it answer, or take its line out`;
      return new Refusal("return-unreachable", text, { about: name });
    }
    if (world.returnFacts?.archives?.[name] !== undefined) return [];
    const other = describeMachineChange(facts.identity.machineId, machine || undefined);
    const text = `${subject}, and ${address} is another machine now, and not an empty one: ${other ?? ""}; ${scaleUpAdvice}`;
    return other === undefined ? [] : new Refusal("return-other-machine", text, { about: name });
  });
}

export const checkReturns: PreflightCheck = (world, change) => {
  if (!hasOperation(change, "return")) return {};
  const [peer = ""] = stayingMasters(change).filter((name) => isReachable(world.hosts[name]));
  const hosts = Object.keys(returningHosts(change)).flatMap((name) => {
    const [facts, peerFacts] = [
      ifReachable<MasterFacts>(world.hosts[name]),
      ifReachable<MasterFacts>(world.hosts[peer]),
    ];
    if (facts === undefined || peerFacts === undefined || isNodeRestored(name, world, change)) return [];
    const host = { name, facts, peer, peerFacts, hasEtcd: hasRole(returningHosts(change), name, "etcd") };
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
      transient: returningHosts(change)[name]?.wasOut === true ? refuseBusyPorts(host) : [],
      notes: [...notesOnHost(host, world, change)],
    };
    return [result, checkAgainstPeers(name, facts, world, change), checkNewMachine(name, world, change)];
  });
  return mergeCheckResults([...hosts, { refusals: catchRefusals(() => change.planners.masterReturn(world, change)) }]);
};

interface HostAndPeer {
  readonly name: string;
  readonly facts: MasterFacts;
  readonly hasEtcd: boolean;
  readonly peer: string;
  readonly peerFacts: MasterFacts;
}

function* refuseUnusableHost(host: HostAndPeer, world: World, change: Change): Generator<Refusal> {
  const { name, facts, hasEtcd, peer, peerFacts } = host;
  const refusal = (code: RefusalCode, reason: string): Refusal =>
    new Refusal(code, `${name} cannot come back: ${reason}`, { about: `${name} ${reason}` });
  const needsEtcd = hasEtcd && facts.etcd?.healthy !== true;
  const manifests = [apiPod.manifest, controllersPod.manifest, ...(needsEtcd ? [etcdPod.manifest] : [])];
  const missingItems = [
    ...manifests
      .filter((manifest) => ![...facts.pods, ...facts.disabledPods].includes(manifest))
      .map((manifest) => `${masterPaths.disabled}/${manifest}`),
    ...(needsEtcd && facts.files.etcdConf === undefined ? [masterPaths.etcdConf] : []),
    ...(facts.nodeService === undefined ? ["its node service"] : []),
  ];
  if (missingItems.length > 0)
    yield refusal(
      "return-incomplete",
      `it lacks ${missingItems.join(", ")}; put that back from its backup, or ${scaleUpAdvice}`,
    );
  for (const reason of facts.unreadable) yield refusal("file-unreadable", reason);
  const credentials = world.returnFacts?.credentials[name];
  if (credentials !== undefined && "unknown" in credentials)
    yield refusal("return-no-credentials", `${escapeControls(credentials.unknown)}; mend that, or ${scaleUpAdvice}`);
  if (returningHosts(change)[name]?.wasOut !== true) return;
  const etcdHostFacts = ifReachable(world.hosts[stayingEtcd(world, change)?.host ?? ""]);
  const caFiles = [
    [masterPaths.masterCa, peerFacts.trust.openshift, facts.trust.openshift],
    [masterPaths.etcdCa, hasEtcd ? (etcdHostFacts?.trust.etcd ?? []) : [], facts.trust.etcd],
  ] as const;
  for (const [path, peerValues, ownHashes] of caFiles)
    // The first hash covers the whole CA file. Skip it if hashes of the individual certificates follow.
    if (!peerValues.slice(peerValues.length > 1 ? 1 : 0).every((hash) => ownHashes.includes(hash)))
      yield refusal("return-outdated", `its ${path} lacks the cluster's authority of today; ${scaleUpAdvice}`);
  for (const { message } of refuseExpiringCerts(name, facts, hasEtcd, true))
    yield refusal("return-outdated", `${message.replace(/ by the clock of that host.*/, "")}; ${scaleUpAdvice}`);
  for (const [image, other] of differingImages(facts, peerFacts))
    yield refusal(
      "return-outdated",
      pendingArchive(name, world) === undefined
        ? `a manifest in ${masterPaths.disabled} has the image ${escapeControls(image)}, and ${peer} runs ${escapeControls(other)}; copy that master's manifest there, or ${scaleUpAdvice}`
        : `its archive has the image ${escapeControls(image)}, and ${peer} runs ${escapeControls(other)}; ${scaleUpAdvice}`,
    );
}

/** Refuses if a port that the master needs is in use, by another service or by a static pod that is still stopping. */
function refuseBusyPorts({ name, facts, hasEtcd }: HostAndPeer): Refusal[] {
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
      const text = `${name} cannot come back: something else listens there on port ${port}, which ${manifest} needs; end that, or take its line out`;
      return new Refusal("return-occupied", text, { about: `${name} ${port}` });
    });
}

/** Returns pairs of this master's image and the peer's image where the versions differ, as after an upgrade. */
function differingImages(facts: MasterFacts, peerFacts: MasterFacts): [string, string][] {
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
    yield `master-config.yaml of ${name} differs from that of ${peer} in ${escapeControls(changedSettings.join(", "))}: if that was changed meanwhile, change it there first`;
  if (marks === undefined) yield `the labels of ${name} are not remembered: its Node gets those of its kubelet alone`;
  for (const [balancer, { kind }] of Object.entries(change.settings.loadBalancers))
    if (kind === "command")
      yield `${balancer} gets ${name} before its API runs: its own health check must keep it out until then (docs/how-to/restore-a-master.md)`;
}
