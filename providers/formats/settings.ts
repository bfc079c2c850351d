/** The stack's configuration and its checks. The keys' names never change: they are the administrator's interface. */
import { z } from "zod";
import { canonicalAddress } from "./addresses.ts";
import { filterKeys, mapValues, ownValue } from "./collections.ts";
import type { HostAddresses } from "./facts.ts";
import { type ClusterHost, type ClusterHosts, type Role, addressesOf, asMasters, withoutEtcdRole } from "./roles.ts";
import { escapeControls } from "./text/quote.ts";
import { Refusal } from "./text/refusal.ts";

const label = /^(?!-)[a-z0-9-]{1,63}(?<!-)$/;

/** A host name as of RFC 1123, in lower case. */
export const isHostName = (text: string): boolean =>
  text.length <= 253 && text.split(".").every((part) => label.test(part));

const ipv4 = /^((25[0-5]|2[0-4]\d|1?\d?\d)(\.(?!$)|$)){4}$/;

/** An IP address or a host name. */
export const isAddress = (text: string): boolean =>
  ipv4.test(text) || z.ipv6().safeParse(text).success || (isHostName(text) && !/^[\d.]+$/.test(text));

/** `192.168.55.5:8443`, `[fd00::5]:8443`, `api.example.com:443`. */
const isEndpoint = (text: string): boolean => {
  const [, bracketed, plain, port = ""] = /^(?:\[([^\]]*)\]|([^:]*)):(\d{1,5})$/.exec(text) ?? [];
  const inRange = Number(port) > 0 && Number(port) < 65536;
  return inRange && (bracketed === undefined ? isAddress(plain ?? "") : z.ipv6().safeParse(bracketed).success);
};

const hostName = z.string().refine(isHostName, { error: "expected a host name as of RFC 1123, in lower case" });

const address = z.string().refine(isAddress, { error: "expected an IP address or a host name" });

/** An alias of ssh's configuration may have capitals and underscores. */
const addressOrAlias = z.string().refine((text) => isAddress(text) || /^[A-Za-z_][\w.-]*$/.test(text), {
  error: "expected an IP address or a host name",
});

const absolute = z.string().regex(/^\/[^\0\n]*$/, { error: "expected an absolute path" });

const oneLine = z
  .string()
  .min(1)
  .regex(/^[^\0\n\r]*$/, { error: "expected one line of text" });

const port = z.int().min(1).max(65535);

const bastion = z.strictObject({
  host: oneLine,
  user: oneLine,
  port: port.optional(),
  privateKeyPath: oneLine.optional(),
});

/** SSH settings by which one host overrides the common `ssh`. */
export const logInFields = {
  // where SSH reaches it, if the cluster knows it by another address
  sshAddress: addressOrAlias.optional(),
  user: oneLine.optional(),
  port: port.optional(),
  become: z.boolean().optional(),
  privateKeyPath: oneLine.optional(),
  bastion: z.union([z.literal(false), bastion], { error: "expected false, or a host: { host, user, … }" }).optional(),
};
export type LogInSettings = z.infer<z.ZodObject<typeof logInFields>>;

const host = z.strictObject({ address, ...logInFields });

const masterLine = host.extend({
  // false: its member leaves etcd, and it stays a master; without the key again, that member is joined anew
  etcd: z.boolean().optional(),
});

const haproxy = z.strictObject({
  kind: z.literal("haproxy").default("haproxy"),
  address,
  ...logInFields,
  config: absolute.default("/etc/haproxy/haproxy.cfg"),
  service: oneLine
    .regex(/^(?!.*\.service$)[A-Za-z0-9@_][A-Za-z0-9@._-]*$/, {
      error: "expected a systemd unit's name, without .service",
    })
    .default("haproxy"),
  // seconds to wait for the sessions of a server that goes out; by default 60, or less once no session ends
  drain: z.int().min(0).max(3600).optional(),
  restart: z.boolean().default(false),
  // where the API answers through it; without one its own address, port 8443
  api: z.string().refine(isEndpoint, { error: "expected <address>:<port>" }).optional(),
});

