/** The scripts that query Nodes, API endpoints, controller leases and the pods of leaving hosts. */
import { quote, sh } from "../../formats/text/quote.ts";
import { withFramedOutput, inParallelShell } from "../host/framed-output.ts";
import { emptyListCommand } from "./json.ts";
import { leaseNames } from "./leases.ts";
import { commonFields, listFunction, listSetupShell, listUrl, podCountShell, podsWhere } from "./list-script.ts";
import { returnedAnnotation } from "./node-labels.ts";
import { ocExports, ocSetupShell } from "./oc-environment.ts";

const leadersTemplate = `go-template={{range .items}}row&name={{.metadata.name}}&leader={{with .metadata.annotations}}{{with index . "control-plane.alpha.kubernetes.io/leader"}}{{urlquery .}}{{end}}{{end}}{{"\\n"}}{{end}}`;

/**
 * Defines `get_leases ARG…`, which lists Lease objects, or prints an empty list if the cluster (3.11) lacks that API.
 * It checks first, because an unknown kind makes `oc` discard its cache and query every API group again. Call it after
 * another `oc get` has filled that cache.
 */
export const getLeasesShell = `get_leases() {
  groups=$(cat "$HOME"/.kube/cache/discovery/*/servergroups.json 2>/dev/null) || groups=$(o get --raw /apis) || return
  case $groups in *'"coordination.k8s.io"'*) o get leases "$@" ;; *) ${emptyListCommand} ;; esac; }`;

/**
 * Queries the controllers' leases, both as annotations and as Lease objects. `parseRenewals` parses the output. The `oc`
 * of 3.11 goes on after a missing name only because it is given two kinds.
 */
export const leaseQueriesShell = `${getLeasesShell}
leaders() { o get configmaps,endpoints ${leaseNames.join(" ")} -n kube-system --ignore-not-found -o ${quote(leadersTemplate)} && echo end; }
checked leaders leaders
checked leases get_leases -n kube-system -o json`;

/** Queries only the controllers' leases, which is cheap enough to do every second. */
export const leasesProbe = (): string => withFramedOutput(`${ocSetupShell}\n${leaseQueriesShell}`);

/** Lists the pods on each host, in the output section `pods:<host>`. A Node's name defaults to its host's name. */
export function podsOfNodesShell(
  hosts: readonly string[],
  nodeNameByHost: Readonly<Record<string, string>>,
  row: string,
): string {
  const queries = hosts.map(
    (host) => sh`checked ${`pods:${host}`} pods ${podsWhere("spec.nodeName", nodeNameByHost[host] ?? host)}`,
  );
  return hosts.length === 0 ? "" : [podCountShell, listFunction("pods", row), ...queries].join("\n");
}

const podTemplate = `${commonFields.name}${commonFields.owner}${commonFields.mirror}
put("uid", meta.uid); put("phase", status.phase)
if any("emptyDir" in volume for volume in spec.volumes): put("emptyDir")`;

/** The Node fields that both `clusterProbe` and `capacityProbe` need. */
export const nodeBaseRow = `
put("name", meta.name); put("cordoned", spec.unschedulable and "true")${commonFields.labels}${commonFields.conditions}
for taint in spec.taints: put("taint", taint.key, taint.value, taint.effect)`;

const nodeTemplate = `${nodeBaseRow}
put("created", meta.creationTimestamp); put("returned", meta.annotations.get("${returnedAnnotation}"))
put("machine", status.nodeInfo.machineID); put("uuid", status.nodeInfo.systemUUID)
for each in status.addresses: put("address", each.type, each.address)`;

const nodesQuery = `${listFunction("nodes", nodeTemplate)}\nchecked nodes nodes ${listUrl("nodes")}`;
const endpointsQuery = "checked endpoints o get endpoints kubernetes -n default -o json";

export const clusterProbePurpose = "listing the Nodes, leases and pods";

/** Queries the Nodes, the API's Endpoints, the controller leases, and the pods on the `leaving` hosts. */
export const clusterProbe = (leaving: readonly string[], nodeNames: Readonly<Record<string, string>> = {}): string =>
  withFramedOutput(
    `${listSetupShell}\n${inParallelShell(`${nodesQuery}\n${endpointsQuery}`, `${leaseQueriesShell}\n${podsOfNodesShell(leaving, nodeNames, podTemplate)}`)}`,
  );

/** Reads one small object, which every cluster has. A raw request needs no API discovery. */
export const apiReadProbe = (): string =>
  withFramedOutput(`${ocExports}\nchecked object oc get --raw /api/v1/namespaces/default`);

/** Queries only the Nodes, to verify a step quickly. `endpointsProbe` and `podsProbe` are similar. */
export const nodeListProbe = (): string => withFramedOutput(`${listSetupShell}\n${nodesQuery}`);
export const endpointsProbe = (): string => withFramedOutput(`${ocSetupShell}\n${endpointsQuery}`);
export const podsProbe = (host: string, nodeName: string): string =>
  withFramedOutput(`${listSetupShell}\n${podsOfNodesShell([host], { [host]: nodeName }, podTemplate)}`);
