/** The reasons to refuse the handover of a CA. */
import { caDetails } from "../cluster/master/ca-transfer.ts";
import { isLeaving } from "../engine/model/change-hosts.ts";
import { noHostLeaves } from "../engine/model/planner.ts";
import type { Change, World } from "../engine/model/world.ts";
import { ifReachable, isReachable } from "../formats/facts.ts";
import { Refusal, dedupeRefusals } from "../formats/text/refusal.ts";
import {
  type CaHolders,
  type Holding,
  changeForAuthority,
  doubledAuthorities,
  hasCertificateAndKey,
  hasSameCertificate,
  holdingInWords,
  isDigest,
  keepersOf,
  serialNumberOf,
} from "./ca-holders.ts";

/** Refuses nothing if no host leaves. In that case no CA is handed over, and the resource's `read` reports problems. */
export function refuseHandOver(world: World, whole: Change, custody: CaHolders): Refusal[] {
  const change = changeForAuthority(whole, custody.name);
  return noHostLeaves(change) ? [] : dedupeRefusals([...objectionsTo(world, change, custody)]);
}

function* objectionsTo(world: World, change: Change, custody: CaHolders): Generator<Refusal> {
  const leaving = custody.held.filter(({ host }) => isLeaving(host, change));
  for (const what of doubledAuthorities(custody))
    yield new Refusal("authority-doubled", `${what}; move away what is not the cluster's`, { about: custody.name });
  yield* refuseDistrusted(world, change, custody);
  for (const holding of leaving)
    if (hasCertificateAndKey(holding) && serialNumberOf(holding) === undefined) yield refuseSerial(custody, holding);
  for (const holding of leaving)
    if (custody.holder === undefined && !hasCertificateAndKey(holding)) yield refuseTorn(custody, holding);
  for (const { source, target } of custody.handOvers) {
    if (!isDigest(source)) yield refuseUncopied(custody, source);
    if (ifReachable(world.hosts[target])?.openssl === false)
      yield new Refusal(
        "openssl-missing",
        `${target}: openssl is not there to prove ${caDetails[custody.name].what} by, which ${source.host} hands over: install it`,
        { about: `${custody.name} ${target}` },
      );
  }
}

/** Refuses a CA that some remaining host does not trust, because such a CA probably belongs to another cluster. */
export function refuseDistrusted(world: World, change: Change, { name, held, holder }: CaHolders): Refusal[] {
  const { what, trust } = caDetails[name];
  const all = [...held, ...(holder?.archive === undefined ? [] : [holder])].filter(hasCertificateAndKey);
  const distinct = all.filter(
    (holding, n) => !all.slice(0, n).some((other) => hasSameCertificate(holding.certificate, other.certificate)),
  );
  return distinct.flatMap((holding) => {
    const who = Object.keys(keepersOf(change, name)).flatMap((host) => {
      const facts = world.hosts[host];
      if (!isReachable(facts) || hasSameCertificate(holding.certificate, facts.trust[name])) return [];
      return [`${host} (${facts.trust[name][0]?.slice(0, 12) ?? "not there"})`];
    });
    if (who.length === 0) return [];
    return new Refusal(
      "authority-distrusted",
      `${what} is not the cluster's: found ${holdingInWords(holding)}; ${trust} is another on ${who.join(", ")}; move away what is not the cluster's`,
      { about: holdingInWords(holding) },
    );
  });
}

const refuseSerial = ({ name }: CaHolders, { host, path, serial }: Holding): Refusal =>
  new Refusal(
    "authority-serial",
    `${host} leaves and holds ${caDetails[name].what} with a serial that is no hexadecimal number (${path}: "${serial}"): whether another is as new cannot be told; mend it, or move that authority away`,
    { about: `${host} ${path}` },
  );

const refuseTorn = ({ name }: CaHolders, holding: Holding): Refusal =>
  new Refusal(
    "authority-torn",
    `${holding.host} leaves and holds ${caDetails[name].what} without its ${holding.key ? "ca.crt" : "ca.key"} (${holdingInWords(holding)}), and no other master holds it: put it back from a backup first`,
    { about: holdingInWords(holding) },
  );

function refuseUncopied({ name }: CaHolders, holding: Holding): Refusal {
  const why =
    holding.digest === "links"
      ? "there are links or special files in it"
      : holding.digest === "large"
        ? "it is larger than 64 MiB or has more than 5000 files"
        : "what it holds could not be read whole";
  return new Refusal(
    "authority-uncopied",
    `${caDetails[name].what} cannot be handed over (${holdingInWords(holding)}): ${why}; copy ${caDetails[name].copied} to the next master by hand, and run this again`,
    { about: holdingInWords(holding) },
  );
}
