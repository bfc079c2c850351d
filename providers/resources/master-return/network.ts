/** Decides whether a return must check OpenShift SDN. A Ready Node only shows that the kubelet has seen a CNI file. */
import { usesOpenShiftSdn } from "../../cluster/api/sdn.ts";
import { stayingMasters } from "../../engine/model/change-hosts.ts";
import type { Change, World } from "../../engine/model/world.ts";
import { ifReachable } from "../../formats/facts.ts";

export interface SdnHost {
  /** The returning master's declared name. */
  readonly name: string;
  /** The remaining master on which `oc` is run to list the `sdn` pods. */
  readonly through: string;
}

/** Returns undefined if the cluster uses a network plugin other than OpenShift SDN. */
export function sdnHostOf(name: string, world: World, change: Change): SdnHost | undefined {
  const [through = ""] = stayingMasters(change);
  const config = ifReachable(world.hosts[through])?.files.masterConfig?.text ?? "";
  return usesOpenShiftSdn(config) ? { name, through } : undefined;
}
