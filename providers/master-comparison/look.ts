/** Collects the profiles by which masters are compared. */
import { isNodeRestored } from "../change/joining.ts";
import type { LookAccess } from "../change/look-access.ts";
import type { Change, CollectFacts, World } from "../change/world.ts";
import { awaitValues, filterKeys } from "../collections.ts";
import type { ProbeContext } from "../lifecycle/probes.ts";
import { ownMasterConfig } from "../master-return/plan-host.ts";
import { returningMasters, stayingAs } from "../openshift/host/change-hosts.ts";
import { type HostAddresses, type Unknown, ifKnown, isReachable } from "../openshift/host/facts.ts";
import { kubeletCertificatePaths } from "../openshift/master/certificate-summary.ts";
import { imagesOf } from "../openshift/master/pod-mounts.ts";
import { type RemoteHost, askOrUnknown } from "../remote/host/host.ts";
import { withoutQuotedOutput } from "../text/quote.ts";
import { messageOf } from "../text/refusal.ts";
import { allConfiguredFiles, findConfiguredFiles } from "./configured-files.ts";
import { readArchivedContents } from "./look-archive.ts";
import { type MasterProfile, type ProfileFacts, type ProfileQuery, parseProfile, profileProbe } from "./profile.ts";

/** Never throws. */
export async function probeProfile(
  { settings }: ProbeContext,
  host: RemoteHost,
  query: ProfileQuery,
): Promise<ProfileFacts | Unknown> {
  const options = { what: "hashing the files that masters share", deadline: 180, limit: 2 ** 24 };
  const facts = await askOrUnknown(host, profileProbe(query), options, (stdout) => parseProfile(stdout, query));
  // the last lines of an answer that broke off may hold hashes
  if ("unknown" in facts) return { unknown: withoutQuotedOutput(facts.unknown) };
  if (query.restored === undefined) return facts;
  return readArchivedContents(query, query.restored, settings).then(
    ({ certificates, hashes }) => ({
      ...facts,
      certificates: { ...facts.certificates, ...certificates },
      hashes: { ...facts.hashes, ...hashes },
    }),
    (error: unknown) => ({ unknown: messageOf(error) }),
  );
}

/** The static pods' images, and the pod and node images of the same release. */
const comparedImages = (manifests: readonly string[]): string[] => [
  ...new Set(
    imagesOf(manifests).flatMap((image) => [
      image,
      ...["pod", "node"].map((component) => image.replace(/-control-plane(?=:[^/]*$)/, `-${component}`)),
    ]),
  ),
];

/** A master whose files are still to be restored gets the profile that it has afterwards. Never throws. */
export function collectProfiles(
  session: LookAccess,
  world: World,
  masters: HostAddresses,
): Promise<Record<string, MasterProfile | Unknown>> {
  return awaitValues(masters, async (address, name) => {
    const host = world.hosts[name];
    if (!isReachable(host)) return { unknown: "it cannot be reached" };
    const config = ownMasterConfig(name, world);
    if (config === undefined) return { unknown: "it has no master-config.yaml" };
    const files = findConfiguredFiles(config.text);
    const { certificates, secrets } = allConfiguredFiles(files);
    const restored = ifKnown(world.forReturn?.archives?.[name]) ?? ifKnown(world.forReturn?.credentials[name]);
    const facts = await session.driver.probes.profile(session, session.host(name, address), {
      certificates: [...certificates, kubeletCertificatePaths.server],
      secrets,
      images: comparedImages(host.manifests),
      ...(restored && { restored }),
    });
    return "unknown" in facts ? facts : { ...facts, files };
  });
}

/** `world.profiles`, while a master is to return. */
export async function collectReturnProfiles(
  session: LookAccess,
  world: World,
  change: Change,
  collect: CollectFacts,
): Promise<Partial<World>> {
  const returning = filterKeys(returningMasters(change), (name) => !isNodeRestored(name, world, change));
  if (Object.keys(returning).length === 0) return {};
  const restored = { ...world, ...(await collect("forReturn")) };
  return { profiles: await collectProfiles(session, restored, { ...stayingAs(change, "master"), ...returning }) };
}
