/** The schema of the stack's configuration. Key names are a public interface and must never change. */
import { z } from "zod";
import { filterKeys, mapValues } from "./collections.ts";
import type { HostAddresses } from "./facts.ts";
import { type ClusterHost, type ClusterHosts, addressesOf, asMasters, withoutEtcdRole } from "./roles.ts";

const dnsLabel = /^(?!-)[a-z0-9-]{1,63}(?<!-)$/;

/** Checks for a lower-case RFC 1123 host name. */
export const isHostName = (text: string): boolean =>
  text.length <= 253 && text.split(".").every((part) => dnsLabel.test(part));

const ipv4Pattern = /^((25[0-5]|2[0-4]\d|1?\d?\d)(\.(?!$)|$)){4}$/;

export const isAddress = (text: string): boolean =>
  ipv4Pattern.test(text) || z.ipv6().safeParse(text).success || (isHostName(text) && !/^[\d.]+$/.test(text));

/** Accepts `192.168.55.5:8443`, `[fd00::5]:8443` and `api.example.com:443`. */
const isEndpoint = (text: string): boolean => {
  const [, bracketed, plain, port = ""] = /^(?:\[([^\]]*)\]|([^:]*)):(\d{1,5})$/.exec(text) ?? [];
  const isValidPort = Number(port) > 0 && Number(port) < 65536;
  return isValidPort && (bracketed === undefined ? isAddress(plain ?? "") : z.ipv6().safeParse(bracketed).success);
};

const hostName = z.string().refine(isHostName, { error: "expected a lower-case host name (RFC 1123)" });

const address = z.string().refine(isAddress, { error: "expected an IP address or a host name" });

/** Also accepts a `Host` alias from ~/.ssh/config, which may contain capitals and underscores. */
const addressOrAlias = z.string().refine((text) => isAddress(text) || /^[A-Za-z_][\w.-]*$/.test(text), {
  error: "expected an IP address or a host name",
});

const absolutePath = z.string().regex(/^\/[^\0\n]*$/, { error: "expected an absolute path" });

const oneLineText = z
  .string()
  .min(1, { error: "expected a non-empty string" })
  .regex(/^[^\0\n\r]*$/, { error: "expected one line of text" });

const port = z.int().min(1).max(65535);

const bastion = z.strictObject({
  host: oneLineText.describe("The name or address of the bastion host."),
  user: oneLineText.describe("The SSH user on the bastion host."),
  port: port.optional().describe("The SSH port of the bastion host. The default is 22."),
  privateKeyPath: oneLineText
    .optional()
    .describe(
      "The private key file for logging in to the bastion. By default, it is the same file as for logging in to the host behind the bastion.",
    ),
});

/** The SSH settings that a host can set to override the shared `ssh` section. */
export const loginFields = {
  sshAddress: addressOrAlias
    .optional()
    .describe("The address for SSH, if it differs from the address that the cluster uses."),
  user: oneLineText.optional().describe("The SSH user for this host. Overrides `ssh.user`."),
  port: port.optional().describe("The SSH port of this host. Overrides `ssh.port`."),
  become: z.boolean().optional().describe("Whether to use `sudo -n` on this host. Overrides `ssh.become`."),
  privateKeyPath: oneLineText.optional().describe("The SSH private key for this host. Overrides `ssh.privateKeyPath`."),
  bastion: z
    .union([z.literal(false), bastion], { error: "expected false, or a mapping with the keys host and user" })
    .optional()
    .describe("The bastion for this host, or false to connect directly. Overrides `ssh.bastion`."),
};
export type LogInSettings = z.infer<z.ZodObject<typeof loginFields>>;

const host = z.strictObject({
  address: address.describe("The address by which the cluster knows this host, usually its IP address."),
  ...loginFields,
});

const masterEntry = host.extend({
  etcd: z
    .boolean()
    .optional()
    .describe(
      "If false, the host's etcd member is removed, but the host remains a master. Delete this setting to make the host rejoin etcd as a new member.",
    ),
});

