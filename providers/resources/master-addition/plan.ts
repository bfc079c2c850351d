/** Plans to build a new master. Its own steps are added to those that replace a master's machine. */
import { findCaHolders } from "../../actions/ca-holders.ts";
import { etcdConfigBackupStep, masterBackupStep } from "../../backup/plan.ts";
import { refuseUnusableFiles } from "../../checks/list-of-masters/new-master-site.ts";
import type { CaName } from "../../cluster/archive/archived-ca.ts";
import { apiCertificatePath } from "../../cluster/master/certificates.ts";
import {
  type CertificateOrder,
  certificateOrders,
  etcdCaOfMaster,
  ownKeyPairs,
} from "../../cluster/new-master/certificates.ts";
import type { Derivation } from "../../cluster/new-master/files.ts";
import type { Handshake } from "../../cluster/new-master/network.ts";
import { apiPod, etcdPod, masterPaths } from "../../cluster/paths.ts";
import { apiNamesOf, beforeRetirements, derivationOf, masterToBuild } from "../../engine/model/additions.ts";
import { stayingAs, stayingMasters, staysAs } from "../../engine/model/change-hosts.ts";
import { identityOf, nodeNameOf } from "../../engine/model/identity.ts";
import { isNodeRestored } from "../../engine/model/joining.ts";
import { hasMember, stayingEtcd } from "../../engine/model/members.ts";
import { requireMasterFacts } from "../../engine/model/planner.ts";
import { type ResourcePlans, planHostStage } from "../../engine/model/resource-plans.ts";
import { type RowSummary, type Step, inRow } from "../../engine/model/step.ts";
import type { Change, World } from "../../engine/model/world.ts";
import { formatHosts, formatStepHosts } from "../../engine/pages/outline.ts";
import { hostAndPort } from "../../formats/etcd/conf.ts";
import { parentFolder } from "../../formats/host-paths.ts";
import { clientUrls } from "../../formats/master-config.ts";
import { sh } from "../../formats/text/quote.ts";
import { FactsUnavailable } from "../../formats/text/refusal.ts";

declare module "../../engine/model/step.ts" {
  interface Steps {
    /** `source` is the sibling's newest archive. It differs between a preview and its `up`, which takes a new one. */
    "copy-master": Pick<Steps["restore-master"], "machine" | "privateFolders" | "paths"> & {
      readonly source: string;
      readonly derivation: Derivation;
    };
    "issue-certificates": {
      readonly orders: readonly CertificateOrder[];
      readonly signers: Readonly<Record<CaName, { readonly host: string; readonly folder: string }>>;
    };
    /** `listeners` has the key pair with which the new machine answers on each port during the test. */
    "verify-tls": { readonly listeners: Readonly<Record<number, string>>; readonly handshakes: readonly Handshake[] };
  }
}

interface NewMaster {
  readonly name: string;
  readonly derivation: Derivation;
  readonly world: World;
  readonly change: Change;
}

