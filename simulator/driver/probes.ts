/** Implements the product's probes with data from the simulated cluster. */
import type { CredentialFacts, FoundCredential } from "../../providers/cluster/credentials/facts.ts";
import { credentialMatcher } from "../../providers/cluster/credentials/paths.ts";
import type { Credential } from "../../providers/cluster/credentials/table.ts";
import type { SurveyedMember } from "../../providers/cluster/etcd/member-survey.ts";
import { findManagerComment } from "../../providers/cluster/host/hosts-file.ts";
import { maxCopiesPerFile } from "../../providers/cluster/host/kept-copies.ts";
import { findMatchingLines } from "../../providers/cluster/host/patterns.ts";
import { type InventoryFacts, type InventoryFileFacts, withGitFacts } from "../../providers/cluster/inventory/facts.ts";
import type { FileMention, SearchTarget } from "../../providers/cluster/leftovers/host-files.ts";
import { masterPaths } from "../../providers/cluster/paths.ts";
import type { MemberDisk } from "../../providers/cluster/recovery/survey-scripts.ts";
import type {
  ClusterProbes,
  HostProbes,
  InventoryProbes,
  LocalProbes,
  Probes,
} from "../../providers/engine/lifecycle/probes.ts";
import { nodeNameOf, nodeNamesByHost } from "../../providers/engine/model/identity.ts";
import type { LocalBackup } from "../../providers/formats/archive-entries.ts";
import { parseBackupSetId } from "../../providers/formats/backup-names.ts";
import { mapValues, memoizeRecent } from "../../providers/formats/collections.ts";
import { type Unknown, type Unreachable, isReachable } from "../../providers/formats/facts.ts";
import { hostsFilePath } from "../../providers/formats/hosts-file.ts";
import { InventoryTexts } from "../../providers/formats/inventory/texts.ts";
import { describeMachineChange } from "../../providers/formats/machines.ts";
import type { DataPosition, SetHistory } from "../../providers/formats/recovery-record.ts";
import { ExplainedError } from "../../providers/formats/text/explained-error.ts";
import type { RemoteHost } from "../../providers/remote/host/host.ts";
import { backupRecordOf, completeArchivesOf, deriveArchive, restoreArchive, snapshotOfSet } from "../model/archives.ts";
import { type Archive, type Cluster, logOf } from "../model/cluster.ts";
import {
  balancerFactsOf,
  clusterFactsOf,
  egressFactsOf,
  masterFactsOf,
  memberStatusOf,
  nodeFactsOf,
  profileFactsOf,
  sdnFactsOf,
} from "../model/facts.ts";
import { apiNameFacts, withKeepalivedFacts } from "../model/floating-address.ts";
import { type EtcdData, type Machine, encryptionFile, machineIdsOf, isStarted, textOf } from "../model/machine.ts";
import { fileFacts } from "../model/parsed.ts";
import { fitnessFactsOf } from "../model/sickness.ts";
import { nodeLabels, podsOn } from "../model/workloads.ts";

export const sshTimeoutMessage = (name: string): string => `${name}: Timed out while waiting for handshake`;

/** Returns the machine at an address, if it is powered on, accepts SSH and runs commands. */
export function reachableAt(cluster: Cluster, address: string): Machine | undefined {
  const machine = cluster.machineAt(address);
  return machine?.powered === true && machine.ssh && machine.commandError === undefined ? machine : undefined;
}

type Host = Pick<RemoteHost, "name" | "address">;

function failureAt(cluster: Cluster, { name, address }: Host): Unreachable {
  const { powered, ssh, commandError } = cluster.machineAt(address) ?? {};
  return powered && ssh
    ? { unreachable: `${name}: ${commandError ?? ""}`, answered: {} }
    : { unreachable: sshTimeoutMessage(name) };
}

function onHost<T>(cluster: Cluster, host: Host, read: (machine: Machine) => T): Promise<T | Unreachable> {
  const machine = reachableAt(cluster, host.address);
  return Promise.resolve(machine === undefined ? failureAt(cluster, host) : read(machine));
}

async function orUnknown<T extends object>(answer: Promise<T | Unreachable>): Promise<T | Unknown> {
  const facts = await answer;
  return isReachable<T>(facts) ? facts : { unknown: facts.unreachable };
}