const haproxyEntry = z.strictObject({
  kind: z
    .literal("haproxy")
    .default("haproxy")
    .describe("The type of load balancer. Use the value `haproxy` to have haproxy's configuration edited over SSH."),
  address: address.describe("The address of the host that runs haproxy."),
  ...loginFields,
  config: absolutePath
    .default("/etc/haproxy/haproxy.cfg")
    .describe("A configuration file that haproxy reads, or the folder of these files."),
  service: oneLineText
    .regex(/^(?!.*\.service$)[A-Za-z0-9@_][A-Za-z0-9@._-]*$/, {
      error: "expected the name of a systemd unit, without .service",
    })
    .default("haproxy")
    .describe("The systemd unit of haproxy, without `.service`."),
  drain: z
    .int()
    .min(0)
    .max(3600)
    .optional()
    .describe(
      "The time limit, in seconds, for a server's open connections to close. Without this key, the wait ends after 60 seconds, or earlier if no connection closes for 5 seconds.",
    ),
  restart: z.boolean().default(false).describe("If true, haproxy is restarted instead of reloaded."),
  api: z
    .string()
    .refine(isEndpoint, { error: "expected <address>:<port>" })
    .optional()
    .describe(
      "The `address:port` of the API on this load balancer. By default, it is read from haproxy's configuration.",
    ),
});

export const envVariableName = z.string().regex(/^(?!OPENSHIFT_MASTERS_)[A-Za-z_][A-Za-z0-9_]*$/, {
  error: "expected a variable name (letters, digits and _) that does not start with OPENSHIFT_MASTERS_",
});

const commandBalancer = z.strictObject({
  kind: z
    .literal("command")
    .describe("The type of load balancer. Use the value `command` to manage it with your own commands."),
  set: oneLineText.describe(
    "Your command that updates the load balancer's pool. It receives the full list of servers as JSON in the environment variable OPENSHIFT_MASTERS_POOL.",
  ),
  verify: oneLineText.describe("The command that verifies that the pool has the expected servers."),
  apiPort: port
    .default(8443)
    .describe("The masters' API port. The `set` and `verify` commands receive it as part of the list of servers."),
  environment: z
    .record(envVariableName, z.string().regex(/^[^\0]*$/, { error: "expected a string without NUL characters" }))
    .default({})
    .describe(
      "Environment variables for the `set` and `verify` commands. The values are treated as secrets. They must be strings, so put numbers in quotes.",
    ),
});

/** A separate host on which to test the restore of an etcd snapshot. The setting may also be true or false. */
const testRestoreHost = z.strictObject(
  {
    host: hostName.describe("The name of the host on which test restores run."),
    address: address.describe("The address of the host on which test restores run."),
  },
  {
    error: (issue) =>
      issue.code === "invalid_type" ? "expected true, false, or a mapping with the keys host and address" : undefined,
  },
);

const remoteId = z
  .string()
  .regex(/^[a-z0-9][a-z0-9-]{0,62}$/, { error: "expected up to 63 lower-case letters, digits and hyphens" });

const riskForms = [
  "below-three-masters",
  "even-members",
  "one-master",
  "authority-lost",
  "second-member",
  "host-gone:<name>",
  "member-down:<name>",
  "evict-bare-pods:<name>",
  "local-data:<name>",
  "stuck-pods:<name>",
  "lost-replicas:<name>",
  "egress-lost:<name>",
  "address-lost:<name>",
  "key-lost:<name>",
  "writes-lost:<name>",
  "login-lost:<name>",
  "no-host-left:<workload>",
  "etcd-list:<object>",
  "machine-changed:<name>[:<id>]",
  "member-changed:<name>[:<id>]",
  "balancer-forgotten:<name>",
  "resume:<name>",
  "lone-server:<pool>",
] as const;

type WithSubject<Form> = Form extends `${infer Kind}:${string}` ? `${Kind}:${string}` : Form;

