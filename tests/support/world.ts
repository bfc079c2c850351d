/**
 * The facts of a healthy cluster, for tests of planners. The file contents are those of `lab/hosts.sh` and
 * `lab/stack.ts`, and every fact goes through the real parsers. A test changes one detail of this cluster. `worldAfter`
 * returns the facts after a step.
 */
import { createHash } from "node:crypto";
import { parsePdbFacts } from "../../providers/cluster/api/disruption-budgets.ts";
import { type ClusterFacts, parseClusterFacts } from "../../providers/cluster/api/facts.ts";
import type { ArchivedCa } from "../../providers/cluster/archive/archived-ca.ts";
import { type BalancerFacts, parseBalancerFacts } from "../../providers/cluster/haproxy/facts.ts";
import {
  type InventoryFacts,
  type InventoryFileFacts,
  inventoryFiles,
} from "../../providers/cluster/inventory/facts.ts";
import {
  type CaFacts,
  type EtcdFacts,
  type MasterFacts,
  type NodeFacts,
  parseMasterFacts,
  parseNodeFacts,
} from "../../providers/cluster/master/facts.ts";
import { staticPodManifests } from "../../providers/cluster/paths.ts";
import { withLeaving, withStaying } from "../../providers/engine/model/change-edits.ts";
import { leavingHostNames } from "../../providers/engine/model/change-hosts.ts";
import type { Step } from "../../providers/engine/model/step.ts";
import type { Change, World } from "../../providers/engine/model/world.ts";
import { checkSettings } from "../../providers/formats/check-settings.ts";
import { mapValues } from "../../providers/formats/collections.ts";
import {
  type FileFacts,
  type FileReplacement,
  type HostAddresses,
  isReachable,
} from "../../providers/formats/facts.ts";
import { HaproxyConfig } from "../../providers/formats/haproxy/config.ts";
import { serverEntries } from "../../providers/formats/haproxy/edit.ts";
import { InventoryTexts } from "../../providers/formats/inventory/texts.ts";
import { asMasters } from "../../providers/formats/roles.ts";
import { type Settings, declaredHosts } from "../../providers/formats/settings.ts";
import { jsonPart, jsonRowsPart, leaderRowOf, podRowOf, rowOf, rowsPart } from "./oc-output.ts";

/**
 * One part of a probe's output: the text of a `part` or `file`, the output and exit code of a `checked` part, or a
 * state such as `absent`.
 */
export type FakePart = string | Buffer | readonly [output: string, exit: number] | { readonly state: string };

const mark = "0b5f3c1e-7d52-4c0e-9a41-6f2d8e7c9b10";
/** Encodes parts as a probe's output, exactly as `framed-output.ts` does. */
export function probeOutput(parts: Readonly<Record<string, FakePart>>): string {
  const frames = Object.entries(parts).map(([name, part]) => frameOf(name, part));
  return `\n${btoa(`${mark}\n${frames.join("")}\n${mark} end`)}\n`;
}
/** Returns one character for each byte, as `btoa` requires. */
const asBytes = (part: string | Buffer): string =>
  typeof part === "string" && Buffer.byteLength(part) === part.length ? part : Buffer.from(part).toString("latin1");
function frameOf(name: string, part: FakePart): string {
  const head = (state: string): string => asBytes(`\n${mark} ${name} ${state}\n`);
  if (typeof part === "string" || Buffer.isBuffer(part)) return head("0") + asBytes(part);
  return "state" in part ? head(part.state) : `${head("checked")}${asBytes(part[0])}::${part[1]}\n`;
}
/** Decodes a probe's output, so that a test can search it. */
export const decodeProbeOutput = (stdout: string): string =>
  Buffer.from(stdout.trim().split("\n").at(-1) ?? "", "base64").toString();

export const master = (n: number): string => `master-${n}.example.com`;
const addressesOfMasters = [
  "192.168.55.8",
  "192.168.55.12",
  "192.168.55.13",
  "192.168.55.21",
  "192.168.55.22",
  "192.168.55.23",
];
/** These IDs are above 2^53, as real ones are. */
export const etcdMemberIds = [
  "8e9e05c52164694d",
  "91bc3c398fb3c146",
  "fd422379fda50e48",
  "ed4f0efd277d7599",
  "a3f1c5e7d9b8240a",
  "c9d21f3e5a7b6c80",
] as const;
export const masterAddress = (n: number): string => addressesOfMasters[n] ?? "";
export const memberIdOf = (n: number): string => etcdMemberIds[n] ?? "";
const decimal = (n: number): string => BigInt(`0x${memberIdOf(n)}`).toString();
const numbers = (count: number): number[] => Array.from({ length: count }, (_, n) => n);

/** The first `count` masters: name → address. */
export const mastersOf = (count: number): Record<string, string> =>
  Object.fromEntries(numbers(count).map((n) => [master(n), masterAddress(n)]));

