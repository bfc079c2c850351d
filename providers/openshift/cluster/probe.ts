/** What is asked of the cluster in one go. */
import { quote } from "../../text/quote.ts";
import { atScriptEnd } from "../../text/signals.ts";
import { scriptInParts } from "../host/framed-answers.ts";
import { masterPaths } from "../host/paths.ts";
import { returnedAnnotation } from "./node-marks.ts";

/**
 * `o …` is `oc …` with a time-out. The calls of a script share a cache in memory, since discovering the API's groups
 * costs more than a question. If that folder cannot be made, HOME is in /proc and nothing is cached.
 */
export const clusterShell = `home=$(mktemp -d /dev/shm/openshift-masters.XXXXXXXX 2>/dev/null) || home=/proc/self
${atScriptEnd('[ "$home" = /proc/self ] || rm -rf "$home"')}
export HOME="$home" KUBECONFIG=${masterPaths.adminKubeconfig}
o() { timeout 20 oc --request-timeout=15s "$@"; }`;

const holderAnnotation = `{.metadata.annotations.control-plane\\.alpha\\.kubernetes\\.io/leader}`;

/** The controllers' leases, in both forms: `renewalsIn` reads the answer. */
export const askLeases = `checked leaders o get configmaps,endpoints -n kube-system -o ${quote(`jsonpath={range .items[*]}{.metadata.name}{"|"}${holderAnnotation}{"\\n"}{end}`)}
checked leases o get leases -n kube-system -o ${quote('jsonpath={range .items[*]}{.metadata.name}{"|"}{.spec.holderIdentity}{"|"}{.spec.renewTime}{"\\n"}{end}')}`;

/** Nothing but who leads the controllers: cheap enough to be asked every second. */
export const leasesProbe = (): string => scriptInParts(`${clusterShell}\n${askLeases}`);

/**
 * What the cluster says of itself, asked on one master as system:admin. `leaving` hosts' pods are listed too.
 * @param nodes names of their Nodes, where those are others
 */
export function clusterProbe(leaving: readonly string[], nodes: Readonly<Record<string, string>> = {}): string {
  const pods = `{range .items[*]}{.metadata.namespace}{"|"}{.metadata.name}{"|"}{.metadata.ownerReferences[?(@.controller)].kind}{"|"}{.metadata.annotations.kubernetes\\.io/config\\.mirror}{"|"}{.spec.volumes[*].emptyDir}{"|"}{.status.phase}{"|"}{.metadata.uid}{"|"}{.metadata.ownerReferences[?(@.controller)].name}{"\\n"}{end}`;
  const nodeRows = `{range .items[*]}{.metadata.name}{"|"}{.spec.unschedulable}{"|"}{.status.conditions[?(@.type=="Ready")].status}{"|"}{.status.addresses[?(@.type=="InternalIP")].address}{"|"}{.metadata.creationTimestamp}{"|"}{.metadata.labels}{"|"}{.status.addresses[*].address}{"|"}{.status.nodeInfo.machineID}{"|"}{.spec.taints}{"|"}{.metadata.annotations.${returnedAnnotation}}{"\\n"}{end}`;
  return scriptInParts(`${clusterShell}
checked nodes o get nodes -o ${quote(`jsonpath=${nodeRows}`)}
checked endpoints o get endpoints kubernetes -n default -o ${quote('jsonpath={range .subsets[*]}{range .addresses[*]}{.ip}{" "}{end}{"|"}{range .ports[*]}{.name}={.port}{" "}{end}{"\\n"}{end}')}
${askLeases}
${leaving.map((name) => `checked ${quote(`pods:${name}`)} o get pods --all-namespaces --field-selector ${quote(`spec.nodeName=${nodes[name] ?? name}`)} -o ${quote(`jsonpath=${pods}`)}`).join("\n")}`);
}
