/** Queries the resource requests of pods, the capacity of Nodes, and the rules that limit where a pod can run. */
import { quote } from "../../formats/text/quote.ts";
import { withFramedOutput } from "../host/framed-output.ts";
import { ocSetupShell } from "./oc-environment.ts";
import { nodeBaseRow } from "./probe.ts";
import { rowTemplate, rowsByKindFormat, rowsFormat } from "./rows.ts";
import { nodeAffinityTemplate, podVolumesTemplate, volumeRow } from "./volumes.ts";

/** The timeout for listing all pods, in seconds. A large cluster has tens of thousands of pods. */
export const podListTimeout = 120;

const { word, field, within, each, pairs, labels, annotation, requirement, objectName, owner, conditions } =
  rowTemplate;

const requestsField = (name: string): string =>
  within(".resources .requests", field(name, word(".cpu"), word(".memory")));

const hostPortFields = each(".ports", `{{if .hostPort}}${field("port", word(".hostPort"), word(".protocol"))}{{end}}`);

const requiredAffinityKey = ".requiredDuringSchedulingIgnoredDuringExecution";

const nodeAffinityFields = within(`.affinity .nodeAffinity ${requiredAffinityKey}`, nodeAffinityTemplate);

const antiAffinityField = (...words: readonly string[]): string =>
  field("apart", "{{$n}}", word("$term.topologyKey"), ...words);

const antiAffinityFields = within(
  ".affinity .podAntiAffinity",
  each(
    `$n, $term := ${requiredAffinityKey}`,
    within(
      "$term.labelSelector",
      pairs(".matchLabels", (key, value) => antiAffinityField(key, "In", value)) +
        each(".matchExpressions", antiAffinityField(requirement)),
    ),
  ),
);

const podTemplate = [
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
      each(".containers", field("image", word(".image")) + requestsField("ask") + hostPortFields),
      each(".initContainers", requestsField("first")),
      nodeAffinityFields,
      antiAffinityFields,
      podVolumesTemplate,
    ].join(""),
  ),
  conditions,
].join("");

const nodeTemplate =
  nodeBaseRow + within(".status .allocatable", field("offer", word(".cpu"), word(".memory"), word(".pods")));

const serviceTemplate = within(".metadata", objectName) + within(".spec", labels("select", ".selector"));

const controllerRow =
  within(".metadata", objectName) + within(".spec .template .spec", field("node", word(".nodeName")));

const listPodsShell = `pods() { oc_list ${podListTimeout} get pods "$@" --field-selector 'status.phase!=Succeeded,status.phase!=Failed' -o ${rowsFormat(podTemplate)}; }`;

const objectKinds = [
  { kind: "Node", resource: "nodes", row: nodeTemplate },
  { kind: "PersistentVolume", resource: "persistentvolumes", row: volumeRow },
  { kind: "Service", resource: "services", row: serviceTemplate },
  { kind: "ReplicationController", resource: "replicationcontrollers", row: controllerRow },
  { kind: "ReplicaSet", resource: "replicasets.apps", row: controllerRow },
  { kind: "StatefulSet", resource: "statefulsets.apps", row: controllerRow },
  { kind: "Job", resource: "jobs.batch", row: controllerRow },
];

export const controllerKinds = objectKinds.filter(({ row }) => row === controllerRow).map(({ kind }) => kind);

const resourceList = objectKinds.map(({ resource }) => resource).join(",");

/** Twice the timeout for pods, since a cluster may have as many Services and as many controllers as it has pods. */
const objectListTimeout = 2 * podListTimeout + 30;

export const capacityProbeTimeout = objectListTimeout + podListTimeout + 30;

/** Lists all Nodes, volumes, Services and controllers, and all pods that have not finished. */
export const capacityProbe = (): string =>
  withFramedOutput(`${ocSetupShell}
${listPodsShell}
checked objects oc_list ${objectListTimeout} get ${resourceList} --all-namespaces -o ${rowsByKindFormat(objectKinds)}
checked pods pods --all-namespaces`);

/** The most namespaces to query one by one. Above this number, one query lists the pods of all namespaces. */
const maxNamespaceQueries = 4;

/** Lists the unfinished pods of these namespaces. The output may include pods of other namespaces. */
export const workloadProbe = (namespaces: readonly string[]): string =>
  withFramedOutput(`${ocSetupShell}
${listPodsShell}
${namespaces.length > maxNamespaceQueries ? "checked pods pods --all-namespaces" : namespaces.map((name) => `checked pods pods -n ${quote(name)}`).join("\n")}`);
