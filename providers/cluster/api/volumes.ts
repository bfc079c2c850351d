/** PersistentVolumes and the volumes of pods: where their data is stored. */
import { z } from "zod";
import { stripSchemeAndPort } from "../../formats/addresses.ts";
import { groupBy } from "../../formats/collections.ts";
import { type Labels, type Requirement, meetsRequirement, requirementSchema } from "./disruption-budgets.ts";
import { parseJsonAs } from "./json.ts";
import { fieldValues, rowTemplate } from "./rows.ts";

/** The `nodeSelectorTerms` of a node affinity. A Node must match at least one term, unless the list is empty. */
export type NodeAffinity = readonly (readonly Requirement[])[];

export interface HostPath {
  readonly path: string;
  readonly type: string;
}

/** The servers that one or more volumes are mounted from. */
export interface StorageServers {
  readonly servers: readonly { readonly protocol: string; readonly host: string }[];
  /** The Endpoints that list GlusterFS servers, as `namespace/name`. */
  readonly glusterEndpoints: readonly string[];
}

export interface PersistentVolume extends StorageServers {
  readonly name: string;
  /** The claim as `namespace/name`, or empty if the volume is not claimed. */
  readonly claim: string;
  /** The volume's path on its host. Set only for a `local` or `hostPath` volume. */
  readonly hostVolume: (HostPath & { readonly kind: "local" | "hostPath" }) | undefined;
  readonly affinity: NodeAffinity;
  /** The values of the volume's labels and annotations, where hostPath provisioners record the Node's name. */
  readonly nodeHints: readonly string[];
}

export interface PodVolumes extends StorageServers {
  /** The host's folders and files that a container may write to. */
  readonly writablePaths: readonly HostPath[];
  /** The pod's PersistentVolumeClaims, with names of the form `namespace/name`. */
  readonly claims: readonly { readonly name: string; readonly isWritable: boolean }[];
}

export const noVolumes: PodVolumes = { writablePaths: [], claims: [], servers: [], glusterEndpoints: [] };

const { word, field, within, each, annotation, requirement } = rowTemplate;

const serverField = (protocol: string, path: string): string => field("server", protocol, word(path));

const storageServerFields = [
  within(".nfs", serverField("NFS", ".server")),
  within(".iscsi", serverField("iSCSI", ".targetPortal") + each(".portals", serverField("iSCSI", "."))),
  within(".cephfs", each(".monitors", serverField("Ceph", "."))),
  within(".rbd", each(".monitors", serverField("Ceph", "."))),
  within(".glusterfs", field("gluster", word(".endpointsNamespace"), word(".endpoints"))),
].join("");

/** The go-template for a NodeSelector's terms. Kubernetes allows only `metadata.name` in `matchFields`. */
export const nodeAffinityTemplate = each(
  "$n, $term := .nodeSelectorTerms",
  ["$term.matchExpressions", "$term.matchFields"]
    .map((path) => each(path, field("near", "{{$n}}", requirement)))
    .join(""),
);

const writableMountFields = each(
  ".volumeMounts",
  `{{if .readOnly}}{{else}}${field("mount", word(".name"), word(".subPath"))}{{end}}`,
);

/** The go-template for a pod's volumes and writable mounts. It must be used inside the pod's `.spec`. */
export const podVolumesTemplate = [
  each(".containers", writableMountFields),
  each(".initContainers", writableMountFields),
  each(
    "$volume := .volumes",
    within(".hostPath", field("path", word("$volume.name"), word(".type"), word(".path"))) +
      within(".persistentVolumeClaim", field("claim", word("$volume.name"), word(".readOnly"), word(".claimName"))) +
      storageServerFields,
  ),
].join("");

/** Prints the label or annotation values that could be a Node's name, which has at most 253 characters. */
const nodeHintFields = (path: string): string => each(path, `{{if lt (len .) 254}}${field("hint", word("."))}{{end}}`);