const variable = z.string().regex(/^(?!OPENSHIFT_MASTERS_)[A-Za-z_][A-Za-z0-9_]*$/, {
  error: "expected the name of an environment variable, of letters, digits and _; OPENSHIFT_MASTERS_… are taken",
});

const byCommand = z.strictObject({
  kind: z.literal("command"),
  set: oneLine,
  verify: oneLine,
  // the port of the masters' APIs in the pool that its commands are given
  apiPort: port.default(8443),
  environment: z
    .record(variable, z.string().regex(/^[^\0]*$/, { error: "expected text (in YAML, in quotes), without NUL" }))
    .default({}),
});

/** Another host on which a snapshot's restore is rehearsed. Anything but an object gets the list of all forms. */
const rehearsalHost = z.strictObject(
  { host: hostName, address },
  {
    error: (issue) =>
      issue.code === "invalid_type" ? "expected true, false, or a host: { host, address }" : undefined,
  },
);

/** Every key below `openshift-masters:`, with its default. */
export const settingsSchema = z.strictObject({
  /** How to log in to the hosts. */
  ssh: z.strictObject({
    config: z.union([z.boolean(), oneLine]).optional(),
    // user, port and knownHosts get their defaults in remote/ssh/route.ts, after ssh's configuration was asked
    user: oneLine.optional(),
    become: z.boolean().default(false),
    privateKeyPath: oneLine.optional(),
    agent: z.boolean().optional(),
    sshPassphrase: z.string().optional(),
    knownHosts: oneLine.optional(),
    port: port.optional(),
    bastion: bastion.optional(),
  }),
  /** Name → address. Deleting an entry retires that master. */
  masters: z
    .record(hostName, masterLine)
    .refine((masters) => Object.keys(masters).length > 0, { error: "expected at least one master" }),
  /** Name → a haproxy that is edited over SSH, or, with `kind: "command"`, your own commands. */
  loadBalancers: z.record(hostName, z.union([byCommand, haproxy])).default({}),
  /** Name → address of the other nodes. */
  nodes: z.record(hostName, host).default({}),
  /** True: deleting an entry of `nodes` retires that node. Otherwise the node is only forgotten. */
  retireNodes: z.boolean().default(false),
  /** Ansible's inventory. */
  inventory: z.strictObject({
    // a file, or a folder of files; without it the one that Ansible takes on this machine
    path: oneLine.optional(),
    host: hostName.optional(),
    address: address.optional(),
    // moves the host_vars of a retired host to the folder retired-<run>; otherwise a note names them
    moveHostVars: z.boolean().default(false),
    // in a git work tree of this machine: the edit is committed, and nothing else
    commit: z.boolean().default(false),
  }),
  /** Where backups and snapshots go, how many are kept, and to whom they are encrypted. */
  backup: z.strictObject({
    directory: absolute.default("/backup"),
    archive: oneLine.default("./backups"),
    keep: z.int().min(1).default(7),
    stamp: z.string().max(200).default(""),
    encrypt: oneLine.optional(),
    identity: oneLine.optional(),
    rehearsal: z.union([z.boolean(), rehearsalHost]).default(true),
    // true: every set that is taken is booted on this machine, and a run goes on only if it does
    drill: z.boolean().default(false),
    // a folder with openshift, oc, etcd and etcdctl for a drill; without it they are copied from the hosts
    programs: oneLine.optional(),
  }),
  /** How long a drain waits for pods. */
  drain: z
    .strictObject({
      // seconds that the drain of one host may take
      timeout: z.int().min(10).max(86_400).default(300),
      // nodes that are drained at the same time, if they share no budget and no application
      atOnce: z.int().min(1).max(20).default(1),
      // what becomes of the load balancers and the Node when it is blocked
      blocked: z.enum(["leave", "put-back"]).default("leave"),
    })
    .prefault({}),
  /** Hosts of etcd that are not masters, and what becomes of a removed member's data. */
  etcd: z
    .strictObject({
      // hosts with a member of etcd that are no masters, which may be without one then; one line fewer retires one
      hosts: z.record(hostName, host).default({}),
      // true: the run that removes a member renames its data to /var/lib/etcd/member.removed-<run>, so that no etcd
      // starts on it again. Nothing is ever deleted
      purge: z.boolean().default(false),
    })
    .prefault({}),
  /** How many nodes are updated at the same time. */
  flannel: z
    .strictObject({
      // nodes that are done at the same time; masters go before them, one by one
      atOnce: z.int().min(1).max(100).default(10),
    })
    .prefault({}),
  /** When the remaining APIs restart after their configuration is edited. `later`: not until this is `now` again. */
  restart: z.enum(["now", "later"]).default("now"),
  /** `destroy`: a retirement ends by destroying those credentials on the host that an off-host archive holds. */
  credentials: z.enum(["keep", "destroy"]).default("keep"),
  /** `clean`: the entries of retired hosts are deleted from /etc/hosts on the declared hosts. */
  etcHosts: z.enum(["keep", "clean"]).default("keep"),
  /** Accepted risks, by the names that a refusal shows. */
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
  /** Allows fault injection. */
  lab: z.boolean().default(false),
});

