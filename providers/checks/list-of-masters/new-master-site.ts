/** Checks that a master can be built from a sibling on this site and this machine. Otherwise the playbooks must do it. */
import { caHolderFiles, findCaHolders, hasSameCertificate } from "../../actions/ca-holders.ts";
import { refuseExpiringCerts } from "../../actions/etcd/health.ts";
import { bulletList } from "../../backup/restore/compare.ts";
import { usesOpenShiftSdn } from "../../cluster/api/sdn.ts";
import { hasHostName } from "../../cluster/host/facts.ts";
import { apiCertificatePath } from "../../cluster/master/certificates.ts";
import type { MasterFacts } from "../../cluster/master/facts.ts";
import type { Derivation } from "../../cluster/new-master/files.ts";
import { apiNamesOf, beforeRetirements, derivationOf } from "../../engine/model/additions.ts";
import { allWithRole, returningHosts } from "../../engine/model/change-hosts.ts";
import type { PreflightResult } from "../../engine/model/check-result.ts";
import { identityOf } from "../../engine/model/identity.ts";
import { requireMasterFacts } from "../../engine/model/planner.ts";
import type { Change, World } from "../../engine/model/world.ts";
import { isAddressOf } from "../../formats/addresses.ts";
import { mapValues, valueAt } from "../../formats/collections.ts";
import { hostOfUrl } from "../../formats/etcd/conf.ts";
import { ifKnown, ifReachable, isReachable } from "../../formats/facts.ts";
import { parentFolder } from "../../formats/host-paths.ts";
import { parseMasterSettings } from "../../formats/master-config.ts";
import { isHostName } from "../../formats/settings.ts";
import type { Explanation } from "../../formats/text/explained-error.ts";
import { cliCommand } from "../../formats/text/own-command.ts";
import { escapeAsOneLine, escapeControls, quote, truncatedList } from "../../formats/text/quote.ts";
import type { RefusalCode } from "../../formats/text/refusal-codes.ts";
import { Refusal } from "../../formats/text/refusal.ts";
import { compareWithPeers, formatDifference, formatDifferenceFix } from "../master-comparison/compare.ts";
import { scaleUpAdvice, scaleUpAlternative } from "./advice.ts";
import { notesOnArchive, refuseLackingSoftware } from "./new-machines.ts";

const refuse = (name: string, code: RefusalCode, subject: string, explanation: Explanation): Refusal =>
  new Refusal(code, explanation, {
    about: `${name} ${subject}`,
    host: name,
    remedies: [{ do: "manual" }, { do: "delete-entry", hosts: [name] }],
  });

const bullets = (lines: readonly string[]): string[] =>
  bulletList(
    lines.map((line) => escapeAsOneLine(line)),
    10,
  );

/** Refuses if the sibling's archive is missing or cannot be turned into the new master's files, or software is missing. */
export function refuseUnusableFiles(name: string, world: World, change: Change): Refusal[] {
  const [archive, sibling = ""] = [world.returnFacts?.archives?.[name], derivationOf(name, world, change)?.sibling];
  const backUp = `take a new backup with \`${cliCommand("backup")}\``;
  const summary = `${name} cannot be built from the files of ${sibling}.`;
  if (archive !== undefined && "unknown" in archive) {
    const fix = [`Fix this problem, or ${backUp}.`, scaleUpAlternative(name)];
    return [refuse(name, "restore-no-archive", "", { summary, details: escapeControls(archive.unknown, true), fix })];
  }
  const { problems = [] } = archive ?? {};
  const fix = [`If you can correct this on ${sibling}, do so, and ${backUp}.`, scaleUpAlternative(name)];
  return [
    ...(problems.length > 0
      ? [refuse(name, "addition-unsupported", "files", { summary, details: bullets(problems), fix })]
      : []),
    ...refuseLackingSoftware(name, world, sibling),
  ];
}

