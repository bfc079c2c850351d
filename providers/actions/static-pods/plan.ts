/** Plans to stop the API servers of leaving masters. Other plans use its steps to stop other static pods. */
import { endpointRemovalCommands } from "../../cluster/api/change-scripts.ts";
import { type Leases, describeHeldLeases } from "../../cluster/api/leases.ts";
import type { MasterFacts } from "../../cluster/master/facts.ts";
import { apiPod, controllersPod, etcdPod, masterPaths } from "../../cluster/paths.ts";
import { type KnownHosts, leavingHosts, leavingMasters } from "../../engine/model/change-hosts.ts";
import { leavingMasterFacts } from "../../engine/model/planner.ts";
import type { Step } from "../../engine/model/step.ts";
import type { Change, Planner, World } from "../../engine/model/world.ts";
import { isReachable } from "../../formats/facts.ts";

declare module "../../engine/model/step.ts" {
  interface Steps {
    "disable-manifest": {
      readonly manifest: string;
      readonly port: number;
      /** Whether the step also waits until remaining masters hold the controllers' leader election leases. */
      readonly lease: boolean;
    };
  }
}

/** Returns a message if a leaving master still holds a controller's leader election lease after this step. */
export function describeStuckLease(
  step: Step<"disable-manifest">,
  { cluster }: World,
  change: Change,
): string | undefined {
  return step.lease ? findLeavingLeader(isReachable(cluster) ? cluster.controllers : {}, change) : undefined;
}

/** Describes a leaving master that may still hold a controller's leader election lease. Undefined if there is none. */
export const findLeavingLeader = (leases: Leases, change: KnownHosts): string | undefined =>
  leavingMasters(change).flatMap((host) => describeHeldLeases(leases, host) ?? [])[0];

export const reachableLeavingMasters = (world: World, change: Change): { host: string; facts: MasterFacts }[] =>
  leavingMasters(change).flatMap((host) => {
    const facts = leavingMasterFacts(world, change, host);
    return facts === undefined ? [] : [{ host, facts }];
  });

export const planStaticPods: Planner = (world, change) =>
  reachableLeavingMasters(world, change).flatMap(({ host, facts }) =>
    disableManifestSteps(facts, host, apiPod.manifest, facts.apiPort, false).map((step) => ({
      ...step,
      commands: [endpointRemovalCommands(leavingHosts(change)[host]?.address ?? host), ...(step.commands ?? [])],
    })),
  );

export const isStaticPodActive = (facts: MasterFacts, manifest: string, port: number): boolean =>
  facts.pods.includes(manifest) || facts.listeners.some((listener) => listener.port === port);

export function disableManifestSteps(
  facts: MasterFacts,
  host: string,
  manifest: string,
  port: number,
  waitsForLease: boolean,
): Step[] {
  if (!isStaticPodActive(facts, manifest, port)) return [];
  const hasManifest = facts.pods.includes(manifest);
  const podName =
    { [controllersPod.manifest]: "controllers", [apiPod.manifest]: "API server", [etcdPod.manifest]: "etcd pod" }[
      manifest
    ] ?? manifest;
  return [
    {
      do: "disable-manifest",
      host,
      manifest,
      port,
      lease: waitsForLease,
      title: hasManifest
        ? `stop the ${podName} (move ${manifest} to disabled/) and wait until port ${port} is closed${waitsForLease ? " and the remaining masters hold the leader leases" : ""}`
        : `wait until port ${port} of the ${podName} is closed`,
      commands: hasManifest ? disableManifestCommands(manifest) : [],
    },
  ];
}

export const disableManifestCommands = (manifest: string): string[] => [
  `mkdir -p ${masterPaths.disabled}`,
  `mv ${masterPaths.pods}/${manifest} ${masterPaths.disabled}/${manifest}`,
];
