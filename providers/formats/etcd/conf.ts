/**
 * `/etc/etcd/etcd.conf`: reads values, and takes a member out of ETCD_INITIAL_CLUSTER (`name=peerURL,…`) or puts one
 * in. Only the line that takes effect changes; etcd needs no restart for it.
 */
import { canonicalAddress } from "../addresses.ts";
import { mapValues } from "../collections.ts";
import { appendItem, dropItems, effectiveAssignment, itemsOf, setValue } from "../shell-assignments.ts";
import { systemdAssignment } from "../systemd-assignments.ts";
import { escapeControls } from "../text/quote.ts";
import { Refusal } from "../text/refusal.ts";

const KEY = "ETCD_INITIAL_CLUSTER";

const readers = { shell: effectiveAssignment, systemd: systemdAssignment } as const;

/** Who reads the file when etcd starts. */
export type ConfReader = keyof typeof readers;

/** One entry of ETCD_INITIAL_CLUSTER. A member with several peer URLs has several entries of one name. */
export interface InitialMember {
  readonly name: string;
  readonly url: string;
}

/** A member as the cluster itself lists it. */
export interface NamedMember {
  readonly name: string;
  readonly peerURLs: readonly string[];
}

/** Host (IPv6 without brackets, one spelling) and port of a URL; undefined when the text is none. */
export function hostAndPort(url: string): { host: string; port: string } | undefined {
  const match = /^(?:[a-z][a-z0-9+.-]*:\/\/)?(?:\[([0-9a-f:.]+)\]|([^\s:/?#@[\]]+))(?::(\d+))?(?:[/?#]\S*)?$/i.exec(
    url,
  );
  const host = match?.[1] ?? match?.[2];
  return host === undefined ? undefined : { host: canonicalAddress(host), port: match?.[3] ?? "" };
}

/**
 * The entries of ETCD_INITIAL_CLUSTER, in the order of the file; none when it is not set.
 * @throws Refusal naming the line when an entry is not `name=url`.
 */
export function initialCluster(conf: string, reader: ConfReader = "shell"): InitialMember[] {
  const assignment = readers[reader](conf, KEY);
  return itemsOf(assignment?.value ?? "").map((item) => parseInitialMember(item, assignment?.line ?? 0));
}

/**
 * Takes a member's entries out of ETCD_INITIAL_CLUSTER. An entry is the member's when host and port of its URL are
 * those of one of `peerURLs` exactly; without any `peerURLs`, when its name is. Nothing of the member there: the text
 * as it was.
 * @throws Refusal when the name stands at a URL that is not the member's (two candidates), when no entry would be left,
 *   or when the line cannot be edited safely.
 */
export function dropMember(
  conf: string,
  member: NamedMember,
  reader: ConfReader = "shell",
): { text: string; dropped: InitialMember[] } {
  const assignment = readers[reader](conf, KEY);
  if (assignment === undefined) return { text: conf, dropped: [] };
  const { line } = assignment;
  const isMembers = memberMatcher(member, initialCluster(conf, reader), line);
  const { text, dropped, left } = dropItems(conf, assignment, (item) => isMembers(parseInitialMember(item, line)));
  if (dropped.length > 0 && left.length === 0) {
    throw new Refusal(
      "last-initial-member",
      `refusing to leave ${KEY} empty: ${member.name} is the only member it names`,
    ).at(`line ${line}`);
  }
  return { text, dropped: dropped.map((item) => parseInitialMember(item, line)) };
}

/** Keys of one file that are read; etcd has about 70. */
const mostSettings = 200;

/** Every `ETCD_…` that the file sets. @throws Refusal naming the line where a value is not plain */
export function etcdSettingsIn(conf: string, reader: ConfReader): Record<string, string> {
  const keys = new Set(conf.match(/\bETCD_[A-Z0-9_]+(?=[ \t]*=)/g));
  if (keys.size > mostSettings)
    throw new Refusal("assignment-not-plain", `it names more than ${mostSettings} variables of etcd; is it etcd's?`);
  return mapValues(Object.fromEntries([...keys].map((key) => [key, key])), (key) => readers[reader](conf, key)?.value);
}

/** The member that a master's own file describes. @throws Refusal when it lacks a name or a peer URL */
export function ownMember(conf: string): NamedMember {
  const valueOf = (key: string): string => {
    const value = effectiveAssignment(conf, key)?.value ?? "";
    if (value === "") throw new Refusal("initial-member-invalid", `${key} is not set; set it as on the other members`);
    return value;
  };
  return { name: valueOf("ETCD_NAME"), peerURLs: itemsOf(valueOf("ETCD_INITIAL_ADVERTISE_PEER_URLS")) };
}

/** A master's own file, for its first start as a new member beside these. @throws Refusal as `dropMember` does */
export const confForJoining = (conf: string, others: readonly NamedMember[]): string =>
  setValue(
    setValue(conf, KEY, [...others, ownMember(conf)].flatMap(entriesOf).join(",")),
    "ETCD_INITIAL_CLUSTER_STATE",
    "existing",
  );

/** Adds a member to ETCD_INITIAL_CLUSTER, if that is set and lacks its name. @throws Refusal as `dropMember` does */
export function addInitialMember(conf: string, member: NamedMember, reader: ConfReader): string {
  const assignment = readers[reader](conf, KEY);
  if (assignment === undefined || initialCluster(conf, reader).some(({ name }) => name === member.name)) return conf;
  return appendItem(conf, assignment, entriesOf(member).join(","));
}

/** Names and URLs come from hosts, and go into a file that a shell runs. */
const entriesOf = ({ name, peerURLs }: NamedMember): string[] =>
  peerURLs.map((url) => {
    if (/^[\w.-]+$/.test(name) && /^https?:\/\/[\w.:[\]-]+\/?$/.test(url)) return `${name}=${url}`;
    const entry = escapeControls(`${name}=${url}`);
    throw new Refusal("initial-member-invalid", `"${entry}" is no plain name and URL for ${KEY}; join it by hand`);
  });

function memberMatcher(
  member: NamedMember,
  entries: readonly InitialMember[],
  line: number,
): (entry: InitialMember) => boolean {
  if (member.peerURLs.length === 0) return (entry) => entry.name === member.name;
  const peers = new Set(member.peerURLs.map((url) => comparableHostPort(url, `peer URL of ${member.name}`)));
  const isMembers = ({ url }: InitialMember): boolean => peers.has(comparableHostPort(url, `line ${line}: ${KEY}`));
  const namesake = entries.find((entry) => entry.name === member.name && !isMembers(entry));
  if (namesake === undefined) return isMembers;
  throw new Refusal(
    "initial-member-elsewhere",
    `${KEY} names ${member.name} at ${namesake.url}, but the cluster lists that member at ` +
      `${member.peerURLs.join(", ")}: which entry is meant is not certain; correct the line by hand`,
  ).at(`line ${line}`);
}

function comparableHostPort(url: string, where: string): string {
  const authority = hostAndPort(url);
  if (authority === undefined) throw new Refusal("url-invalid", `"${url}" is not a URL; correct it by hand`).at(where);
  return `${authority.host} ${authority.port}`;
}

/** etcd splits an entry at its first `=`. */
function parseInitialMember(item: string, line: number): InitialMember {
  const [, name, url] = /^([^=\s]+)=(\S+)$/.exec(item) ?? [];
  if (name !== undefined && url !== undefined) return { name, url };
  throw new Refusal(
    "initial-member-invalid",
    `${KEY} holds "${item}", which is not name=url; correct the line by hand`,
  ).at(`line ${line}`);
}
