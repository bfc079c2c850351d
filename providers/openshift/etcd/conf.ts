/**
 * `/etc/etcd/etcd.conf`, which a shell sources: reads values, and takes a removed member out of ETCD_INITIAL_CLUSTER
 * (`name=peerURL,…`). Only the line that takes effect changes; etcd needs no restart for it.
 */
import { Refusal } from "../../text/refusal.ts";
import { dropItems, effectiveAssignment, itemsOf } from "../../text/shell-assignments.ts";
import { canonicalAddress } from "../host/addresses.ts";

const KEY = "ETCD_INITIAL_CLUSTER";

/** One entry of ETCD_INITIAL_CLUSTER. A member with several peer URLs has several entries of one name. */
export interface InitialMember {
  readonly name: string;
  readonly url: string;
}

/** A member as the cluster itself lists it. */
export interface LeavingMember {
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
export function initialCluster(conf: string): InitialMember[] {
  const assignment = effectiveAssignment(conf, KEY);
  return itemsOf(assignment?.value ?? "").map((item) => parseInitialMember(item, assignment?.line ?? 0));
}

/**
 * Takes a member's entries out of ETCD_INITIAL_CLUSTER. An entry is the member's when host and port of its URL are
 * those of one of `peerURLs` exactly; without any `peerURLs`, when its name is. Nothing of the member there: the text
 * as it was.
 * @throws Refusal when the name stands at a URL that is not the member's (two candidates), when no entry would be left,
 *   or when the line cannot be edited safely.
 */
export function dropMember(conf: string, member: LeavingMember): { text: string; dropped: InitialMember[] } {
  const assignment = effectiveAssignment(conf, KEY);
  if (assignment === undefined) return { text: conf, dropped: [] };
  const { line } = assignment;
  const isMembers = memberMatcher(member, initialCluster(conf), line);
  const { text, dropped, left } = dropItems(conf, assignment, (item) => isMembers(parseInitialMember(item, line)));
  if (dropped.length > 0 && left.length === 0) {
    throw new Refusal(
      "last-initial-member",
      `refusing to leave ${KEY} empty: ${member.name} is the only member it names`,
    ).at(`line ${line}`);
  }
  return { text, dropped: dropped.map((item) => parseInitialMember(item, line)) };
}

function memberMatcher(
  member: LeavingMember,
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
