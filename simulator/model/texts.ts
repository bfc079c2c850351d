/** Configuration files as openshift-ansible writes them. The product's own editors change them. */
import { type Machine, peerUrlOf } from "./machine.ts";

export type NamedHost = Pick<Machine, "name" | "address">;

export const haproxyPath = "/etc/haproxy/haproxy.cfg";
export const siteDomain = ".example.com";

export const shortName = (text: string): string => text.replaceAll(siteDomain, "");

const etcdUrl = ({ name }: NamedHost): string => `https://${name}:2379`;

export const etcdConfFile = (host: NamedHost, members: readonly NamedHost[]): string => `ETCD_NAME=${host.name}
ETCD_LISTEN_PEER_URLS=${peerUrlOf(host)}
ETCD_DATA_DIR=/var/lib/etcd/
ETCD_LISTEN_CLIENT_URLS=https://${host.address}:2379

#[cluster]
ETCD_INITIAL_ADVERTISE_PEER_URLS=${peerUrlOf(host)}
ETCD_INITIAL_CLUSTER=${members.map((member) => `${member.name}=${peerUrlOf(member)}`).join()}
ETCD_INITIAL_CLUSTER_STATE=new
ETCD_INITIAL_CLUSTER_TOKEN=etcd-cluster-1
ETCD_ADVERTISE_CLIENT_URLS=https://${host.address}:2379
`;

export const etcdManifestFile = ({ address }: NamedHost): string => `apiVersion: v1
kind: Pod
spec:
  containers:
  - name: etcd
    livenessProbe:
      exec:
        command: [etcdctl, --endpoints, "https://${address}:2379", cluster-health]
`;

export const masterConfigFile = (
  host: NamedHost,
  members: readonly NamedHost[],
  masters: number,
): string => `apiVersion: v1
etcdClientInfo:
  ca: master.etcd-ca.crt
  certFile: master.etcd-client.crt
  urls:
${members.map((member) => `  - ${etcdUrl(member)}\n`).join("")}kind: MasterConfig
kubernetesMasterConfig:
  masterCount: ${masters}
  masterIP: ${host.address}
`;

export const sdnConfig = "networkConfig:\n  networkPluginName: redhat/openshift-ovs-subnet\n";

export const masterEnvFile = (masters: readonly NamedHost[]): string => `DEBUG_LOGLEVEL=1
NO_PROXY=.cluster.local,.svc,localhost,${masters.map(({ name }) => name).join()},172.30.0.1
`;

export const flanneldFile = (members: readonly NamedHost[]): string =>
  `FLANNEL_ETCD_ENDPOINTS=${members.map(etcdUrl).join()}\nFLANNEL_ETCD_PREFIX="/openshift.com/network"\n`;

export const serverLine = ({ name, address }: NamedHost, port: number): string =>
  `    server      ${shortName(name).replace("master-", "master")} ${address}:${port} check\n`;

export const backendText = (name: string, hosts: readonly NamedHost[], port: number): string => `
backend ${name}
    balance source
    mode tcp
${hosts.map((host) => serverLine(host, port)).join("")}`;

const apiBackend = "atomic-openshift-api";

/** @param adminSocket whether the stats socket has admin level, so that servers can be disabled without a reload */
export const haproxyCfg = (masters: readonly NamedHost[], adminSocket: boolean): string => `global
    daemon
    stats socket /var/lib/haproxy/stats${adminSocket ? " mode 600 level admin expose-fd listeners" : ""}

defaults
    mode http

frontend ${apiBackend}
    bind *:8443
    default_backend ${apiBackend}
    mode tcp
${backendText(apiBackend, masters, 8443)}`;

export const emptyInventory = `[OSEv3:children]
masters
nodes
etcd
lb

[OSEv3:vars]
ansible_user=root
openshift_release="3.11"

[masters]

[etcd]

[lb]

[nodes]
`;

/** Adds a line at the end of a group, and creates the group if it does not exist. */
export function withInventoryLine(inventory: string, group: string, line: string): string {
  const [section] = new RegExp(`^\\[${group}\\]\\n(?:[^\\[\\n].*\\n)*`, "m").exec(inventory) ?? [];
  if (section === undefined) return `${inventory}\n[${group}]\n${line}\n`;
  return section.split("\n").includes(line) ? inventory : inventory.replace(section, () => `${section}${line}\n`);
}

/** Returns the hosts of all etcd client URLs in a text. */
export const etcdEndpointsIn = (text: string): string[] =>
  [...text.matchAll(/https:\/\/([\w.-]+):2379/g)].map(([, host = ""]) => host);
