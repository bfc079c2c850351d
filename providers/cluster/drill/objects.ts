/** Counts the API objects of each kind, to compare a restored backup with the live cluster. */
import type { Unreachable } from "../../formats/facts.ts";
import { sh } from "../../formats/text/quote.ts";
import { listFunction, listSetupShell, listUrl } from "../api/list-script.ts";
import { withFramedOutput } from "../host/framed-output.ts";
import { parseFramedOutput, printedBy } from "../host/sections.ts";
import { lastErrorIn } from "../master/crash-log.ts";

/** The object kinds to count. Each key is a display name, and each value is the resource with its API group. */
const resourceByKind = {
  Nodes: "nodes",
  projects: "namespaces",
  pods: "pods",
  services: "services",
  routes: "routes.route.openshift.io",
  DeploymentConfigs: "deploymentconfigs.apps.openshift.io",
  Deployments: "deployments.apps",
  DaemonSets: "daemonsets.apps",
  StatefulSets: "statefulsets.apps",
  BuildConfigs: "buildconfigs.build.openshift.io",
  ImageStreams: "imagestreams.image.openshift.io",
  secrets: "secrets",
  ConfigMaps: "configmaps",
  volumes: "persistentvolumes",
  "volume claims": "persistentvolumeclaims",
  "service accounts": "serviceaccounts",
  "role bindings": "rolebindings.rbac.authorization.k8s.io",
  users: "users.user.openshift.io",
} as const;

export const countTimeoutSeconds = 900;

/** Defines `count RESOURCE URL`. A drill's sandbox may lack Python, and only a master's memory must be spared. */
const countShell = (isInSandbox: boolean): string =>
  isInSandbox
    ? 'count() { { get "$1" --all-namespaces --no-headers && echo end >&2; } | wc -l; }'
    : `${listFunction("objects", 'put("n")')}
count() { rm -f "$oc_timeout"; objects "$2" 2>&1 | awk '/^row&/ { n++; next } { print } END { print n + 0 }'; }`;

/** Prints only the number of objects of each kind. @param server the API server in a drill's sandbox */
export const objectCountsProbe = (server?: string): string =>
  withFramedOutput(`${listSetupShell}
get() { ${sh`timeout 300 oc ${server === undefined ? [] : [`--server=${server}`]}`} --request-timeout=60s get "$@"; }
${countShell(server !== undefined)}
uid=$(get namespace kube-system -o 'jsonpath={.metadata.uid}' 2>/dev/null) || { checked silent get namespace kube-system; exit; }
value cluster "$uid"
${Object.values(resourceByKind)
  .map((resource) => `checked ${resource} count ${resource} ${listUrl(resource)}`)
  .join("\n")}`);

export interface CountedObjects {
  /** The UID of the kube-system namespace, which identifies the cluster because it never changes. */
  readonly cluster: string;
  /** The number of objects of each kind. Kinds that the API does not serve are omitted. */
  readonly counts: Readonly<Record<string, number>>;
  /** The error for each kind that could not be listed. */
  readonly unread: Readonly<Record<string, string>>;
}

export function parseObjectCounts(stdout: string): CountedObjects | Unreachable {
  const sections = parseFramedOutput(stdout);
  const cluster = printedBy(sections.get("cluster")).trim();
  if (!/^[0-9a-f-]{36}$/.test(cluster))
    return { unreachable: lastErrorIn(printedBy(sections.get("silent")).trim()) || "no response" };
  const [counts, unread]: [Record<string, number>, Record<string, string>] = [{}, {}];
  for (const [kind, resource] of Object.entries(resourceByKind)) {
    const lines = printedBy(sections.get(resource)).split("\n").filter(Boolean);
    const [countText = "", lastLine] = lines.slice(-2).reverse();
    const errors = lines.slice(0, -1).join("\n");
    if (lastLine === "end" && /^\d{1,9}$/.test(countText)) counts[kind] = Number(countText);
    else if (!/\(NotFound\)|doesn't have a resource type/.test(errors))
      unread[kind] = lastErrorIn(errors) || "no response";
  }
  return { cluster, counts, unread };
}

/** Describes each kind of object that the restored API failed to list, or that only the live cluster knows. */
export const describeUnreadKinds = (restored: CountedObjects, live: CountedObjects | undefined): string[] =>
  Object.keys(resourceByKind).flatMap((kind) => {
    const isMissing = !(kind in restored.counts) && live !== undefined && kind in live.counts;
    const reason =
      restored.unread[kind] ?? (isMissing ? "the restored API server does not have this resource type" : undefined);
    return reason === undefined ? [] : `${kind} (${reason})`;
  });
