/** The pod network of a returning master. Its Node's Ready condition only shows that the kubelet has seen a CNI file. */
import { usesOpenShiftSdn } from "../../cluster/api/sdn.ts";
import { stayingMasters } from "../../engine/model/change-hosts.ts";
import type { Change, World } from "../../engine/model/world.ts";
import { ifReachable } from "../../formats/facts.ts";

export interface SdnHost {
  /** The returning master's declared name. */
  readonly name: string;
  /** The remaining master that lists the `sdn` pods. */
  readonly through: string;
}

/** Undefined on a cluster with another network plugin. */
export function sdnHostOf(name: string, world: World, change: Change): SdnHost | undefined {
  const [through = ""] = stayingMasters(change);
  const config = ifReachable(world.hosts[through])?.files.masterConfig?.text ?? "";
  return usesOpenShiftSdn(config) ? { name, through } : undefined;
}
