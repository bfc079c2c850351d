/** PersistentVolumes and the volumes of pods: where their data is stored. */
import { z } from "zod";
import { stripSchemeAndPort } from "../../formats/addresses.ts";
import { groupBy } from "../../formats/collections.ts";
import { resolveHostPath } from "../../formats/host-paths.ts";
import { type Labels, type Requirement, meetsRequirement, requirementSchema } from "./disruption-budgets.ts";
import { parseJsonAs } from "./json.ts";
import { fieldValues } from "./rows.ts";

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

/** The fields for the servers of the volumes in a Python list. */
const storageServerFields = (volumes: string): string => `
for volume in ${volumes}:
  if volume.nfs: put("server", "NFS", volume.nfs.server)
  if volume.iscsi:
    for portal in [volume.iscsi.targetPortal] + list(volume.iscsi.portals): put("server", "iSCSI", portal)
  for monitor in volume.cephfs.monitors or volume.rbd.monitors: put("server", "Ceph", monitor)
  if volume.glusterfs: put("gluster", volume.glusterfs.endpointsNamespace, volume.glusterfs.endpoints)`;

/** The fields for a NodeSelector's terms. Kubernetes allows only `metadata.name` in `matchFields`. */
export const nodeAffinityFields = (selector: string): string => `
for n, term in enumerate(${selector}.nodeSelectorTerms):
  for rule in list(term.matchExpressions) + list(term.matchFields): put("near", n, rule.key, rule.operator, *rule.get("values") or [])`;

/** The fields for a pod's volumes and writable mounts. */
export const podVolumesFields = `
for container in list(spec.containers) + list(spec.initContainers):
  for mount in container.volumeMounts:
    if not mount.readOnly: put("mount", mount.name, mount.subPath)
for volume in spec.volumes:
  if volume.hostPath: put("path", volume.name, volume.hostPath.type, volume.hostPath.path)
  claim = volume.persistentVolumeClaim
  if claim: put("claim", volume.name, claim.readOnly, claim.claimName)${storageServerFields("spec.volumes")}`;

/** The hints are the values of labels and annotations that could be a Node's name, which has at most 253 characters. */
export const volumeRow = `
put("name", meta.name); put("alpha", meta.annotations.get("volume.alpha.kubernetes.io/node-affinity"))
for hint in sorted(meta.labels.values()) + sorted(meta.annotations.values()):
  if len(hint) < 254: put("hint", hint)
if spec.claimRef: put("claim", spec.claimRef.namespace, spec.claimRef.name)
if spec.local: put("path", "local", "", spec.local.path)
if spec.hostPath: put("path", "hostPath", spec.hostPath.type, spec.hostPath.path)${nodeAffinityFields("spec.nodeAffinity.required")}${storageServerFields("[spec]")}`;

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

export function parsePodVolumes(row: URLSearchParams): PodVolumes {
  if (!["path", "claim", "server", "gluster"].some((name) => row.has(name))) return noVolumes;
  const namespace = row.get("namespace") ?? "";
  const mounts = groupBy(fieldValues(row, "mount"), ([volume]) => volume);
  return {
    writablePaths: fieldValues(row, "path").flatMap(([volume, type = "", ...path]) =>
      (mounts.get(volume) ?? []).map(([, ...subPath]) => ({
        path: resolveHostPath(`${path.join(" ")}/${subPath.join(" ")}`),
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
    hostVolume:
      kind === "local" || kind === "hostPath" ? { kind, type, path: resolveHostPath(path.join(" ")) } : undefined,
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
