/** The scripts that query Nodes, API endpoints, controller leases and the pods of leaving hosts. */
import { quote } from "../../formats/text/quote.ts";
import { withFramedOutput, inParallelShell } from "../host/framed-output.ts";
import { emptyListCommand } from "./json.ts";
import { returnedAnnotation } from "./node-labels.ts";
import { ocExports, ocSetupShell } from "./oc-environment.ts";
import { rowTemplate, rowsFormat } from "./rows.ts";

const { word, field, within, each, labels, annotation, objectName, owner, conditions } = rowTemplate;

const leaderRow = within(".metadata", objectName + annotation("leader", "control-plane.alpha.kubernetes.io/leader"));

/**
 * Defines `get_leases ARG…`, which lists Lease objects, or prints an empty list if the cluster (3.11) lacks that API.
 * It checks first, because an unknown kind makes `oc` discard its cache and query every API group again. Call it after
 * another `oc get` has filled that cache.
 */
export const getLeasesShell = `get_leases() {
  groups=$(cat "$HOME"/.kube/cache/discovery/*/servergroups.json 2>/dev/null) || groups=$(o get --raw /apis) || return
  case $groups in *'"coordination.k8s.io"'*) o get leases "$@" ;; *) ${emptyListCommand} ;; esac; }`;

/** Queries the controllers' leases, both as annotations and as Lease objects. `parseRenewals` parses the output. */
export const leaseQueriesShell = `${getLeasesShell}
checked leaders o get configmaps,endpoints -n kube-system -o ${rowsFormat(leaderRow)}
checked leases get_leases -n kube-system -o json`;

/** Queries only the controllers' leases, which is cheap enough to do every second. */
export const leasesProbe = (): string => withFramedOutput(`${ocSetupShell}\n${leaseQueriesShell}`);

/** The most Nodes whose pods are queried separately. Above this number, one query lists the pods of all Nodes. */
const maxPerNodeQueries = 4;

/** Lists the pods on each host, in the output section `pods:<host>`. A Node's name defaults to its host's name. */
export function podsOfNodesShell(
  hosts: readonly string[],
  nodeNameByHost: Readonly<Record<string, string>>,
  row: string,
): string {
  const queryEachHost = (command: (node: string) => string): string =>
    hosts.map((host) => `checked ${quote(`pods:${host}`)} ${command(nodeNameByHost[host] ?? host)}`).join("\n");
  if (hosts.length <= maxPerNodeQueries)
    return queryEachHost(
      (node) => `o get pods --all-namespaces --field-selector ${quote(`spec.nodeName=${node}`)} -o ${rowsFormat(row)}`,
    );
  return `all=$(oc_list 45 get pods --all-namespaces -o ${rowsFormat(within(".spec", field("node", word(".nodeName"))) + row)} 2>&1); code=$?
pods_of() { [ $code = 0 ] || { printf '%s\\n' "$all" | tail -n 2; return $code; }
  printf '%s\\n' "$all" | START="row&node=$1&" awk 'index($0, ENVIRON["START"]) == 1 || $0 == "end"'; }
${queryEachHost((node) => `pods_of ${quote(node)}`)}`;
}

// An emptyDir's value is usually `{}`, which go-template's `with` treats as absent, so this tests for the key.
const emptyDirFields = each(
  ".volumes",
  each("$key, $value := .", `{{if eq $key "emptyDir"}}${field("emptyDir")}{{end}}`),
);

const podTemplate =
  within(".metadata", objectName + owner + field("uid", word(".uid"))) +
  within(".metadata", annotation("mirror", "kubernetes.io/config.mirror")) +
  within(".spec", emptyDirFields) +
  within(".status", field("phase", word(".phase")));

/** The go-template for the Node fields that both `clusterProbe` and `capacityProbe` need. */
export const nodeBaseRow =
  within(".metadata", field("name", word(".name")) + labels("label", ".labels")) +
  within(".spec", field("cordoned", word(".unschedulable"))) +
  within(".spec", each(".taints", field("taint", word(".key"), word(".value"), word(".effect")))) +
  conditions;

const nodeTemplate =
  nodeBaseRow +
  within(".metadata", field("created", word(".creationTimestamp")) + annotation("returned", returnedAnnotation)) +
  within(".status", each(".addresses", field("address", word(".type"), word(".address")))) +
  within(".status .nodeInfo", field("machine", word(".machineID")) + field("uuid", word(".systemUUID")));

const nodesQuery = `checked nodes o get nodes -o ${rowsFormat(nodeTemplate)}`;
const endpointsQuery = "checked endpoints o get endpoints kubernetes -n default -o json";

export const clusterProbePurpose = "listing the Nodes, leases and pods";

/** Queries the Nodes, the API's Endpoints, the controller leases, and the pods on the `leaving` hosts. */
export const clusterProbe = (leaving: readonly string[], nodeNames: Readonly<Record<string, string>> = {}): string =>
  withFramedOutput(
    `${ocSetupShell}\n${inParallelShell(`${nodesQuery}\n${endpointsQuery}`, `${leaseQueriesShell}\n${podsOfNodesShell(leaving, nodeNames, podTemplate)}`)}`,
  );

/** Reads one small object, which every cluster has. A raw request needs no API discovery. */
export const apiReadProbe = (): string =>
  withFramedOutput(`${ocExports}\nchecked object oc get --raw /api/v1/namespaces/default`);

/** Queries only the Nodes, to verify a step quickly. `endpointsProbe` and `podsProbe` are similar. */
export const nodeListProbe = (): string => withFramedOutput(`${ocSetupShell}\n${nodesQuery}`);
export const endpointsProbe = (): string => withFramedOutput(`${ocSetupShell}\n${endpointsQuery}`);
export const podsProbe = (host: string, nodeName: string): string =>
  withFramedOutput(`${ocSetupShell}\n${podsOfNodesShell([host], { [host]: nodeName }, podTemplate)}`);
