/** Queries a remaining master for the images that a new master needs, and builds the commands that pull them. */
import type { Unknown } from "../../formats/facts.ts";
import { sh } from "../../formats/text/quote.ts";
import { listFunction, listSetupShell, listUrl } from "../api/list-script.ts";
import { readRows } from "../api/rows.ts";
import { sdnNamespace } from "../api/sdn.ts";
import { withFramedOutput } from "../host/framed-output.ts";
import { parseFramedOutput } from "../host/sections.ts";
import { nodeServiceUnits } from "../paths.ts";
import { repositoryOfImage } from "./pod-mounts.ts";

export type ImageTool = "docker" | "crictl";

/**
 * Sets `$runtime` to `docker` or `crictl`, whichever the host uses. `inspect IMAGE` prints the image's id, names and
 * digests among other things, and fails silently only if the image or the runtime is not installed.
 */
export const inspectImageShell = `if command -v crictl >/dev/null && { systemctl -q is-active crio 2>/dev/null || ! command -v docker >/dev/null; }; then
  runtime=crictl; ask_runtime() { timed 20 crictl inspecti "$1"; }
else runtime=docker; ask_runtime() { timed 20 docker inspect --type=image "$1"; }; fi
inspect() { command -v $runtime >/dev/null || return 1
  if found=$(ask_runtime "$1" 2>&1); then printf '%s\\n' "$found"; return; fi
  case $found in *[Nn]"o such image"*) ;; *) printf '%s\\n' "\${found:-$runtime failed}" >&2 ;; esac; return 1; }`;

export const isImageName = (text: string): boolean => /^\w[\w./:@-]{0,399}$/.test(text);

export interface NodeImages {
  /** The kubelet's image for pod sandboxes. Undefined if the kubelet sets none. */
  readonly pod?: string;
  /** The images of the DaemonSets that openshift-ansible runs on every node. */
  readonly daemonSetImages: readonly string[];
}

const daemonSetNamespaces = [sdnNamespace, "openshift-node"];
const nodeDaemonSets = ["sdn", "ovs", "sync"];

const daemonSetTemplate = `
put("name", meta.name)
for container in spec.template.spec.containers: put("image", container.image)`;

/** Lists the images that a node needs. The pod sandbox image is read from the running kubelet's arguments. */
export const nodeImagesProbe = (): string =>
  withFramedOutput(`${listSetupShell}
sandbox() { for unit in ${nodeServiceUnits.join(" ")}; do
  pid=$(systemctl show -p MainPID "$unit.service" | cut -d = -f 2)
  [ ! -r "/proc/$pid/cmdline" ] || tr '\\0' '\\n' <"/proc/$pid/cmdline" | sed -n 's/^--pod-infra-container-image=/row\\&image=/p'
done; echo end; }
part sandbox sandbox
${listFunction("sets", daemonSetTemplate)}
${daemonSetNamespaces.map((name) => `checked ${name} sets ${listUrl("daemonsets.apps", name)}`).join("\n")}`);

export function parseNodeImages(stdout: string): NodeImages | Unknown {
  const rows = readRows(parseFramedOutput(stdout), "sandbox", ...daemonSetNamespaces);
  if ("unknown" in rows) return rows;
  const imagesIn = (row: URLSearchParams): string[] => row.getAll("image").filter(isImageName);
  const sandboxImage = rows("sandbox", imagesIn).flat().at(-1);
  const imageLists = daemonSetNamespaces.flatMap((namespace) =>
    rows(namespace, (row) => (nodeDaemonSets.includes(row.get("name") ?? "") ? imagesIn(row) : [])),
  );
  return {
    ...(sandboxImage !== undefined && { pod: sandboxImage }),
    daemonSetImages: [...new Set(imageLists.flat())].slice(0, 20),
  };
}

/** Prints the digests of each image. They are extracted with grep, because docker and crictl use different formats. */
export const digestsProbe = (images: readonly string[]): string =>
  withFramedOutput(`${inspectImageShell}
digests() { inspect "$1" | grep -oE '[A-Za-z0-9._:/-]+@sha256:[0-9a-f]{64}' | head -n 20; }
${sh`n=0; for image in ${images}; do part "$n" digests "$image"; n=$((n + 1)); done`}`);

/** Maps each image to `repository@sha256:…`. An image that was loaded from a file has no digest. */
export function parseDigests(stdout: string, images: readonly string[]): Map<string, string> {
  const sections = parseFramedOutput(stdout);
  return new Map(
    images.flatMap((image, index) => {
      const repository = repositoryOfImage(image);
      // docker prefixes a short name with the registry that the image came from.
      const digestRef = sections
        .lines(String(index))
        .find(
          (line) =>
            isImageName(line) && /@sha256:[0-9a-f]{64}$/.test(line) && `/${line}`.includes(`/${repository}@sha256:`),
        );
      return digestRef === undefined ? [] : [[image, digestRef] as const];
    }),
  );
}

export const isPinnedImage = (image: string): boolean => image.includes("@");

/** Builds the command that pulls an image by its digest and tags it. crictl cannot tag, so skopeo is used. */
export function pullCommand(tool: ImageTool, image: string, digestRef: string | undefined): string {
  if (digestRef === undefined || isPinnedImage(image)) return sh`${tool} pull ${image}`;
  return tool === "docker"
    ? sh`docker pull ${digestRef} && docker tag ${digestRef} ${image}`
    : sh`skopeo copy ${`docker://${digestRef}`} ${`containers-storage:${image}`}`;
}
