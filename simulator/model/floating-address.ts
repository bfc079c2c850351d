/** keepalived on the masters, with the only address of the API's name, and without a health script. */
import type { HostLeftovers } from "../../providers/cluster/leftovers/host-files.ts";
import type { MasterFacts } from "../../providers/cluster/master/facts.ts";
import { masterPaths } from "../../providers/cluster/paths.ts";
import type { Cluster } from "./cluster.ts";
import { type Machine, componentPorts } from "./machine.ts";

export const virtualAddress = "192.168.55.250";
const apiName = "api.example.com";

/** @param port the port in the API's URL: that of the API servers, or that of a haproxy on the masters */
export function installKeepalived(cluster: Cluster, port: number = componentPorts["apiserver.yaml"]): void {
  for (const machine of cluster.servingMasters) machine.keepalived = { port, isRunning: true };
}

/** The oldest machine has the highest priority. */
export const addressHolder = ({ machines }: Cluster): Machine | undefined =>
  machines.find(({ powered, keepalived }) => powered && keepalived?.isRunning);

/** Disables keepalived on a machine. If it has no standby, one of the `remaining` masters becomes one. */
export function releaseAddress(cluster: Cluster, { keepalived }: Machine, remaining: readonly string[]): void {
  if (keepalived === undefined) return;
  keepalived.isRunning = false;
  const successor = addressHolder(cluster) ?? cluster.servingMasters.find(({ name }) => remaining.includes(name));
  if (successor) successor.keepalived = { ...keepalived, isRunning: true };
}

export function withKeepalivedFacts(cluster: Cluster, machine: Machine, facts: MasterFacts): MasterFacts {
  if (machine.keepalived === undefined) return facts;
  const { isRunning } = machine.keepalived;
  const addresses = [machine.address, ...(addressHolder(cluster) === machine ? [virtualAddress] : [])];
  return {
    ...facts,
    identity: { ...facts.identity, addresses },
    keepalived: { addresses: [virtualAddress], peers: [], active: isRunning, enabled: isRunning },
  };
}

export function apiNameFacts({ machines }: Cluster): Pick<HostLeftovers, "api" | "kubeconfigs"> {
  const port = machines.find(({ keepalived }) => keepalived)?.keepalived?.port;
  if (port === undefined) return {};
  return {
    api: [{ name: apiName, addresses: [virtualAddress] }],
    kubeconfigs: [
      { path: masterPaths.nodeKubeconfig, cluster: "api", server: `https://${apiName}:${port}`, lines: [5] },
    ],
  };
}