export function planAddition(world: World, wholeChange: Change, plans: ResourcePlans): Step[] {
  const name = masterToBuild(wholeChange);
  if (name === undefined || isNodeRestored(name, world, wholeChange)) return [];
  const facts = requireMasterFacts(world, name);
  const derivation = derivationOf(name, world, wholeChange);
  if (derivation === undefined) throw new FactsUnavailable({ summary: "Could not query any other master." });
  // In an `up`, this is the first look at the backup that the run has just taken.
  const [refusal] = refuseUnusableFiles(name, world, wholeChange);
  if (refusal !== undefined) throw refusal;
  const change = beforeRetirements(wholeChange);
  const master = { name, derivation, world, change };
  const shared = planHostStage(world, change, plans);
  const sharedRow = (line: string): Step[] => shared.filter((step) => step.line === line);
  const isFileStep = (step: Step): boolean => step.do === "restore-master" || step.do === "restore-credentials";
  const issue = certificateStep(master);
  const isIssued = facts.certificates.some(
    ({ path, names = [], ends = 0 }) =>
      path === apiCertificatePath &&
      ends > facts.identity.time + 30 * 86_400 &&
      issue.orders.at(-1)?.names.every((each) => names.includes(each)),
  );
  const isLive = facts.pods.includes(apiPod.manifest) || hasMember(name, world, change) === true;
  const signerBackups = [...new Set(Object.values(issue.signers).map(({ host }) => host))].map((host) =>
    laterBackup((staysAs(host, change, "master") ? masterBackupStep : etcdConfigBackupStep)(host, world, change)),
  );
  const rows: Record<string, readonly Step[]> = {
    "copy files": shared.filter(isFileStep).map((step) => asCopyStep(step, derivation)),
    certificates: [...(isIssued ? [] : [issue]), ...(isIssued && isLive ? [] : signerBackups)],
    "prepare host": sharedRow("prepare host").filter((step) => !isFileStep(step)),
    "verify TLS": isLive ? [] : [tlsStep(master, issue.orders)],
    etcd: sharedRow("etcd"),
    "start pods": sharedRow("start pods"),
    // The Node's annotation marks the host as finished, so the backup comes before it.
    node: [laterBackup(masterBackupStep(name, world, change)), ...sharedRow("node")],
  };
  return Object.entries(rows).flatMap(([line, steps]) => inRow(line, steps));
}

const laterBackup = (step: Step<"backup">): Step => ({ ...step, afterHandOver: true });

function asCopyStep(step: Step, derivation: Derivation): Step {
  if (step.do !== "restore-master") return step;
  const { host, machine, privateFolders = [], paths, archive: source } = step;
  const renames = Object.entries(derivation.renames).map(([from, to]) => `${from} becomes ${to}`);
  return {
    ...{ do: "copy-master", host, machine, privateFolders, paths, source, derivation },
    title: `write the master's files, derived from the newest backup of ${derivation.sibling}, and verify them`,
    commands: [sh`tar -xpf - -C / ${paths.map((path) => path.slice(1))}`],
    notes: [
      `Where a host names itself, ${renames.toSorted().join(", and ")}. The keys that identify ${derivation.sibling} are not copied, nor are the CAs' counters. The static pod manifests go to ${masterPaths.disabled}, so no pod starts yet.`,
    ],
  };
}

function certificateStep({ name, derivation, world, change }: NewMaster): Step<"issue-certificates"> {
  const { certificates, identity, flanneld } = requireMasterFacts(world, derivation.sibling);
  const [address = ""] = identityOf(name, change).addresses;
  const node = nodeNameOf(name, change);
  const orders = certificateOrders({
    names: [...new Set([...Object.values(derivation.renames).toSorted((a, b) => b.length - a.length), node])]
      .filter((each) => each !== address)
      .concat(address),
    node,
    apiNames: apiNamesOf(derivation, world, change).shared,
    hasEtcd: derivation.hasEtcd,
    hasFlannel: flanneld?.active === true,
    daysLeft: (path) =>
      Math.ceil(((certificates.find((each) => each.path === path)?.ends ?? 0) - identity.time) / 86_400),
  });
  const signerOf = (ca: CaName) => {
    const { holder } = findCaHolders(world, change, ca);
    if (holder === undefined) throw new FactsUnavailable({ summary: "No reachable host can sign the certificates." });
    return { host: holder.host, folder: parentFolder(holder.path) };
  };
  const signers = { etcd: signerOf("etcd"), openshift: signerOf("openshift") };
  return {
    ...{ do: "issue-certificates", host: name, orders, signers },
    title: `make ${orders.length} keys on this host, have the CAs sign their requests, and verify the certificates`,
    commands: orders.flatMap(({ stem, ca, subject, names }) => [
      sh`openssl req -newkey rsa:2048 -subj ${subject} -keyout ${`${stem}.key`}`,
      `${signers[ca].host}: sign with ${signers[ca].folder}/ca.key for ${names.join(", ")}`,
    ]),
  };
}

