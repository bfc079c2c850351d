/** This file defines and validates the stack's configuration. Key names are a public interface and must never change. */
import { z } from "zod";
import { canonicalAddress } from "./addresses.ts";
import { filterKeys, mapValues, ownValue } from "./collections.ts";
import type { HostAddresses } from "./facts.ts";
import { type ClusterHost, type ClusterHosts, type Role, addressesOf, asMasters, withoutEtcdRole } from "./roles.ts";
import { escapeControls } from "./text/quote.ts";
import { Refusal } from "./text/refusal.ts";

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

const hostName = z.string().refine(isHostName, { error: "expected a host name as of RFC 1123, in lower case" });

const address = z.string().refine(isAddress, { error: "expected an IP address or a host name" });

/** Also accepts a `Host` alias from ~/.ssh/config, which may contain capitals and underscores. */
const addressOrAlias = z.string().refine((text) => isAddress(text) || /^[A-Za-z_][\w.-]*$/.test(text), {
  error: "expected an IP address or a host name",
});

const absolutePath = z.string().regex(/^\/[^\0\n]*$/, { error: "expected an absolute path" });

const oneLineText = z
  .string()
  .min(1)
  .regex(/^[^\0\n\r]*$/, { error: "expected one line of text" });

const port = z.int().min(1).max(65535);

const bastion = z.strictObject({
  host: oneLineText,
  user: oneLineText,
  port: port.optional(),
  privateKeyPath: oneLineText.optional(),
});

/** The SSH settings that a host can set to override the shared `ssh` section. */
export const loginFields = {
  // The address for SSH, if it differs from the address that the cluster uses.
  sshAddress: addressOrAlias.optional(),
  user: oneLineText.optional(),
  port: port.optional(),
  become: z.boolean().optional(),
  privateKeyPath: oneLineText.optional(),
  bastion: z.union([z.literal(false), bastion], { error: "expected false, or a host: { host, user, … }" }).optional(),
};
export type LogInSettings = z.infer<z.ZodObject<typeof loginFields>>;

const host = z.strictObject({ address, ...loginFields });

const masterEntry = host.extend({
  // If false, the host leaves etcd but remains a master. Deleting this setting makes it rejoin etcd as a new member.
  etcd: z.boolean().optional(),
});

const haproxyEntry = z.strictObject({
  kind: z.literal("haproxy").default("haproxy"),
  address,
  ...loginFields,
  config: absolutePath.default("/etc/haproxy/haproxy.cfg"),
  service: oneLineText
    .regex(/^(?!.*\.service$)[A-Za-z0-9@_][A-Za-z0-9@._-]*$/, {
      error: "expected a systemd unit's name, without .service",
    })
    .default("haproxy"),
  // Seconds to wait for a server's connections to close. By default, up to 60 while their number keeps falling.
  drain: z.int().min(0).max(3600).optional(),
  restart: z.boolean().default(false),
  // The API endpoint on this load balancer. The default is the load balancer's address with port 8443.
  api: z.string().refine(isEndpoint, { error: "expected <address>:<port>" }).optional(),
});

const envVariableName = z.string().regex(/^(?!OPENSHIFT_MASTERS_)[A-Za-z_][A-Za-z0-9_]*$/, {
  error: "expected the name of an environment variable, of letters, digits and _; OPENSHIFT_MASTERS_… are taken",
});

const commandBalancer = z.strictObject({
  kind: z.literal("command"),
  set: oneLineText,
  verify: oneLineText,
  // The masters' API port. It is passed to the user's commands along with the list of servers.
  apiPort: port.default(8443),
  environment: z
    .record(envVariableName, z.string().regex(/^[^\0]*$/, { error: "expected text (in YAML, in quotes), without NUL" }))
    .default({}),
});

/** A separate host on which to test the restore of an etcd snapshot. The setting may also be true or false. */
const testRestoreHost = z.strictObject(
  { host: hostName, address },
  {
    error: (issue) =>
      issue.code === "invalid_type" ? "expected true, false, or a host: { host, address }" : undefined,
  },
);