export const balancerAddresses: HostAddresses = {
  "lb-0.example.com": "192.168.55.5",
  "lb-1.example.com": "192.168.55.6",
};
export const nodeAddresses: HostAddresses = { "node-0.example.com": "192.168.55.31" };
const asHosts = (hosts: HostAddresses) =>
  Object.fromEntries(Object.entries(hosts).map(([name, address]) => [name, { address }]));

/** The stack's configuration as the administrator writes it. */
export const settingsWith = (masters: HostAddresses, acknowledge: readonly string[] = []) => ({
  masters: asHosts(masters),
  loadBalancers: asHosts(balancerAddresses),
  nodes: asHosts(nodeAddresses),
  inventory: { path: "./hosts" },
  acknowledge: [...acknowledge],
});

/** Returns a change in which the masters with the numbers in `leaving` leave a cluster of `count` masters. */
export function changeWithout(count: number, leaving: readonly number[], acknowledge: readonly string[] = []): Change {
  const pick = (stays: boolean): Record<string, string> =>
    Object.fromEntries(
      numbers(count)
        .filter((n) => leaving.includes(n) !== stays)
        .map((n) => [master(n), masterAddress(n)]),
    );
  const staying = pick(true);
  const settings: Settings = checkSettings(settingsWith(staying, acknowledge));
  return withLeaving(withStaying({ hosts: {}, settings }, declaredHosts(settings)), asMasters(pick(false)));
}

/** The times at which the configuration was written, the components were started, and the hosts were probed. */
export const configuredAt = 1_700_000_000;
export const startedAt = configuredAt + 500;
export const probedAt = configuredAt + 90_000;
/** This certificate expires on 2025-11-14 at 22:13:20 GMT. Its private key was discarded. */
const certificate = `-----BEGIN CERTIFICATE-----
MIIBBjCBrQIBATAKBggqhkjOPQQDAjANMQswCQYDVQQDDAJjYTAeFw0yMzExMDEw
MDAwMDBaFw0yNTExMTQyMjEzMjBaMBIxEDAOBgNVBAMMB2V4YW1wbGUwWTATBgcq
hkjOPQIBBggqhkjOPQMBBwNCAARkuW0gmYAn6/YVkKvX09hhIbTDfORYR7i3ZMAu
Vuw+Dvlym/yJvNZFVdVwOeBepSTgOaSo+pe/PSzqDWsTUBr1MAoGCCqGSM49BAMC
A0gAMEUCIQCwH3tTRrkCP6nvR0pdyC91bYyo/jVL/NLAXrBJxgyHCQIgV7GKZG2+
6uQsIG6TEhdch3dBzbC4UURt/i6MOGuQ7i4=
-----END CERTIFICATE-----`;

/** The API certificate of every master, with the names that they share. It expires with the certificate above. */
const apiCertificateText = `-----BEGIN CERTIFICATE-----
MIIBTTCB9KADAgECAgECMAoGCCqGSM49BAMCMA0xCzAJBgNVBAMMAmNhMB4XDTIz
MTEwMTAwMDAwMFoXDTI1MTExNDIyMTMyMFowFTETMBEGA1UEAwwKMTcyLjMwLjAu
MTBZMBMGByqGSM49AgEGCCqGSM49AwEHA0IABP9eWLWyFenSN3wlwGJWgTtIJCM7
CdO30V4Tnvj5QWTb6OMF7vLhovKnIBJEK8/VRS1O7hr0+Fn2j18Mq5vZP7qjPTA7
MDkGA1UdEQQyMDCCEGxiLTAuZXhhbXBsZS5jb22CFmt1YmVybmV0ZXMuZGVmYXVs
dC5zdmOHBKweAAEwCgYIKoZIzj0EAwIDSAAwRQIgEaRJ6kEXVYRTcAbPkX91+pfj
8eMRA9PEyhut9KhwpccCIQDxsF8ikm7p6E+DczeEwTPRZNCgRYpiThdtqBq0mnh2
nA==
-----END CERTIFICATE-----`;

/** The manifest that openshift-ansible writes, reduced to the fields that this program reads. */
export const etcdManifestText = (endpoint: string): string => `apiVersion: v1
kind: Pod
spec:
  containers:
  - name: etcd
    livenessProbe:
      exec:
        command: [etcdctl, --cert-file, /etc/etcd/peer.crt, --endpoints, "${endpoint}", cluster-health]
`;

