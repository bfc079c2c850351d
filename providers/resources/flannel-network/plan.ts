/** FlannelNetwork: the etcd endpoints of flannel. */
import { flannelSteps } from "../../actions/plan-flannel.ts";
import type { NodeFacts } from "../../cluster/master/facts.ts";
import { hasOperation, stayingMasters, staysAs } from "../../engine/model/change-hosts.ts";
import { identityOf } from "../../engine/model/identity.ts";
import { clientUrlBeside, comingMembers } from "../../engine/model/joining.ts";
import {
  type ListEditor,
  editedList,
  fileEditStep,
  listEditInWords,
  nobodyEverLeft,
  stayingMasterFacts,
} from "../../engine/model/planner.ts";
import type { Step } from "../../engine/model/step.ts";
import type { Change, Planner, World } from "../../engine/model/world.ts";
import { mapValues } from "../../formats/collections.ts";
import { type FileFacts, isReachable } from "../../formats/facts.ts";
import { addEndpoint, dropEndpoint } from "../../formats/flanneld.ts";

declare module "../../engine/model/step.ts" {
  interface Steps {
    "restart-flannel": {
      /** Units that a plain restart would restart with it, and that must run on; absent: none. */
      readonly spares?: readonly string[];
    };
  }
}

/** What is wrong on the host after flanneld's restart; on a master, etcd and the API must work too. */
export function flannelNotWell(step: Step<"restart-flannel">, world: World, change: Change): string | undefined {
  const facts = world.hosts[step.host] ?? world.nodes[step.host];
  if (!isReachable(facts)) return "it cannot be asked";
  if (facts.flanneld?.active !== true) return "flanneld is not active";
  if (!("readiness" in facts) || !staysAs(step.host, change, "master")) return undefined;
  if (staysAs(step.host, change, "etcd") && facts.etcd?.healthy !== true)
    return `its etcd is not healthy (${facts.etcd?.detail ?? facts.etcdSeen})`;
  return facts.readiness.ready ? undefined : `its API is not ready (${facts.readiness.seen})`;
}

export const planFlannel: Planner = (world, change) => {
  if (nobodyEverLeft(change) || hasOperation(change, "return")) return [];
  return planOnEveryHost(world, change, (host, file) => endpointsStep(host, file, world, change));
};

/** The staying masters one after the other, then all reachable nodes side by side. */
export function planOnEveryHost(
  world: World,
  change: Change,
  editOf: (host: string, file: FileFacts) => Step | undefined,
): Step[] {
  const masters = stayingMasters(change).flatMap((host) => {
    const { files, flanneld } = stayingMasterFacts(world, host);
    return flannelSteps(host, files.flanneld && editOf(host, files.flanneld), flanneld);
  });
  const nodes = Object.entries(world.nodes).flatMap(([host, facts]) =>
    isReachable<NodeFacts>(facts)
      ? flannelSteps(host, facts.flanneldFile && editOf(host, facts.flanneldFile), facts.flanneld)
      : [],
  );
  return [...masters, ...nodes.map((step): Step => ({ ...step, apart: true }))];
}

/** Nodes whose flannel could not be looked at, with the reason. */
export const unreachableNodes = (world: World): Record<string, string> =>
  mapValues(world.nodes, (facts) => (isReachable<NodeFacts>(facts) ? undefined : facts.unreachable));

export const endpointsEditor = (world: World, change: Change): ListEditor => ({
  add: (text, name) => addEndpoint(text, (urls) => clientUrlBeside(urls, name, world, change)),
  drop: (text, name) => dropEndpoint(text, identityOf(name, change)),
});

function endpointsStep(host: string, file: FileFacts, world: World, change: Change): Step | undefined {
  const list = editedList(host, file, change, { ...endpointsEditor(world, change), coming: comingMembers(change) });
  return list && fileEditStep(host, list.edit, listEditInWords(list, "the etcd endpoints"), list.dropped);
}