export function checkSiteForNewMaster(name: string, world: World, change: Change): Partial<PreflightResult> {
  const derivation = derivationOf(name, world, change);
  if (derivation === undefined) return {};
  const sibling = requireMasterFacts(world, derivation.sibling);
  const obstacles = [...findSiteObstacles(name, derivation, world, change)];
  const unsupported = {
    summary: `${name} cannot be built by this program on this site.`,
    details: bullets(obstacles),
    fix: scaleUpAdvice(name),
  };
  if (obstacles.length > 0) return { refusals: [refuse(name, "addition-unsupported", "site", unsupported)] };
  return {
    refusals: [
      ...refuseUnusableFiles(name, world, change),
      ...refuseUnpreparedMachine(name, derivation, world, change),
      ...refuseUnresolvedNames(name, derivation, world, change),
      ...refuseUnusableCas(name, sibling, world, change),
      ...refuseDifferingSibling(name, derivation.sibling, world),
      // The new master gets the sibling's client certificates, with their expiry dates.
      ...refuseExpiringCerts(derivation.sibling, sibling, false, true),
    ],
    notes: notesOnArchive(name, world, derivation.sibling),
  };
}

function* findSiteObstacles(name: string, derivation: Derivation, world: World, change: Change): Generator<string> {
  const { files, flanneld, certificates } = requireMasterFacts(world, derivation.sibling);
  const config = files.masterConfig?.text ?? "";
  const settings = parseMasterSettings(config);
  const setting = (path: string): string => [valueAt(settings, path.split("."))].flat().join("");
  if (
    ["apiServerArguments", "controllerArguments"].some((key) => setting(`kubernetesMasterConfig.${key}.cloud-provider`))
  )
    yield "The cluster uses a cloud provider, which may decide a Node's name and addresses.";
  const plugin = setting("networkConfig.networkPluginName");
  if (plugin !== "" && !usesOpenShiftSdn(config) && flanneld?.active !== true)
    yield `The network plugin (${plugin}) is neither OpenShift SDN nor flannel.`;
  const masters = Object.keys(allWithRole(change, "master")).map((master) => identityOf(master, change));
  for (const key of ["masterPublicURL", "oauthConfig.masterURL"].filter(setting))
    if (masters.some((master) => isAddressOf(master, hostOfUrl(setting(key)))))
      yield `The cluster has no host name of its own: ${key} is a master's URL.`;
  if (!certificates.some(({ path, names }) => path === apiCertificatePath && names))
    yield `The names of the API cannot be read from ${apiCertificatePath} on ${derivation.sibling}.`;
  const { perHost } = apiNamesOf(derivation, world, change);
  if (perHost.length > 0)
    yield `The masters have public names of their own: only ${derivation.sibling} serves ${truncatedList(perHost, 3)}.`;
  if (returningHosts(change)[name]?.marks?.labels.some((label) => label.startsWith("glusterfs=")))
    yield "GlusterFS runs on the masters.";
}

function* refuseUnpreparedMachine(name: string, { sibling, renames }: Derivation, world: World, change: Change) {
  const { identity, openssl } = requireMasterFacts(world, name);
  const { address = "" } = returningHosts(change)[name] ?? {};
  const [own, model] = [name, sibling].map((host) => ifReachable(world.addition?.neighbours[host])?.route);
  const hasFlannel = requireMasterFacts(world, sibling).flanneld?.active === true;
  const isNamed = hasHostName(identity, name) && [identity.hostname, identity.fullName ?? name].every(isHostName);
  const faults = [
    !isNamed &&
      `Its host name is ${identity.hostname}. Run \`hostnamectl set-hostname ${quote(name)}\` on it, or correct its entry.`,
    !openssl && "It has no openssl.",
    identity.hostname.length > 52 && "Its host name exceeds the 52 characters that fit into its kubelet's certificate.",
    own &&
      own.source !== address &&
      `It reaches ${sibling} from ${own.source}, which must be the \`address\` of its entry.`,
    own && model && own.mtu !== model.mtu && `Its MTU is ${own.mtu}, but the pod network is set up for ${model.mtu}.`,
    own &&
      model &&
      hasFlannel &&
      own.device !== model.device &&
      `Its interface is ${own.device}, but flannel uses ${model.device}.`,
    own &&
      model &&
      !(model.source in renames) &&
      `${sibling} reaches it through a second network, from ${model.source}.`,
  ].filter((fault) => typeof fault === "string");
  const summary = `The machine at ${address} is not ready to become ${name}.`;
  const fix = ["Correct this, then try again.", scaleUpAlternative(name)];
  if (faults.length > 0) yield refuse(name, "addition-unprepared", "", { summary, details: bullets(faults), fix });
}