export const etcdConfText = (n: number, count: number): string => `ETCD_NAME=${master(n)}
ETCD_LISTEN_PEER_URLS=https://${masterAddress(n)}:2380
ETCD_DATA_DIR=/var/lib/etcd/
#ETCD_WAL_DIR=""
ETCD_LISTEN_CLIENT_URLS=https://${masterAddress(n)}:2379


#[cluster]
ETCD_INITIAL_ADVERTISE_PEER_URLS=https://${masterAddress(n)}:2380
ETCD_INITIAL_CLUSTER=${numbers(count)
  .map((m) => `${master(m)}=https://${masterAddress(m)}:2380`)
  .join(",")}
ETCD_INITIAL_CLUSTER_STATE=new
ETCD_INITIAL_CLUSTER_TOKEN=etcd-cluster-1
ETCD_ADVERTISE_CLIENT_URLS=https://${masterAddress(n)}:2379
`;

export const masterConfigText = (n: number, count: number): string => `apiVersion: v1
# the API's own etcd clients
etcdClientInfo:
  ca: master.etcd-ca.crt
  certFile: master.etcd-client.crt
  urls:
${numbers(count)
  .map((m) => `  - https://${master(m)}:2379\n`)
  .join("")}kind: MasterConfig
kubernetesMasterConfig:
  masterCount: ${count}
  masterIP: ${masterAddress(n)}
oauthConfig:
  identityProviders:
  - provider:
      bindPassword: LABCANARYbindpassword
`;

export const masterEnvText = (count: number): string => `# Proxy and logging of the master's static pods
DEBUG_LOGLEVEL=1
NO_PROXY=.cluster.local,.svc,localhost,${numbers(count).map(master).join(",")},172.30.0.1
`;

export const flanneldText = (count: number): string => `# etcd url location.  Point this to the server where etcd runs
FLANNEL_ETCD_ENDPOINTS=${numbers(count)
  .map((m) => `https://${master(m)}:2379`)
  .join(",")}
FLANNEL_ETCD_PREFIX="/openshift.com/network"
`;

/** @param admin whether the stats socket has the admin level, which allows changing servers */
export const haproxyText = (count: number, admin: boolean): string => `global
    daemon
    stats socket /var/lib/haproxy/stats${admin ? " mode 600 level admin expose-fd listeners" : ""}

defaults
    mode                    http
    retries                 3

listen stats
    bind :9000
    mode http
    stats enable
    stats uri /

frontend  atomic-openshift-api
    bind *:8443
    default_backend atomic-openshift-api
    mode tcp

backend atomic-openshift-api
    balance source
    mode tcp
${numbers(count)
  .map((m) => `    server      master${m} ${masterAddress(m)}:8443 check\n`)
  .join("")}`;

export const inventoryText = (count: number): string => `[OSEv3:children]
masters
nodes
etcd
lb

[OSEv3:vars]
ansible_user=root
openshift_release="3.11"

# host group for masters
[masters]
${numbers(count)
  .map((m) => `${master(m)}\n`)
  .join("")}
# host group for etcd
[etcd]
master-[0:${count - 1}].example.com

[lb]
lb-[0:1].example.com

[nodes]
${numbers(count)
  .map((m) => `${master(m)} openshift_node_group_name='node-config-master'\n`)
  .join("")}node-0.example.com openshift_node_group_name='node-config-compute' # the application node
`;

export const membersText = (count: number): string =>
  numbers(count)
    .map(
      (m) =>
        `${memberIdOf(m)}, started, ${master(m)}, https://${masterAddress(m)}:2380, https://${masterAddress(m)}:2379\n`,
    )
    .join("");

const statusText = (n: number, leader: number): string =>
  `[{"Endpoint":"https://${masterAddress(n)}:2379","Status":{"header":{"cluster_id":14841639068965178418,"member_id":${decimal(n)},` +
  `"revision":${9_007_199_254_741_000n + BigInt(n)},"raft_term":2},"version":"3.2.32","dbSize":25165824,"leader":${decimal(leader)},"raftIndex":${80_000 + n},"raftTerm":2}}]\n`;

const service = (load: string, active: string, file: string): string =>
  `LoadState=${load}\nActiveState=${active}\nUnitFileState=${file}\n`;
export const runningService = service("loaded", "active", "enabled");
export const missingService = service("not-found", "inactive", "");
const machineId = (name: string): string => createHash("md5").update(name).digest("hex");
const ready = "healthz/ready\nok\n200\n";

export const sha256OfText = (text: string): string => createHash("sha256").update(text).digest("hex");
/** The SHA-256 hashes of the two ca.crt files. */
export const ca = { openshift: sha256OfText("openshift-signer"), etcd: sha256OfText("etcd-signer") };
/** Returns the facts of a complete copy of the cluster's own CA. `path` is its serial file. */
export function caFactsAt(path: string, serial: string, overrides: Partial<CaFacts> = {}): CaFacts {
  const isEtcd = path.endsWith("/ca/serial");
  return {
    path,
    serial,
    certificate: [isEtcd ? ca.etcd : ca.openshift],
    key: true,
    digest: sha256OfText(isEtcd ? `the tree of ${serial}` : serial),
    ...overrides,
  };
}

