/** What a backup set knows about its project. Anybody who can write to the remote can forge this. */
import { z } from "zod";
import { isImageName } from "../../cluster/master/images.ts";
import { mapValues } from "../../formats/collections.ts";
import type { Settings } from "../../formats/settings.ts";

/** Twice what the limits for an inventory allow. */
export const maxProjectBytes = 64 * 2 ** 20;

/** False for a path that leaves its folder, or that git or Ansible would take as a repository, a plugin or settings. */
export const isPlainInventoryPath = (path: string): boolean =>
  path.length < 1000 &&
  path
    .split("/")
    .every((name) => /^[^.\p{Cc}]\P{Cc}*$/u.test(name) && !/^(?:HEAD|ansible\.cfg)$|_plugins$|\.pyc?$/i.test(name));

const pathSchema = z.string().refine(isPlainInventoryPath);
const imageSchema = z.string().refine(isImageName);

const imagesSchema = z.object({
  node: z
    .object({ pod: imageSchema.exactOptional(), daemonSetImages: z.array(imageSchema).max(20).readonly() })
    .optional(),
  digests: z.record(z.string(), imageSchema),
});

export const savedProjectSchema = z.object({
  format: z.literal(1),
  /** The settings with their defaults. The value of each secret is empty. */
  settings: z.record(z.string(), z.unknown()),
  /** The age public key that the project encrypted to. */
  recipient: z.string().optional(),
  knownHosts: z.string().optional(),
  /** The paths are relative to the inventory's folder. `file` is absent if the inventory is that folder itself. */
  inventory: z.object({ file: pathSchema.optional(), base64: z.record(pathSchema, z.string()) }).optional(),
  images: imagesSchema.optional(),
  /** A sentence about each thing that is missing here. */
  gaps: z.array(z.string()),
});

export type SavedProject = z.infer<typeof savedProjectSchema>;
export type SavedImages = z.infer<typeof imagesSchema>;

export const withEmptySecrets = ({ ssh, loadBalancers, ...rest }: Settings): Settings => ({
  ssh: { ...ssh, ...(ssh.sshPassphrase !== undefined && { sshPassphrase: "" }) },
  loadBalancers: mapValues(loadBalancers, (entry) =>
    entry.kind === "command" ? { ...entry, environment: mapValues(entry.environment, () => "") } : entry,
  ),
  ...rest,
});
