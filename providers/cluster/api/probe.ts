/** What is asked of the cluster in one go. */
import { quote } from "../../formats/text/quote.ts";
import { withFramedOutput, sideBySide } from "../host/framed-output.ts";
import { returnedAnnotation } from "./node-labels.ts";
import { clusterShell } from "./oc-environment.ts";

const holderAnnotation = `{.metadata.annotations.control-plane\\.alpha\\.kubernetes\\.io/leader}`;

/**
 * `get_leases ARG…` lists Lease objects, and prints nothing if the cluster has no such API, as 3.11. For a kind that it
 * does not know, `oc` would discard its cache and query every API group again. It must follow another `o get`, which
 * has put the list of groups into that cache.
 */
export const leasesShell = `get_leases() {
  groups=$(cat "$HOME"/.kube/cache/discovery/*/servergroups.json 2>/dev/null) || groups=$(o get --raw /apis) || return
  case $groups in *'"coordination.k8s.io"'*) o get leases "$@" ;; esac; }`;

/** The controllers' leases, in both forms: `renewalsIn` reads the answer. */
export const askLeases = `${leasesShell}
checked leaders o get configmaps,endpoints -n kube-system -o ${quote(`jsonpath={range .items[*]}{.metadata.name}{"|"}${holderAnnotation}{"\\n"}{end}`)}
checked leases get_leases -n kube-system -o ${quote('jsonpath={range .items[*]}{.metadata.name}{"|"}{.spec.holderIdentity}{"|"}{.spec.renewTime}{"\\n"}{end}')}`;

/** Nothing but who leads the controllers: cheap enough to be asked every second. */
export const leasesProbe = (): string => withFramedOutput(`${clusterShell}\n${askLeases}`);

/** Up to so many Nodes, the pods of each are asked for on their own. */
const mostAskedSingly = 4;

/**
 * The parts `pods:<host>`. For many hosts all pods are listed once, each with its Node in front, and sorted out there.
 * @param names the names of their Nodes, where those differ
 * @param format the output of `oc get`, with this text at the start of each pod's line
 * @param nodeField a pod's Node in that format
 */
export function podsOfNodesShell(
  hosts: readonly string[],
  names: Readonly<Record<string, string>>,
  format: (first: string) => string,
  nodeField: string,
): string {
  const parts = (ask: (node: string) => string): string =>
    hosts.map((host) => `checked ${quote(`pods:${host}`)} ${ask(names[host] ?? host)}`).join("\n");
  if (hosts.length <= mostAskedSingly)
    return parts(
      (node) =>
        `o get pods --all-namespaces --field-selector ${quote(`spec.nodeName=${node}`)} -o ${quote(format(""))}`,
    );
  return `all=$(timeout 45 oc get pods --all-namespaces -o ${quote(format(`${nodeField} `))} 2>&1); code=$?
pods_of() { [ $code = 0 ] || { printf '%s\\n' "$all" | tail -n 2; return $code; }
  printf '%s\\n' "$all" | NODE="$1 " awk 'index($0, ENVIRON["NODE"]) == 1 { sub(/^[^ ]* /, ""); print; next } $0 == "end"'; }
${parts((node) => `pods_of ${quote(node)}`)}`;
}

const podRows = `{.metadata.namespace}{"|"}{.metadata.name}{"|"}{.metadata.ownerReferences[?(@.controller)].kind}{"|"}{.metadata.annotations.kubernetes\\.io/config\\.mirror}{"|"}{.spec.volumes[*].emptyDir}{"|"}{.status.phase}{"|"}{.metadata.uid}{"|"}{.metadata.ownerReferences[?(@.controller)].name}{"\\n"}{end}`;
const nodeRows = `{range .items[*]}{.metadata.name}{"|"}{.spec.unschedulable}{"|"}{.status.conditions[?(@.type=="Ready")].status}{"|"}{.status.addresses[?(@.type=="InternalIP")].address}{"|"}{.metadata.creationTimestamp}{"|"}{.metadata.labels}{"|"}{.status.addresses[*].address}{"|"}{.status.nodeInfo.machineID}{"|"}{.spec.taints}{"|"}{.metadata.annotations.${returnedAnnotation}}{"\\n"}{end}`;
const endpointRows =
  '{range .subsets[*]}{range .addresses[*]}{.ip}{" "}{end}{"|"}{range .ports[*]}{.name}={.port}{" "}{end}{"\\n"}{end}';

const nodesPart = `checked nodes o get nodes -o ${quote(`jsonpath=${nodeRows}`)}`;
const endpointsPart = `checked endpoints o get endpoints kubernetes -n default -o ${quote(`jsonpath=${endpointRows}`)}`;
const podsParts = (hosts: readonly string[], names: Readonly<Record<string, string>>): string =>
  podsOfNodesShell(hosts, names, (first) => `jsonpath={range .items[*]}${first}${podRows}`, "{.spec.nodeName}");

/**
 * What the cluster says of itself, asked on one master as system:admin. `leaving` hosts' pods are listed too.
 * @param nodes names of their Nodes, where those are others
 */
export const clusterProbe = (leaving: readonly string[], nodes: Readonly<Record<string, string>> = {}): string =>
  withFramedOutput(
    `${clusterShell}\n${sideBySide(`${nodesPart}\n${endpointsPart}`, `${askLeases}\n${podsParts(leaving, nodes)}`)}`,
  );

/** Single parts of `clusterProbe`, for a step that verifies its own effect. */
export const nodeListProbe = (): string => withFramedOutput(`${clusterShell}\n${nodesPart}`);
export const endpointsProbe = (): string => withFramedOutput(`${clusterShell}\n${endpointsPart}`);
export const podsProbe = (host: string, nodeName: string): string =>
  withFramedOutput(`${clusterShell}\n${podsParts([host], { [host]: nodeName })}`);