/** Returns a local archive that contains these CAs. */
export const archivedCaOf = (places: readonly CaFacts[], takenAt = "2026-11-20T10:00:00.000Z"): ArchivedCa => ({
  archive: `/srv/backups/${takenAt.slice(0, 10)}.tar.gz`,
  sha256: sha256OfText(takenAt),
  bytes: 1000,
  takenAt,
  places: places.map((place) => ({ ...place, members: [place.path.slice(1)] })),
});

/** Every part of `masterProbe` for a healthy master. */
export const masterParts = (n: number, count: number, leader = 0): Record<string, FakePart> => ({
  hostname: `${master(n)}\n`,
  "machine-id": `${machineId(master(n))}\n`,
  time: `${probedAt}\n`,
  "etcd.conf": etcdConfText(n, count),
  "master-config": masterConfigText(n, count),
  "master.env": masterEnvText(count),
  flanneld: flanneldText(count),
  "service:flanneld": runningService,
  "stale:flanneld": "",
  manifest: etcdManifestText(`https://${masterAddress(n)}:2379`),
  pods: "apiserver.yaml\ncontroller.yaml\netcd.yaml\n",
  ...Object.fromEntries(staticPodManifests.map((name) => [`mounts:${name}`, { state: "absent" }])),
  disabled: "",
  "pods-stopped": "",
  "full-name": `${master(n)}\n`,
  addresses: `${masterAddress(n)} \n`,
  keepalived: "",
  finished: "",
  recovery: { state: "absent" },
  "api-port": "8443",
  "config-at-start": "",
  "service:etcd": missingService,
  signers: "",
  etcdctl: ["", 0],
  "config-mtime": `${configuredAt}\n`,
  "etcd-data": "there\n",
  started: `2379 811 ${startedAt}\n8443 812 ${startedAt}\n8444 813 ${startedAt}\n`,
  "service:origin-node": runningService,
  "service:atomic-openshift-node": missingService,
  free: "/dev/vda1 41152736 9000000 30000000 24% /\n",
  "backup-size": "900\t/etc/origin\n300\t/etc/etcd\n100\t/etc/sysconfig\n",
  authority:
    n === 0
      ? `/etc/origin/master/ca.serial.txt 1F ${ca.openshift} ${ca.openshift} key ${sha256OfText("1F")}\n/etc/etcd/ca/serial 0A ${ca.etcd} ${ca.etcd} key ${sha256OfText("the tree of 0A")}\n`
      : "",
  trust: `/etc/origin/master/ca.crt ${ca.openshift}\n/etc/etcd/ca.crt ${ca.etcd}\n`,
  openssl: "/usr/bin/openssl\n",
  certificates: [
    ...["peer", "server", "ca"].map((name) => `/etc/etcd/${name}.crt\n${certificate}\n`),
    `/etc/origin/master/master.server.crt\n${apiCertificateText}\n`,
  ].join(""),
  ready,
  via: "host\n",
  members: [membersText(count), 0],
  status: [statusText(n, leader), 0],
  health: [`https://${masterAddress(n)}:2379 is healthy: successfully committed proposal: took = 1.698385ms\n`, 0],
  alarms: ["", 0],
  v2: ["/openshift.com\n", 0],
});

/** Every part of `masterProbe` for a machine that has nothing of a master, except for its identity. */
export const emptyHostParts = (): Record<string, FakePart> =>
  mapValues(masterParts(1, 4), (_part, name) => (name.startsWith("service:") ? missingService : { state: "absent" }));

const statsText = (count: number): string =>
  [
    "# pxname,svname,qcur,qmax,scur,smax,slim,stot,bin,bout,dreq,dresp,ereq,econ,eresp,wretr,wredis,status,weight,act,bck,chkfail,chkdown,lastchg,downtime,qlimit,pid,iid,sid,throttle,lbtot,tracked,type,rate,rate_lim,rate_max,check_status,",
    "stats,FRONTEND,,,0,0,2000,0,0,0,0,0,0,,,,,OPEN,,,,,,,,,1,2,0,,,,0,0,0,0,,",
    "atomic-openshift-api,FRONTEND,,,0,0,2000,0,0,0,0,0,0,,,,,OPEN,,,,,,,,,1,3,0,,,,0,0,0,0,,",
    ...numbers(count).map(
      (m) =>
        `atomic-openshift-api,master${m},0,0,2,9,,40,0,0,,0,,0,0,0,0,UP,1,1,0,0,0,90,0,,1,4,${m + 1},,40,,2,0,,3,L4OK,`,
    ),
    "atomic-openshift-api,BACKEND,0,0,0,0,200,0,0,0,0,0,,0,0,0,0,UP,4,4,0,,0,90,0,,1,4,0,,0,,1,0,,3,,",
    "",
  ].join("\n");