/** `oc` on a master connects to that master's own API, so the query fails if that API is down. */
const throughApi = <T>(cluster: Cluster, host: Host, read: () => T): Promise<T | Unreachable> =>
  onHost(cluster, host, (machine) => (cluster.serves(machine) ? read() : { unreachable: "connection refused" }));

/** Searches only machines that have an /etc/hosts, because the search would slow down all other scenarios. */
const mentionsOn = ({ files }: Machine, retiring: readonly SearchTarget[]): FileMention[] =>
  Object.entries(hostsFilePath in files ? files : {}).flatMap(([path, { text }]) =>
    retiring.flatMap(({ name, words }) => {
      const lines = findMatchingLines(text, path === hostsFilePath ? words.short : words.whole);
      return lines.length === 0 ? [] : [{ leaving: name, path, lines }];
    }),
  );

/** In the model, master-config.yaml represents a master's credentials, and node.kubeconfig those of a node. */
export function credentialFactsOn({ files }: Machine, table: readonly Credential[]): CredentialFacts {
  const found = [masterPaths.masterConfig, masterPaths.nodeKubeconfig].flatMap((path): FoundCredential[] => {
    const of = path in files ? table.find((credential) => credentialMatcher([credential])(path)) : undefined;
    return of === undefined ? [] : [{ path, of, handling: "destroy" }];
  });
  return { found, whole: true, openssl: true };
}

function diskOf({ etcdBytes: bytes }: Cluster, data: EtcdData | undefined, isDamaged = false): MemberDisk | Unknown {
  if (data === undefined || isDamaged) return { unknown: "db is damaged" };
  return { revision: String(logOf(data).revision), clusterId: logOf(data).clusterId, bytes };
}

const positionOf = ({ log, ...history }: NonNullable<Archive["data"]>): DataPosition & SetHistory => ({
  revision: String(log.revision),
  clusterId: log.clusterId,
  ...history,
});

