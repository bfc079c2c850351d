/** Collects each master's profile (certificates, secrets and versions), so that the masters can be compared. */
import { kubeletCertificatePaths } from "../../cluster/master/certificate-summary.ts";
import {
  type ConfiguredFiles,
  allConfiguredFiles,
  findConfiguredFiles,
} from "../../cluster/master/configured-files.ts";
import type { MasterFacts } from "../../cluster/master/facts.ts";
import { imagesOf } from "../../cluster/master/pod-mounts.ts";
import type { ComparisonQuery, MasterProfile } from "../../cluster/master/profile.ts";
import type { FactCollector, FactSource } from "../../engine/lifecycle/fact-access.ts";
import { masterToBuild } from "../../engine/model/additions.ts";
import { leavingAs, returningMasters, stayingAs } from "../../engine/model/change-hosts.ts";
import { isNodeRestored } from "../../engine/model/joining.ts";
import { ownMasterConfig } from "../../engine/model/returns.ts";
import type { World } from "../../engine/model/world.ts";
import { filterKeys, mapValuesAsync } from "../../formats/collections.ts";
import { type HostAddresses, type Unknown, ifKnown, ifReachable, isReachable } from "../../formats/facts.ts";
import { configuredSiteItems, siteItems } from "./compare.ts";

/** Returns the images of the static pods, and the `pod` and `node` images of the same release. */
const comparedImages = (manifests: readonly string[]): string[] => [
  ...new Set(
    imagesOf(manifests).flatMap((image) => [
      image,
      ...["pod", "node"].map((component) => image.replace(/-control-plane(?=:[^/]*$)/, `-${component}`)),
    ]),
  ),
];

type QueryBuilder = (files: ConfiguredFiles, host: MasterFacts) => ComparisonQuery;

const wholeProfile: QueryBuilder = (files, { manifests }) => {
  const { certificates, secrets } = allConfiguredFiles(files);
  return {
    certificates: [...certificates, kubeletCertificatePaths.server],
    secrets,
    images: comparedImages(manifests),
  };
};

export const onlySiteFiles: QueryBuilder = ({ items, userFiles }) => ({
  certificates: siteItems.flatMap((item) => items[item].certificates),
  secrets: siteItems.flatMap((item) => items[item].secrets),
  userFiles,
  images: [],
});

/** Collects each master's certificates, secrets and versions, as they will be after any pending restore. Never throws. */
export function collectProfiles(
  session: FactSource,
  world: World,
  masters: HostAddresses,
  queryFor = wholeProfile,
): Promise<Record<string, MasterProfile | Unknown>> {
  return mapValuesAsync(masters, async (address, name) => {
    const host = world.hosts[name];
    if (!isReachable(host)) return { unknown: "the host is unreachable" };
    const config = ownMasterConfig(name, world);
    if (config === undefined) return { unknown: "master-config.yaml is missing" };
    const files = findConfiguredFiles(config.text, host.manifests);
    const restored = ifKnown(world.returnFacts?.archives?.[name]) ?? ifKnown(world.returnFacts?.credentials[name]);
    const facts = await session.driver.probes.profile(session, session.host(name, address), {
      ...queryFor(files, host),
      keyFiles: files.items["encryption-config"].secrets,
      ...(restored && { restored }),
    });
    return "unknown" in facts ? facts : { ...facts, files };
  });
}

export const collectSiteFiles: FactCollector = async (session, world, change) => {
  const leaving = filterKeys(
    leavingAs(change, "master"),
    (name) => configuredSiteItems(ifReachable(world.hosts[name])).length > 0,
  );
  if (Object.keys(leaving).length === 0) return {};
  return {
    siteFiles: await collectProfiles(session, world, { ...stayingAs(change, "master"), ...leaving }, onlySiteFiles),
  };
};

export const collectReturnProfiles: FactCollector = async (session, world, change, collect) => {
  const returningByName = filterKeys(returningMasters(change), (name) => !isNodeRestored(name, world, change));
  if (Object.keys(returningByName).length === 0 || masterToBuild(change) !== undefined) return {};
  const restored = { ...world, ...(await collect("returnFacts")) };
  return { profiles: await collectProfiles(session, restored, { ...stayingAs(change, "master"), ...returningByName }) };
};
