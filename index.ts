/** The stack's configuration → one ControlPlane. */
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
} = stackControlPlane;
