// The masters' machines and their control plane. All other settings come from the stack's configuration.
import * as pulumi from "@pulumi/pulumi";
import { ControlPlane, MachineGuard } from "openshift-masters";
import { Machine } from "./machine";

// Delete a line, and the next `up` retires that master and then deletes its machine.
const hosts = [
  "master-0.example.com", // The first master holds the certificate authorities.
  "master-1.example.com",
  "master-2.example.com",
  "master-3.example.com",
];

const command = new pulumi.Config().require("command");
const machines = hosts.map((host) => ({ host, machine: new Machine(host, { command, host }) }));

const controlPlane = new ControlPlane("control-plane", {
  masters: Object.fromEntries(machines.map(({ host, machine }) => [host, { address: machine.address }])),
});

// Without its guard, a machine could be deleted after a failed retirement, or by a replacement.
for (const { host, machine } of machines) new MachineGuard(host, { controlPlane, host, machine });

export const { masters, etcd } = controlPlane;