/** All keys under `openshift-masters:`, with their defaults. */
export const settingsSchema = z.strictObject({
  ssh: z.strictObject({
    config: z.union([z.boolean(), oneLineText]).optional(),
    // user, port and knownHosts get their defaults in remote/ssh/route.ts, after the SSH configuration is read.
    user: oneLineText.optional(),
    become: z.boolean().default(false),
    privateKeyPath: oneLineText.optional(),
    agent: z.boolean().optional(),
    sshPassphrase: z.string().optional(),
    knownHosts: oneLineText.optional(),
    port: port.optional(),
    bastion: bastion.optional(),
  }),
  /** The masters, keyed by name. Deleting an entry retires that master. */
  masters: z
    .record(hostName, masterEntry)
    .refine((masters) => Object.keys(masters).length > 0, { error: "expected at least one master" }),
  /** Each entry is a haproxy that is edited over SSH or, with `kind: "command"`, the user's own commands. */
  loadBalancers: z.record(hostName, z.union([commandBalancer, haproxyEntry])).default({}),
  /** The nodes that are not masters, keyed by name. */
  nodes: z.record(hostName, host).default({}),
  /** If true, deleting an entry of `nodes` retires that node. Otherwise the stack just stops tracking the node. */
  retireNodes: z.boolean().default(false),
  inventory: z.strictObject({
    // An inventory file or folder. The default is the inventory that Ansible uses on this machine.
    path: oneLineText.optional(),
    host: hostName.optional(),
    address: address.optional(),
    // If true, a retired host's host_vars are moved to the folder retired-<run>. Otherwise they are only reported.
    moveHostVars: z.boolean().default(false),
    // If true and the inventory is in a local git work tree, this program commits its own edit, and no other change.
    commit: z.boolean().default(false),
  }),
  /** Where backups and snapshots are stored, how many are kept, and for which recipients they are encrypted. */
  backup: z.strictObject({
    directory: absolutePath.default("/backup"),
    archive: oneLineText.default("./backups"),
    keep: z.int().min(1).default(7),
    stamp: z.string().max(200).default(""),
    encrypt: oneLineText.optional(),
    identity: oneLineText.optional(),
    rehearsal: z.union([z.boolean(), testRestoreHost]).default(true),
    // If true, each run boots a test control plane from its new backups on this machine, and stops if that fails.
    drill: z.boolean().default(false),
    // A folder with openshift, oc, etcd and etcdctl to test-boot backups. By default they come from the hosts.
    programs: oneLineText.optional(),
  }),
  drain: z
    .strictObject({
      // The time limit for draining one host, in seconds.
      timeout: z.int().min(10).max(86_400).default(300),
      // How many nodes may be drained at once, provided that they share no PodDisruptionBudget and no application.
      atOnce: z.int().min(1).max(20).default(1),
      // What to do with the load balancers and the Node if a drain is blocked: leave them as they are, or restore them.
      blocked: z.enum(["leave", "put-back"]).default("leave"),
    })
    .prefault({}),
  etcd: z
    .strictObject({
      // Dedicated etcd hosts. If there are any, the masters need not run etcd. Deleting an entry retires that host.
      hosts: z.record(hostName, host).default({}),
      // If true, a removed member's data is renamed to /var/lib/etcd/member.removed-<run>, so that etcd cannot start
      // from it again. The data is never deleted.
      purge: z.boolean().default(false),
    })
    .prefault({}),
  flannel: z
    .strictObject({
      // On how many nodes flannel is updated at once. Masters are updated first, one at a time.
      atOnce: z.int().min(1).max(100).default(10),
    })
    .prefault({}),
  /** When to restart the API servers after master-config.yaml is edited. With `later`, nothing is restarted yet. */
  restart: z.enum(["now", "later"]).default("now"),
  /** With `destroy`, a retired host's keys and credentials are destroyed, provided that a backup elsewhere has them. */
  credentials: z.enum(["keep", "destroy"]).default("keep"),
  /** With `clean`, the entries of retired hosts are deleted from /etc/hosts on the declared hosts. */
  etcHosts: z.enum(["keep", "clean"]).default("keep"),
  /** The risks that the user accepts, using the names shown in refusals. */
  acknowledge: z
    .array(
      z
        .string()
        .regex(
          /^(below-three-masters|even-members|authority-lost|second-member|lone-server:[A-Za-z0-9_.:-]+|(host-gone|member-down|evict-bare-pods|local-data|lost-replicas|egress-lost|no-host-left|balancer-forgotten|resume):[a-z0-9.-]+|(machine-changed|member-changed):[a-z0-9.-]+(:[0-9a-f]{8,64})?)$/,
          {
            error:
              "expected below-three-masters, even-members, authority-lost, second-member, host-gone:<name>, member-down:<name>, evict-bare-pods:<name>, local-data:<name>, lost-replicas:<name>, egress-lost:<name>, no-host-left:<workload>, machine-changed:<name>, member-changed:<name> (both with :<id> behind it, if wanted), balancer-forgotten:<name>, resume:<name> or lone-server:<pool>",
          },
        ),
    )
    .default([]),
  /** If true, faults may be injected on purpose. This is meant only for the test lab. */
  lab: z.boolean().default(false),
});