/** Lists the connections that etcd and the API servers will make, in both directions. */
function tlsStep({ name, derivation, world, change }: NewMaster, orders: readonly CertificateOrder[]): Step {
  const { apiPort, files } = requireMasterFacts(world, name);
  const [address = ""] = identityOf(name, change).addresses;
  const { server, peer, client, api } = ownKeyPairs;
  const { etcdCa, masterCa, masterFolder } = masterPaths;
  const asClient = { ca: etcdCaOfMaster, stem: client };
  const asPeer: Pick<Handshake, "ca" | "stem"> = { ca: etcdCa, stem: peer };
  const outbound = (urls: readonly string[], pair: typeof asPeer): Handshake[] =>
    urls
      .flatMap((url) => hostAndPort(url) ?? [])
      .filter(({ host }) => !Object.values(derivation.renames).includes(host))
      .map(({ host, port }) => ({ from: name, host, port: Number(port), expects: host, ...pair }));
  const inbound = (hosts: readonly string[], port: number, pair: typeof asPeer, names: readonly string[] = []) =>
    hosts.flatMap((from) => names.map((expects): Handshake => ({ from, host: address, port, expects, ...pair })));
  const namesIn = (stem: string) =>
    orders.find((order) => order.stem === stem)?.names.filter((each) => each[0] !== "*");
  const peerUrls = (stayingEtcd(world, change)?.etcd.members ?? []).flatMap(({ peerURLs }) => peerURLs);
  const masters = stayingMasters(change);
  const handshakes = [
    ...outbound(derivation.hasEtcd ? peerUrls.toSorted() : [], asPeer),
    ...outbound(clientUrls(files.masterConfig?.text ?? ""), asClient),
    ...inbound(Object.keys(stayingAs(change, "etcd")), etcdPod.peerPort, asPeer, namesIn(peer)),
    ...inbound(masters, etcdPod.port, asClient, namesIn(server)),
    ...inbound([derivation.sibling], apiPort, { ...asClient, ca: masterCa }, namesIn(api)),
    ...inbound(masters, 10250, { ca: masterCa, stem: `${masterFolder}/master.kubelet-client` }, [
      nodeNameOf(name, change),
    ]),
  ];
  const listeners = { [apiPort]: api, ...(derivation.hasEtcd && { [etcdPod.port]: server, [etcdPod.peerPort]: peer }) };
  return {
    ...{ do: "verify-tls", host: name, listeners, handshakes },
    title: `start temporary listeners on ports ${Object.keys(listeners).join(", ")}, test ${handshakes.length} TLS connections between this host and the others, and stop the listeners`,
  };
}

export function summarizeAddition(steps: readonly Step[], _world: World, change: Change): RowSummary {
  const [what = "", host] = [steps[0]?.line, formatStepHosts(steps.slice(0, 1), change)];
  const copied = steps.flatMap((step) => (step.do === "copy-master" ? step.derivation.sibling : []));
  const signers = formatStepHosts(
    steps.filter((step) => step.do === "backup"),
    change,
  );
  const texts: Readonly<Record<string, string>> = {
    "copy files": `${host}: ${copied.length > 0 ? `from the backup of ${formatHosts(copied, change)}` : "restore credentials"}`,
    certificates: `${steps[0]?.do === "backup" ? "" : `${host}: make keys and have them signed; `}back up the CAs on ${signers}`,
    "prepare host": `${host}: load the settings, start the node service`,
    "verify TLS": `${host}: in both directions, before it goes live`,
    etcd: `add ${host} as a member; wait until it is in sync`,
    "start pods": `${host}: the API server, then the controllers`,
    node: `${host}: back it up; give its Node the masters' labels`,
  };
  return { what, on: texts[what] ?? host };
}
