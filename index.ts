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
  retired,
  report,
  summary,
} = stackControlPlane;