const hostProbes = (cluster: Cluster): HostProbes => ({
  master: (host) =>
    onHost(cluster, host, (machine) => withKeepalivedFacts(cluster, machine, masterFactsOf(cluster, machine))),
  node: (host) => onHost(cluster, host, (machine) => nodeFactsOf(cluster, machine)),
  searchNode: (host, retiring) =>
    onHost(cluster, host, (machine) => ({
      ...nodeFactsOf(cluster, machine),
      search: { retiring, found: { named: mentionsOn(machine, retiring), unread: [], cut: "" } },
    })),
  balancer: (host) => onHost(cluster, host, (machine) => balancerFactsOf(cluster, machine)),
  savedBalancerFiles: ({ address }, paths) => {
    const copies = reachableAt(cluster, address)?.keptCopies ?? [];
    const newest = paths.flatMap((path) => copies.find((copy) => copy.path === path) ?? []);
    return Promise.resolve(
      newest.map(({ path, text, run, at }) => ({
        ...fileFacts(`${path}.before-${run}`, text),
        at,
        left: cluster.journal[run]?.subject.leaves ?? [],
      })),
    );
  },
  savedCopies: (host, paths, pattern) =>
    orUnknown(
      onHost(cluster, host, ({ keptCopies }) => {
        const textsOf = (path: string): string[] =>
          [...new Set(keptCopies.filter((copy) => copy.path === path).map(({ text }) => text))]
            .filter((text) => findMatchingLines(text, pattern).length > 0)
            .slice(0, maxCopiesPerFile);
        return { texts: Object.fromEntries(paths.map((path) => [path, textsOf(path)])) };
      }),
    ),
  hostLeftovers: (host, retiring) =>
    onHost(cluster, host, (machine) => ({
      named: mentionsOn(machine, retiring),
      unread: [],
      cut: "",
      ...apiNameFacts(cluster),
    })),
  fitness: (host, query) =>
    "address" in host
      ? orUnknown(onHost(cluster, host as Host, (machine) => fitnessFactsOf(machine, query)))
      : Promise.resolve(fitnessFactsOf(undefined, query)),
  machine: (host) => onHost(cluster, host, (machine) => ({ ...machineIdsOf(machine), hostname: machine.name })),
  savedHost: async (host) => {
    const facts = await onHost(cluster, host, ({ name, files }) => ({
      hostname: name,
      mayHave: { master: masterPaths.masterConfig in files, etcd: masterPaths.etcdConf in files },
      files: { masterConfig: files[masterPaths.masterConfig], etcdConf: files[masterPaths.etcdConf] },
      manifests: [],
    }));
    if ("unreachable" in facts) throw new ExplainedError({ summary: facts.unreachable });
    return facts;
  },
  memberDisk: (host) =>
    orUnknown(
      onHost(cluster, host, ({ etcdData, sickness }) => diskOf(cluster, etcdData, sickness === "etcd-damaged")),
    ),
  otherCopies: (host, { data }) =>
    orUnknown(
      onHost(cluster, host, ({ keptData = [], builtData = {} }) => ({
        byPath: Object.fromEntries([
          ...keptData.map((kept) => [kept.folder, diskOf(cluster, kept, kept.isDamaged)] as const),
          ...Object.keys(builtData).map(
            (id) => [`${data}/recovery-work-${id}/ready`, { unknown: "not read" }] as const,
          ),
        ]),
      })),
    ),
  openPorts: (host, endpoints) =>
    orUnknown(
      onHost(cluster, host, () => ({
        open: endpoints.filter((endpoint) => {
          const [address = "", port] = endpoint.split(":");
          return cluster.listens(cluster.machineAt(address), Number(port));
        }),
      })),
    ),
  credentials: (host, table) => onHost(cluster, host, (machine) => credentialFactsOn(machine, table)),
  auditLogs: (host, paths) => onHost(cluster, host, ({ files }) => paths.filter((path) => path in files)),
  hostsFile: (host) =>
    onHost(cluster, host, (machine) => {
      const file = fileFacts(hostsFilePath, textOf(machine, hostsFilePath));
      const readOnly = findManagerComment(file.text);
      return { file, ...(readOnly !== undefined && { readOnly }) };
    }),
  missingCredentials: (_access, name, { address, machine }) => {
    const path = masterPaths.masterConfig;
    if (path in (cluster.machineAt(address)?.files ?? {})) return Promise.resolve(undefined);
    const found = completeArchivesOf(cluster, name).find((archive) => archive.machine.machineId === machine.machineId);
    return Promise.resolve(
      found === undefined
        ? { unknown: `The host is missing ${path}. No usable backup archive contains what is missing.` }
        : { archive: found.archive, paths: [path], masterConfig: fileFacts(path, textOf(found.content, path)) },
    );
  },
  neighbour: (host, { names }) =>
    onHost(cluster, host, ({ address, unresolved = [] }) => ({
      resolved: Object.fromEntries(
        names.map((name) => [name, unresolved.includes(name) ? [] : [cluster.findMachine(name)?.address ?? []].flat()]),
      ),
      route: { source: address, device: "eth0", mtu: "1500" },
      unusableCas: [],
    })),
  newMachine: (_access, { name, address }, facts, _peers, model) => {
    const [newest] = completeArchivesOf(cluster, model?.derivation.sibling ?? name);
    const derived = newest && model && deriveArchive(newest, model.derivation, model.live);
    const found = derived ?? newest;
    const machine = structuredClone(cluster.machineAt(address));
    if (found === undefined || machine === undefined)
      return Promise.resolve({ archive: { unknown: "There is no intact backup archive of this host." }, facts });
    restoreArchive(machine, found, cluster.now);
    const { files, manifests, disabledPods, nodeService, authority, trust, certificates } = masterFactsOf(
      cluster,
      machine,
    );
    const { lacks = { packages: undefined, images: [], optionalMissing: [] } } = machine;
    return Promise.resolve({
      archive: {
        archive: found.archive,
        takenAt: found.takenAt,
        paths: ["/etc/origin", "/etc/etcd"],
        passedOver: [],
        lacks,
        problems: derived?.problems,
      },
      facts: { ...facts, files, manifests, disabledPods, nodeService, authority, trust, certificates },
    });
  },
  profile: (_access, host, query) =>
    orUnknown(onHost(cluster, host, (machine) => profileFactsOf(cluster, machine, query))),
  hostCertificates: (host) =>
    orUnknown(
      onHost(cluster, host, ({ keys }) => ({
        certificates: Object.entries(keys.certificates).flatMap(([path, all]) =>
          all.map((each) => ({ ...each, path })),
        ),
      })),
    ),
});