/** An item of `acknowledge`. See docs/reference/configuration.md#risks. */
export type Risk = WithSubject<(typeof riskForms)[number]>;

const riskPattern = riskForms
  .join("|")
  .replaceAll("[:<id>]", "(:[0-9a-f]{8,64}(:[0-9A-Fa-f-]{36})?)?")
  .replaceAll("<pool>", "[A-Za-z0-9_.:-]+")
  .replace(/<\w+>/g, "[a-z0-9.-]+");

/** Describes what an invalid `acknowledge` item should be. For a known risk, only the form of that risk is shown. */
function describeExpectedRisk(item: unknown): string {
  const riskOf = (text: string) => text.split(":")[0];
  const form = riskForms.find((candidate) => riskOf(candidate) === riskOf(String(item)));
  return form === undefined ? `expected the name of a risk (${riskForms.join(", ")})` : `expected the form ${form}`;
}

/** All keys under `openshift-masters:`, with their defaults. The JSON Schema for editors is generated from this. */
export const settingsSchema = z.strictObject({
  ssh: z
    .strictObject({
      config: z
        .union([z.boolean(), oneLineText])
        .optional()
        .describe(
          "Set to true to use your own OpenSSH client configuration, or set to the path of another OpenSSH configuration file.",
        ),
      // user, port and knownHosts get their defaults in remote/ssh/route.ts, after the SSH configuration is read.
      user: oneLineText.optional().describe("The SSH user on every host. The default is root."),
      become: z.boolean().default(false).describe("If true, every command on the hosts runs through `sudo -n`."),
      privateKeyPath: oneLineText
        .optional()
        .describe("The SSH private key file. You can omit it if you set `agent` or `config`."),
      agent: z
        .boolean()
        .optional()
        .describe("If true, the keys in ssh-agent are used. This is the default if `config` is set."),
      sshPassphrase: z.string().optional().describe("The passphrase of the private key. Set it as a Pulumi secret."),
      knownHosts: oneLineText
        .optional()
        .describe("The file with the trusted host keys. The default is ~/.ssh/known_hosts."),
      port: port.optional().describe("The SSH port on every host. The default is 22."),
      bastion: bastion.optional().describe("A jump host through which the other hosts are reached."),
    })
    .describe("How to log in to the hosts. The entry of a host can override some of these settings."),
  masters: z
    .record(hostName, masterEntry)
    .refine((masters) => Object.keys(masters).length > 0, { error: "expected at least one master" })
    .describe("All masters, keyed by host name. Deleting an entry retires that master."),
  loadBalancers: z
    .record(hostName, z.union([commandBalancer, haproxyEntry]))
    .default({})
    .describe(
      "The load balancers of the API, keyed by name. Each is a haproxy or, with `kind: command`, is managed by your own commands.",
    ),
  nodes: z
    .record(hostName, host)
    .default({})
    .describe("The nodes that are not masters, keyed by host name. If the cluster uses flannel, list all of them."),
  retireNodes: z
    .boolean()
    .default(false)
    .describe(
      "If true, deleting an entry of `nodes` retires that node. Otherwise the stack only stops tracking the node.",
    ),
  inventory: z
    .strictObject({
      path: oneLineText
        .optional()
        .describe("The inventory file or folder. The default is the inventory that Ansible uses on this machine."),
      host: hostName
        .optional()
        .describe(
          "The name of the host that has the inventory, if it is not this machine. Requires `address` and `path`.",
        ),
      address: address.optional().describe("The address of the host that has the inventory."),
      ...loginFields,
      moveHostVars: z
        .boolean()
        .default(false)
        .describe(
          "If true, a retired host's files in host_vars are moved to the subfolder `retired-<run>`. Otherwise they stay in place, and a note lists them.",
        ),
      commit: z
        .boolean()
        .default(false)
        .describe(
          "If true and the inventory is in a local git work tree, this program commits its own edits of the inventory. It commits no other changes.",
        ),
    })
    .describe("The Ansible inventory of the cluster. This key is required, but may be `{}`."),
  backup: z
    .strictObject({
      directory: absolutePath.default("/backup").describe("The absolute path of the backup folder on each master."),
      archive: oneLineText
        .default("./backups")
        .describe(
          "The folder on this machine for the copies of the backups. It also holds the audit record, which is the log of the changes that openshift-masters made.",
        ),
      keep: z
        .int()
        .min(1)
        .default(7)
        .describe(
          "How many of the newest backup sets to keep, and for how many days the first set of the day, on this machine and on the hosts.",
        ),
      stamp: z
        .string()
        .max(200)
        .default("")
        .describe(
          "Change this value to make the next run take new backups. The value can be any text, such as today's date.",
        ),
      encrypt: oneLineText
        .optional()
        .describe("A file with the age public key that encrypts the copies of the backups on this machine."),
      identity: oneLineText.optional().describe("A file with the age secret key that decrypts the backups."),
      remote: oneLineText
        .regex(/^\w[\w.+@ -]*:(?!\/\/)/, {
          error: "expected the name of an rclone remote and a path, as in offsite:bucket/folder",
        })
        .optional()
        .describe(
          "The rclone remote and path to which `backup` uploads the sets, such as `offsite:bucket/folder`. It requires `encrypt`.",
        ),
      remoteId: remoteId
        .optional()
        .describe(
          "The name of this stack's folder on the remote. The first `backup` adds it. Never copy it to another cluster's stack.",
        ),
      formerRemoteIds: z
        .array(remoteId)
        .max(20)
        .optional()
        .describe(
          "The `remoteId`s of this cluster's earlier projects. Their sets are used, but never changed or deleted. `init --from-backup` sets this.",
        ),
      remoteKeep: z
        .int()
        .min(1)
        .optional()
        .describe("Like `keep`, for the remote. Without it, nothing is deleted there."),
      rehearsal: z
        .union([z.boolean(), testRestoreHost])
        .default(true)
        .describe(
          "Where each etcd snapshot is verified by a test restore: `true` (on this machine), `{ host, address }` (on that host) or `false` (no test restore).",
        ),
      drill: z
        .boolean()
        .default(false)
        .describe(
          "If true, each run tests its new backups by starting a temporary control plane from them on this machine. If the test fails, the run stops.",
        ),
      programs: oneLineText
        .optional()
        .describe(
          "A folder on this machine with the binaries openshift, oc, etcd and etcdctl. They are used for drills, and for test restores if this machine has no suitable etcd. If no folder is set, the binaries are downloaded from the masters and etcd hosts.",
        ),
    })
    .describe("Where backups and etcd snapshots are stored, and how they are encrypted and tested."),
  drain: z
    .strictObject({
      timeout: z.int().min(10).max(86_400).default(300).describe("The time limit for draining one host, in seconds."),
      atOnce: z
        .int()
        .min(1)
        .max(20)
        .default(1)
        .describe(
          "How many nodes may be drained at once. openshift-masters never drains two nodes together if their pods share a controller, a DeploymentConfig, a Service or a PodDisruptionBudget.",
        ),
      blocked: z
        .enum(["leave", "put-back"])
        .default("leave")
        .describe(
          "What happens to a host whose pods cannot all be evicted, for example because of a PodDisruptionBudget. With `leave`, the host stays cordoned and out of the load balancers, and a master's controllers stay stopped. With `put-back`, the host is put back into service.",
        ),
    })
    .prefault({})
    .describe("How pods are evicted from a host that is being retired."),
  etcd: z
    .strictObject({
      hosts: z
        .record(hostName, host)
        .default({})
        .describe("The etcd hosts that are not masters, keyed by host name. Deleting an entry retires that host."),
      purge: z
        .boolean()
        .default(false)
        .describe(
          "Whether to rename a removed etcd member's data folder to `<ETCD_DATA_DIR>/member.removed-<run>`. The data is never deleted. etcd cannot start from a renamed folder.",
        ),
    })
    .prefault({})
    .describe("Dedicated etcd hosts, and what happens to the data of a removed member."),
  flannel: z
    .strictObject({
      atOnce: z
        .int()
        .min(1)
        .max(100)
        .default(10)
        .describe("On how many nodes flannel is updated at once. Masters are updated first, one at a time."),
    })
    .prefault({})
    .describe("How flannel's list of etcd endpoints is updated."),
  restart: z
    .enum(["now", "later"])
    .default("now")
    .describe(
      "When to restart the API servers after master-config.yaml is edited. With `now`, the same run restarts them. With `later`, the restarts wait until you set `now` and start another run.",
    ),
  credentials: z
    .enum(["keep", "destroy"])
    .default("keep")
    .describe(
      "What happens to the keys and credentials on a retired host. With `keep`, they stay on the host. With `destroy`, they are destroyed if a backup on another machine has a copy of them.",
    ),
  etcHosts: z
    .enum(["keep", "clean"])
    .default("keep")
    .describe("With `clean`, the entries of retired hosts are deleted from /etc/hosts on the configured hosts."),
  acknowledge: z
    .array(z.string().regex(new RegExp(`^(${riskPattern})$`), { error: ({ input }) => describeExpectedRisk(input) }))
    .default([])
    .describe(
      "The names of the risks that you accept. If you can override an error, its message shows the name to add here.",
    ),
  lab: z
    .boolean()
    .default(false)
    .describe("If true, faults may be injected on purpose. This is only for the test lab, never for production."),
});

