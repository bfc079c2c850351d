/** The reasons to refuse the hand-over of a certificate authority. */
import type { Change, World } from "../change/world.ts";
import { isReachable } from "../openshift/host/facts.ts";
import { Refusal, withoutDoubles } from "../text/refusal.ts";
import {
  type Custody,
  type Holding,
  authorityDetails,
  doubledAuthorities,
  isDigest,
  hasSameCertificate,
  hasCertificateAndKey,
  keepersOf,
  serialNumberOf,
  holdingInWords,
} from "./keeper.ts";

/** Nothing when nobody leaves: then nothing is handed over, and `read` tells what is wrong. */
export function refuseHandOver(world: World, change: Change, custody: Custody): Refusal[] {
  if (Object.keys(change.leaves).length === 0) return [];
  const leaving = custody.held.filter(({ host }) => host in change.leaves);
  return withoutDoubles([
    ...doubledAuthorities(custody).map(
      (what) =>
        new Refusal("authority-doubled", `${what}; move away what is not the cluster's`, { about: custody.name }),
    ),
    ...refuseDistrusted(world, change, custody),
    ...leaving
      .filter((holding) => hasCertificateAndKey(holding) && serialNumberOf(holding) === undefined)
      .map((holding) => refuseSerial(custody, holding)),
    ...(custody.holder === undefined
      ? leaving.filter((holding) => !hasCertificateAndKey(holding)).map((holding) => refuseTorn(custody, holding))
      : []),
    ...custody.handOvers.flatMap(({ source, target }) => [
      ...(isDigest(source) ? [] : [refuseUncopied(custody, source)]),
      ...(hasOpenssl(world, target)
        ? []
        : [
            new Refusal(
              "openssl-missing",
              `${target}: openssl is not there to prove ${authorityDetails[custody.name].what} by, which ${source.host} hands over: install it`,
              { about: `${custody.name} ${target}` },
            ),
          ]),
    ]),
  ]);
}

/** Every host that stays must trust every authority there is, or it is another cluster's. */
export function refuseDistrusted(world: World, change: Change, { name, held, holder }: Custody): Refusal[] {
  const { what, trust } = authorityDetails[name];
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
    return who.length === 0
      ? []
      : [
          new Refusal(
            "authority-distrusted",
            `${what} is not the cluster's: found ${holdingInWords(holding)}; ${trust} is another on ${who.join(", ")}; move away what is not the cluster's`,
            { about: holdingInWords(holding) },
          ),
        ];
  });
}

const hasOpenssl = (world: World, host: string): boolean => {
  const facts = world.hosts[host];
  return !isReachable(facts) || facts.openssl;
};

const refuseSerial = ({ name }: Custody, { host, path, serial }: Holding): Refusal =>
  new Refusal(
    "authority-serial",
    `${host} leaves and holds ${authorityDetails[name].what} with a serial that is no hexadecimal number (${path}: "${serial}"): whether another is as new cannot be told; mend it, or move that authority away`,
    { about: `${host} ${path}` },
  );

const refuseTorn = ({ name }: Custody, holding: Holding): Refusal =>
  new Refusal(
    "authority-torn",
    `${holding.host} leaves and holds ${authorityDetails[name].what} without its ${holding.key ? "ca.crt" : "ca.key"} (${holdingInWords(holding)}), and no other master holds it: put it back from a backup first`,
    { about: holdingInWords(holding) },
  );

function refuseUncopied({ name }: Custody, holding: Holding): Refusal {
  const why =
    holding.digest === "links"
      ? "there are links or special files in it"
      : holding.digest === "large"
        ? "it is larger than 64 MiB or has more than 5000 files"
        : "what it holds could not be read whole";
  return new Refusal(
    "authority-uncopied",
    `${authorityDetails[name].what} cannot be handed over (${holdingInWords(holding)}): ${why}; copy ${authorityDetails[name].copied} to the next master by hand, and run this again`,
    { about: holdingInWords(holding) },
  );
}
