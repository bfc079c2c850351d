/** Queries the resource requests of pods, the capacity of Nodes, and the rules that limit where a pod can run. */
import { quote } from "../../formats/text/quote.ts";
import { withFramedOutput } from "../host/framed-output.ts";
import { clusterShell } from "./oc-environment.ts";
import { nodeBaseRow } from "./probe.ts";
import { rowTemplate, rowsByKindFormat, rowsFormat } from "./rows.ts";
import { nodeTermsTemplate, podVolumesTemplate, volumeRow } from "./volumes.ts";

/** The timeout for listing all pods. A large cluster has tens of thousands of pods. */
export const allPodsSeconds = 120;

const { word, field, within, each, pairs, labels, annotation, requirement, objectName, owner, conditions } =
  rowTemplate;

const requests = (name: string): string => within(".resources .requests", field(name, word(".cpu"), word(".memory")));

const hostPorts = each(".ports", `{{if .hostPort}}${field("port", word(".hostPort"), word(".protocol"))}{{end}}`);

const requiredRules = ".requiredDuringSchedulingIgnoredDuringExecution";

const nodeAffinity = within(`.affinity .nodeAffinity ${requiredRules}`, nodeTermsTemplate);

const antiAffinityField = (...words: readonly string[]): string =>
  field("apart", "{{$n}}", word("$term.topologyKey"), ...words);

const antiAffinity = within(
  ".affinity .podAntiAffinity",
  each(
    `$n, $term := ${requiredRules}`,
    within(
      "$term.labelSelector",
      pairs(".matchLabels", (key, value) => antiAffinityField(key, "In", value)) +
        each(".matchExpressions", antiAffinityField(requirement)),
    ),
  ),
);

const podRow = [
  within(
    ".metadata",
    [
      objectName,
      field("created", word(".creationTimestamp")),
      field("ending", word(".deletionTimestamp")),
      labels("label", ".labels"),
      owner,
      annotation("mirror", "kubernetes.io/config.mirror"),
      annotation("config", "openshift.io/deployment-config.name"),
    ].join(""),
  ),
  within(
    ".spec",
    [
      field("node", word(".nodeName")),
      labels("select", ".nodeSelector"),
      each(".tolerations", field("tolerate", word(".key"), word(".operator"), word(".value"), word(".effect"))),
      each(".containers", field("image", word(".image")) + requests("ask") + hostPorts),
      each(".initContainers", requests("first")),
      nodeAffinity,
      antiAffinity,
      podVolumesTemplate,
    ].join(""),
  ),
  conditions,
].join("");

const nodeRow =
  nodeBaseRow + within(".status .allocatable", field("offer", word(".cpu"), word(".memory"), word(".pods")));

const serviceRow = within(".metadata", objectName) + within(".spec", labels("select", ".selector"));

const controllerRow =
  within(".metadata", objectName) + within(".spec .template .spec", field("node", word(".nodeName")));

const podsShell = `pods() { timeout ${allPodsSeconds} oc get pods "$@" --field-selector 'status.phase!=Succeeded,status.phase!=Failed' -o ${rowsFormat(podRow)}; }`;

const objectKinds = [
  { kind: "Node", resource: "nodes", row: nodeRow },
  { kind: "PersistentVolume", resource: "persistentvolumes", row: volumeRow },
  { kind: "Service", resource: "services", row: serviceRow },
  { kind: "ReplicationController", resource: "replicationcontrollers", row: controllerRow },
  { kind: "ReplicaSet", resource: "replicasets.apps", row: controllerRow },
  { kind: "StatefulSet", resource: "statefulsets.apps", row: controllerRow },
  { kind: "Job", resource: "jobs.batch", row: controllerRow },
];

export const controllerKinds = objectKinds.filter(({ row }) => row === controllerRow).map(({ kind }) => kind);

const objectResources = objectKinds.map(({ resource }) => resource).join(",");

/** Twice the timeout for pods, since a cluster may have as many Services and as many controllers as it has pods. */
const objectsSeconds = 2 * allPodsSeconds + 30;

export const capacityProbeSeconds = objectsSeconds + allPodsSeconds + 30;

/** Lists all Nodes, volumes, Services and controllers, and all pods that have not finished. */
export const capacityProbe = (): string =>
  withFramedOutput(`${clusterShell}
${podsShell}
checked objects timeout ${objectsSeconds} oc get ${objectResources} --all-namespaces -o ${rowsByKindFormat(objectKinds)}
checked pods pods --all-namespaces`);

/** Up to this many namespaces are queried one by one. For more, a single query lists the pods of all namespaces. */
const maxSeparateNamespaces = 4;

/** Lists the unfinished pods of these namespaces. The output may include pods of other namespaces. */
export const workloadProbe = (namespaces: readonly string[]): string =>
  withFramedOutput(`${clusterShell}
${podsShell}
${namespaces.length > maxSeparateNamespaces ? "checked pods pods --all-namespaces" : namespaces.map((name) => `checked pods pods -n ${quote(name)}`).join("\n")}`);
