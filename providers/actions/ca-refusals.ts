/** Finds the reasons to refuse copying a CA from a leaving host to a remaining host. */
import { caDetails } from "../cluster/master/ca-transfer.ts";
import { isLeaving } from "../engine/model/change-hosts.ts";
import { noHostLeaves } from "../engine/model/planner.ts";
import type { Change, World } from "../engine/model/world.ts";
import { ifReachable, isReachable } from "../formats/facts.ts";
import { pulumiCli } from "../formats/text/own-command.ts";
import { Refusal, dedupeRefusals } from "../formats/text/refusal.ts";
import {
  type CaCopy,
  type CaHolders,
  caConflictFix,
  caTitles,
  changeForCa,
  describeCaCopy,
  eligibleCaHosts,
  findCaConflict,
  hasCertificateAndKey,
  hasSameCertificate,
  hasValidDigest,
  serialNumberOf,
} from "./ca-holders.ts";

/** Returns the reasons not to hand over the CA. Empty if no host leaves, as a refresh then reports any CA problems. */
export function refuseCaHandover(world: World, fullChange: Change, holders: CaHolders): Refusal[] {
  const change = changeForCa(fullChange, holders.name);
  return noHostLeaves(change) ? [] : dedupeRefusals([...handoverRefusals(world, change, holders)]);
}

function* handoverRefusals(world: World, change: Change, holders: CaHolders): Generator<Refusal> {
  const leavingCopies = holders.liveCopies.filter(({ host }) => isLeaving(host, change));
  const conflict = findCaConflict(holders);
  if (conflict !== undefined)
    yield new Refusal(
      "ca-duplicate",
      {
        summary: conflict.summary,
        details: conflict.copies.map((copy) => `- ${copy}`),
        fix: caConflictFix(holders.name),
      },
      { about: holders.name },
    );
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
        {
          summary: `openssl is not installed on ${target}.`,
          details: `This run copies ${caDetails[holders.name].what} from ${source.host} to ${target}, and needs openssl to verify the copy.`,
          fix: `Install openssl on ${target}.`,
        },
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
  const { trust } = caDetails[name];
  const copies = [...held, ...(holder?.archive === undefined ? [] : [holder])].filter(hasCertificateAndKey);
  const distinctCas = copies.filter(
    (copy, n) => !copies.slice(0, n).some((other) => hasSameCertificate(copy.certificate, other.certificate)),
  );
  return distinctCas.flatMap((copy) => {
    const hostsWithOtherCa = Object.keys(eligibleCaHosts(change, name)).flatMap((host) => {
      const facts = world.hosts[host];
      if (!isReachable(facts) || hasSameCertificate(copy.certificate, facts.trust[name])) return [];
      return [
        `- ${host}: ${facts.trust[name][0] === undefined ? "the file is missing" : `hash ${facts.trust[name][0].slice(0, 12)}`}`,
      ];
    });
    if (hostsWithOtherCa.length === 0) return [];
    const removal =
      copy.archive === undefined
        ? `move the copy to another folder on ${copy.host}`
        : "move the whole archive and its .json manifest out of the backup folder";
    return new Refusal(
      "ca-untrusted",
      {
        summary: `The cluster does not trust the copy of ${caTitles[name]} from ${copy.host}.`,
        details: [
          `The copy is ${describeCaCopy(copy)}.`,
          `Its certificate does not match ${trust} on these hosts:`,
          ...hostsWithOtherCa,
        ],
        fix: [
          `The copy probably belongs to another cluster. In that case, ${removal}.`,
          `If you know that the copy is the right CA, correct ${trust} on the listed hosts instead.`,
        ],
      },
      { about: describeCaCopy(copy) },
    );
  });
}

const refuseInvalidSerial = ({ name }: CaHolders, { host, path, serial }: CaCopy): Refusal =>
  new Refusal(
    "ca-serial",
    {
      summary: `The CA serial number on ${host} is not a hexadecimal number.`,
      details: [
        `${path} contains "${serial}".`,
        `Before ${host} is retired, a remaining host must get the newest copy of ${caTitles[name]}. The serial number is needed to find the newest copy.`,
      ],
      fix: [
        `Write a hexadecimal number to ${path}. It must be higher than the serial number of every certificate that this CA has issued.`,
        `If this copy of the CA is obsolete, move ${path.replace(/\/serial$/, "")} to another folder instead.`,
      ],
    },
    { about: `${host} ${path}` },
  );

const refuseIncompleteCa = ({ name }: CaHolders, copy: CaCopy): Refusal =>
  new Refusal(
    "ca-incomplete",
    {
      summary: `The CA on ${copy.host} is missing its ${copy.key ? "ca.crt" : "ca.key"}.`,
      details: `${copy.host} is being retired, and no other host has a complete copy of ${caTitles[name]}. The incomplete copy is ${describeCaCopy(copy)}.`,
      fix: `Restore the missing file on ${copy.host} from a backup.`,
    },
    { about: describeCaCopy(copy) },
  );

function refuseUncopyableCa({ name }: CaHolders, copy: CaCopy): Refusal {
  const reason =
    copy.digest === "links"
      ? "contains links or special files, which this program does not copy"
      : copy.digest === "large"
        ? "exceeds the limit of 64 MiB or 5000 files"
        : "could not be read completely";
  return new Refusal(
    "ca-not-copyable",
    {
      summary: `Cannot copy ${caDetails[name].what} from ${copy.host} automatically.`,
      details: `${describeCaCopy(copy)} ${reason}.`,
      fix: `Copy ${caDetails[name].copiedPaths} manually from ${copy.host} to the first remaining host of [${caDetails[name].group}] in the Ansible inventory. Then run \`${pulumiCli("up")}\` again.`,
    },
    { about: describeCaCopy(copy) },
  );
}
