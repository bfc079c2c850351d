/** Plans to copy the CAs of leaving hosts (etcd, OpenShift, logging and service catalog) to remaining hosts. */
import { type CaHolders, type CaHandover, findCaHolders, isReadableArchive } from "../../actions/ca-holders.ts";
import { refuseCaHandover } from "../../actions/ca-refusals.ts";
import type { ArchivedCa, CaName } from "../../cluster/archive/archived-ca.ts";
import { caDetails, caTransferCommands } from "../../cluster/master/ca-transfer.ts";
import { extraCaFolders } from "../../cluster/paths.ts";
import { onlyLeavingAs } from "../../engine/model/change-edits.ts";
import { leavingHostNames, stayingAs, staysAs } from "../../engine/model/change-hosts.ts";
import { leavingMasterFacts, noHostLeaves, requireMasterFacts } from "../../engine/model/planner.ts";
import type { Step } from "../../engine/model/step.ts";
import type { Change, Planner, World } from "../../engine/model/world.ts";
import { ifReachable, isReachable } from "../../formats/facts.ts";
import { quote } from "../../formats/text/quote.ts";
import { Refusal } from "../../formats/text/refusal.ts";

/** Where a CA is copied from: a running host, or the backup archive of a host that is gone. */
type CaSource = { readonly host: string } | { readonly archive: ArchivedCa };

declare module "../../engine/model/step.ts" {
  interface Steps {
    "hand-over": {
      readonly authority: CaName;
      readonly from: CaSource | { readonly made: string };
      /** The path of the CA's serial file on the source. `digest` is the hash of the copied files (see `CaFacts`). */
      readonly place: string;
      readonly serial: string;
      readonly digest: string;
    };
    "take-signer": { readonly folder: string; readonly from: CaSource };
  }
}

const caNames: readonly CaName[] = ["openshift", "etcd"];

/** The first remaining host in the inventory gets the CAs. Every remaining master gets OpenShift's CA serial file. */
export const planCaHandOvers: Planner = (world, change) => {
  if (noHostLeaves(change)) return [];
  for (const name of leavingHostNames(change)) leavingMasterFacts(world, change, name);
  for (const name of Object.keys(stayingAs(change, "master", "etcd"))) requireMasterFacts(world, name);
  return [
    ...caNames.flatMap((name) => planHandOvers(world, change, findCaHolders(world, change, name))),
    ...extraCaFolders.flatMap((folder) => planAdditionalCa(world, onlyLeavingAs(change, "master"), folder)),
  ];
};

/** Plans to copy the additional CA in `folder` to the first remaining master, unless a remaining master has it. */
function planAdditionalCa(world: World, change: Change, folder: string): Step[] {
  const hasThisCa = (host: string) => ifReachable(world.hosts[host])?.signers.includes(folder) === true;
  const { hostOrder: orderedHosts } = findCaHolders(world, change, "openshift");
  const remainingMasters = orderedHosts.filter((host) => staysAs(host, change, "master"));
  const [target] = remainingMasters;
  if (target === undefined || remainingMasters.some(hasThisCa)) return [];
  const host = orderedHosts.find(hasThisCa);
  const archive = leavingHostNames(change)
    .flatMap((name) => (isReachable(world.hosts[name]) ? [] : (world.archives?.[name] ?? [])))
    .find((candidate) => candidate.signers?.includes(folder) === true && isReadableArchive(candidate, change));
  const from: CaSource | undefined = host === undefined ? archive && { archive } : { host };
  if (from === undefined) return [];
  const source = "host" in from ? from.host : `the archive ${from.archive.archive}`;
  return [
    {
      do: "take-signer",
      host: target,
      folder,
      from,
      title: `copy the additional CA in ${folder} from ${source} to ${target}`,
      commands: [`${host === undefined ? source : `tar on ${host}`} | tar -x ${quote(folder.slice(1))}`],
    },
  ];
}

function planHandOvers(world: World, change: Change, caHolders: CaHolders): Step[] {
  const refusals = refuseCaHandover(world, change, caHolders);
  if (refusals.length > 0)
    throw Refusal.ofAll(
      "ca-not-handed-over",
      refusals,
      `Cannot copy ${caDetails[caHolders.name].what} to a remaining host.`,
    );
  return caHolders.handOvers.map((transfer) => handOverStep(caHolders.name, transfer));
}

const serialCounter = "the serial number counter of OpenShift's CA (ca.serial.txt)";

function handOverStep(authority: CaName, { source, target, replaces }: CaHandover): Step {
  const { archive, path, serial, digest, host, made } = source;
  const [copiedText, replacedText] =
    authority === "openshift"
      ? [`${serialCounter}, now at ${serial},`, "the old counter"]
      : [`${caDetails[authority].what} with its serial number counter at ${serial}`, "the CA files that are replaced"];
  const sourceText =
    archive === undefined
      ? `from ${host} (${path.replace(/\/serial$/, "")})`
      : `from the archive ${archive.archive} of ${host} (taken ${archive.takenAt}, sha256 ${archive.sha256.slice(0, 12)})`;
  const oldSerialText =
    replaces === undefined ? "" : `, keep a copy of ${replacedText} (counter at ${replaces.serial})`;
  const commonFields = { do: "hand-over", host: target, authority, place: path, serial, digest } as const;
  if (made)
    return {
      ...commonFields,
      from: { made: serial },
      title: `set ${serialCounter} to ${serial}, which is above every serial number that this CA has issued, and sign a test certificate`,
      commands: [`echo ${quote(serial)} >${quote(path)}`],
    };
  return {
    ...commonFields,
    from: archive === undefined ? { host } : { archive },
    title: `copy ${copiedText} ${sourceText} to ${target}${oldSerialText}, and sign a test certificate`,
    commands: caTransferCommands(authority, source.archive?.archive ?? `tar on ${host}`),
  };
}
