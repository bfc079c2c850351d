/** Queries what pods need of a host, what Nodes offer, and what ties pods to a host or to each other. */
import { quote } from "../../formats/text/quote.ts";
import { withFramedOutput } from "../host/framed-output.ts";
import { clusterShell } from "./oc-environment.ts";
import { rowTemplate, rowsByKindFormat, rowsFormat } from "./rows.ts";
import { nodeTermsTemplate, podVolumesTemplate, volumeRow } from "./volumes.ts";

/** Seconds for the list of all pods: a large cluster has tens of thousands. */
export const allPodsSeconds = 120;

const { word, field, within, each, pairs, labels, annotation, requirement } = rowTemplate;

const requests = (name: string): string => within(".resources .requests", field(name, word(".cpu"), word(".memory")));

const hostPorts = each(".ports", `{{if .hostPort}}${field("port", word(".hostPort"), word(".protocol"))}{{end}}`);

const required = ".requiredDuringSchedulingIgnoredDuringExecution";

const nodeAffinity = within(`.affinity .nodeAffinity ${required}`, nodeTermsTemplate);

const apart = (...words: readonly string[]): string => field("apart", "{{$n}}", word("$term.topologyKey"), ...words);

const antiAffinity = within(
  ".affinity .podAntiAffinity",
  each(
    `$n, $term := ${required}`,
    within(
      "$term.labelSelector",
      pairs(".matchLabels", (key, value) => apart(key, "In", value)) + each(".matchExpressions", apart(requirement)),
    ),
  ),
);

const conditions = within(".status", each(".conditions", field("is", word(".type"), word(".status"), word(".reason"))));

const objectName = field("namespace", word(".namespace")) + field("name", word(".name"));

const podRow = [
  within(
    ".metadata",
    [
      objectName,
      field("created", word(".creationTimestamp")),
      field("ending", word(".deletionTimestamp")),
      labels("label", ".labels"),
      each(".ownerReferences", `{{if .controller}}${field("owner", word(".kind"), word(".name"))}{{end}}`),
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

const nodeRow = [
  within(".metadata", field("name", word(".name")) + labels("label", ".labels")),
  within(
    ".spec",
    field("cordoned", word(".unschedulable")) +
      each(".taints", field("taint", word(".key"), word(".value"), word(".effect"))),
  ),
  within(".status .allocatable", field("offer", word(".cpu"), word(".memory"), word(".pods"))),
  conditions,
].join("");

const serviceRow = within(".metadata", objectName) + within(".spec", labels("select", ".selector"));

const controllerRow =
  within(".metadata", objectName) + within(".spec .template .spec", field("node", word(".nodeName")));

const podsShell = `pods() { timeout ${allPodsSeconds} oc get pods "$@" --field-selector 'status.phase!=Succeeded,status.phase!=Failed' -o ${rowsFormat(podRow)}; }`;

export const controllerKinds = ["ReplicationController", "ReplicaSet", "StatefulSet", "Job"];

const objectResources =
  "nodes,persistentvolumes,services,replicationcontrollers,replicasets.apps,statefulsets.apps,jobs.batch";

const objectsFormat = rowsByKindFormat({
  Node: nodeRow,
  PersistentVolume: volumeRow,
  Service: serviceRow,
  ...Object.fromEntries(controllerKinds.map((kind) => [kind, controllerRow])),
});

/** Services and controllers may each be as many as the pods. */
const objectsSeconds = 2 * allPodsSeconds + 30;

/** Seconds for the whole of `capacityProbe`. */
export const roomProbeSeconds = objectsSeconds + allPodsSeconds + 30;

/** All Nodes, volumes, Services and controllers, and all pods that have not finished. */
export const capacityProbe = (): string =>
  withFramedOutput(`${clusterShell}
${podsShell}
checked objects timeout ${objectsSeconds} oc get ${objectResources} --all-namespaces -o ${objectsFormat}
checked pods pods --all-namespaces`);

/** Up to so many namespaces are asked for one by one. */
const mostNamespaces = 4;

/** The pods of these namespaces that have not ended, and perhaps those of others. */
export const workloadProbe = (namespaces: readonly string[]): string =>
  withFramedOutput(`${clusterShell}
${podsShell}
${namespaces.length > mostNamespaces ? "checked pods pods --all-namespaces" : namespaces.map((name) => `checked pods pods -n ${quote(name)}`).join("\n")}`);
