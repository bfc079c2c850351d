/** EtcdMembership's part in a return: ETCD_INITIAL_CLUSTER of the other members. */
import { etcdConfOf } from "../../actions/etcd/plan.ts";
import { stayingAs } from "../../engine/model/change-hosts.ts";
import { type ListReturn, listReturnStep } from "../../engine/model/joining.ts";
import { asJoining } from "../../engine/model/returns.ts";
import type { Planner } from "../../engine/model/world.ts";
import { initialClusterEditor } from "./plan.ts";

/** Nothing is restarted: etcd reads this list only at its first start. */
export const planMembershipIn: Planner = (world, change) =>
  Object.keys(stayingAs(change, "etcd")).flatMap((host) => {
    const { file, reader } = etcdConfOf(world, host);
    const list: ListReturn = {
      ...initialClusterEditor(reader, world, asJoining(change)),
      where: "ETCD_INITIAL_CLUSTER (etcd is not restarted)",
      role: "etcd",
    };
    return listReturnStep(host, file, list, world, change) ?? [];
  });