/** The whole configuration of a stack, with its defaults. */
export type Settings = z.infer<typeof settingsSchema>;

/** As a person writes it: what has a default may be missing. */
export type GivenSettings = z.input<typeof settingsSchema>;

/** A haproxy that is edited over SSH. */
export type HaproxySettings = z.infer<typeof haproxy>;

/** Any other load balancer: the administrator's own commands. The values of its environment are secrets. */
export type CommandSettings = z.infer<typeof byCommand>;

/** The keys below `openshift-masters:` that are read. */
export const settingKeys = Object.keys(settingsSchema.shape) as readonly (keyof Settings)[];

/**
 * Reads and checks the stack's configuration.
 * @param get the text of a key below `openshift-masters:`, JSON as the engine hands it over; undefined or empty: not
 *   set
 * @throws Refusal with one line for each thing that is wrong
 */
export const settingsFrom = (get: (key: string) => string | undefined): Settings =>
  checkSettings(Object.fromEntries(settingKeys.map((key) => [key, configuredValue(get(key))])));

/** Keys below `openshift-masters:` that nothing reads: a slip of the pen must not pass for a default. */
export const unknownKeys = (keys: readonly string[]): string[] =>
  keys
    .filter((key) => key.startsWith("openshift-masters:"))
    .map((key) => key.slice("openshift-masters:".length))
    .filter((key) => !(settingKeys as readonly string[]).includes(key));

/** Our keys below a misspelt `openshift-masters`: they would be ignored without a word. */
export const misspeltKeys = (keys: readonly string[]): string[] =>
  keys.filter((key) => {
    const [prefix = "", name = ""] = key.split(":");
    const isNearly = /^open[-_]?shift[-_]?master/i.test(prefix) && prefix !== "openshift-masters";
    return isNearly && (settingKeys as readonly string[]).includes(name);
  });

/** @param keys all keys of a stack, with their namespaces @throws Refusal for one that would be ignored silently */
export function refuseUnreadKeys(keys: readonly string[]): void {
  const misspelt = misspeltKeys(keys);
  if (misspelt.length > 0)
    throw new Refusal(
      "settings",
      `nothing reads ${misspelt.join(", ")}: the keys of this program begin with openshift-masters:, not otherwise`,
    );
  const unknown = unknownKeys(keys).map((key) => `openshift-masters:${shownKey(key)}`);
  if (unknown.length > 0)
    throw new Refusal("settings", `there is no key ${unknown.join(", ")}; there are ${settingKeys.join(", ")}`);
}

/** Parses a value as JSON; anything else stays text, so that a refusal can quote it. */
export function configuredValue(text: string | undefined): unknown {
  if (text === undefined || text === "") return undefined;
  try {
    return JSON.parse(text);
  } catch {
    return text;
  }
}

/**
 * Checks the stack's configuration.
 * @param raw value of each key; a missing key is absent or undefined
 * @throws Refusal with one line for each thing that is wrong
 */