/** The whole configuration of a stack, with the defaults filled in. */
export type Settings = z.infer<typeof settingsSchema>;

/** The configuration as the user writes it, in which keys with a default may be missing. */
export type SettingsInput = z.input<typeof settingsSchema>;

export type HaproxySettings = z.infer<typeof haproxyEntry>;

/** A load balancer that is managed through the user's own commands. The values in `environment` are secrets. */
export type CommandSettings = z.infer<typeof commandBalancer>;

export const settingKeys = Object.keys(settingsSchema.shape) as readonly (keyof Settings)[];

/** Returns the haproxy load balancers, which this program manages over SSH. */
export const haproxiesIn = ({ loadBalancers }: Pick<Settings, "loadBalancers">): Record<string, HaproxySettings> =>
  mapValues(loadBalancers, (entry) => (entry.kind === "haproxy" ? entry : undefined));

/** Returns the masters that are declared with `etcd: false`. */
export const mastersWithoutEtcd = ({ masters }: Pick<Settings, "masters">): string[] =>
  Object.keys(masters).filter((name) => masters[name]?.etcd === false);

/** Returns every configured host with its roles. @param masters used instead of the configured masters */
export function declaredHosts(
  settings: Settings,
  masters: HostAddresses = addressesOf(settings.masters),
): ClusterHosts {
  const hosts: Record<string, ClusterHost> = { ...withoutEtcdRole(asMasters(masters), mastersWithoutEtcd(settings)) };
  const others = { etcd: settings.etcd.hosts, node: settings.nodes, balancer: haproxiesIn(settings) };
  for (const role of ["etcd", "node", "balancer"] as const)
    for (const [name, { address }] of Object.entries<{ address: string }>(others[role])) {
      const known = hosts[name] ?? { address, roles: [] };
      hosts[name] = { ...known, roles: [...new Set([...known.roles, role])] };
    }
  return hosts;
}

/** Returns the host's own SSH settings, or undefined if it has none or is not declared. */
export function hostLoginSettings(
  { masters, loadBalancers, nodes, etcd, inventory }: Settings,
  name: string,
): LogInSettings | undefined {
  const entry: object =
    masters[name] ??
    loadBalancers[name] ??
    nodes[name] ??
    etcd.hosts[name] ??
    (inventory.host === name ? inventory : {});
  const login = filterKeys({ ...entry }, (key) => key in loginFields);
  return Object.keys(login).length === 0 ? undefined : login;
}
