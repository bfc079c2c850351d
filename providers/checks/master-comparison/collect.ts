/** Collects each master's profile (certificates, secrets and versions), so that the masters can be compared. */
import { kubeletCertificatePaths } from "../../cluster/master/certificate-summary.ts";
import { allConfiguredFiles, findConfiguredFiles } from "../../cluster/master/configured-files.ts";
import { imagesOf } from "../../cluster/master/pod-mounts.ts";
import type { MasterProfile } from "../../cluster/master/profile.ts";
import type { FactCollector, FactSource } from "../../engine/lifecycle/fact-access.ts";
import { returningMasters, stayingAs } from "../../engine/model/change-hosts.ts";
import { isNodeRestored } from "../../engine/model/joining.ts";
import { ownMasterConfig } from "../../engine/model/returns.ts";
import type { World } from "../../engine/model/world.ts";
import { filterKeys, mapValuesAsync } from "../../formats/collections.ts";
import { type HostAddresses, type Unknown, ifKnown, isReachable } from "../../formats/facts.ts";

/** Returns the images of the static pods, and the `pod` and `node` images of the same release. */
const comparedImages = (manifests: readonly string[]): string[] => [
  ...new Set(
    imagesOf(manifests).flatMap((image) => [
      image,
      ...["pod", "node"].map((component) => image.replace(/-control-plane(?=:[^/]*$)/, `-${component}`)),
    ]),
  ),
];

/** Collects each master's certificates, secrets and versions, as they will be after any pending restore. Never throws. */
export function collectProfiles(
  session: FactSource,
  world: World,
  masters: HostAddresses,
): Promise<Record<string, MasterProfile | Unknown>> {
  return mapValuesAsync(masters, async (address, name) => {
    const host = world.hosts[name];
    if (!isReachable(host)) return { unknown: "the host is unreachable" };
    const config = ownMasterConfig(name, world);
    if (config === undefined) return { unknown: "master-config.yaml is missing" };
    const files = findConfiguredFiles(config.text);
    const { certificates, secrets } = allConfiguredFiles(files);
    const restored = ifKnown(world.returnFacts?.archives?.[name]) ?? ifKnown(world.returnFacts?.credentials[name]);
    const facts = await session.driver.probes.profile(session, session.host(name, address), {
      certificates: [...certificates, kubeletCertificatePaths.server],
      secrets,
      images: comparedImages(host.manifests),
      ...(restored && { restored }),
    });
    return "unknown" in facts ? facts : { ...facts, files };
  });
}

export const collectReturnProfiles: FactCollector = async (session, world, change, collect) => {
  const returningByName = filterKeys(returningMasters(change), (name) => !isNodeRestored(name, world, change));
  if (Object.keys(returningByName).length === 0) return {};
  const restored = { ...world, ...(await collect("returnFacts")) };
  return { profiles: await collectProfiles(session, restored, { ...stayingAs(change, "master"), ...returningByName }) };
};
