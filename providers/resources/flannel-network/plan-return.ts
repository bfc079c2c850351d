/** FlannelNetwork's part in a return: the etcd endpoints of the other hosts, and of the returning master. */
import { staysAs } from "../../engine/model/change-hosts.ts";
import { type ListReturn, listReturnStep } from "../../engine/model/joining.ts";
import { asJoining } from "../../engine/model/returns.ts";
import type { Planner } from "../../engine/model/world.ts";
import { filterKeys } from "../../formats/collections.ts";
import { endpointsEditor, planOnEveryHost } from "./plan.ts";

export const planFlannelIn: Planner = (world, change) => {
  const list: ListReturn = { ...endpointsEditor(world, asJoining(change)), where: "the etcd endpoints", role: "etcd" };
  const nodes = filterKeys(world.nodes, (host) => !staysAs(host, change, "master"));
  return planOnEveryHost({ ...world, nodes }, change, (host, file) => listReturnStep(host, file, list, world, change));
};
