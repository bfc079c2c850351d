/** The facts about /etc/hosts on the cluster's hosts, and the script that reads them. */
import { ownValue } from "../../formats/collections.ts";
import type { FileFacts, Unreachable } from "../../formats/facts.ts";
import { hostsFilePath } from "../../formats/hosts-file.ts";
import { type MachineIdentity, isSameMachine } from "../../formats/machines.ts";
import { sh } from "../../formats/text/quote.ts";
import type { FileMention } from "../leftovers/host-files.ts";
import { parseMachine } from "./facts.ts";
import { withFramedOutput } from "./framed-output.ts";
import { machineProbe } from "./probe.ts";
import { parseFramedOutput } from "./sections.ts";

export interface HostsFileFacts {
  /** The host's /etc/hosts. Its text is empty if the host has no such file. */
  readonly file: FileFacts;
  /** The reason why the file must not be edited, such as `cloud-init manages /etc/hosts`. */
  readonly readOnly?: string;
  /** Set if this program is running on that host, and so needs its /etc/hosts to resolve names. */
  readonly isThisMachine?: true;
}

export interface SearchedHostsFile extends HostsFileFacts {
  /** The other files on the host that still use a retired host's name. They need its /etc/hosts entry. */
  readonly references: readonly FileMention[];
}

export interface HostsCleanupFacts {
  /** The retired hosts whose /etc/hosts entries may be deleted now. */
  readonly ready: readonly string[];
  /** The retired hosts whose /etc/hosts entries cannot be deleted yet, each with the reason. */
  readonly held: Readonly<Record<string, string>>;
  /** The /etc/hosts of each host, keyed by the host's name in the configuration. */
  readonly files: Readonly<Record<string, SearchedHostsFile | Unreachable>>;
}

export interface RestorableHostsFile extends HostsFileFacts {
  /** The content of each backup copy of /etc/hosts that mentions the master being restored, newest first. */
  readonly copies: readonly string[];
}

const readOnlyReasons: Readonly<Record<string, string>> = {
  "cloud-init": "cloud-init manages /etc/hosts",
  puppet: "Puppet manages /etc/hosts",
  mount: "/etc/hosts is a mount point",
  immutable: "/etc/hosts has the immutable attribute (chattr +i)",
};

/**
 * Reads /etc/hosts, and detects whether it is read-only or managed by another tool. cloud-init's `manage_etc_hosts:
 * localhost` does not count as managed, because it writes only the host's own line.
 */
export const hostsFileScript = (testRoot = ""): string =>
  withFramedOutput(`${sh`root=${testRoot}`}
real=$(readlink -f -- "$root${hostsFilePath}") || real=$root${hostsFilePath}
value path "\${real#"$root"}"
file hosts "$real"
${machineProbe('"$root"')}
owner() {
  if [ ! -e "$root/etc/cloud/cloud-init.disabled" ] &&
    if_present grep -ahE '^manage_etc_hosts *:' "$root/etc/cloud/cloud.cfg" "$root"/etc/cloud/cloud.cfg.d/*.cfg "$root/var/lib/cloud/instance/cloud-config.txt" |
    tail -n 1 | grep -aqiE '^[^#]*(true|yes|template|: *on)'; then echo cloud-init
  elif grep -aqsixF 'file[${hostsFilePath}]' "$root/opt/puppetlabs/puppet/cache/state/resources.txt" "$root/var/lib/puppet/state/resources.txt"; then echo puppet
  elif awk -v path="$real" '$2 == path { found = 1 } END { exit !found }' /proc/mounts; then echo mount
  else case $(lsattr -d -- "$real" 2>/dev/null | cut -d ' ' -f 1) in *i*) echo immutable ;; esac; fi; }
part owner owner`);

/** Configuration management tools mark the files and blocks that they write with a comment. The first match wins. */
const managerCommentPatterns: readonly (readonly [comment: RegExp, manager: string])[] = [
  [/manage_etc_hosts|cloud-init/i, "cloud-init"],
  [/ansible[ _]managed|(?:managed|generated) by ansible/i, "Ansible"],
  [/by puppet|puppet[ -]managed/i, "Puppet"],
  [/by chef|chef[ -]managed|hostsfile cookbook/i, "Chef"],
  [/by salt|salt[ -]managed/i, "Salt"],
  [/cfengine|vagrant-hostmanager|managed by|do not edit|auto-?generated|automatically generated/i, "another program"],
];

/** Returns a reason not to edit the file if a comment says that another tool manages it, and otherwise undefined. */
export function findManagerComment(text: string): string | undefined {
  const comments = text.split("\n").filter((line) => line.trimStart().startsWith("#"));
  const [, manager] = managerCommentPatterns.find(([pattern]) => comments.some((line) => pattern.test(line))) ?? [];
  return manager && `a comment in /etc/hosts says that ${manager} manages the file`;
}

export function parseHostsFileFacts(stdout: string, localMachine?: MachineIdentity): HostsFileFacts {
  const sections = parseFramedOutput(stdout);
  const [resolvedPath, reasonCode] = [sections.trimmed("path"), sections.trimmed("owner")];
  const path = /^\/[\x21-\x7e]{1,400}$/.test(resolvedPath) ? resolvedPath : hostsFilePath;
  const { state } = sections.get("hosts");
  // A later run could not read such a file either, so the work on it is left to the administrator.
  const readError =
    state === "large"
      ? "/etc/hosts is larger than 4 MiB"
      : state === "unreadable"
        ? "/etc/hosts cannot be read"
        : undefined;
  const file = (readError === undefined ? sections.file("hosts", path) : undefined) ?? { path, text: "", sha256: "" };
  const readOnly = readError ?? ownValue(readOnlyReasons, reasonCode) ?? findManagerComment(file.text);
  const isThisMachine = localMachine !== undefined && isSameMachine(parseMachine(sections), localMachine);
  return { file, ...(readOnly !== undefined && { readOnly }), ...(isThisMachine && { isThisMachine }) };
}