/** Every part of `balancerProbe` for a healthy haproxy. The stats socket of lb-1 has the admin level, as in the lab. */
export const balancerParts = (name: string, count: number): Record<string, FakePart> => ({
  hostname: `${name}\n`,
  "machine-id": `${machineId(name)}\n`,
  time: `${probedAt}\n`,
  configured: "/etc/haproxy/haproxy.cfg\n",
  program: "/usr/sbin/haproxy",
  options: "",
  words: "/usr/sbin/haproxy\n-Ws\n-f\n/etc/haproxy/haproxy.cfg\n-p\n/run/haproxy.pid\n",
  "path:1": "/etc/haproxy/haproxy.cfg",
  "real:1": "/etc/haproxy/haproxy.cfg\n",
  "config:1": haproxyText(count, name.startsWith("lb-1")),
  "written:1": `${configuredAt}\n`,
  "kept:1": "",
  count: "1",
  standby: "",
  aliases: "",
  valid: ["Configuration file is valid\n", 0],
  service: "LoadState=loaded\nActiveState=active\nCanReload=yes\nMainPID=77\n",
  version: "HA-Proxy version 2.6.12-1+deb12u1 2023/12/16 - https://haproxy.org/\n",
  born: `${startedAt}\n`,
  socket: `${name.startsWith("lb-1") ? 0 : 1} /var/lib/haproxy/stats\n`,
  listening:
    "State  Recv-Q Send-Q Local Address:Port Peer Address:Port\nLISTEN 0      2000   0.0.0.0:8443   0.0.0.0:*\n",
  stats: [statsText(count), 0],
  through: ready,
});

/** Every part of `nodeProbe` for a healthy application node. */
export const nodeParts = (name: string, count: number): Record<string, FakePart> => ({
  hostname: `${name}\n`,
  "machine-id": `${machineId(name)}\n`,
  time: `${probedAt}\n`,
  flanneld: flanneldText(count),
  "service:flanneld": runningService,
  "stale:flanneld": "",
});

const nodeRow = (name: string, address: string, fields: Readonly<Record<string, string | string[]>>): string =>
  rowOf({ name, is: "Ready True KubeletReady", address: `InternalIP ${address}`, ...fields });

const masterNodeFields = { created: "2023-11-01T10:00:00Z", label: ["node-role.kubernetes.io/master true", "zone a"] };

/** Every part of `clusterProbe`, with the pods of the hosts that leave. */
export const clusterParts = (count: number, leaving: readonly string[]): Record<string, FakePart> => ({
  nodes: rowsPart(
    ...numbers(count).map((m) => nodeRow(master(m), masterAddress(m), masterNodeFields)),
    ...Object.entries(nodeAddresses).map(([name, address]) => nodeRow(name, address, { label: "zone a" })),
  ),
  endpoints: jsonPart({
    kind: "Endpoints",
    subsets: [
      {
        addresses: numbers(count).map((m) => ({ ip: masterAddress(m) })),
        ports: Object.entries({ https: 8443, dns: 8053, "dns-tcp": 8053 }).map(([name, port]) => ({ name, port })),
      },
    ],
  }),
  leaders: rowsPart(
    leaderRowOf("openshift-master-controllers", `${master(0)}_5f0d39c8-7d1c-11ee-9f2a-525400d2a1b0`),
    rowOf({ name: "extension-apiserver-authentication" }),
  ),
  leases: ['error: the server doesn\'t have a resource type "leases"\n', 1],
  ...Object.fromEntries(leaving.map((name): [string, FakePart] => [`pods:${name}`, podsPart(name)])),
});
/** A static pod, a DaemonSet's pod, a finished pod, and a pod that a drain has to evict. */
const podsPart = (name: string): FakePart =>
  rowsPart(
    podRowOf(`kube-system/master-api-${name}`, "", { mirror: "5b1d9a", uid: "5b1d9a" }),
    podRowOf("openshift-sdn/sdn-x7k2p", "DaemonSet sdn", { uid: "7c0e11" }),
    podRowOf("default/build-1-build", "Build build-1", { phase: "Succeeded", uid: "a3f2c4" }),
    podRowOf("default/router-1-abcde", "ReplicationController router-1", { uid: "e91b07" }),
  );

export const fileFactsOf = (path: string, text: string): FileFacts => ({
  path,
  text,
  sha256: createHash("sha256").update(text).digest("hex"),
});

/** An inventory that consists of one file. */
export const inventoryOfFile = (
  path: string,
  text: string,
  more: Partial<InventoryFileFacts> = {},
): InventoryFacts => ({
  texts: new InventoryTexts([{ ...fileFactsOf(path, text), ...more }]),
});

