/** Finds the host paths and images that static pods use. Manifests are not trusted, so each path is validated. */
import { z } from "zod";
import { memoizeRecent } from "../../formats/collections.ts";
import { isWithin, resolveHostPath } from "../../formats/host-paths.ts";
import { parseYamlDocuments } from "../../formats/parse-yaml.ts";
import { tryOrUndefined } from "../../formats/text/explained-error.ts";
import { escapeControls } from "../../formats/text/quote.ts";
import { isInVolumeFolder } from "../paths.ts";

export interface PodMounts {
  /** The absolute paths to back up, sorted. */
  readonly saved: readonly string[];
  /** The paths that are not backed up, each followed by the reason in parentheses. */
  readonly leftOut: readonly string[];
}

/** Mounted paths that are not backed up, each with the reason. The first match wins; "" means: back it up. */
const skippedPathRules: readonly [prefix: RegExp, reason: string][] = [
  [/^\/usr\/(?:libexec\/kubernetes|local\/etc)(\/|$)/, ""],
  [/^\/(?:usr|bin|sbin|lib|lib64|opt|boot)(\/|$)/, "programs, which are installed from packages"],
  [/^\/(?:dev|proc|run|sys|tmp|var\/run|var\/tmp)(\/|$)/, "runtime or temporary files"],
  [/^\/var\/log(\/|$)/, "logs"],
  [/^\/var\/lib\/(?:docker|containers|containerd|kubelet)(\/|$)/, "container data"],
  [/^\/$/, "only selected folders are backed up, not the whole file system"],
];

/**
 * Splits the static pods' hostPath mounts into those to back up and those to skip. Invalid YAML is ignored.
 * @param etcdFolders a mount that contains one of these, or is inside one, is skipped
 */
export function mountsOf(manifests: readonly string[], etcdFolders: readonly string[] = []): PodMounts {
  const paths = [...new Set(manifests.flatMap(hostPaths))].sort();
  const reasonFor = (path: string): string => reasonToSkip(path, etcdFolders);
  return {
    saved: paths.filter((path) => reasonFor(path) === ""),
    leftOut: paths.filter(reasonFor).map((path) => `${escapeControls(path)} (${reasonFor(path)})`),
  };
}

function reasonToSkip(path: string, etcdFolders: readonly string[]): string {
  if (!/^\/[A-Za-z0-9@%+=:,._/-]*$/.test(path) || path.split("/").includes(".."))
    return "the path is relative, or contains `..` or unusual characters";
  if (isInVolumeFolder(path)) return "container data";
  if (etcdFolders.some((folder) => isWithin(folder, path) || isWithin(path, folder)))
    return "not needed, because the etcd snapshot has the same data";
  return skippedPathRules.find(([prefix]) => prefix.test(path))?.[1] ?? "";
}

/** A list from which the items that do not match the schema are dropped. */
const validItems = <Item>(item: z.ZodType<Item>) =>
  z
    .array(z.unknown())
    .catch([])
    .transform((items) => items.flatMap((each): Item[] => (item.safeParse(each).success ? [item.parse(each)] : [])));

const mountSchema = z.object({ name: z.string(), mountPath: z.string(), subPath: z.string().catch("") });

const podsSchema = validItems(
  z.object({
    spec: z.object({
      volumes: validItems(z.object({ name: z.string().catch(""), hostPath: z.object({ path: z.string() }) })),
      containers: validItems(z.object({ name: z.string(), volumeMounts: validItems(mountSchema) })),
    }),
  }),
);

const podSpecsIn = memoizeRecent(32, (manifest) => {
  const readPods = () => parseYamlDocuments(manifest.replaceAll(/\r\n?/g, "\n")).map((each) => each.toJS() as unknown);
  return podsSchema.parse(tryOrUndefined(readPods) ?? []).map(({ spec }) => spec);
});

const hostPaths = (manifest: string): string[] =>
  podSpecsIn(manifest).flatMap(({ volumes }) => volumes.map(({ hostPath }) => hostPath.path.replace(/(.)\/+$/, "$1")));

/**
 * Translates an absolute path in a container to the host's path, using the first manifest that has this container.
 * A path outside its mounts is returned unchanged.
 */
export function pathOnHost(path: string, manifests: readonly string[], container: "api" | "etcd"): string {
  const { volumes = [], volumeMounts = [] } =
    manifests
      .flatMap((manifest) => podSpecsIn(manifest))
      .flatMap((spec) => spec.containers.map((each) => ({ ...spec, ...each })))
      .find(({ name }) => name === container) ?? {};
  const [mount] = volumeMounts
    .map((each) => ({ ...each, mountPath: resolveHostPath(each.mountPath) }))
    .filter(({ mountPath }) => isWithin(mountPath, path))
    .sort((a, b) => b.mountPath.length - a.mountPath.length);
  const source = volumes.find(({ name }) => name === mount?.name)?.hostPath.path;
  if (mount === undefined || source === undefined) return path;
  return escapeControls(resolveHostPath(`${source}/${mount.subPath}/${path.slice(mount.mountPath.length)}`));
}

export const pathsOutside = (paths: readonly string[], candidates: readonly string[]): string[] =>
  candidates.filter((path) => !paths.some((folder) => isWithin(folder, path)));

export function imagesOf(manifests: readonly string[]): string[] {
  const imageMatches = manifests.flatMap((text) => [...text.matchAll(/^[ \t-]*image: *["']?([^\s"']{1,400})/gm)]);
  return [...new Set(imageMatches.map(([, image = ""]) => image))];
}

export const repositoryOfImage = (image: string): string => image.replace(/(?:@.*|:[^/]*)$/, "");
