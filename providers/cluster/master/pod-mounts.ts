/** Finds the host paths and images that static pods use. Manifests are not trusted, so each path is validated. */
import { parseAllDocuments } from "yaml";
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
  [/^\/var\/lib\/etcd(\/|$)/, "not needed, because the etcd snapshot has the same data"],
  [/^\/usr\/(?:libexec\/kubernetes|local\/etc)(\/|$)/, ""],
  [/^\/(?:usr|bin|sbin|lib|lib64|opt|boot)(\/|$)/, "programs, which are installed from packages"],
  [/^\/(?:dev|proc|run|sys|tmp|var\/run|var\/tmp)(\/|$)/, "runtime or temporary files"],
  [/^\/var\/log(\/|$)/, "logs"],
  [/^\/var\/lib\/(?:docker|containers|containerd|kubelet)(\/|$)/, "container data"],
  [/^\/$/, "only selected folders are backed up, not the whole file system"],
];

/** Splits the static pods' hostPath mounts into those to back up and those to skip. Invalid YAML is ignored. */
export function mountsOf(manifests: readonly string[]): PodMounts {
  const paths = [...new Set(manifests.flatMap(hostPaths))].sort();
  const skippedPaths = paths.filter((path) => reasonToSkip(path) !== "");
  return {
    saved: paths.filter((path) => reasonToSkip(path) === ""),
    leftOut: skippedPaths.map((path) => `${escapeControls(path)} (${reasonToSkip(path)})`),
  };
}

function reasonToSkip(path: string): string {
  if (!/^\/[A-Za-z0-9@%+=:,._/-]*$/.test(path) || path.split("/").includes(".."))
    return "the path is relative, or contains `..` or unusual characters";
  if (isInVolumeFolder(path)) return "container data";
  return skippedPathRules.find(([prefix]) => prefix.test(path))?.[1] ?? "";
}

function hostPaths(manifest: string): string[] {
  try {
    return parseAllDocuments(manifest).flatMap((document) => {
      const { spec } = (document.toJS({ maxAliasCount: 10 }) ?? {}) as { spec?: { volumes?: unknown } };
      const volumes = Array.isArray(spec?.volumes) ? (spec.volumes as unknown[]) : [];
      return volumes.flatMap((volume) => {
        const path = (volume as { hostPath?: { path?: unknown } } | null)?.hostPath?.path;
        return typeof path === "string" ? [path === "/" ? path : path.replace(/\/+$/, "")] : [];
      });
    });
  } catch {
    return [];
  }
}

export const pathsOutside = (paths: readonly string[], candidates: readonly string[]): string[] =>
  candidates.filter((path) => !paths.some((folder) => path === folder || path.startsWith(`${folder}/`)));

export function imagesOf(manifests: readonly string[]): string[] {
  const imageMatches = manifests.flatMap((text) => [...text.matchAll(/^[ \t-]*image: *["']?([^\s"']{1,400})/gm)]);
  return [...new Set(imageMatches.map(([, image = ""]) => image))];
}

export const repositoryOfImage = (image: string): string => image.replace(/(?:@.*|:[^/]*)$/, "");