/** A cluster of `count` healthy masters, with the pods of the `leaving` hosts. */
export function healthyWorld(count: number, leaving: readonly string[] = [], leader = 0): World {
  return {
    hosts: Object.fromEntries(
      numbers(count).map((n) => [master(n), parseMasterFacts(probeOutput(masterParts(n, count, leader)))]),
    ),
    balancers: Object.fromEntries(
      Object.keys(balancerAddresses).map((name) => [
        name,
        parseBalancerFacts(probeOutput(balancerParts(name, count)), "/etc/haproxy/haproxy.cfg"),
      ]),
    ),
    nodes: Object.fromEntries(
      Object.keys(nodeAddresses).map((name) => [name, parseNodeFacts(probeOutput(nodeParts(name, count)))]),
    ),
    inventory: inventoryOfFile("/srv/stack/hosts", inventoryText(count)),
    cluster: parseClusterFacts(probeOutput(clusterParts(count, leaving))),
    local: { freeBackupBytes: 10 * 2 ** 30, keyProblem: undefined },
    budgets: parsePdbFacts(probeOutput(pdbParts(leaving)), leaving),
  };
}

/** Every part of `pdbProbe`. The only pod that must be evicted has a PDB that allows the eviction. */
export const pdbParts = (leaving: readonly string[]): Record<string, FakePart> => ({
  budgets: jsonRowsPart([
    {
      metadata: { namespace: "default", name: "router" },
      spec: { minAvailable: 1, selector: { matchLabels: { deploymentconfig: "router" } } },
      status: { disruptionsAllowed: 1, currentHealthy: 2, desiredHealthy: 1, expectedPods: 2 },
    },
  ]),
  ...Object.fromEntries(
    leaving.map((name): [string, FakePart] => [
      `pods:${name}`,
      rowsPart(
        rowOf({ namespace: "default", name: "build-1-build", label: "openshift.io/build.name build-1" }),
        rowOf({ namespace: "default", name: "router-1-abcde", label: ["deploymentconfig router", "router router"] }),
      ),
    ]),
  ),
});

/** A healthy world of `count` masters, and the change in which the masters with the numbers in `leaving` leave. */
export function removalPlanOf(
  count: number,
  leaving: readonly number[],
  acknowledge: readonly string[] = [],
): { world: World; change: Change } {
  const change = changeWithout(count, leaving, acknowledge);
  return { world: healthyWorld(count, leavingHostNames(change)), change };
}

type Patch<T> = Partial<T> | ((facts: T) => Partial<T>);

function patched<T extends object>(
  group: Readonly<Record<string, T | { unreachable: string }>>,
  name: string,
  patch: Patch<T>,
) {
  const facts = group[name];
  if (facts === undefined || "unreachable" in facts) throw new Error(`no facts of ${name} to change`);
  return { ...group, [name]: { ...facts, ...(typeof patch === "function" ? patch(facts) : patch) } };
}

export const withMaster = (world: World, name: string, patch: Patch<MasterFacts>): World => ({
  ...world,
  hosts: patched<MasterFacts>(world.hosts, name, patch),
});
export const withBalancer = (world: World, name: string, patch: Patch<BalancerFacts>): World => ({
  ...world,
  balancers: patched<BalancerFacts>(world.balancers, name, patch),
});
export const withNode = (world: World, name: string, patch: Patch<NodeFacts>): World => ({
  ...world,
  nodes: patched<NodeFacts>(world.nodes, name, patch),
});
export const withCluster = (world: World, patch: Patch<ClusterFacts>): World => ({
  ...world,
  cluster: patched<ClusterFacts>({ it: world.cluster }, "it", patch)["it"] as ClusterFacts,
});
/** Changes the etcd facts of every reachable master, or only of the master `only`. */
export const withEtcd = (world: World, patch: Patch<EtcdFacts>, only?: string): World => ({
  ...world,
  hosts: Object.fromEntries(
    Object.entries(world.hosts).map(([name, facts]) => {
      if ("unreachable" in facts || facts.etcd === undefined || (only !== undefined && only !== name))
        return [name, facts];
      const { etcd } = facts;
      return [name, { ...facts, etcd: { ...etcd, ...(typeof patch === "function" ? patch(etcd) : patch) } }];
    }),
  ),
});
export const unreachable = (world: World, name: string): World => {
  const gone = { unreachable: `${name}: Timed out while waiting for handshake` };
  return {
    ...world,
    ...(name in world.hosts ? { hosts: { ...world.hosts, [name]: gone } } : {}),
    ...(name in world.balancers ? { balancers: { ...world.balancers, [name]: gone } } : {}),
    ...(name in world.nodes ? { nodes: { ...world.nodes, [name]: gone } } : {}),
  };
};

