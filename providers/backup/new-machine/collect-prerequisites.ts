/** Checks a new machine for packages and images, and queries the remaining masters for the images that they run. */
import {
  type NodeImages,
  digestsProbe,
  isPinnedImage,
  nodeImagesProbe,
  parseDigests,
  parseNodeImages,
  pullCommand,
} from "../../cluster/master/images.ts";
import {
  type MissingPrerequisites,
  prerequisitesProbe,
  parseMissingSoftware,
} from "../../cluster/master/prerequisites.ts";
import { ifKnown, isReachable, type Unknown } from "../../formats/facts.ts";
import { type RemoteHost, queryHost, queryOrUnknown } from "../../remote/host/host.ts";
import type { SavedImages } from "../project/format.ts";

/**
 * Lists the packages and images that the archived master had and the new machine lacks. Throws if it is unreachable.
 * @param saved what the peers reported at the last backup, if there are none now
 */
export async function collectPrerequisites(
  host: RemoteHost,
  peers: readonly RemoteHost[],
  archivedSoftware: { readonly packages: string; readonly images: readonly string[] },
  saved?: SavedImages,
): Promise<{ lacks: MissingPrerequisites; notes: string[] }> {
  const nodeImages = saved?.node ?? (await probeNodeImages(peers));
  const { pod, daemonSetImages }: NodeImages = "unknown" in nodeImages ? { daemonSetImages: [] } : nodeImages;
  const neededImages = [...archivedSoftware.images, ...daemonSetImages];
  const options = { what: "listing packages and images", deadline: 300, limit: 2 ** 24 };
  const missingSoftware = await queryHost(host, prerequisitesProbe(neededImages, pod), options, (stdout) =>
    parseMissingSoftware(stdout, archivedSoftware.packages, neededImages),
  );
  if (!isReachable(missingSoftware))
    throw new Error(
      `Could not check whether ${host.name} has the packages and images that the restore needs. The archive itself is intact and usable. Fix the following error and try again. Cause: ${missingSoftware.unreachable}`,
    );
  const { tool, images, ...packages } = missingSoftware;
  const digests = saved ? new Map(Object.entries(saved.digests)) : await probeDigests(peers, images);
  return {
    lacks: {
      ...packages,
      images: images.map((image) => pullCommand(tool, image, digests.get(image))),
      withoutDigest: images.filter((image) => !isPinnedImage(image) && !digests.has(image)),
    },
    notes:
      "unknown" in nodeImages
        ? [
            `Make sure that ${host.name} has, or can pull, the container images that every node needs (such as ose-pod and ose-node). This run could not get the list of these images from another master. Cause: ${nodeImages.unknown}`,
          ]
        : [],
  };
}

/** Asks one master what a new machine would ask its peers. A hung runtime must not hold up the backup for long. */
export async function collectImagesToSave(master: RemoteHost, podImages: readonly string[]): Promise<SavedImages> {
  const node = ifKnown(await probeNodeImages([master]));
  const images = [podImages, node?.daemonSetImages ?? [], node?.pod ?? []].flat();
  return { node, digests: Object.fromEntries(await probeDigests([master], [...new Set(images)], 20)) };
}

async function probeNodeImages(peers: readonly RemoteHost[]): Promise<NodeImages | Unknown> {
  let images: NodeImages | Unknown = { unknown: "No other master is reachable." };
  for (const peer of peers) {
    images = await queryOrUnknown(peer, nodeImagesProbe(), { what: "listing images", deadline: 60 }, parseNodeImages);
    if (!("unknown" in images)) break;
  }
  return images;
}

/** Takes each image's digest from the first master that has one. */
async function probeDigests(
  peers: readonly RemoteHost[],
  images: readonly string[],
  deadline = 120,
): Promise<Map<string, string>> {
  if (images.length === 0) return new Map();
  const options = { what: "reading image digests", deadline };
  const answers = await Promise.all(
    peers.map((peer) => queryHost(peer, digestsProbe(images), options, (stdout) => parseDigests(stdout, images))),
  );
  return new Map(answers.toReversed().flatMap((digests) => (isReachable(digests) ? [...digests] : [])));
}
