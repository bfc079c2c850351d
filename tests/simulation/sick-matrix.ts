/** The expected result of each sickness in each operation. */
import type { Sickness } from "../../simulator/model/sicknesses.ts";
import type { RefusalCode } from "../../providers/formats/text/refusal-codes.ts";
import { makeSick } from "../../simulator/model/sickness.ts";
import { adoptedStack } from "../harness/prepared-stacks.ts";
import { masterName } from "./support.ts";

/** For the host that the operation is about, and for a remaining master: the refusal, or none if the run finishes. */
type Cell = readonly [subject: RefusalCode | "", remaining: RefusalCode | ""];
type Row = readonly [
  retire: Cell,
  node: Cell,
  memberOut: Cell,
  rejoin: Cell,
  restore: Cell,
  replace: Cell,
  adopt: Cell,
  add: Cell,
  move: Cell,
];

const none: Cell = ["", ""];
const alarmInRemoval: Cell = ["member-alarm", "member-alarm"];
const cutOff: Cell = ["host-cut-off", "member-unhealthy"];
const everywhere = (cell: Cell): Row => [cell, cell, cell, cell, cell, cell, cell, cell, cell];

/** The remaining API servers restart only if a master or a member leaves, or a master is new. */
const podsRow = (code: RefusalCode): Row => [
  [code, code],
  [code, ""],
  [code, code],
  [code, ""],
  [code, ""],
  [code, ""],
  ["", code],
  [code, code],
  [code, code],
];

/** A node's retirement and a replacement edit no file on a remaining master. */
const diskRow = (code: RefusalCode): Row => [
  [code, code],
  [code, ""],
  [code, code],
  [code, code],
  [code, code],
  [code, ""],
  [code, code],
  [code, code],
  [code, code],
];

/** A failed member can be removed, but cannot be adopted or moved. */
const memberRow = everywhere(["", "member-unhealthy"])
  .with(6, ["member-unhealthy", "member-unhealthy"])
  .with(8, ["addition-not-alone", "member-unhealthy"]);

export const sickMatrix: Record<Sickness, readonly Cell[]> = {
  "commands-fail": everywhere(["host-unreachable", "host-unreachable"])
    .with(0, ["leaving-unreachable", "host-unreachable"])
    .with(1, ["leaving-unreachable", "host-unreachable"])
    .with(4, ["restore-unreachable", "host-unreachable"])
    .with(8, ["addition-not-alone", "host-unreachable"]),
  "kubelet-stopped": podsRow("node-service-stopped").with(4, none).with(5, none).with(7, ["", "node-service-stopped"]),
  "kubelet-crashing": podsRow("node-service-stopped"),
  "dockerd-hung": podsRow("runtime-down"),
  "containerd-hung": podsRow("runtime-down"),
  "disk-full": diskRow("disk-full"),
  "disk-read-only": diskRow("disk-read-only"),
  "etcd-damaged": memberRow,
  "etcd-nospace": everywhere(["etcd-alarm", "etcd-alarm"])
    .with(0, alarmInRemoval)
    .with(2, alarmInRemoval)
    .with(8, alarmInRemoval),
  "api-down": everywhere(["api-not-ready", "api-not-ready"])
    .with(0, ["", "api-not-ready"])
    .with(8, ["addition-not-alone", "api-not-ready"]),
  "etcd-cert-expired": memberRow
    .with(3, ["etcd-certificate-expiry", "member-unhealthy"])
    .with(4, ["restore-outdated", "member-unhealthy"]),
  "mount-hung": everywhere(none),
  "stray-manifest": podsRow("manifest-duplicate").with(3, none),
  partitioned: memberRow
    .with(2, ["api-not-ready", "member-unhealthy"])
    .with(3, cutOff)
    .with(4, cutOff)
    .with(5, cutOff)
    .with(7, cutOff),
};

/** Previews the retirement of master-3 of four, and returns the sorted codes of its refusals. */
export async function simulatedRefusals(sickness: Sickness, place: "leaving" | "remaining"): Promise<string[]> {
  const stack = await adoptedStack();
  makeSick(stack.cluster, stack.cluster.machine(masterName(place === "leaving" ? 3 : 1)), sickness);
  const { reasons } = await stack.deleteLine(masterName(3)).preflight();
  return [...new Set(reasons.map(({ code }) => code))].sort();
}