/** A host that does not answer, whose Node is no longer Ready, and whose API server is no longer an endpoint. */
export function poweredOff(world: World, name: string): World {
  const { cluster } = world;
  if (!("nodes" in cluster)) return unreachable(world, name);
  const nodes = cluster.nodes.map((node) => (node.name === name ? { ...node, ready: false } : node));
  const address = cluster.nodes.find((node) => node.name === name)?.address;
  const addresses = cluster.endpoints.addresses.filter((other) => other !== address);
  return withCluster(unreachable(world, name), { nodes, endpoints: { ...cluster.endpoints, addresses } });
}

type FileKey = keyof MasterFacts["files"];
/** Changes the text of a master's file. */
export const withFile = (world: World, name: string, key: FileKey, edit: (text: string) => string): World =>
  withMaster(world, name, (facts) => {
    const file = facts.files[key];
    if (file === undefined) throw new Error(`${name} has no ${key}`);
    return { files: { ...facts.files, [key]: fileFactsOf(file.path, edit(file.text)) } };
  });
/** Changes the text of a load balancer's file. */
export const withHaproxyConfig = (world: World, name: string, edit: (text: string) => string): World =>
  withBalancer(world, name, ({ config }) => ({
    config: new HaproxyConfig(
      config.files.map((file, n) => (n === 0 ? fileFactsOf(file.path, edit(file.text)) : file)),
    ),
  }));

/** Replaces a substring, and throws if it is missing. */
export function replaceOrThrow(text: string, from: string, to: string): string {
  if (!text.includes(from)) throw new Error(`"${from}" is not in the text`);
  return text.replace(from, to);
}

function withWrittenFile(world: World, host: string, edit: FileReplacement): World {
  const file = fileFactsOf(edit.before.path, edit.after);
  if (host in world.nodes)
    return withNode(world, host, ({ flanneld }) => ({
      flanneldFile: file,
      flanneld: flanneld && { ...flanneld, stale: flanneld.active },
    }));
  if (host in world.balancers)
    return withBalancer(world, host, ({ config }) => ({
      config: new HaproxyConfig(config.files.map((candidate) => (candidate.path === file.path ? file : candidate))),
    }));
  return withMaster(world, host, (facts) => {
    const key = (Object.keys(facts.files) as FileKey[]).find((key) => facts.files[key]?.path === file.path);
    if (key === undefined) throw new Error(`${host} has no ${file.path}`);
    if (facts.files[key]?.text !== edit.before.text) throw new Error(`${host}: ${file.path} is not what was planned`);
    return {
      files: { ...facts.files, [key]: file },
      ...(key === "masterConfig" && !edit.keepsTime ? { configChanged: probedAt } : {}),
      ...(key === "flanneld"
        ? { flanneld: facts.flanneld && { ...facts.flanneld, stale: facts.flanneld.active } }
        : {}),
    };
  });
}

function withEditedInventory(world: World, { before, after: text }: FileReplacement): World {
  if (!isReachable(world.inventory)) throw new Error("the inventory cannot be reached");
  const current = (file: InventoryFileFacts): InventoryFileFacts =>
    file.path === before.path
      ? { ...file, ...fileFactsOf(file.path, text), former: [before, ...(file.former ?? [])] }
      : file;
  const texts = new InventoryTexts(inventoryFiles(world.inventory).map(current));
  return { ...world, inventory: { ...world.inventory, texts } };
}

const withEtcdLeader = (world: World, leaderId: string): World =>
  withEtcd(world, ({ status }) => ({ status: status && { ...status, leaderId } }));

const withEtcdStopped = (world: World, host: string): World =>
  withMaster(world, host, ({ pods, disabledPods, listeners, etcdService }) => ({
    ...(etcdService
      ? { etcdService: { ...etcdService, active: false, enabled: false } }
      : { pods: pods.filter((file) => file !== "etcd.yaml"), disabledPods: [...disabledPods, "etcd.yaml"] }),
    listeners: listeners.filter(({ port }) => port !== 2379),
    etcd: undefined,
    etcdOutput: "nothing listens on port 2379",
  }));

/**
 * Applies one step of a master's retirement to the facts, for tests of a single planner. Whole runs, and all other
 * operations, are tested on the simulated cluster.
 */
