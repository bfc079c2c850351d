/** The `--tools` folder: its `bin` covers /usr/bin of every host, and its `lib` is added to /usr/lib. */
import { spawnSync } from "node:child_process";
import { existsSync, lstatSync, readdirSync } from "node:fs";
import { join, resolve } from "node:path";
import { sha256Hex } from "../providers/formats/text/sha256.ts";
import { Failed, runCommand } from "../tools/command.ts";
import { withProgress } from "../tools/progress.ts";
import { hostImage } from "./cluster.ts";

/** `--tools` passes the folder to the test processes in this variable. */
export const toolsVariable = "OPENSHIFT_MASTERS_TEST_TOOLS";

/** Returns the folder's absolute path. A relative one starts where npm was called. @throws Failed if it has no tools */
export function toolsFolderOf(folder: string): string {
  const path = resolve(process.env["INIT_CWD"] ?? ".", folder);
  if (existsSync(join(path, "bin/.")) && readdirSync(join(path, "bin")).length > 0) return path;
  throw new Failed(`--tools: ${path}/bin is missing or empty. Put the programs for the hosts' /usr/bin there.`);
}

/** RHEL 7 has the locale en_US.UTF-8, but not C.UTF-8. The lab's own scripts find the covered programs in machine-bin. */
const buildScript = `container=$(podman create "$1" /sbin/init); trap 'podman rm --force "$container"' EXIT
usr=$(podman mount "$container")/usr
mkdir "$usr/lib/machine-bin"
for tool in "$3"/bin/*; do [ ! -f "$usr/bin/\${tool##*/}" ] || [ -L "$usr/bin/\${tool##*/}" ] || cp "$usr/bin/\${tool##*/}" "$usr/lib/machine-bin"; done
for part in bin lib; do [ ! -d "$3/$part" ] || cp -RP --remove-destination "$3/$part/." "$usr/$part"; done
for tool in "$3"/bin/*; do name=\${tool##*/}; [ ! -f "$usr/sbin/$name" ] || ln -sf "../bin/$name" "$usr/sbin/$name"; done
mv "$usr/lib/locale/C.utf8" "$usr/lib/locale/en_US.utf8"
podman commit --quiet "$container" "$2"`;

/** Returns the image that hosts with these tools start from, and builds it if the tools have changed. */
export async function hostImageWith(tools: string | undefined): Promise<string> {
  if (tools === undefined) return hostImage;
  const files = readdirSync(tools, { recursive: true, encoding: "utf8" }).map((path) => {
    const { size, mtimeMs } = lstatSync(join(tools, path));
    return `${path} ${size} ${mtimeMs}`;
  });
  const image = `${hostImage}-tools-${sha256Hex([buildScript, ...files.sort()].join("\n")).slice(0, 12)}`;
  if (spawnSync("podman", ["image", "exists", image]).status !== 0)
    await withProgress(`putting the tools of ${tools} into the hosts' file system`, () =>
      runCommand("bash", ["-ec", buildScript, "tools", hostImage, image, tools]),
    );
  return image;
}
