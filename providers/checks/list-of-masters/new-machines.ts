/** Checks whether a master can be restored from its backup archive onto a freshly installed machine. */
import { etcdRefusals } from "../../actions/etcd/health.ts";
import { hasHostName } from "../../cluster/host/facts.ts";
import { type MasterFacts, isFreshInstall } from "../../cluster/master/facts.ts";
import { returningHosts, stayingAs } from "../../engine/model/change-hosts.ts";
import { type PreflightResult, mergeCheckResults } from "../../engine/model/check-result.ts";
import { clusterTraceOf } from "../../engine/model/foreign-machines.ts";
import { identityOf, nodeNameOf } from "../../engine/model/identity.ts";
import { pendingArchive, lostMemberRemoval, lostMemberOf } from "../../engine/model/returns.ts";
import type { Change, World } from "../../engine/model/world.ts";
import { pluralize } from "../../engine/pages/layout.ts";
import { type HostAddresses, ifReachable } from "../../formats/facts.ts";
import { escapeControls, truncatedList } from "../../formats/text/quote.ts";
import { Refusal } from "../../formats/text/refusal.ts";
import { findBrokenHosts } from "../broken-hosts.ts";
import { identityRiskOf } from "../host-identities.ts";

export const scaleUpAdvice =
  "take its line out, let openshift-ansible set the host up as a new master, and declare it then (docs/how-to/replace-a-master.md)";

/** A freshly installed machine gets the cluster's keys only after the user has acknowledged its machine id. */
function refuseUnconfirmedId(name: string, address: string, { identity: { machineId } }: MasterFacts): Refusal {
  const description = `${name} (${address}) is an empty machine, without master-config.yaml and manifests`;
  if (!/^[0-9a-f]{32}$/.test(machineId))
    return new Refusal(
      "machine-empty",
      `${description}, and has no id in /etc/machine-id: \`systemd-machine-id-setup\` there`,
      { about: name },
    );
  const risk = `${identityRiskOf("machine", name)}:${machineId.slice(0, 12)}`;
  const text = `${description}. If it is the new ${name}, and \`cat /etc/machine-id\` on its console says ${machineId}, acknowledge \`${risk}\`: it then gets the master's files and keys from the newest archive (docs/how-to/replace-a-master.md)`;
  return new Refusal("machine-empty", text, { about: name, risks: [risk] });
}

/** Refuses a freshly installed machine that is unacknowledged or has no backup. Other errors would follow from this. */
export function refuseFreshMachines(world: World, change: Change, before?: HostAddresses): Refusal[] {
  const stayingRefusals = Object.entries(stayingAs(change, "master")).flatMap(([name, address]) => {
    const facts = ifReachable<MasterFacts>(world.hosts[name]);
    const isEmpty = facts !== undefined && isFreshInstall(facts) && facts.nodeService?.active !== true;
    const { members, node } = clusterTraceOf(name, world, change);
    // In the first run nothing is stored yet, so only the cluster can show that this host was a master.
    const wasMaster = before === undefined ? members.length > 0 || node?.master === true : before[name] === address;
    return isEmpty && wasMaster ? [refuseUnconfirmedId(name, address, facts)] : [];
  });
  const returnRefusals = Object.entries(returningHosts(change)).flatMap(([name, { address, machine }]) => {
    const [facts, archive] = [ifReachable<MasterFacts>(world.hosts[name]), world.returnFacts?.archives?.[name]];
    if (facts === undefined || archive === undefined) return [];
    const refusal = (code: "return-no-archive" | "return-occupied", reason: string): Refusal =>
      new Refusal(code, `${name} cannot come back on the machine at ${address}: ${reason}`, { about: name });
    if (facts.nodeService?.active === true)
      return refusal(
        "return-occupied",
        `${facts.nodeService.unit} runs there; if it is no node of any cluster, \`systemctl disable --now\` it`,
      );
    if ("unknown" in archive)
      return refusal("return-no-archive", `${escapeControls(archive.unknown)}; mend that, or ${scaleUpAdvice}`);
    return machine !== "" && facts.identity.machineId === machine ? [] : refuseUnconfirmedId(name, address, facts);
  });
  return [...stayingRefusals, ...returnRefusals];
}

/** Refuses a new machine with the wrong host name, because its kubelet would register under the wrong Node name. */
function refuseWrongHostName(name: string, world: World, change: Change): Refusal[] {
  const identity = ifReachable(world.hosts[name])?.identity;
  if (identity === undefined || identity.hostname === "") return [];
  if ([name, ...identityOf(name, change).addresses].some((known) => hasHostName(identity, known))) return [];
  const node = escapeControls(nodeNameOf(name, change));
  const text = `the new machine of ${name} has the host name ${escapeControls(identity.hostname)}, so it would not register as the Node ${node}. If it is the right machine, run \`hostnamectl set-hostname ${node}\` there; otherwise take its line out`;
  return [new Refusal("return-other-name", text, { about: name })];
}

/** Checks the new machine's packages and images, that the old machine is off, and that the old member can be removed. */
export function checkNewMachine(name: string, world: World, change: Change): Partial<PreflightResult> {
  // Other checks report problems with the remaining members.
  const shouldCheckMember =
    lostMemberOf(name, world, change) !== undefined && findBrokenHosts(world, change).withEtcdDown.size === 0;
  const memberResult = { refusals: shouldCheckMember ? etcdRefusals(world, lostMemberRemoval(name, change)) : [] };
  const archive = pendingArchive(name, world);
  if (archive === undefined) return memberResult;
  const { packages, images, withoutDigest = [], optionalMissing } = archive.lacks;
  const refuseMissing = (what: string, commands: readonly string[], remark = ""): Refusal[] => {
    const text = `the new ${name} lacks ${what}, and nothing is installed by this program; run there: ${commands.map((command) => `\`${escapeControls(command)}\``).join(", ")}${remark}`;
    return commands.length === 0 ? [] : [new Refusal("return-not-installed", text, { about: `${name} ${what}` })];
  };
  const tagWarning =
    withoutDigest.length === 0
      ? ""
      : `. No other master knows a digest of ${escapeControls(withoutDigest.join(", "))}, and a tag may have moved: prefer a copy of another master's image`;
  const stillRunningText = `the Node ${name} is still Ready, so its old machine may be running: switch that off for good; a dead one is NotReady within a minute`;
  const holdsCa = (ifReachable(world.hosts[name])?.authority.length ?? 0) > 0;
  return mergeCheckResults([
    memberResult,
    {
      refusals: [
        ...refuseWrongHostName(name, world, change),
        ...refuseMissing("packages of the old one", packages === undefined ? [] : [packages]),
        ...refuseMissing("images that a master needs", images, tagWarning),
      ],
      transient:
        clusterTraceOf(name, world, change).node?.ready === true
          ? [new Refusal("return-still-alive", stillRunningText, { about: name })]
          : [],
      notes: [
        `${name} gets its files as they were on ${archive.takenAt.slice(0, 10)}${holdsCa ? ", the serials of its certificate authorities too" : ""}: what was changed there since is not in them`,
        ...archive.passedOver.map((reason) => `a newer archive of ${name} is passed over: ${escapeControls(reason)}`),
        ...(archive.notes ?? []).map((note) => escapeControls(note)),
        ...(optionalMissing.length === 0
          ? []
          : [
              `the old ${name} had ${pluralize(optionalMissing.length, "more package")}: ${truncatedList(optionalMissing, 5)}; packages.txt of its archive lists all`,
            ]),
      ],
    },
  ]);
}
