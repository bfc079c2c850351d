/** Finds the reasons to refuse copying a CA from a leaving host to a remaining host. */
import { caDetails } from "../cluster/master/ca-transfer.ts";
import { isLeaving } from "../engine/model/change-hosts.ts";
import { noHostLeaves } from "../engine/model/planner.ts";
import type { Change, World } from "../engine/model/world.ts";
import { ifReachable, isReachable } from "../formats/facts.ts";
import { Refusal, dedupeRefusals } from "../formats/text/refusal.ts";
import {
  type CaHolders,
  type CaCopy,
  changeForCa,
  describeCaConflicts,
  hasCertificateAndKey,
  hasSameCertificate,
  describeCaCopy,
  hasValidDigest,
  eligibleCaHosts,
  serialNumberOf,
} from "./ca-holders.ts";

/** Returns the reasons not to hand over the CA. Empty if no host leaves, as a refresh then reports any CA problems. */
export function refuseCaHandover(world: World, fullChange: Change, holders: CaHolders): Refusal[] {
  const change = changeForCa(fullChange, holders.name);
  return noHostLeaves(change) ? [] : dedupeRefusals([...handoverRefusals(world, change, holders)]);
}

function* handoverRefusals(world: World, change: Change, holders: CaHolders): Generator<Refusal> {
  const leavingCopies = holders.liveCopies.filter(({ host }) => isLeaving(host, change));
  for (const text of describeCaConflicts(holders))
    yield new Refusal("ca-duplicate", `${text}; move away what is not the cluster's`, { about: holders.name });
  yield* refuseUntrustedCa(world, change, holders);
  for (const copy of leavingCopies)
    if (hasCertificateAndKey(copy) && serialNumberOf(copy) === undefined) yield refuseInvalidSerial(holders, copy);
  for (const copy of leavingCopies)
    if (holders.holder === undefined && !hasCertificateAndKey(copy)) yield refuseIncompleteCa(holders, copy);
  for (const { source, target } of holders.handOvers) {
    if (!hasValidDigest(source)) yield refuseUncopyableCa(holders, source);
    if (ifReachable(world.hosts[target])?.openssl === false)
      yield new Refusal(
        "openssl-missing",
        `${target}: openssl is not there to prove ${caDetails[holders.name].what} by, which ${source.host} hands over: install it`,
        { about: `${holders.name} ${target}` },
      );
  }
}

/** Refuses a CA that some remaining host does not trust, because such a CA probably belongs to another cluster. */
export function refuseUntrustedCa(
  world: World,
  change: Change,
  { name, liveCopies: held, holder }: CaHolders,
): Refusal[] {
  const { what: text, trust } = caDetails[name];
  const copies = [...held, ...(holder?.archive === undefined ? [] : [holder])].filter(hasCertificateAndKey);
  const distinctCas = copies.filter(
    (copy, n) => !copies.slice(0, n).some((other) => hasSameCertificate(copy.certificate, other.certificate)),
  );
  return distinctCas.flatMap((copy) => {
    const hostsWithOtherCa = Object.keys(eligibleCaHosts(change, name)).flatMap((host) => {
      const facts = world.hosts[host];
      if (!isReachable(facts) || hasSameCertificate(copy.certificate, facts.trust[name])) return [];
      return [`${host} (${facts.trust[name][0]?.slice(0, 12) ?? "not there"})`];
    });
    if (hostsWithOtherCa.length === 0) return [];
    return new Refusal(
      "ca-untrusted",
      `${text} is not the cluster's: found ${describeCaCopy(copy)}; ${trust} is another on ${hostsWithOtherCa.join(", ")}; move away what is not the cluster's`,
      { about: describeCaCopy(copy) },
    );
  });
}

const refuseInvalidSerial = ({ name }: CaHolders, { host, path, serial }: CaCopy): Refusal =>
  new Refusal(
    "ca-serial",
    `${host} leaves and holds ${caDetails[name].what} with a serial that is no hexadecimal number (${path}: "${serial}"): whether another is as new cannot be told; mend it, or move that authority away`,
    { about: `${host} ${path}` },
  );

const refuseIncompleteCa = ({ name }: CaHolders, copy: CaCopy): Refusal =>
  new Refusal(
    "ca-incomplete",
    `${copy.host} leaves and holds ${caDetails[name].what} without its ${copy.key ? "ca.crt" : "ca.key"} (${describeCaCopy(copy)}), and no other master holds it: put it back from a backup first`,
    { about: describeCaCopy(copy) },
  );

function refuseUncopyableCa({ name }: CaHolders, copy: CaCopy): Refusal {
  const reason =
    copy.digest === "links"
      ? "there are links or special files in it"
      : copy.digest === "large"
        ? "it is larger than 64 MiB or has more than 5000 files"
        : "what it holds could not be read whole";
  return new Refusal(
    "ca-not-copyable",
    `${caDetails[name].what} cannot be handed over (${describeCaCopy(copy)}): ${reason}; copy ${caDetails[name].copiedPaths} to the next master by hand, and run this again`,
    { about: describeCaCopy(copy) },
  );
}