export const volumeRow = [
  within(
    ".metadata",
    field("name", word(".name")) +
      annotation("alpha", "volume.alpha.kubernetes.io/node-affinity") +
      nodeHintFields(".labels") +
      nodeHintFields(".annotations"),
  ),
  within(
    ".spec",
    [
      within(".claimRef", field("claim", word(".namespace"), word(".name"))),
      within(".local", field("path", "local", "", word(".path"))),
      within(".hostPath", field("path", "hostPath", word(".type"), word(".path"))),
      within(".nodeAffinity .required", nodeAffinityTemplate),
      storageServerFields,
    ].join(""),
  ),
].join("");

export const parseRequirement = ([key = "", operator = "", ...values]: readonly string[]): Requirement => ({
  key,
  operator,
  values,
});

export const parseNodeAffinity = (row: URLSearchParams): NodeAffinity =>
  [...groupBy(fieldValues(row, "near"), ([n]) => n).values()].map((term) =>
    term.map((words) => parseRequirement(words.slice(1))),
  );

export const matchesNodeAffinity = (
  terms: NodeAffinity,
  node: { readonly name: string; readonly labels: Labels },
): boolean =>
  terms.length === 0 ||
  terms.some((term) =>
    term.every((rule) =>
      meetsRequirement(rule, rule.key === "metadata.name" ? new Map([[rule.key, node.name]]) : node.labels),
    ),
  );

/** Parses a volume's storage servers. GlusterFS Endpoints are in `namespace`, unless the volume specifies another. */
const parseStorageServers = (row: URLSearchParams, namespace: string): StorageServers => ({
  servers: fieldValues(row, "server").map(([protocol = "", host = ""]) => ({
    protocol,
    host: stripSchemeAndPort(host),
  })),
  glusterEndpoints: fieldValues(row, "gluster").map(
    ([ownNamespace = "", name = ""]) => `${ownNamespace || namespace}/${name}`,
  ),
});

/** Normalizes a host path by removing `.` and extra slashes. `..` cannot occur, because the API rejects it. */
const cleanPath = (path: string): string =>
  `/${path
    .split("/")
    .filter((part) => part !== "" && part !== ".")
    .join("/")}`;

export function parsePodVolumes(row: URLSearchParams): PodVolumes {
  if (!["path", "claim", "server", "gluster"].some((name) => row.has(name))) return noVolumes;
  const namespace = row.get("namespace") ?? "";
  const mounts = groupBy(fieldValues(row, "mount"), ([volume]) => volume);
  return {
    writablePaths: fieldValues(row, "path").flatMap(([volume, type = "", ...path]) =>
      (mounts.get(volume) ?? []).map(([, ...subPath]) => ({
        path: cleanPath(`${path.join(" ")}/${subPath.join(" ")}`),
        type,
      })),
    ),
    claims: fieldValues(row, "claim").map(([volume, readOnly, name = ""]) => ({
      name: `${namespace}/${name}`,
      isWritable: readOnly === "" && mounts.has(volume),
    })),
    ...parseStorageServers(row, namespace),
  };
}

export function parseVolumeRow(row: URLSearchParams): PersistentVolume {
  const [claim = []] = fieldValues(row, "claim");
  const [kind, type = "", ...path] = fieldValues(row, "path")[0] ?? [];
  const affinity = parseNodeAffinity(row);
  return {
    name: row.get("name") ?? "",
    claim: claim.join("/"),
    hostVolume: kind === "local" || kind === "hostPath" ? { kind, type, path: cleanPath(path.join(" ")) } : undefined,
    affinity: affinity.length > 0 ? affinity : parseAffinityAnnotation(row.get("alpha") ?? ""),
    nodeHints: row.getAll("hint"),
    ...parseStorageServers(row, claim[0] ?? ""),
  };
}

const affinityAnnotationSchema = z.object({
  requiredDuringSchedulingIgnoredDuringExecution: z.object({
    nodeSelectorTerms: z.array(z.object({ matchExpressions: z.array(requirementSchema) })),
  }),
});

/** Local volumes from before OpenShift 3.10 have their affinity in an annotation. */
function parseAffinityAnnotation(json: string): NodeAffinity {
  // A malformed annotation is treated as no affinity, so the volume's Node is reported as unknown.
  const requiredAffinity = parseJsonAs(json, affinityAnnotationSchema)?.requiredDuringSchedulingIgnoredDuringExecution;
  return requiredAffinity?.nodeSelectorTerms.map(({ matchExpressions }) => matchExpressions) ?? [];
}