export function worldAfter(world: World, step: Step): World {
  // eslint-disable-next-line @typescript-eslint/switch-exhaustiveness-check -- the default refuses the others
  switch (step.do) {
    case "backup":
    case "snapshot":
    case "drill":
    case "prune":
    case "report":
    case "destroy-credentials":
    case "prove-cluster":
      return world;
    case "hand-over": {
      const path = step.authority === "etcd" ? "/etc/etcd/ca/serial" : "/etc/origin/master/ca.serial.txt";
      return withMaster(world, step.host, ({ authority }) => ({
        authority: [
          ...authority.filter((authority) => authority.path !== path),
          caFactsAt(path, step.serial, { digest: step.digest }),
        ],
      }));
    }
    case "take-signer":
      return withMaster(world, step.host, ({ signers }) => ({ signers: [...signers, step.folder] }));
    case "edit":
      return withWrittenFile(world, step.host, step.edit);
    case "balance": {
      const edited = step.edits.reduce((current, edit) => withWrittenFile(current, step.host, edit), world);
      return withBalancer(edited, step.host, ({ config, stats }) => {
        const servers = serverEntries(config);
        return {
          needsReload: false,
          ...(stats && { stats: stats.filter((row) => servers.some((entry) => entry.server === row.server)) }),
        };
      });
    }
    case "put-back":
      return withBalancer(world, step.host, ({ config, stats }) => ({
        config: new HaproxyConfig(
          config.files.map(({ path, text }) => fileFactsOf(path, text.replaceAll(" disabled #openshift-masters", ""))),
        ),
        ...(stats && { stats: stats.map((row) => ({ ...row, status: "UP" })) }),
      }));
    case "cordon":
      return withCluster(world, ({ nodes }) => ({
        nodes: nodes.map((node) => (node.name === step.node ? { ...node, unschedulable: true } : node)),
      }));
    case "delete-finished":
      return withCluster(world, ({ pods }) => ({
        pods: {
          ...pods,
          [step.node]: (pods[step.node] ?? []).filter(({ uid }) => !step.pods.some((pod) => pod.uid === uid)),
        },
      }));
    case "drain":
      return withCluster(world, ({ pods }) => ({
        pods: {
          ...pods,
          [step.node]: (pods[step.node] ?? []).filter((pod) => pod.mirror || pod.owner === "DaemonSet"),
        },
      }));
    case "disable-manifest": {
      const off = withMaster(world, step.host, (facts) => ({
        pods: facts.pods.filter((file) => file !== step.manifest),
        disabledPods: [...facts.disabledPods, step.manifest],
        listeners: facts.listeners.filter(({ port }) => port !== step.port),
        ...(step.port === 8443 ? { readiness: { ready: false, asked: "/readyz", seen: "no HTTP response" } } : {}),
        ...(step.port === 2379 ? { etcd: undefined, etcdOutput: "nothing listens on port 2379" } : {}),
      }));
      const gone = Object.keys(world.hosts).indexOf(step.host);
      return step.port === 8443
        ? withCluster(off, ({ endpoints }) => ({
            endpoints: {
              ...endpoints,
              addresses: endpoints.addresses.filter((address) => address !== masterAddress(gone)),
            },
          }))
        : off;
    }
    case "move-leader":
      return withEtcdLeader(world, step.to);
    case "stop-leader":
      return withEtcdLeader(withEtcdStopped(world, step.host), etcdMemberIds.find((id) => id !== step.member) ?? "");
    case "stop-etcd-service":
      return withEtcdStopped(world, step.host);
    case "set-aside-data":
      return withMaster(world, step.host, { etcdData: false });
    case "remove-member":
      return withEtcd(world, ({ members }) => ({ members: members.filter(({ id }) => id !== step.member) }));
    case "restart-master":
      return withMaster(world, step.host, ({ listeners }) => ({
        listeners: listeners.map((listener) =>
          listener.port === 8443 || listener.port === 443 ? { ...listener, since: probedAt + 60 } : listener,
        ),
      }));
    case "restart-flannel": {
      const fresh = (service: MasterFacts["flanneld"]) => ({ flanneld: service && { ...service, stale: false } });
      return step.host in world.nodes
        ? withNode(world, step.host, ({ flanneld }) => fresh(flanneld))
        : withMaster(world, step.host, ({ flanneld }) => fresh(flanneld));
    }
    case "await-endpoints":
      return withCluster(world, ({ endpoints }) => ({ endpoints: { ...endpoints, addresses: step.addresses } }));
    case "stop-node-service":
      return withMaster(world, step.host, (facts) => {
        const key = step.unit === "flanneld" ? "flanneld" : "nodeService";
        return { [key]: facts[key] && { ...facts[key], active: false, enabled: false } };
      });
    case "delete-node":
      return withCluster(world, ({ nodes }) => ({ nodes: nodes.filter((node) => node.name !== step.node) }));
    case "restore-host-vars":
    case "commit-inventory":
      return world;
    case "move-host-vars": {
      const { inventory } = world;
      const left = isReachable(inventory)
        ? (inventory.hostVars ?? []).filter((path) => !step.paths.includes(path))
        : [];
      return { ...world, inventory: { ...inventory, hostVars: left } };
    }
    case "edit-inventory":
      return withEditedInventory(world, step.edit);
    default:
      throw new Error(`${step.do} is not a step of a master's retirement`);
  }
}