/** The whole configuration of a stack, with the defaults filled in. */
export type Settings = z.infer<typeof settingsSchema>;

/** The configuration as the user writes it, in which keys with a default may be missing. */
export type SettingsInput = z.input<typeof settingsSchema>;

export type HaproxySettings = z.infer<typeof haproxyEntry>;

/** A load balancer that is managed through the user's own commands. The values in `environment` are secrets. */
export type CommandSettings = z.infer<typeof commandBalancer>;

export const settingKeys = Object.keys(settingsSchema.shape) as readonly (keyof Settings)[];

/**
 * Reads and validates the stack's configuration.
 * @param getConfigText returns the JSON text of a key under `openshift-masters:`, or undefined or "" if the key is not set
 * @throws Refusal with one line for each problem
 */
export const readSettings = (getConfigText: (key: string) => string | undefined): Settings =>
  checkSettings(Object.fromEntries(settingKeys.map((key) => [key, parseConfigValue(getConfigText(key))])));

/** Finds unknown keys under `openshift-masters:`, so that a typo does not silently select a default. */
export const unknownKeys = (keys: readonly string[]): string[] =>
  keys
    .filter((key) => key.startsWith("openshift-masters:"))
    .map((key) => key.slice("openshift-masters:".length))
    .filter((key) => !(settingKeys as readonly string[]).includes(key));

/** Finds valid keys under a misspelled `openshift-masters` namespace, which would be silently ignored. */
export const findMisspelledKeys = (keys: readonly string[]): string[] =>
  keys.filter((key) => {
    const [prefix = "", name = ""] = key.split(":");
    const isMisspelled = /^open[-_]?shift[-_]?master/i.test(prefix) && prefix !== "openshift-masters";
    return isMisspelled && (settingKeys as readonly string[]).includes(name);
  });

/** Checks the stack's config keys (`namespace:name`). @throws Refusal for a key that would be silently ignored */
export function refuseUnknownKeys(keys: readonly string[]): void {
  const misspelledKeys = findMisspelledKeys(keys);
  if (misspelledKeys.length > 0)
    throw new Refusal(
      "settings",
      `nothing reads ${misspelledKeys.join(", ")}: the keys of this program begin with openshift-masters:, not otherwise`,
    );
  const unknownKeyNames = unknownKeys(keys).map((key) => `openshift-masters:${maskedKey(key)}`);
  if (unknownKeyNames.length > 0)
    throw new Refusal("settings", `there is no key ${unknownKeyNames.join(", ")}; there are ${settingKeys.join(", ")}`);
}

/** Parses a configuration value as JSON. Invalid JSON is returned as text, so that an error can quote it. */
export function parseConfigValue(text: string | undefined): unknown {
  if (text === undefined || text === "") return undefined;
  try {
    return JSON.parse(text);
  } catch {
    return text;
  }
}

/** Validates the value of each key and fills in the defaults. @throws Refusal with one line for each problem */
export function checkSettings(rawValues: Readonly<Record<string, unknown>>): Settings {
  const definedValues = filterKeys(rawValues, (_key, value) => value !== undefined && value !== null);
  const rawConfig: Record<string, unknown> = {
    ssh: {},
    backup: {},
    ...definedValues,
    etcd: normalizeEtcdHosts(definedValues["etcd"]),
  };
  const result = settingsSchema.safeParse(rawConfig);
  const problems = result.success
    ? [
        ...duplicateHostErrors(result.data),
        ...conflictingLogins(result.data),
        ...inventoryErrors(result.data),
        ...testRestoreHostErrors(result.data),
      ]
    : result.error.issues.flatMap((issue) => describeIssue(issue, rawConfig));
  if (!result.success || problems.length > 0)
    throw new Refusal(
      "settings",
      `refusing the stack's configuration, nothing was touched:\n${problems.map((line) => `  - ${line}`).join("\n")}`,
    );
  return result.data;
}

