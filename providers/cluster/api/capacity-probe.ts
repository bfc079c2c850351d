/** Queries the resource requests of pods, the capacity of Nodes, and the rules that limit where a pod can run. */
import { sh } from "../../formats/text/quote.ts";
import { withFramedOutput } from "../host/framed-output.ts";
import { commonFields, listFunction, listSetupShell, podCountShell } from "./list-script.ts";
import { nodeBaseRow } from "./probe.ts";
import { nodeAffinityFields, podVolumesFields, volumeRow } from "./volumes.ts";

const { name, labels, owner, mirror } = commonFields;

const podRow = `
if status.phase in ("Succeeded", "Failed"): return${name}${labels}${owner}${mirror}
put("created", meta.creationTimestamp); put("ending", meta.deletionTimestamp); put("node", spec.nodeName)
put("config", meta.annotations.get("openshift.io/deployment-config.name"))
for key, value in sorted(spec.nodeSelector.items()): put("select", key, value)
for each in spec.tolerations: put("tolerate", each.key, each.operator, each.value, each.effect)
for container in spec.containers:
  put("image", (container.image or "").split("@")[0])
  put("ask", container.resources.requests.cpu, container.resources.requests.memory)
  for port in container.ports:
    if port.hostPort: put("port", port.hostPort, port.protocol)
for container in spec.initContainers: put("first", container.resources.requests.cpu, container.resources.requests.memory)
for n, term in enumerate(spec.affinity.podAntiAffinity.requiredDuringSchedulingIgnoredDuringExecution):
  for key, value in sorted(term.labelSelector.matchLabels.items()): put("apart", n, term.topologyKey, key, "In", value)
  for rule in term.labelSelector.matchExpressions: put("apart", n, term.topologyKey, rule.key, rule.operator, *rule.get("values") or [])
for each in status.conditions:
  if each.type in ("Ready", "PodScheduled"): put("is", each.type, each.status, each.reason)${nodeAffinityFields("spec.affinity.nodeAffinity.requiredDuringSchedulingIgnoredDuringExecution")}${podVolumesFields}`;

const rowByKind = {
  nodes: `${nodeBaseRow}\nput("offer", status.allocatable.cpu, status.allocatable.memory, status.allocatable.pods)`,
  pods: podRow,
  volumes: volumeRow,
  services: `put("namespace", meta.namespace)\nfor key, value in sorted(spec.selector.items()): put("select", key, value)`,
  /** Only the controllers that pin their pods to a Node have a row. */
  controllers: `if not spec.template.spec.nodeName: return${name}\nput("node", spec.template.spec.nodeName)`,
};

export interface CapacityList {
  readonly kind: keyof typeof rowByKind;
  readonly url: string;
  /** The kind of the controllers in the list. */
  readonly owner?: string;
}

/** Prints each list in a section named after its URL, and the cluster's number of pods if these lists need it. */
export function capacityProbe(lists: readonly CapacityList[]): string {
  const functions = [...new Set(lists.map(({ kind }) => kind))].map((kind) => listFunction(kind, rowByKind[kind]));
  // The metrics are megabytes. They decide which lists follow that of the Nodes, and where a Node's pods come from.
  const needsCount = lists.some(({ kind, url }) => kind === "nodes" || url.includes("fieldSelector"));
  return withFramedOutput(`${listSetupShell}
${functions.join("\n")}
${needsCount ? podCountShell : "pod_count="}
value podCount "$pod_count"
list() { checked "$2" "$1" "$2"; }
${lists.map(({ kind, url }) => sh`list ${kind} ${url}`).join("\n")}`);
}
