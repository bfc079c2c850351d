/** The scripts that query Nodes, API endpoints, controller leases and the pods of leaving hosts. */
import { quote } from "../../formats/text/quote.ts";
import { withFramedOutput, inParallelShell } from "../host/framed-output.ts";
import { printEmptyList } from "./json.ts";
import { returnedAnnotation } from "./node-labels.ts";
import { clusterShell } from "./oc-environment.ts";
import { rowTemplate, rowsFormat } from "./rows.ts";

const { word, field, within, each, labels, annotation, objectName, owner, conditions } = rowTemplate;

const leaderRow = within(".metadata", objectName + annotation("leader", "control-plane.alpha.kubernetes.io/leader"));

/**
 * Defines `get_leases ARG…`, which lists Lease objects, or prints an empty list if the cluster lacks that API (as 3.11
 * does). For an unknown kind, `oc` would discard its cache and query every API group again. Call it after another `o
 * get`, which puts the list of API groups into that cache.
 */
export const leasesShell = `get_leases() {
  groups=$(cat "$HOME"/.kube/cache/discovery/*/servergroups.json 2>/dev/null) || groups=$(o get --raw /apis) || return
  case $groups in *'"coordination.k8s.io"'*) o get leases "$@" ;; *) ${printEmptyList} ;; esac; }`;

/** Queries the controllers' leases, both as annotations and as Lease objects. `parseRenewals` parses the output. */
export const leaseQueriesShell = `${leasesShell}
checked leaders o get configmaps,endpoints -n kube-system -o ${rowsFormat(leaderRow)}
checked leases get_leases -n kube-system -o json`;

/** Queries only the controllers' leases, which is cheap enough to do every second. */
export const leasesProbe = (): string => withFramedOutput(`${clusterShell}\n${leaseQueriesShell}`);

/** With more Nodes than this, all pods are listed in one query and split by Node on the host. */
const maxSeparateNodes = 4;

/** Prints a part `pods:<host>` for each host. @param names the Node name of each host whose Node has a different name */
export function podsOfNodesShell(
  hosts: readonly string[],
  names: Readonly<Record<string, string>>,
  row: string,
): string {
  const parts = (command: (node: string) => string): string =>
    hosts.map((host) => `checked ${quote(`pods:${host}`)} ${command(names[host] ?? host)}`).join("\n");
  if (hosts.length <= maxSeparateNodes)
    return parts(
      (node) => `o get pods --all-namespaces --field-selector ${quote(`spec.nodeName=${node}`)} -o ${rowsFormat(row)}`,
    );
  return `all=$(timeout 45 oc get pods --all-namespaces -o ${rowsFormat(within(".spec", field("node", word(".nodeName"))) + row)} 2>&1); code=$?
pods_of() { [ $code = 0 ] || { printf '%s\\n' "$all" | tail -n 2; return $code; }
  printf '%s\\n' "$all" | START="row&node=$1&" awk 'index($0, ENVIRON["START"]) == 1 || $0 == "end"'; }
${parts((node) => `pods_of ${quote(node)}`)}`;
}

// An emptyDir is usually `{}`, which `with` treats as absent, so the template looks for the key.
const emptyDirs = each(".volumes", each("$key, $value := .", `{{if eq $key "emptyDir"}}${field("emptyDir")}{{end}}`));

const podRow =
  within(".metadata", objectName + owner + field("uid", word(".uid"))) +
  within(".metadata", annotation("mirror", "kubernetes.io/config.mirror")) +
  within(".spec", emptyDirs) +
  within(".status", field("phase", word(".phase")));

/** The fields of a Node that the capacity check needs too. */
export const nodeBaseRow =
  within(".metadata", field("name", word(".name")) + labels("label", ".labels")) +
  within(".spec", field("cordoned", word(".unschedulable"))) +
  within(".spec", each(".taints", field("taint", word(".key"), word(".value"), word(".effect")))) +
  conditions;

const nodeRow =
  nodeBaseRow +
  within(".metadata", field("created", word(".creationTimestamp")) + annotation("returned", returnedAnnotation)) +
  within(".status", each(".addresses", field("address", word(".type"), word(".address")))) +
  within(".status .nodeInfo", field("machine", word(".machineID")));

const nodesPart = `checked nodes o get nodes -o ${rowsFormat(nodeRow)}`;
const endpointsPart = "checked endpoints o get endpoints kubernetes -n default -o json";

/**
 * Queries the cluster on one master as system:admin, including the pods of the `leaving` hosts.
 * @param nodes the Node name of each host whose Node has a different name
 */
export const clusterProbe = (leaving: readonly string[], nodes: Readonly<Record<string, string>> = {}): string =>
  withFramedOutput(
    `${clusterShell}\n${inParallelShell(`${nodesPart}\n${endpointsPart}`, `${leaseQueriesShell}\n${podsOfNodesShell(leaving, nodes, podRow)}`)}`,
  );

/** The next three probes are single parts of `clusterProbe`, for steps that verify their own effect. */
export const nodeListProbe = (): string => withFramedOutput(`${clusterShell}\n${nodesPart}`);
export const endpointsProbe = (): string => withFramedOutput(`${clusterShell}\n${endpointsPart}`);
export const podsProbe = (host: string, nodeName: string): string =>
  withFramedOutput(`${clusterShell}\n${podsOfNodesShell([host], { [host]: nodeName }, podRow)}`);
