/** The ways in which a host can fail during a run. Each returns the function that repairs the host. */
import type { Sickness } from "../../../simulator/model/sicknesses.ts";
import type { Cluster } from "../../../simulator/model/cluster.ts";
import { setPower } from "../../../simulator/model/install.ts";
import { type Machine, isStarted } from "../../../simulator/model/machine.ts";
import { cureMachine, makeSick } from "../../../simulator/model/sickness.ts";

const getsSick = (sickness: Sickness) => (cluster: Cluster, machine: Machine) => {
  makeSick(cluster, machine, sickness);
  return () => cureMachine(cluster, machine);
};

export const hostFailures = {
  "loses power": (cluster, machine) => {
    setPower(cluster, machine, false);
    return () => setPower(cluster, machine, true);
  },
  "stops accepting SSH": (_cluster, machine) => {
    machine.ssh = false;
    return () => (machine.ssh = true);
  },
  "fails every command": getsSick("commands-fail"),
  "gets a hung runtime": getsSick("containerd-hung"),
  "gets a read-only disk": getsSick("disk-read-only"),
  "gets an unhealthy etcd": (_cluster, machine) => {
    if (isStarted(machine, "etcd.yaml")) machine.etcdFault = "unhealthy";
    return () => (machine.etcdFault = undefined);
  },
} as const satisfies Record<string, (cluster: Cluster, machine: Machine) => () => unknown>;

export interface HostFailure {
  readonly how: keyof typeof hostFailures;
  /** The index of the step before which the host fails. */
  readonly at: number;
  /** Chooses among the working hosts. By default, the host of the last event fails. */
  readonly host: number | undefined;
  /** Whether somebody repairs the host right after the run. */
  readonly isRepaired: boolean;
}
