/** Allows destroying credentials only on the retired machine, once it has left the cluster and its services are off. */
import { findCredentialPaths } from "../cluster/credentials/configured.ts";
import type { RetiredRole } from "../cluster/credentials/table.ts";
import { type MasterFacts, hasEtcdService } from "../cluster/master/facts.ts";
import { apiPod, controllersPod, etcdPod, masterPaths } from "../cluster/paths.ts";
import { isLeaving, leavesAs, staysAs } from "../engine/model/change-hosts.ts";
import { successorOf } from "../engine/model/declared-hosts.ts";
import { clusterTraceOf, isTraceUnknown } from "../engine/model/foreign-machines.ts";
import type { Change, KnownIdentities, Observation } from "../engine/model/world.ts";
import { ifReachable, isReachable } from "../formats/facts.ts";
import { isWithin } from "../formats/host-paths.ts";
import { type MachineIdentity, isSameMachine, mayBeSameMachine, whyNotSameMachine } from "../formats/machines.ts";
import { observedMachines } from "./host-identities.ts";

export interface DestructionFacts extends Observation {
  readonly lastUpIdentities: KnownIdentities;
  /** The computer that runs this program. */
  readonly localMachine?: MachineIdentity;
}

export function findReasonNotToDestroy(name: string, context: DestructionFacts): string | undefined {
  const facts = context.world.hosts[name];
  if (!isReachable(facts))
    return facts === undefined
      ? "this run did not connect to the host to verify its identity. If this happens again, it is a bug in openshift-masters"
      : `the host is unreachable. ${facts.unreachable}`;
  return (
    machineProblem(name, facts, context) ??
    clusterProblem(name, context) ??
    runningServiceProblem(facts) ??
    balancerProblem(name, context)
  );
}

/** A haproxy that keeps running on the host may use the master's certificates, and could not reload without them. */
function balancerProblem(name: string, { world, change }: DestructionFacts): string | undefined {
  const facts = world.balancers[name];
  if (facts === undefined) return undefined;
  if (!isReachable(facts)) return `the load balancer on the host could not be checked. ${facts.unreachable}`;
  const file = facts.config.files.find(({ text }) => /^[^#\n]*\/etc\/(?:origin|etcd)\b/m.test(text));
  if (file)
    return `haproxy on the host still uses files in /etc/origin or ${masterPaths.etcdFolder} (see ${file.path})`;
  // `crt` and `crt-base` may name the folder of a key.
  const words = facts.config.files.flatMap(({ text }) => text.replace(/#.*/g, "").split(/\/?[\s"']+/));
  const { files = [] } = findCredentialPaths(ifReachable(world.hosts[name]), change.hosts[name]?.credentialPaths) ?? {};
  const key = files.find((path) => words.some((word) => word !== "" && isWithin(word, path)));
  return key && `haproxy on the host may still use ${key}. Give haproxy its own copy in another folder`;
}

function machineProblem(
  name: string,
  { identity }: MasterFacts,
  { world, change, lastUpIdentities: known, localMachine }: DestructionFacts,
): string | undefined {
  const stored = known[name]?.machine;
  if (stored === undefined)
    return "the host's machine id was never recorded. Without that id, this program cannot recognize the retired machine. This cause cannot be fixed";
  const doubt = whyNotSameMachine(identity, stored);
  if (doubt !== undefined) return `a different machine may now answer at the address of ${name}: ${doubt}`;
  if (localMachine !== undefined && mayBeSameMachine(identity, localMachine))
    return "pulumi is running on the retired host itself. The backup of the credentials must be on another machine. Copy the backup folder to another machine, and run pulumi there";
  const successor = successorOf(name, change);
  if (successor !== undefined)
    return `${successor.sharedText} now belongs to ${successor.name}, which is listed in \`openshift-masters:${successor.role}\``;
  const hostWithSameId = Object.entries(observedMachines(world)).find(
    ([other, seen]) => !isLeaving(other, change) && (isSameMachine(seen, stored) || mayBeSameMachine(seen, identity)),
  );
  return hostWithSameId === undefined
    ? undefined
    : `${hostWithSameId[0]} has the same machine id as ${name}. This program cannot tell the two hosts apart`;
}

function clusterProblem(name: string, { world, change }: DestructionFacts): string | undefined {
  if (isTraceUnknown(world, change))
    return "the remaining masters could not be queried to verify that the host has left the cluster";
  const { members, node, isApiEndpoint } = clusterTraceOf(name, world, change);
  if (members[0] !== undefined) return `the host is still an etcd member (id ${members[0]})`;
  if (node !== undefined) return "its Node object still exists";
  return isApiEndpoint ? "its API server is still listed in the Endpoints of the kubernetes service" : undefined;
}

const controlPlaneManifests = [apiPod.manifest, controllersPod.manifest, etcdPod.manifest];

function runningServiceProblem(facts: MasterFacts): string | undefined {
  const { pods, listeners, nodeService } = facts;
  if (hasEtcdService(facts)) return "its etcd service is still running or enabled";
  const [manifest] = controlPlaneManifests.filter((file) => pods.includes(file));
  if (manifest !== undefined) return `its static pod manifest ${manifest} is still enabled`;
  if (listeners[0] !== undefined)
    return `a control plane process on the host is still listening on port ${listeners[0].port}`;
  return nodeService !== undefined && (nodeService.active || nodeService.enabled)
    ? `its node service ${nodeService.unit} is still running or enabled`
    : undefined;
}

export function retiredAs(host: string, change: Change): RetiredRole {
  if (leavesAs(host, change, "master")) return "master";
  if (leavesAs(host, change, "node")) return "node";
  return staysAs(host, change, "master") ? "staying master" : "etcd";
}
