/** The Pulumi program: creates one ControlPlane from the stack's configuration. */
import type * as component from "./components/control-plane.ts";
import { loadBundled } from "./providers/remote/machine/bundled.ts";

const loaded = loadBundled("components/control-plane.ts") as typeof component;
const stackControlPlane = new loaded.ControlPlane("control-plane");

export const {
  masters,
  etcd,
  loadBalancers,
  backups,
  snapshot,
  endpoints,
  inventory,
  certificateAuthorities,
  summary,
} = stackControlPlane;

/** The steps and the reports would bury the result of `up`, so only `report --json` shows them. */
export const retired = stackControlPlane.retired.apply((hosts) =>
  Object.fromEntries(Object.entries(hosts).map(([name, { at }]) => [name, { at }])),
);