export function checkSettings(raw: Readonly<Record<string, unknown>>): Settings {
  const set = filterKeys(raw, (_key, value) => value !== undefined && value !== null);
  const given: Record<string, unknown> = { ssh: {}, backup: {}, ...set, etcd: withoutEmptyHosts(set["etcd"]) };
  const result = settingsSchema.safeParse(given);
  const wrong = result.success
    ? [
        ...duplicates(result.data),
        ...differentLogIns(result.data),
        ...incomplete(result.data),
        ...otherAddress(result.data),
      ]
    : result.error.issues.flatMap((issue) => complaint(issue, given));
  if (!result.success || wrong.length > 0)
    throw new Refusal(
      "settings",
      `refusing the stack's configuration, nothing was touched:\n${wrong.map((line) => `  - ${line}`).join("\n")}`,
    );
  return result.data;
}

/** With its last line deleted, `hosts:` stands there without a value. */
const withoutEmptyHosts = (etcd: unknown): unknown =>
  typeof etcd === "object" && etcd !== null && "hosts" in etcd && (etcd.hosts === null || etcd.hosts === "")
    ? { ...etcd, hosts: {} }
    : etcd;

type Issue = z.core.$ZodIssue;

function complaint(issue: Issue, given: unknown): string[] {
  if (issue.code === "invalid_union" && issue.errors.length > 0) {
    const kind = (valueAt(given, issue.path) as { kind?: unknown } | undefined)?.kind;
    const branch = issue.errors[kind === "command" ? 0 : issue.errors.length - 1] ?? [];
    return branch.flatMap((inner) => complaint({ ...inner, path: [...issue.path, ...inner.path] }, given));
  }
  const where = ["openshift-masters:" + String(issue.path[0] ?? ""), ...issue.path.slice(1).map(String)].join(".");
  if (issue.code === "unrecognized_keys")
    return issue.keys.map((key) => `${where}${where.endsWith(":") ? "" : "."}${shownKey(key)}: there is no such key`);
  const got = issue.path.some(isSecret) ? "" : `, got ${shownValue(valueAt(given, issue.path))}`;
  const inner = issue.code === "invalid_key" ? issue.issues.map((cause) => cause.message).join(", ") : issue.message;
  return [`${where}: ${inner}${issue.code === "invalid_key" ? `, got ${shownValue(issue.path.at(-1))}` : got}`];
}

const valueAt = (given: unknown, path: readonly PropertyKey[]): unknown =>
  path.reduce<unknown>(
    (value, key) =>
      typeof value === "object" && value !== null ? (value as Record<PropertyKey, unknown>)[key] : undefined,
    given,
  );

/** Values below these keys never appear in a message. */
const isSecret = (key: PropertyKey): boolean => key === "sshPassphrase" || key === "environment";

/** With a colon or a space missing, YAML reads a key and its value as one key. */
const shownKey = (key: string): string => escapeControls(key.replace(/(?<=[\s:=])[^]+/, "(not shown)"));

