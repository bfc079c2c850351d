/** Gathers what a new project and new masters need besides the archives and the snapshot. */
import { readFile } from "node:fs/promises";
import { posix } from "node:path";
import { locateInventory, readInventoryTree } from "../../cluster/inventory/collect.ts";
import type { ProbeContext } from "../../engine/lifecycle/probes.ts";
import { mapValues } from "../../formats/collections.ts";
import { isPrivateKeyText } from "../../formats/inline-keys.ts";
import { hostLoginSettings, type Settings } from "../../formats/settings.ts";
import { messageOf } from "../../formats/text/explained-error.ts";
import { errorCode } from "../../remote/host/errors.ts";
import { expandHome } from "../../remote/machine/home.ts";
import { hopsOf, SshRoutes } from "../../remote/ssh/route.ts";
import { isPlainInventoryPath, withEmptySecrets, type SavedImages, type SavedProject } from "./format.ts";

/** Never throws, because a set without these parts can still restore a cluster. */
export async function collectProject(
  context: ProbeContext,
  images: Promise<SavedImages | undefined>,
): Promise<SavedProject> {
  const gaps: string[] = [];
  const noteGap = (what: string) => (error: unknown) => void gaps.push(`It lacks ${what}: ${messageOf(error)}`);
  const [knownHosts, inventory, savedImages] = await Promise.all([
    readKnownHosts(context.settings).catch(noteGap("the SSH host keys")),
    inventoryToSave(context, gaps).catch(noteGap("the inventory")),
    images.catch(noteGap("the list of images")),
  ]);
  return { format: 1, settings: withEmptySecrets(context.settings), knownHosts, inventory, images: savedImages, gaps };
}

/** Keeps only the lines that have a public key, in case a setting names the wrong file. */
async function readKnownHosts(settings: Settings): Promise<string> {
  const routes = new SshRoutes(settings.ssh);
  const files = new Set<string>();
  for (const [name, { address }] of Object.entries(settings.masters))
    for (const { hostKey } of hopsOf(await routes.routeTo({ name, address, logIn: hostLoginSettings(settings, name) })))
      for (const file of hostKey.files) files.add(expandHome(file));
  const texts = [...files].map((file) =>
    readFile(file, "utf8").catch((error: unknown) => {
      if (errorCode(error) === "ENOENT") return "";
      throw error;
    }),
  );
  return (await Promise.all(texts))
    .flatMap((text) => text.split("\n"))
    .flatMap((line) => (/[ \t]AAAA/.test(line) ? `${line.trim()}\n` : []))
    .join("");
}

async function inventoryToSave(context: ProbeContext, gaps: string[]): Promise<SavedProject["inventory"]> {
  const { machine, path } = locateInventory(context);
  const { isFolder, files } = await readInventoryTree(machine, path);
  const base64 = mapValues(files, (bytes, name) => {
    if (bytes !== undefined && isPlainInventoryPath(name) && !isPrivateKeyText(bytes.toString()))
      return bytes.toString("base64");
    const reason =
      bytes === undefined
        ? "could not be read"
        : isPlainInventoryPath(name)
          ? "contains a private key"
          : "has a reserved name";
    gaps.push(`It lacks the inventory's ${name}, which ${reason}.`);
    return undefined;
  });
  if (isFolder) return { base64 };
  const file = posix.basename(path);
  return Object.hasOwn(base64, file) ? { file, base64 } : undefined;
}