function surveyMember(cluster: Cluster, { id, url }: Pick<SurveyedMember, "id" | "url">): SurveyedMember {
  const machine = cluster.machineAt(new URL(url).hostname);
  if (machine?.etcdData === undefined || !isStarted(machine, "etcd.yaml") || machine.sickness === "partitioned")
    return { id, url, status: undefined, hash: undefined, seen: "context deadline exceeded" };
  const status = memberStatusOf(cluster, machine);
  const { endpoint, memberId, revision } = status;
  const hash = { endpoint, memberId, revision, hash: machine.etcdData.hash, compactRevision: "1" };
  return { id, url, status, hash, seen: "" };
}

const clusterProbes = (cluster: Cluster): ClusterProbes => ({
  cluster: (host, nodes, known) =>
    throughApi(cluster, host, () => clusterFactsOf(cluster, nodeNamesByHost(nodes, known))),
  budgets: (host, nodes, known) => {
    const labelled = (name: string) =>
      new Map(podsOn(cluster, nodeNameOf(name, known)).map((pod) => [`${pod.namespace}/${pod.name}`, pod]));
    const read = () => ({ budgets: [...cluster.budgets], pods: new Map(nodes.map((name) => [name, labelled(name)])) });
    return orUnknown(throughApi(cluster, host, read));
  },
  storage: (host) => {
    const resolved = new Map([
      ...cluster.machines.map(({ name, address }) => [name, [address]] as const),
      ...cluster.aliases,
    ]);
    return orUnknown(
      throughApi(cluster, host, () => ({
        volumes: [...cluster.volumes],
        endpoints: cluster.glusterEndpoints,
        resolved,
      })),
    );
  },
  apiRead: (host) => orUnknown(throughApi(cluster, host, () => ({}))),
  egress: (host) => orUnknown(throughApi(cluster, host, () => egressFactsOf(cluster))),
  sdn: (host) => orUnknown(throughApi(cluster, host, () => sdnFactsOf(cluster))),
  secretCertificates: (host) => orUnknown(throughApi(cluster, host, () => ({ certificates: [] }))),
  pendingRequests: (host) => orUnknown(throughApi(cluster, host, () => ({ requests: [...cluster.pendingRequests] }))),
  capacity: (host) => {
    const nodes = cluster.nodes.map((node) => ({
      name: node.name,
      labels: nodeLabels(node),
      taints: [],
      allocatable: { cpu: 4, memory: 8 * 2 ** 30, pods: 250 },
      canRunPods: !node.unschedulable && cluster.isReady(node),
    }));
    const read = () => ({
      nodes,
      pods: [...cluster.pods],
      volumes: [...cluster.volumes],
      services: [...cluster.services],
    });
    return orUnknown(throughApi(cluster, host, read));
  },
  members: (host, addresses) => {
    const members = mapValues(addresses, (member) => surveyMember(cluster, member));
    return orUnknown(
      onHost(cluster, host, () => ({
        through: host.name,
        looks: 3,
        revision: String(cluster.log?.revision ?? 9000),
        members,
      })),
    );
  },
  clusterLeftovers: (host) =>
    throughApi(cluster, host, () => ({ named: [], etcdLists: cluster.etcdLists, unknown: [] })),
});

/** Shares the parsed inventory between runs. The key is the path, a line break, and the text. */
const parsedInventory = memoizeRecent(256, (key) => {
  const [path = ""] = key.split("\n", 1);
  return new InventoryTexts([{ path, text: key.slice(path.length + 1) }]);
});

const inventoryFactsFor = (file: InventoryFileFacts): InventoryFacts => ({
  texts: new InventoryTexts([file], parsedInventory(`${file.path}\n${file.text}`)),
});

/** The simulated inventory is always a single file, at whatever path is configured. */
const inventoryProbes = ({ inventory }: Cluster): InventoryProbes => ({
  inventory: (_machine, path) => Promise.resolve(inventoryFactsFor(fileFacts(path, inventory.text))),
  inventoryCopies: (_machine, facts) => {
    const [file] = facts.texts.files;
    const former = inventory.keptCopies
      .slice(0, maxCopiesPerFile)
      .map(({ path, run, text }) => fileFacts(`${path}.before-${run}.cfg`, text));
    return Promise.resolve(file === undefined ? facts : inventoryFactsFor({ ...file, former }));
  },
  git: (facts) => {
    const { committed, text } = inventory;
    if (committed === undefined) return Promise.resolve(facts);
    const top = facts.texts.files[0]?.path.replace(/\/[^/]*$/, "") ?? "";
    const state = committed === text ? "clean" : "changed";
    return Promise.resolve(withGitFacts(facts, [{ top, state, head: Buffer.from(committed) }]));
  },
  ansible: () => Promise.resolve({ agrees: true }),
});

