/** FlannelNetwork's part in a return: the etcd endpoints of the other hosts, and of the returning master. */
import { staysAs } from "../../engine/model/change-hosts.ts";
import { type ListReturn, type OwnLists, listReturnStep, urlDifferences } from "../../engine/model/joining.ts";
import { stayingMasterFacts } from "../../engine/model/planner.ts";
import { asJoining } from "../../engine/model/returns.ts";
import type { Planner } from "../../engine/model/world.ts";
import { filterKeys } from "../../formats/collections.ts";
import { addEndpoint, dropEndpoint, endpointsIn } from "../../formats/flanneld.ts";
import { endpointsEditor, planOnEveryHost } from "./plan.ts";

export const planFlannelIn: Planner = (world, change) => {
  const list: ListReturn = { ...endpointsEditor(world, asJoining(change)), where: "the etcd endpoints", role: "etcd" };
  const nodes = filterKeys(world.nodes, (host) => !staysAs(host, change, "master"));
  return planOnEveryHost({ ...world, nodes }, change, (host, file) => listReturnStep(host, file, list, world, change));
};

/** The returning master's own /etc/sysconfig/flanneld. */
export function withCurrentEndpoints(text: string, lists: OwnLists): string {
  const theirs = endpointsIn(stayingMasterFacts(lists.world, lists.peer).files.flanneld?.text ?? text);
  const { lacking, stale } = urlDifferences(endpointsIn(text), theirs, lists);
  const added = lacking.reduce((now, url) => addEndpoint(now, () => url), text);
  return stale.reduce((now, host) => dropEndpoint(now, host).text, added);
}