/** Treats `etcd.hosts` without a value as no hosts. That is what remains when the user deletes its last entry. */
const normalizeEtcdHosts = (etcd: unknown): unknown =>
  typeof etcd === "object" && etcd !== null && "hosts" in etcd && (etcd.hosts === null || etcd.hosts === "")
    ? { ...etcd, hosts: {} }
    : etcd;

type Issue = z.core.$ZodIssue;

function describeIssue(issue: Issue, rawConfig: unknown): string[] {
  if (issue.code === "invalid_union" && issue.errors.length > 0) {
    const kind = (valueAt(rawConfig, issue.path) as { kind?: unknown } | undefined)?.kind;
    const unionIssues = issue.errors[kind === "command" ? 0 : issue.errors.length - 1] ?? [];
    return unionIssues.flatMap((inner) => describeIssue({ ...inner, path: [...issue.path, ...inner.path] }, rawConfig));
  }
  const location = ["openshift-masters:" + String(issue.path[0] ?? ""), ...issue.path.slice(1).map(String)].join(".");
  if (issue.code === "unrecognized_keys")
    return issue.keys.map(
      (key) => `${location}${location.endsWith(":") ? "" : "."}${maskedKey(key)}: there is no such key`,
    );
  const valueSuffix = issue.path.some(isSecret) ? "" : `, got ${maskedValue(valueAt(rawConfig, issue.path))}`;
  const inner = issue.code === "invalid_key" ? issue.issues.map((cause) => cause.message).join(", ") : issue.message;
  return [
    `${location}: ${inner}${issue.code === "invalid_key" ? `, got ${maskedValue(issue.path.at(-1))}` : valueSuffix}`,
  ];
}

const valueAt = (rawConfig: unknown, path: readonly PropertyKey[]): unknown =>
  path.reduce<unknown>(
    (value, key) =>
      typeof value === "object" && value !== null ? (value as Record<PropertyKey, unknown>)[key] : undefined,
    rawConfig,
  );

/** Checks whether a configuration key holds a secret. Such values never appear in a message. */
const isSecret = (key: PropertyKey): boolean => key === "sshPassphrase" || key === "environment";

/** Hides the part of a key that may be a secret value. After a typo, YAML can read `key:value` as a single key. */
const maskedKey = (key: string): string => escapeControls(key.replace(/(?<=[\s:=])[^]+/, "(not shown)"));

