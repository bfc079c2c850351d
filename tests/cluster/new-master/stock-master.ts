/** The files of a master, in the layout and with the spellings that openshift-ansible 3.11 leaves behind. */
import type { Derivation } from "../../../providers/cluster/new-master/files.ts";
import { fileFromBytes } from "../../../providers/formats/facts.ts";

export interface StockHost {
  readonly name: string;
  readonly address: string;
}

/** Each name and address of the sibling is a prefix of those of the second master. */
export const sibling: StockHost = { name: "master-1.example.com", address: "10.0.0.1" };
export const otherMaster: StockHost = { name: "master-10.example.com", address: "10.0.0.12" };
export const stockNewcomer: StockHost = { name: "master-3.example.com", address: "10.0.0.3" };

export const paths = {
  config: "/etc/origin/master/master-config.yaml",
  env: "/etc/origin/master/master.env",
  admin: "/etc/origin/master/admin.kubeconfig",
  loopback: "/etc/origin/master/openshift-master.kubeconfig",
  etcdConf: "/etc/etcd/etcd.conf",
  etcdPod: "/etc/origin/node/pods/etcd.yaml",
} as const;

export const derivationFrom = ({ name, address }: StockHost, more: Partial<Derivation> = {}): Derivation => ({
  ...{ sibling: name, renames: { [name]: stockNewcomer.name, [address]: stockNewcomer.address } },
  ...{ otherAddresses: ["10.128.0.1"], hasEtcd: true, masterCount: 3, ...more },
});

export const asTexts = (files: Readonly<Record<string, string | undefined>>) =>
  new Map(
    Object.entries(files).flatMap(([path, text]) =>
      text === undefined ? [] : [[path, fileFromBytes(path, Buffer.from(text))] as const],
    ),
  );

export function kubeconfigFor(server: string, user: string): string {
  const cluster = `${server.replaceAll(".", "-")}:8443`;
  return `apiVersion: v1
clusters:
- cluster:
    certificate-authority-data: ${"QUJD".repeat(20)}/master/${"QUJD".repeat(20)}
    server: https://${server}:8443
  name: ${cluster}
contexts:
- context:
    cluster: ${cluster}
    namespace: default
    user: ${user}/${cluster}
  name: default/${cluster}/${user}
current-context: default/${cluster}/${user}
kind: Config
users:
- name: ${user}/${cluster}
  user:
    client-key-data: ${"QUJD".repeat(20)}
`;
}

/** Python 2 escapes dashes too. */
const corsEntry = (name: string): string => `- ^(?i)https://${name.replaceAll(/[.-]/g, "\\$&")}(:|\\z)`;

const buildDefaults = (noProxy: string): string => `
    BuildDefaults:
      configuration:
        env:
        - name: NO_PROXY
          value: ${noProxy}
        - name: no_proxy
          value: ${noProxy}
        gitNoProxy: ${noProxy}
        kind: BuildDefaultsConfig`;

/** @param members the masters at the time of the installation */
export function stockFiles(own: StockHost, members: readonly StockHost[], hasProxy = false): Record<string, string> {
  const listOf = (hosts: readonly StockHost[]) =>
    [".svc", ...hosts.flatMap(({ name, address }) => [address, name])].join();
  const proxy = (text: string): string => (hasProxy ? text : "");
  const ownList = listOf(members.map((member, at) => (at === 0 ? own : member)));
  const admin = kubeconfigFor("api.example.com", "system:admin");
  return {
    [paths.config]: `admissionConfig:
  pluginConfig:${proxy(buildDefaults(listOf(members)))}
apiVersion: v1
corsAllowedOrigins:
${["127.0.0.1", own.address, "api.example.com", own.name, "openshift"].map(corsEntry).join("\n")}
dnsConfig:
  bindAddress: 0.0.0.0:8053
etcdClientInfo:
  ca: master.etcd-ca.crt
  certFile: master.etcd-client.crt
  keyFile: master.etcd-client.key
  urls:
${members.map(({ name }) => `  - https://${name}:2379`).join("\n")}
kind: MasterConfig
kubernetesMasterConfig:
  apiServerArguments:
    storage-backend:
    - etcd3
  masterCount: 2
  masterIP: ${own.address}
  schedulerConfigFile: /etc/origin/master/scheduler.json
masterClients:
  openshiftLoopbackKubeConfig: openshift-master.kubeconfig
masterPublicURL: https://api.example.com:8443
networkConfig:
  clusterNetworks:
  - cidr: 10.128.0.0/14
  networkPluginName: redhat/openshift-ovs-subnet
servingInfo:
  bindAddress: 0.0.0.0:8443
  certFile: master.server.crt
  keyFile: master.server.key
`,
    [paths.env]: `${proxy(`NO_PROXY=${listOf(members)},172.30.0.0/16\n`)}DEBUG_LOGLEVEL=2\n`,
    [paths.loopback]: kubeconfigFor(own.name, "system:openshift-master"),
    [paths.admin]: admin,
    "/etc/origin/master/aggregator-front-proxy.kubeconfig": kubeconfigFor("localhost", "aggregator-front-proxy"),
    "/etc/origin/node/bootstrap.kubeconfig": admin,
    "/etc/origin/node/node.kubeconfig": admin,
    "/etc/origin/node/node-config.yaml":
      "dnsIP: 0.0.0.0\nkubeletArguments:\n  node-labels:\n  - node-role.kubernetes.io/master=true\n",
    "/etc/origin/node/resolv.conf": "nameserver 10.0.0.100\n",
    "/etc/dnsmasq.d/origin-upstream-dns.conf": "server=10.0.0.100\n",
    [paths.etcdConf]: `ETCD_NAME=${own.name}
ETCD_LISTEN_PEER_URLS=https://${own.address}:2380
ETCD_DATA_DIR=/var/lib/etcd/
ETCD_LISTEN_CLIENT_URLS=https://${own.address}:2379

#[cluster]
ETCD_INITIAL_ADVERTISE_PEER_URLS=https://${own.address}:2380
ETCD_INITIAL_CLUSTER=${members.map(({ name, address }) => `${name}=https://${address}:2380`).join()}
ETCD_INITIAL_CLUSTER_TOKEN=etcd-cluster-1
ETCD_ADVERTISE_CLIENT_URLS=https://${own.address}:2379
ETCD_TRUSTED_CA_FILE=/etc/etcd/ca.crt
ETCD_CERT_FILE=/etc/etcd/server.crt
ETCD_KEY_FILE=/etc/etcd/server.key
`,
    [paths.etcdPod]: `metadata:
  labels:
    openshift.io/component: etcd
  name: master-etcd
spec:
  containers:
  - args:
    - 'source /etc/etcd/etcd.conf; exec etcd'
    livenessProbe:
      exec:
        command:
        - etcdctl
        - --endpoints
        - https://${own.address}:2379
    name: etcd
`,
    "/etc/origin/node/pods/apiserver.yaml": "spec:\n  containers:\n  - args: [openshift start master api]\n",
    "/etc/profile.d/etcdctl.sh": "etcdctl3() { /usr/local/bin/master-exec etcd etcd etcdctl; }\n",
    "/etc/sysconfig/origin-node": `BOOTSTRAP_CONFIG_NAME=node-config-master\n${proxy(`NO_PROXY=${ownList}\n`)}`,
    "/etc/sysconfig/docker": proxy(`NO_PROXY='${ownList}'\n`),
  };
}
