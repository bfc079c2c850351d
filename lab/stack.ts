/** Writes the `lab` stack's configuration, key, known_hosts, inventory and state to a git-ignored folder. */
import {
  appendFileSync,
  chmodSync,
  copyFileSync,
  existsSync,
  mkdirSync,
  readFileSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { join, resolve } from "node:path";
import { Failed } from "../tools/command.ts";
import {
  type LabHosts,
  balancerHostsIn,
  buildOutputs,
  domain,
  etcdHostsIn,
  everyHost,
  isMasterName,
  labHosts,
  qualifiedName,
  sshAddress,
  workFolder,
} from "./cluster.ts";
import type { LabKind } from "./golden.ts";
import { toolsFolderOf } from "./host-tools.ts";
import { type EtcdVersion, type Programs, programsIn } from "./programs.ts";
import type { Shape } from "./shapes.ts";

/** The absolute paths of the stack's files. */
export const stackFiles = {
  config: join(workFolder, "Pulumi.lab.yaml"),
  key: join(workFolder, "id_ed25519"),
  knownHosts: join(workFolder, "known_hosts"),
  inventory: join(workFolder, "hosts"),
  archive: join(workFolder, "backups"),
  state: join(workFolder, "state"),
  programs: join(workFolder, "programs"),
} as const;

/** The output of every command that a story has run since the last reset. */
export const commandLog = join(workFolder, "transcript.log");

export interface LabOptions {
  /** The number of masters, from 3 to 7. */
  masters: number;
  /** The seconds that a stopping API server has to finish its requests. The default is 0, as in 3.11. */
  grace?: number;
  /** The default is 3.2.32, as in OpenShift 3.11. */
  etcd?: EtcdVersion;
  /** How the cluster differs from a default one. */
  shape?: readonly Shape[];
  /** A folder with programs that replace the lab's own. */
  programs?: string;
  /** A folder with tools that cover /usr/bin of every host. */
  tools?: string;
}
const optionsFile = join(workFolder, "lab.json");
const mastersFile = join(workFolder, "added-masters");

/** Returns the options that the running lab was started with. */
export function savedOptions(): LabOptions {
  if (!existsSync(optionsFile)) return { masters: 4 };
  return JSON.parse(readFileSync(optionsFile, "utf8")) as LabOptions;
}

export const saveLabOptions = (options: LabOptions): void => writeFileSync(optionsFile, JSON.stringify(options));

/** @throws Failed if `programs` or `tools` is not a valid folder */
function programsOf({ etcd = "3.2.32", programs, tools }: LabOptions): Programs {
  if (programs !== undefined) programsIn(programs);
  return {
    etcd,
    ...(programs !== undefined && { folder: resolve(programs) }),
    ...(tools !== undefined && { tools: toolsFolderOf(tools) }),
  };
}

export const labKindOf = (options: LabOptions): LabKind => {
  const { grace = 0, shape = [] } = options;
  return { grace, shape, programs: programsOf(options) };
};

const addedLabMasters = (): string[] => (existsSync(mastersFile) ? readFileSync(mastersFile, "utf8").split("\n") : []);

/** Returns the lab's initial hosts and the masters' machines that were added since, including lost and retired ones. */
export function labHostsSoFar(): LabHosts {
  const { masters, shape } = savedOptions();
  const added = addedLabMasters();
  return {
    ...labHosts(masters, shape),
    ...Object.fromEntries(Object.entries(everyHost).filter(([host]) => added.includes(host))),
  };
}

/** Records that the lab has had a machine with this master's name since its last reset. */
export const saveAddedMaster = (host: string): void => appendFileSync(mastersFile, `${host}\n`);

/** Recreates the stack as it is before the first `pulumi up`, and deletes what an earlier run left. */
export function writeStack(hosts: LabHosts, shape: readonly Shape[] = []): void {
  rmSync(workFolder, { recursive: true, force: true });
  mkdirSync(stackFiles.state, { recursive: true, mode: 0o700 });
  copyFileSync(join(buildOutputs.pki, "id_ed25519"), stackFiles.key);
  chmodSync(stackFiles.key, 0o600);
  writeFileSync(stackFiles.knownHosts, knownHostsText(hosts));
  writeFileSync(
    stackFiles.inventory,
    shape.includes("short-names") ? withAliases(labInventory(hosts)) : labInventory(hosts, shape),
  );
  writeFileSync(stackFiles.config, stackConfig(hosts, shape));
  const link = join(workFolder, "..", "Pulumi.lab.yaml");
  rmSync(link, { force: true });
  symlinkSync(join(".lab", "Pulumi.lab.yaml"), link);
}

export const knownHostsText = (hosts: LabHosts): string =>
  Object.entries(hosts)
    .map(([host, address]) => knownHostLine(host, address, join(buildOutputs.pki, `hostkey-${host}.pub`)))
    .join("");

/** Returns a host's known_hosts line for the public key in `keyFile`. */
export function knownHostLine(host: string, address: string, keyFile: string): string {
  const [type, key] = readFileSync(keyFile, "utf8").split(" ");
  return `${qualifiedName(host)},${host},${address} ${type ?? ""} ${key ?? ""}\n`;
}

export const editLabFile = (path: string, change: (text: string) => string): void =>
  writeFileSync(path, change(readFileSync(path, "utf8")));

/** Inserts `line` after the last host of a group in the inventory. */
export function withLineInGroup(inventory: string, group: string, line: string): string {
  const lines = inventory.split("\n");
  const start = lines.indexOf(`[${group}]`);
  if (start < 0) throw new Failed(`${stackFiles.inventory} has no group [${group}].`);
  const next = lines.findIndex((text, place) => place > start && text.startsWith("["));
  const last = lines.slice(0, next < 0 ? undefined : next).findLastIndex((text) => /^[^#;\s]/.test(text));
  return lines.toSpliced(last + 1, 0, line).join("\n");
}

const hostNamesWhere = (hosts: LabHosts, wanted: (host: string) => boolean): string[] =>
  Object.keys(hosts).filter(wanted);

export function stackConfig(hosts: LabHosts, shape: readonly Shape[] = []): string {
  const etcdHosts = hostNamesWhere(hosts, (host) => host.startsWith("etcd-"));
  const line = (host: string, more = "") => {
    const address = hosts[host] ?? "";
    const ssh = sshAddress(address, shape);
    return `    ${qualifiedName(host)}: { address: ${address}${ssh === address ? "" : `, sshAddress: ${ssh}`}${more} }\n`;
  };
  const balancers = shape.includes("no-balancer") ? [] : balancerHostsIn(hosts, shape);
  return `# The lab's stack: delete a line of masters, then \`pulumi preview --diff\`.
config:
  openshift-masters:ssh:
    user: root
    privateKeyPath: ${stackFiles.key}
    knownHosts: ${stackFiles.knownHosts}
  openshift-masters:masters:
${hostNamesWhere(hosts, isMasterName)
  .map((host) => line(host))
  .join("")}  openshift-masters:loadBalancers:${balancers.length === 0 ? " {}" : ""}
${balancers
  .map((host) => line(host, ", config: /etc/haproxy/haproxy.cfg, service: haproxy, drain: 5"))
  .join("")}  openshift-masters:nodes:
${hostNamesWhere(hosts, (host) => host.startsWith("node-"))
  .map((host) => line(host))
  .join(
    "",
  )}${etcdHosts.length === 0 ? "" : `  openshift-masters:etcd:\n    hosts:\n${etcdHosts.map((host) => `  ${line(host)}`).join("")}`}  openshift-masters:inventory: { path: ${stackFiles.inventory} }
  openshift-masters:backup:
    directory: /backup
    archive: ${stackFiles.archive}
    programs: ${stackFiles.programs}
    keep: 7
    stamp: "lab"
  openshift-masters:acknowledge: []
  openshift-masters:lab: true
`;
}

/** Replaces the masters' names with aliases that exist only in the inventory, as is common with short Node names. */
const withAliases = (text: string): string =>
  text
    .replace(/^master-\[0:(\d)\]\.example\.com$/m, (_line, last: string) =>
      Array.from({ length: Number(last) + 1 }, (_, n) => `ocp-m${n}`).join("\n"),
    )
    .replace(/^master-(\d)\.example\.com(.*)$/gm, (_line, n: string, more: string) => {
      const address = everyHost[`master-${n}`] ?? "";
      return `ocp-m${n}${more === "" ? ` ansible_host=${address} openshift_kubelet_name_override=master-${n}` : more}`;
    });

/** Follows the vendor's example, plus what real inventories have: comments, ranges and inline variables. */
export function labInventory(hosts: LabHosts, shape: readonly Shape[] = []): string {
  const masters = hostNamesWhere(hosts, isMasterName);
  const members = etcdHostsIn(hosts, shape);
  const ofEtcd =
    members.length === masters.length && members.every((host) => isMasterName(host))
      ? `master-[0:${masters.length - 1}].${domain}`
      : members.map(qualifiedName).join("\n");
  const ofBalancers = shape.includes("aged") ? masters.map(qualifiedName).join("\n") : `lb-[0:1].${domain}`;
  const balancers = shape.includes("no-balancer") ? "" : `\n# Specify load balancer hosts\n[lb]\n${ofBalancers}\n`;
  const each = (more: (host: string) => string) =>
    masters.map((host) => `${qualifiedName(host)}${more(host)}\n`).join("");
  return `# Create an OSEv3 group that contains the masters, nodes, and etcd groups
[OSEv3:children]
masters
nodes
etcd
${balancers === "" ? "" : "lb\n"}
# Set variables common for all OSEv3 hosts
[OSEv3:vars]
ansible_user=root
openshift_deployment_type=openshift-enterprise
openshift_release="3.11"
openshift_master_cluster_method=native
openshift_master_cluster_hostname=lb-0.${domain}
openshift_master_identity_providers=[{'name': 'htpasswd_auth', 'login': 'true', 'challenge': 'true', 'kind': 'HTPasswdPasswordIdentityProvider'}]

# host group for masters
[masters]
${each(() => "")}
# host group for etcd
[etcd]
${ofEtcd}
${balancers}
# host group for nodes, includes region info
[nodes]
${each(() => " openshift_node_group_name='node-config-master'")}node-0.${domain} openshift_node_group_name='node-config-compute' # the application node
`;
}