/** A typo can also move a secret into the text of another value. */
const secretInText = /(?<=passphrase|password|environment)(?!":"\(not shown\)")[^]+/i;

function shownValue(value: unknown): string {
  const masked = (key: string, inner: unknown): unknown => (isSecret(key) ? "(not shown)" : inner);
  const json = value === undefined ? "nothing" : JSON.stringify(value, masked).replace(secretInText, " (not shown)");
  return json.length > 80 ? `${json.slice(0, 80)}…` : json;
}

type HostLines = Settings["nodes"];

const sharedHostHint = ". For haproxy on a master or a node, use the same name and address in both lines";

function duplicates(settings: Settings): string[] {
  const places = new Map<string, string>();
  const wrong: string[] = [];
  const { masters, nodes } = settings;
  // haproxy may run on a master or a node, and etcd on a node or a load balancer
  const loadBalancers = notDeclaredIn(haproxiesIn(settings), { ...nodes, ...masters });
  const etcdHosts = notDeclaredIn(settings.etcd.hosts, { ...nodes, ...loadBalancers });
  for (const [group, hosts] of Object.entries({ masters, loadBalancers, nodes, "etcd.hosts": etcdHosts }))
    for (const [name, { address, sshAddress = address }] of Object.entries<HostLines[string]>(hosts)) {
      const here = `openshift-masters:${group}.${name}`;
      for (const taken of new Set([canonicalAddress(address), canonicalAddress(sshAddress), `name ${name}`])) {
        const other = places.get(taken);
        if (other === undefined) places.set(taken, here);
        else
          wrong.push(
            `${here}: ${taken.startsWith("name ") ? "the name" : `the address ${taken}`} is already that of ${other}; every host needs its own${group === "loadBalancers" || other.includes(":loadBalancers.") ? sharedHostHint : ""}`,
          );
      }
    }
  return wrong;
}

/** Leaves out the hosts that are also among `others`, with the same name and address. */
const notDeclaredIn = (hosts: HostLines, others: HostLines): HostLines =>
  filterKeys(hosts, (name, { address }) => !isSameHost(address, ownValue(others, name)));

const isSameHost = (address: string, other: HostLines[string] | undefined): boolean =>
  other !== undefined && canonicalAddress(other.address) === canonicalAddress(address);

/** A host has one SSH connection, whichever role it is used for. */
const differentLogIns = (settings: Settings): string[] =>
  Object.entries(haproxiesIn(settings)).flatMap(([name, balancer]) =>
    (["masters", "nodes"] as const).flatMap((group) => {
      const other = ownValue<HostLines[string]>(settings[group], name);
      if (!isSameHost(balancer.address, other)) return [];
      return (Object.keys(logInFields) as (keyof LogInSettings)[])
        .filter((key) => JSON.stringify(balancer[key]) !== JSON.stringify(other?.[key]))
        .map(
          (key) =>
            `openshift-masters:loadBalancers.${name}.${key}: differs from openshift-masters:${group}.${name}.${key}; both lines of one host need the same SSH settings`,
        );
    }),
  );

/** A rehearsal host that is declared elsewhere too must have the same address there. */
function otherAddress({ backup: { rehearsal }, ...settings }: Settings): string[] {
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

const incomplete = ({ inventory: { host: elsewhere, ...inventory } }: Settings): string[] => [
  ...(["address", "path"] as const)
    .filter((key) => elsewhere !== undefined && inventory[key] === undefined)
    .map((key) => `openshift-masters:inventory.${key}: the inventory lies on another host, expected its ${key}`),
  ...(elsewhere !== undefined && inventory.commit
    ? ["openshift-masters:inventory.commit: the inventory lies on another host, and git is asked on this machine only"]
    : []),
];

/** The load balancers that are reached over SSH. */
export const haproxiesIn = ({ loadBalancers }: Pick<Settings, "loadBalancers">): Record<string, HaproxySettings> =>
  mapValues(loadBalancers, (entry) => (entry.kind === "haproxy" ? entry : undefined));

/** Masters whose lines say `etcd: false`. */
export const mastersWithoutEtcd = ({ masters }: Pick<Settings, "masters">): string[] =>
  Object.keys(masters).filter((name) => masters[name]?.etcd === false);

/** Every declared host with its roles. @param masters in place of those of the configuration */
export function declaredHosts(
  settings: Settings,
  masters: HostAddresses = addressesOf(settings.masters),
): ClusterHosts {
  const hosts: Record<string, ClusterHost> = { ...withoutEtcdRole(asMasters(masters), mastersWithoutEtcd(settings)) };
  const declare = (role: Role, some: readonly (readonly [string, { readonly address: string }])[]): void => {
    for (const [name, { address }] of some) {
      const { roles, ...known } = hosts[name] ?? { address, roles: [] };
      hosts[name] = { ...known, roles: [...new Set([...roles, role])] };
    }
  };
  declare("etcd", Object.entries(settings.etcd.hosts));
  declare("node", Object.entries(settings.nodes));
  declare("balancer", Object.entries(haproxiesIn(settings)));
  return hosts;
}

export type LogIns = Readonly<Record<string, LogInSettings>>;

/** Undefined for a host without settings of its own, or one that is not declared. */
export function ownLogInOf({ masters, loadBalancers, nodes, etcd }: Settings, name: string): LogInSettings | undefined {
  const entry: object = masters[name] ?? loadBalancers[name] ?? nodes[name] ?? etcd.hosts[name] ?? {};
  const logIn = filterKeys({ ...entry }, (key) => key in logInFields);
  return Object.keys(logIn).length === 0 ? undefined : logIn;
}