/** Matches the text after a word such as `password`, because a YAML typo can put a secret inside another value. */
const secretPattern = /(?<=passphrase|password|environment)(?!":"\(not shown\)")[^]+/i;

function maskedValue(value: unknown): string {
  const maskSecret = (key: string, inner: unknown): unknown => (isSecret(key) ? "(not shown)" : inner);
  const json =
    value === undefined ? "nothing" : JSON.stringify(value, maskSecret).replace(secretPattern, " (not shown)");
  return json.length > 80 ? `${json.slice(0, 80)}…` : json;
}

type HostMap = Settings["nodes"];

const colocationHint = ". For haproxy on a master or a node, use the same name and address in both lines";

function duplicateHostErrors(settings: Settings): string[] {
  const keyPathByIdentity = new Map<string, string>();
  const problems: string[] = [];
  const { masters, nodes } = settings;
  // One host may have two entries: haproxy may run on a master or a node, and etcd on a node or a load balancer.
  const loadBalancers = withoutSharedHosts(haproxiesIn(settings), { ...nodes, ...masters });
  const etcdHosts = withoutSharedHosts(settings.etcd.hosts, { ...nodes, ...loadBalancers });
  for (const [group, hosts] of Object.entries({ masters, loadBalancers, nodes, "etcd.hosts": etcdHosts }))
    for (const [name, { address, sshAddress = address }] of Object.entries<HostMap[string]>(hosts)) {
      const keyPath = `openshift-masters:${group}.${name}`;
      for (const nameOrAddress of new Set([canonicalAddress(address), canonicalAddress(sshAddress), `name ${name}`])) {
        const other = keyPathByIdentity.get(nameOrAddress);
        if (other === undefined) keyPathByIdentity.set(nameOrAddress, keyPath);
        else
          problems.push(
            `${keyPath}: ${nameOrAddress.startsWith("name ") ? "the name" : `the address ${nameOrAddress}`} is already that of ${other}; every host needs its own${group === "loadBalancers" || other.includes(":loadBalancers.") ? colocationHint : ""}`,
          );
      }
    }
  return problems;
}

/** Leaves out the hosts that `otherHosts` also contains with the same name and address. */
const withoutSharedHosts = (hosts: HostMap, otherHosts: HostMap): HostMap =>
  filterKeys(hosts, (name, { address }) => !isSameHost(address, ownValue(otherHosts, name)));

const isSameHost = (address: string, other: HostMap[string] | undefined): boolean =>
  other !== undefined && canonicalAddress(other.address) === canonicalAddress(address);

/** Reports hosts whose two entries differ in SSH settings. A host has one SSH connection for all of its roles. */
const conflictingLogins = (settings: Settings): string[] =>
  Object.entries(haproxiesIn(settings)).flatMap(([name, balancer]) =>
    (["masters", "nodes"] as const).flatMap((group) => {
      const other = ownValue<HostMap[string]>(settings[group], name);
      if (!isSameHost(balancer.address, other)) return [];
      return (Object.keys(loginFields) as (keyof LogInSettings)[])
        .filter((key) => JSON.stringify(balancer[key]) !== JSON.stringify(other?.[key]))
        .map(
          (key) =>
            `openshift-masters:loadBalancers.${name}.${key}: differs from openshift-masters:${group}.${name}.${key}; both lines of one host need the same SSH settings`,
        );
    }),
  );

/** Reports an error if the host for test restores is declared elsewhere in the configuration with another address. */
function testRestoreHostErrors({ backup: { rehearsal }, ...settings }: Settings): string[] {
  if (typeof rehearsal === "boolean") return [];
  return (["masters", "loadBalancers", "nodes"] as const).flatMap((group) => {
    const entry = settings[group][rehearsal.host];
    if (entry === undefined || !("address" in entry)) return [];
    if (canonicalAddress(entry.address) === canonicalAddress(rehearsal.address)) return [];
    return [
      `openshift-masters:backup.rehearsal.address: ${rehearsal.host} is declared with the address ${entry.address} in openshift-masters:${group}; name that one`,
    ];
  });
}

const inventoryErrors = ({ inventory: { host: remoteHost, ...inventory } }: Settings): string[] => [
  ...(["address", "path"] as const)
    .filter((key) => remoteHost !== undefined && inventory[key] === undefined)
    .map((key) => `openshift-masters:inventory.${key}: the inventory lies on another host, expected its ${key}`),
  ...(remoteHost !== undefined && inventory.commit
    ? ["openshift-masters:inventory.commit: the inventory lies on another host, and git is asked on this machine only"]
    : []),
];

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
  const addRole = (role: Role, entries: readonly (readonly [string, { readonly address: string }])[]): void => {
    for (const [name, { address }] of entries) {
      const { roles, ...hostFields } = hosts[name] ?? { address, roles: [] };
      hosts[name] = { ...hostFields, roles: [...new Set([...roles, role])] };
    }
  };
  addRole("etcd", Object.entries(settings.etcd.hosts));
  addRole("node", Object.entries(settings.nodes));
  addRole("balancer", Object.entries(haproxiesIn(settings)));
  return hosts;
}

/** Returns the host's own SSH settings, or undefined if it has none or is not declared. */
export function hostLoginSettings(
  { masters, loadBalancers, nodes, etcd }: Settings,
  name: string,
): LogInSettings | undefined {
  const entry: object = masters[name] ?? loadBalancers[name] ?? nodes[name] ?? etcd.hosts[name] ?? {};
  const login = filterKeys({ ...entry }, (key) => key in loginFields);
  return Object.keys(login).length === 0 ? undefined : login;
}
