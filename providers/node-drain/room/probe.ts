/** Asks what pods want of a host and what Nodes offer. Each object is one line, in the form of a URL's query. */
import { clusterShell } from "../../openshift/cluster/oc-environment.ts";
import { scriptInParts } from "../../openshift/host/framed-answers.ts";
import { quote } from "../../text/quote.ts";

/** Seconds for the list of all pods: a large cluster has tens of thousands. */
export const allPodsSeconds = 120;

const word = (path: string): string => `{{with ${path}}}{{urlquery .}}{{end}}`;

/** Its words are joined by `+`, which is read as a blank. */
const field = (name: string, ...words: readonly string[]): string => `&${name}=${words.join("+")}`;

const within = (path: string, body: string): string =>
  path.split(" ").reduceRight((inner, key) => `{{with ${key}}}${inner}{{end}}`, body);

const each = (path: string, body: string): string => `{{range ${path}}}${body}{{end}}`;

const pairs = (path: string, text: (key: string, value: string) => string): string =>
  each(`$key, $value := ${path}`, text("{{urlquery $key}}", "{{urlquery $value}}"));

const labels = (name: string, path: string): string => pairs(path, (key, value) => field(name, key, value));

const requirement = `${word(".key")}+${word(".operator")}${each(".values", "+{{urlquery .}}")}`;

const requests = (name: string): string => within(".resources .requests", field(name, word(".cpu"), word(".memory")));

const hostPorts = each(".ports", `{{if .hostPort}}${field("port", word(".hostPort"), word(".protocol"))}{{end}}`);

const required = ".requiredDuringSchedulingIgnoredDuringExecution";

const nodeAffinity = within(
  `.affinity .nodeAffinity ${required}`,
  each("$n, $term := .nodeSelectorTerms", each("$term.matchExpressions", field("near", "{{$n}}", requirement))),
);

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

const annotation = (name: string, key: string): string => within(".annotations", field(name, word(`index . "${key}"`)));

const podRow = [
  within(
    ".metadata",
    [
      field("namespace", word(".namespace")),
      field("name", word(".name")),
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

/** A last line of its own: an answer without it was cut off. */
const rows = (row: string): string => quote(`go-template={{range .items}}row${row}{{"\\n"}}{{end}}end{{"\\n"}}`);

const podsShell = `pods() { timeout ${allPodsSeconds} oc get pods "$@" --field-selector 'status.phase!=Succeeded,status.phase!=Failed' -o ${rows(podRow)}; }`;

/** All Nodes, and all pods that have not ended. */
export const roomProbe = (): string =>
  scriptInParts(`${clusterShell}
${podsShell}
checked nodes o get nodes -o ${rows(nodeRow)}
checked pods pods --all-namespaces`);

/** Up to so many namespaces are asked for one by one. */
const mostNamespaces = 4;

/** The pods of these namespaces that have not ended, and perhaps those of others. */
export const workloadProbe = (namespaces: readonly string[]): string =>
  scriptInParts(`${clusterShell}
${podsShell}
${namespaces.length > mostNamespaces ? "checked pods pods --all-namespaces" : namespaces.map((name) => `checked pods pods -n ${quote(name)}`).join("\n")}`);