export function localProbes(cluster: Cluster): LocalProbes {
  const exists = (file: LocalBackup): boolean => cluster.archives.some(({ archive }) => archive === file.archive);
  const casOf = (name: string) =>
    cluster.archives
      .filter(
        ({ kind, host, content }) => host === name && kind !== "etcd-snapshot" && content.pki.authority.length > 0,
      )
      .map((archive) => ({
        ...backupRecordOf(archive),
        places: archive.content.pki.authority.map((place) => ({ ...place, members: [place.path.slice(1)] })),
        signers: archive.content.pki.signers,
      }));
  const orLater = <T extends LocalBackup>(file: T, isOfKind: (other: Archive) => boolean) => {
    const later = cluster.archives.find((other) => isOfKind(other) && other.set > parseBackupSetId(file.archive));
    return Promise.resolve(exists(file) || later === undefined ? file : { ...file, ...backupRecordOf(later) });
  };
  return {
    local: () => Promise.resolve({ freeBackupBytes: 2 ** 40, keyProblem: undefined }),
    archivedCas: (_folder, name) => Promise.resolve(casOf(name)),
    caArchive: (path, name) => Promise.resolve(casOf(name).find(({ archive }) => archive === path)),
    verifiedBackups: (_folder, name, id) =>
      Promise.resolve(
        cluster.archives
          .filter(({ host, machine }) => host === name && describeMachineChange(machine, id) === undefined)
          .map(({ kind }) => kind),
      ),
    backupStatus: () => {
      const newestLast = cluster.archives.filter(({ kind }) => kind === "master").toReversed();
      return Promise.resolve({
        lastBackups: Object.fromEntries(newestLast.map(({ host, takenAt }) => [host, Date.parse(takenAt)])),
        problems: newestLast.length > 0 ? [] : ["There is no usable backup set on this machine."],
      });
    },
    hasSnapshotBetween: (_folder, from) =>
      Promise.resolve(
        cluster.archives.some(({ kind, takenAt }) => kind === "etcd-snapshot" && Date.parse(takenAt) >= from),
      ),
    fetchArchives: () => Promise.resolve([]),
    snapshotSets: () =>
      Promise.resolve({
        unreadableSets: [],
        sets: cluster.archives
          .flatMap(({ set: name, takenAt, content, etcd, data }) =>
            etcd && data
              ? { name, owner: "own" as const, takenAt, ...positionOf(data), caHashes: content.pki.trust.etcd }
              : [],
          )
          .toSorted((a, b) => b.takenAt.localeCompare(a.takenAt)),
        memberArchives: cluster.archives.flatMap(({ kind, archive, data }) =>
          kind === "etcd-data" ? { archive, position: data && positionOf(data) } : [],
        ),
      }),
    verifySnapshotSet: (_context, name) => {
      const found = snapshotOfSet(cluster, name);
      const keys = cluster.archives
        .filter(({ set, kind }) => set === name && kind === "master")
        .flatMap(({ archive, content }) =>
          (content.keys.entries?.[encryptionFile] ?? [])
            .filter((key) => found.etcd.keys.includes(key.name))
            .map(({ name: key, value }) => ({ name: key, saved: { archive, path: encryptionFile, value } })),
        );
      const nodes = found.etcd.nodes.map((node) => node.name);
      return Promise.resolve({ snapshot: backupRecordOf(found), v2: undefined, nodes, keys });
    },
    wasLastRunInterrupted: () => Promise.resolve(Object.values(cluster.journal).at(-1)?.hasFailed === true),
    archiveState: (file) => Promise.resolve(exists(file) ? "there" : "gone"),
    intactOrLaterBackup: (_settings, record, kind) =>
      orLater(record, (other) => other.kind === kind && record.archive.includes(`/${other.host}/`)),
    intactOrLaterSnapshot: (_settings, record) => orLater(record, ({ kind }) => kind === "etcd-snapshot"),
  };
}

export const simulatedProbes = (cluster: Cluster): Probes => ({
  ...hostProbes(cluster),
  ...clusterProbes(cluster),
  ...inventoryProbes(cluster),
  ...localProbes(cluster),
});
