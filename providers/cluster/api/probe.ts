/** What is asked of the cluster in one go. */
import { quote } from "../../formats/text/quote.ts";
import { withFramedOutput, sideBySide } from "../host/framed-output.ts";
import { printEmptyList } from "./json.ts";
import { returnedAnnotation } from "./node-labels.ts";
import { clusterShell } from "./oc-environment.ts";
import { rowTemplate, rowsFormat } from "./rows.ts";

const { word, field, within, each, labels, annotation, objectName, owner, conditions } = rowTemplate;

const leaderRow = within(".metadata", objectName + annotation("leader", "control-plane.alpha.kubernetes.io/leader"));

/**
 * `get_leases ARG…` lists Lease objects, and prints an empty list if the cluster has no such API, as 3.11. For a kind that it
 * does not know, `oc` would discard its cache and query every API group again. It must follow another `o get`, which
 * has put the list of groups into that cache.
 */
export const leasesShell = `get_leases() {
  groups=$(cat "$HOME"/.kube/cache/discovery/*/servergroups.json 2>/dev/null) || groups=$(o get --raw /apis) || return
  case $groups in *'"coordination.k8s.io"'*) o get leases "$@" ;; *) ${printEmptyList} ;; esac; }`;

/** The controllers' leases, in both forms: `renewalsIn` reads the answer. */
export const askLeases = `${leasesShell}
checked leaders o get configmaps,endpoints -n kube-system -o ${rowsFormat(leaderRow)}
checked leases get_leases -n kube-system -o json`;

/** Nothing but who leads the controllers: cheap enough to be asked every second. */
export const leasesProbe = (): string => withFramedOutput(`${clusterShell}\n${askLeases}`);

/** Up to so many Nodes, the pods of each are asked for on their own. */
const mostAskedSingly = 4;

/**
 * The parts `pods:<host>`. For many hosts all pods are listed once, each with its Node in front, and sorted out there.
 * @param names the names of their Nodes, where those differ
 */
export function podsOfNodesShell(
  hosts: readonly string[],
  names: Readonly<Record<string, string>>,
  row: string,
): string {
  const parts = (ask: (node: string) => string): string =>
    hosts.map((host) => `checked ${quote(`pods:${host}`)} ${ask(names[host] ?? host)}`).join("\n");
  if (hosts.length <= mostAskedSingly)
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
 * What the cluster says of itself, asked on one master as system:admin. `leaving` hosts' pods are listed too.
 * @param nodes names of their Nodes, where those are others
 */
export const clusterProbe = (leaving: readonly string[], nodes: Readonly<Record<string, string>> = {}): string =>
  withFramedOutput(
    `${clusterShell}\n${sideBySide(`${nodesPart}\n${endpointsPart}`, `${askLeases}\n${podsOfNodesShell(leaving, nodes, podRow)}`)}`,
  );

/** Single parts of `clusterProbe`, for a step that verifies its own effect. */
export const nodeListProbe = (): string => withFramedOutput(`${clusterShell}\n${nodesPart}`);
export const endpointsProbe = (): string => withFramedOutput(`${clusterShell}\n${endpointsPart}`);
export const podsProbe = (host: string, nodeName: string): string =>
  withFramedOutput(`${clusterShell}\n${podsOfNodesShell([host], { [host]: nodeName }, podRow)}`);