/** Wherever a name of the sibling resolves, that of the new master must too. It must also know what the sibling knows. */
function* refuseUnresolvedNames(name: string, { sibling, renames }: Derivation, world: World, change: Change) {
  const { neighbours = {} } = world.addition ?? {};
  const { address = "" } = returningHosts(change)[name] ?? {};
  const faults = Object.entries(neighbours).flatMap(([host, facts]) => {
    // Another check reports a host that is unreachable, and a later run edits the files of such a node.
    if (!isReachable(facts))
      return isReachable(world.hosts[host]) ? [`${host} could not be checked: ${facts.unreachable}`] : [];
    const model = ifReachable(neighbours[host === name ? sibling : host])?.resolved ?? {};
    const known = Object.keys(model).filter((each) => model[each]?.length);
    const wanted = new Set([...known.flatMap((each) => renames[each] ?? []), ...(host === name ? known : [])]);
    return [...wanted].flatMap((each) => {
      const found = facts.resolved[each] ?? [];
      const isWrong = host !== name && found.some((other) => other !== address && !other.includes(":"));
      if (found.length === 0) return `${host} cannot resolve ${each}.`;
      return isWrong ? `${host} resolves ${each} to ${found.join(", ")}.` : [];
    });
  });
  const explanation = {
    summary: `The DNS is not ready for ${name} (${address}).`,
    details: bullets(faults),
    fix: "Correct the DNS records, or /etc/hosts on these hosts. Pods that use etcd must be able to resolve the name too.",
  };
  if (faults.length > 0) yield refuse(name, "addition-no-dns", "", explanation);
}

function* refuseUnusableCas(name: string, sibling: MasterFacts, world: World, change: Change) {
  const hosts = beforeRetirements(change);
  for (const ca of ["openshift", "etcd"] as const) {
    const { holder, hostOrder } = findCaHolders(world, hosts, ca);
    if (hostOrder.some((host) => !isReachable(world.hosts[host])) && holder === undefined) continue;
    const unusable = ifReachable(world.addition?.neighbours[holder?.host ?? ""])?.unusableCas ?? [];
    const trusted = sibling.trust[ca];
    const details =
      holder === undefined
        ? `No host has ${caHolderFiles[ca]}, with the CA's certificate and key.`
        : unusable.includes(parentFolder(holder.path))
          ? `On ${holder.host}, the ca.key beside ${holder.path} is encrypted, damaged, or not the key of ca.crt.`
          : trusted.length > 0 && !hasSameCertificate(holder.certificate, trusted)
            ? `The masters do not trust the ca.crt beside ${holder.path} on ${holder.host}.`
            : undefined;
    const fix = "Restore the CA's files from a backup. The playbooks need them too.";
    if (details) yield refuse(name, "addition-no-ca", ca, { summary: `No CA can sign for ${name}.`, details, fix });
  }
}

/** The new master would copy whatever is wrong on its sibling. */
function* refuseDifferingSibling(name: string, sibling: string, world: World) {
  const { profiles = {} } = world.addition ?? {};
  const { [sibling]: own, ...peers } = mapValues(profiles, (profile) => ifKnown(profile));
  for (const [host, profile] of Object.entries(profiles))
    if ("unknown" in profile && isReachable(world.hosts[host]))
      yield refuse(name, "comparison-failed", host, {
        summary: `Could not compare the keys and certificates of ${host} with those of the other masters.`,
        details: escapeAsOneLine(profile.unknown),
        fix: "Fix the cause and try again.",
      });
  for (const difference of own
    ? compareWithPeers(sibling, own, peers, requireMasterFacts(world, sibling).identity.time)
    : [])
    if (difference.isHarmful || difference.item === "named-certificates")
      yield refuse(name, "restore-keys-differ", difference.item, {
        summary: `${name} cannot be built from ${sibling}, because that differs from the other masters.`,
        details: `${formatDifference(difference)}.`,
        fix: [`To fix this, ${formatDifferenceFix(difference)}.`, scaleUpAlternative(name)],
      });
}
