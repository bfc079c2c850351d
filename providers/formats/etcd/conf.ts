/** Reads `/etc/etcd/etcd.conf`, and edits the member list in ETCD_INITIAL_CLUSTER, which needs no etcd restart. */
import { canonicalAddress } from "../addresses.ts";
import { mapValues } from "../collections.ts";
import { appendItem, dropItems, effectiveAssignment, setValue, splitItems } from "../shell-assignments.ts";
import { systemdAssignment } from "../systemd-assignments.ts";
import { maskValue } from "../masked-file.ts";
import { escapeControls } from "../text/quote.ts";
import { Refusal, undefinedIfRefused } from "../text/refusal.ts";

const CLUSTER_KEY = "ETCD_INITIAL_CLUSTER";

export const confReaders = { shell: effectiveAssignment, systemd: systemdAssignment } as const;

/** The program that parses etcd.conf when etcd starts: a shell or systemd. Their syntax rules differ. */
export type ConfReader = keyof typeof confReaders;

/** One entry of ETCD_INITIAL_CLUSTER. A member with several peer URLs has several entries with the same name. */
export interface InitialMember {
  readonly name: string;
  readonly url: string;
}

export interface EtcdPeer {
  readonly name: string;
  readonly peerURLs: readonly string[];
}

/** Parses a URL's normalized host (IPv6 without brackets) and port. Returns undefined for an invalid URL. */
export function hostAndPort(url: string): { host: string; port: string } | undefined {
  const match = /^(?:[a-z][a-z0-9+.-]*:\/\/)?(?:\[([0-9a-f:.]+)\]|([^\s:/?#@[\]]+))(?::(\d+))?(?:[/?#]\S*)?$/i.exec(
    url,
  );
  const host = match?.[1] ?? match?.[2];
  return host === undefined ? undefined : { host: canonicalAddress(host), port: match?.[3] ?? "" };
}

/** Empty if the URL cannot be parsed. */
export const hostOfUrl = (url: string | null | undefined): string => hostAndPort(url ?? "")?.host ?? "";

/** Returns the entries of ETCD_INITIAL_CLUSTER, or none if unset. @throws Refusal if one is not `name=url` */
export function parseInitialCluster(conf: string, reader: ConfReader = "shell"): InitialMember[] {
  const assignment = confReaders[reader](conf, CLUSTER_KEY);
  return splitItems(assignment?.value ?? "").map((item) => parseInitialMember(item, assignment?.line ?? 0));
}

/**
 * Removes a member's entries, if there are any, from ETCD_INITIAL_CLUSTER. Entries are matched by the exact host and
 * port of one of `peerURLs`, or by name if the member has no `peerURLs`.
 * @throws Refusal if the name is listed with another URL, no entry would be left, or the line cannot be edited safely
 */
export function dropMember(
  conf: string,
  member: EtcdPeer,
  reader: ConfReader = "shell",
): { text: string; dropped: InitialMember[] } {
  const assignment = confReaders[reader](conf, CLUSTER_KEY);
  if (assignment === undefined) return { text: conf, dropped: [] };
  const { line } = assignment;
  const belongsToMember = memberMatcher(member, parseInitialCluster(conf, reader), line);
  const { text, dropped, remainingItems } = dropItems(conf, assignment, (item) =>
    belongsToMember(parseInitialMember(item, line)),
  );
  if (dropped.length > 0 && remainingItems.length === 0) {
    throw new Refusal("last-initial-member", {
      summary: `Removing ${member.name} would leave ${CLUSTER_KEY} empty.`,
      details: `${member.name} is the only etcd member that this variable lists.`,
      fix: "Add the remaining etcd members to that line, each as `<name>=<peer URL>`.",
    }).at(`line ${line}`);
  }
  return { text, dropped: dropped.map((item) => parseInitialMember(item, line)) };
}

/** The maximum number of variables that are read from one etcd.conf. etcd has about 70 settings. */
const maxSettings = 200;

/** Returns every `ETCD_…` variable that the file sets. @throws Refusal if a value is not a plain literal */
export function parseEtcdSettings(conf: string, reader: ConfReader): Record<string, string> {
  const keys = new Set(conf.match(/\bETCD_[A-Z0-9_]+(?=[ \t]*=)/g));
  if (keys.size > maxSettings)
    throw new Refusal("assignment-not-plain", {
      summary: `The file has more than ${maxSettings} ETCD_ variables.`,
      details: "etcd does not have that many settings.",
      fix: "Check that this file really is the configuration of etcd.",
    });
  const assignments = Object.fromEntries([...keys].map((key) => [key, confReaders[reader](conf, key)]));
  return mapValues(assignments, (assignment) => assignment?.value);
}

/** Returns the member that a master's own etcd.conf describes. @throws Refusal if it lacks a name or a peer URL */
export function parseOwnMember(conf: string): EtcdPeer {
  const requiredValue = (key: string): string => {
    const value = effectiveAssignment(conf, key)?.value ?? "";
    if (value === "")
      throw new Refusal("initial-member-invalid", {
        summary: `${key} is not set.`,
        fix: `Set ${key} for this host. Use etcd.conf of another etcd member as an example.`,
      });
    return value;
  };
  return { name: requiredValue("ETCD_NAME"), peerURLs: splitItems(requiredValue("ETCD_INITIAL_ADVERTISE_PEER_URLS")) };
}

const FORCE_KEY = "ETCD_FORCE_NEW_CLUSTER";

/** True if etcd would drop all other members at its next start. A value that cannot be read counts as set. */
export const forcesNewCluster = (conf: string, reader: ConfReader): boolean =>
  conf.includes(FORCE_KEY) &&
  !/^(?:0|f|false)?$/i.test(undefinedIfRefused(() => confReaders[reader](conf, FORCE_KEY)?.value ?? "") ?? "true");

/** Lists the certificates and keys that etcd reads when it starts, as far as their paths are plain text. */
export const filesNeededByEtcd = (
  conf: string,
  reader: ConfReader,
  kinds = ["CA", "TRUSTED_CA", "CERT", "KEY"],
): string[] =>
  ["ETCD_", "ETCD_PEER_"]
    .flatMap((prefix) => kinds.map((kind) => `${prefix}${kind}_FILE`))
    .flatMap((key) => undefinedIfRefused(() => confReaders[reader](conf, key)?.value) ?? [])
    .filter((path) => /^\/[^\0\n]{1,1024}$/.test(path));

/** Edits a master's etcd.conf so that it joins the cluster of `otherMembers`. @throws Refusal for an unsafe edit */
export const editConfForJoin = (conf: string, otherMembers: readonly EtcdPeer[]): string =>
  setValue(
    setValue(
      forcesNewCluster(conf, "shell") ? setValue(conf, FORCE_KEY, "false") : conf,
      CLUSTER_KEY,
      [...otherMembers, parseOwnMember(conf)].flatMap(formatEntries).join(","),
    ),
    "ETCD_INITIAL_CLUSTER_STATE",
    "existing",
  );

/** Appends a member to ETCD_INITIAL_CLUSTER if the variable is set and lacks it. @throws Refusal for an unsafe edit */
export function addInitialMember(conf: string, member: EtcdPeer, reader: ConfReader): string {
  const assignment = confReaders[reader](conf, CLUSTER_KEY);
  if (assignment === undefined || parseInitialCluster(conf, reader).some(({ name }) => name === member.name))
    return conf;
  return appendItem(conf, assignment, formatEntries(member).join(","));
}

/** Formats a member as `name=url` entries. The values come from hosts and a shell reads them, so they are checked. */
const formatEntries = ({ name, peerURLs }: EtcdPeer): string[] =>
  peerURLs.map((url) => {
    const isNameValid = /^[\w.-]+$/.test(name);
    if (isNameValid && /^https?:\/\/[\w.:[\]-]+\/?$/.test(url)) return `${name}=${url}`;
    throw new Refusal("initial-member-invalid", {
      summary: `The etcd member "${escapeControls(name)}" cannot be written to ${CLUSTER_KEY} in this file.`,
      details: isNameValid
        ? `Its peer URL is "${escapeControls(url)}". Only URLs of the form \`https://<host>:<port>\` can be written safely.`
        : `Its name has an unsupported character. Only letters, digits, dots, hyphens and underscores can be written safely. Its peer URL is "${escapeControls(url)}".`,
      fix: `Correct the ${isNameValid ? "peer URL" : "name"} of the etcd member "${escapeControls(name)}", then try again. If that is not possible, add the new etcd member manually with \`etcdctl member add\`.`,
    });
  });

function memberMatcher(
  member: EtcdPeer,
  entries: readonly InitialMember[],
  line: number,
): (entry: InitialMember) => boolean {
  if (member.peerURLs.length === 0) return (entry) => entry.name === member.name;
  const peerEndpoints = new Set(
    member.peerURLs.map((url) => comparableHostPort(url, `the peer URL that etcd reports for ${member.name}`)),
  );
  const belongsToMember = ({ url }: InitialMember): boolean =>
    peerEndpoints.has(comparableHostPort(url, `line ${line}: ${CLUSTER_KEY}`));
  const conflictingEntry = entries.find((entry) => entry.name === member.name && !belongsToMember(entry));
  if (conflictingEntry === undefined) return belongsToMember;
  throw new Refusal("initial-member-elsewhere", {
    summary: `${CLUSTER_KEY} has an unexpected peer URL for ${member.name}.`,
    details: `The file has ${maskValue(conflictingEntry.url)}, but the running etcd cluster reports ${member.peerURLs.join(", ")}. The entry may belong to another member, so it cannot be removed automatically.`,
    fix: `Correct the entry for ${member.name} on that line manually.`,
  }).at(`line ${line}`);
}

function comparableHostPort(url: string, location: string): string {
  const parsed = hostAndPort(url);
  if (parsed === undefined)
    throw new Refusal("url-invalid", { summary: "An entry is not a valid URL.", fix: "Correct the URL manually." }).at(
      location,
    );
  return `${parsed.host} ${parsed.port}`;
}

/** Parses one `name=url` entry of ETCD_INITIAL_CLUSTER. Like etcd, it splits the entry at the first `=`. */
function parseInitialMember(item: string, line: number): InitialMember {
  const [, name, url] = /^([^=\s]+)=(\S+)$/.exec(item) ?? [];
  if (name !== undefined && url !== undefined) return { name, url };
  throw new Refusal("initial-member-invalid", {
    summary: `An item in ${CLUSTER_KEY} is not a valid name=URL entry.`,
    fix: "Write each entry on that line as `<name>=<peer URL>`, with commas between the entries.",
  }).at(`line ${line}`);
}
