/** A fake Kubernetes API server that serves a fixed list of objects to the real kubectl. */
import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import { kubernetesFolder } from "../../../lab/kubernetes.ts";

export interface ApiObject {
  readonly kind: string;
  readonly metadata: {
    readonly name: string;
    readonly namespace?: string;
    readonly labels?: Readonly<Record<string, string>>;
  };
  readonly spec?: object;
  readonly status?: object;
}

const kindsByVersion: Readonly<Record<string, readonly string[]>> = {
  v1: ["Node", "PersistentVolume", "Pod", "Endpoints", "Service", "ReplicationController", "Secret", "ConfigMap"],
  "certificates.k8s.io/v1": ["CertificateSigningRequest"],
  "apps/v1": ["ReplicaSet", "StatefulSet"],
  "batch/v1": ["Job"],
  "policy/v1beta1": ["PodDisruptionBudget"],
  "coordination.k8s.io/v1": ["Lease"],
  "network.openshift.io/v1": ["HostSubnet", "NetNamespace"],
};

const pluralOf = (kind: string): string => kind.toLowerCase().replace(/s?$/, "s");

function buildResponses(objects: readonly ApiObject[], hasSdn: boolean): Map<string, object> {
  const hasLeases = objects.some(({ kind }) => kind === "Lease");
  const versions = Object.entries(kindsByVersion).filter(
    ([version]) => (hasSdn || !version.startsWith("network")) && (hasLeases || !version.startsWith("coordination")),
  );
  const groups = versions.slice(1).map(([groupVersion]) => {
    const version = { groupVersion, version: groupVersion.split("/")[1] };
    return { name: groupVersion.split("/")[0], versions: [version], preferredVersion: version };
  });
  const responses = new Map<string, object>([
    ["/api", { kind: "APIVersions", versions: ["v1"] }],
    ["/apis", { kind: "APIGroupList", apiVersion: "v1", groups }],
  ]);
  for (const [apiVersion, kinds] of versions) {
    const path = `/${apiVersion === "v1" ? "api" : "apis"}/${apiVersion}`;
    const resources = kinds.map((kind) => ({
      kind,
      name: pluralOf(kind),
      singularName: "",
      namespaced: !/^(?:Node|PersistentVolume|HostSubnet|NetNamespace|CertificateSigningRequest)$/.test(kind),
      verbs: ["get", "list"],
    }));
    responses.set(path, { kind: "APIResourceList", groupVersion: apiVersion, resources });
    for (const kind of kinds) {
      const items = objects.filter((object) => object.kind === kind).map((object) => ({ apiVersion, ...object }));
      responses.set(`${path}/${pluralOf(kind)}`, { kind: `${kind}List`, apiVersion, metadata: {}, items });
      for (const item of items)
        responses.set(`${path}/namespaces/${item.metadata.namespace}/${pluralOf(kind)}/${item.metadata.name}`, item);
    }
  }
  return responses;
}

/** Applies the path's namespace, and a field selector of the form `spec.nodeName=x` or `status.phase=x`, to a list. */
function answerTo(responses: ReadonlyMap<string, object>, path: string, query: string): object | undefined {
  const [, base, namespace, resource] = /^(.*)\/namespaces\/([^/]+)(\/\w+)$/.exec(path) ?? [];
  const answer = responses.get(namespace === undefined ? path : `${base}${resource}`);
  if (answer === undefined || !("items" in answer)) return answer;
  const [, key, value] = /^\w+\.(\w+)=([^,]*)$/.exec(new URLSearchParams(query).get("fieldSelector") ?? "") ?? [];
  const matches = ({ metadata, spec, status }: ApiObject): boolean =>
    [undefined, metadata.namespace].includes(namespace) &&
    (key === undefined || new Map(Object.entries({ ...metadata, ...spec, ...status })).get(key) === value);
  return { ...answer, items: (answer.items as ApiObject[]).filter(matches) };
}

export interface FakeApiOptions {
  /** Whether the server has the API group of OpenShift SDN. Default: true. */
  readonly hasSdn?: boolean;
  /** The number of pods that the metrics report. */
  readonly podCount?: number;
  /** Receives the URL of each request. */
  readonly requests?: string[];
  /** The server returns an error for a URL that starts with this text. */
  readonly failing?: string;
  /** The server never answers a request whose path starts with this text. */
  readonly hanging?: string;
}

export async function withFakeApi<T>(
  objects: readonly ApiObject[],
  { hasSdn = true, failing, hanging, podCount, requests }: FakeApiOptions,
  work: (url: string) => Promise<T>,
): Promise<T> {
  const responses = buildResponses(objects, hasSdn);
  const server = createServer((request, response) => {
    const [path = "", query = ""] = (request.url ?? "").split("?");
    if (hanging !== undefined && path.startsWith(hanging)) return;
    requests?.push(request.url ?? "");
    if (path === "/metrics" && podCount !== undefined)
      return void response.end(`etcd_object_counts{resource="pods"} ${podCount.toExponential()}\n`);
    const fails = failing !== undefined && request.url?.startsWith(failing) === true;
    const answer = fails ? undefined : answerTo(responses, path, query);
    const failure = fails ? { code: 403, message: "denied" } : { code: 404, reason: "NotFound" };
    response.writeHead(answer ? 200 : failure.code, { "content-type": "application/json" });
    response.end(JSON.stringify(answer ?? { kind: "Status", apiVersion: "v1", status: "Failure", ...failure }));
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  try {
    return await work(`http://127.0.0.1:${(server.address() as AddressInfo).port}`);
  } finally {
    server.closeAllConnections();
    server.close();
  }
}

/** Returns an `oc` script for a fake host. It runs the lab's kubectl against the API at `url`. */
export const kubectlScript = (url: string): string =>
  `KUBECONFIG=/dev/null exec ${join(kubernetesFolder(), "kubectl")} --server=${url} "$@"`;

/** Returns an `oc` script that supports only `oc get --raw`, and needs curl. */
export const curlAsOc = (url: string): string => `while [ "$1" != --raw ]; do shift || exit; done
exec 3>&1; said=$(curl -fsS --noproxy '*' "${url}$2" 2>&1 >&3) && exit
case $said in *404*) said="Error from server (NotFound): no such resource" ;; esac; echo "$said" >&2; exit 1`;
