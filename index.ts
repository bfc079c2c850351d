/** The Pulumi program: creates one ControlPlane from the stack's configuration. */
import type * as pulumi from "@pulumi/pulumi";
import type * as component from "./components/control-plane.ts";
import { loadBundled } from "./providers/remote/machine/bundled.ts";

const loaded = loadBundled("components/control-plane.ts") as typeof component;
const stackControlPlane = new loaded.ControlPlane("control-plane");

export const { masters, etcd, loadBalancers, snapshot, endpoints, inventory, certificateAuthorities, summary } =
  stackControlPlane;

// More would bury the result of `up`. A backup's manifest and `report --json` have the rest.
export const backups = stackControlPlane.backups.apply((hosts?: pulumi.Unwrap<typeof stackControlPlane.backups>) =>
  Object.fromEntries(Object.entries(hosts ?? {}).map(([name, { archive, takenAt }]) => [name, { archive, takenAt }])),
);
export const retired = stackControlPlane.retired.apply((hosts) =>
  Object.fromEntries(Object.entries(hosts).map(([name, { at }]) => [name, { at }])),
);
