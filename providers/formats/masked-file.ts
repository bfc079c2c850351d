/** Masks edited files for display. A password can look like any word, so only its position makes a word harmless. */
import { structuredPatch } from "diff";
import { isPair, isScalar, visit } from "yaml";
import type { FileReplacement } from "./facts.ts";
import { haproxyWords } from "./haproxy/tokens.ts";
import { parseHostsEntries } from "./hosts-file.ts";
import { parseYamlDocument } from "./parse-yaml.ts";
import { maskLine } from "./text/mask.ts";
import { escapeControls } from "./text/quote.ts";

export type FileFormat = "ini" | "yaml" | "shell" | "haproxy" | "hosts";

const masked = "[masked]";
const oneOf = (words: string): RegExp => new RegExp(`^(?:${words.trim().replace(/\s+/g, "|")})$`);
const maskText = (text: string): string => text.replace(/\S(?:[^\n]*\S)?/g, masked);
const maskRest = (text: string): string => text.replace(/(?=\S)(#?)[^]*/, `$1${masked}`);

const hostKeys = oneOf(`ansible_(ssh_)?(host|port) (openshift|etcd)_(public_)?(ip|hostname) hosts urls masterCount
  masterIP NO_PROXY no_proxy FLANNEL_ETCD(_ENDPOINTS)? ETCD_(NAME|INITIAL_CLUSTER(_STATE)?|\\w+_URLS)`);
const knownValue = oneOf("[Tt]rue [Ff]alse node-config-(master|infra|compute|master-infra|all-in-one)(-crio)?");
const hostItem = /^([\w.-]+=)?(https?:\/\/)?([\w.*-]*|\[?[\da-f]*:[\da-f:.]+\]?)(:\d+)?(\/\d{0,3})?$|^\\$|^\$\w+$/i;

/** Masks a value, unless it is a keyword or a list of hosts and URLs. A list is masked whole, as passwords have commas. */
export function maskValue(value: string, holdsHosts = true): string {
  const text = value.replace(/^(["'])([^]*)\1$/, "$2");
  const isShown = holdsHosts ? text.split(/[\s,]/).every((item) => hostItem.test(item)) : knownValue.test(text);
  return isShown ? value : maskText(value);
}

/** A word as the shell and Ansible split it. Its quotes may be unclosed, or span lines. */
const word = String.raw`(?:[^\s"'\\#]+|\\[^]?|"(?:[^"\\]+|\\[^]?)*"?|'[^']*'?)*`;
const assignment = new RegExp(String.raw`^([ \t]*(?:export[ \t]+)?(\w+)[ \t]*=[ \t]*)(${word})([^\n]*)|[^\n]+`, "gm");
const iniHost = /^(\s*["']?[\w.:[\]-]+["']?(?=[\s#]|$)|)([^]*)/;
const iniVariable = new RegExp(String.raw`([ \t]+([\w.-]+)=)(${word})()|[^]+`, "g");

const maskAssignments = (text: string, pattern: RegExp): string =>
  text.replace(pattern, (all, start: string | undefined, key: string, value: string, rest: string) =>
    start === undefined ? maskRest(all) : start + maskValue(value, hostKeys.test(key)) + maskRest(rest),
  );

/** Keeps the structure, and the keys down to those of an inventory's variables. Anchors and tags are masked too. */
function maskYaml(text: string): string {
  const maskGap = (gap: string): string => gap.replace(/#[^\n]*|[^\s:,?{}[\]-]\S*/g, maskRest);
  let [shown, end] = ["", 0];
  visit(parseYamlDocument(text), {
    Scalar(role, { range }, parents) {
      if (!range) return;
      const keys = parents.filter(isPair).map(({ key }) => (isScalar(key) ? String(key.value) : ""));
      const isInVariable = keys.slice(0, -2).includes("vars") || keys.slice(0, -3).includes("hosts");
      const [source, holdsHosts] = [text.slice(range[0], range[1]), !isInVariable && hostKeys.test(keys.at(-1) ?? "")];
      shown += maskGap(text.slice(end, range[0]));
      shown += role === "key" && !isInVariable ? source : maskValue(source, holdsHosts);
      end = range[1];
    },
  });
  return shown + maskGap(text.slice(end));
}

const optionsWithHost = oneOf("server(-template)? use-server dispatch (agent-)?addr source track acl srv_(name|id)");
const optionsWithNumber = oneOf("(agent-)?port (agent-|fast|down)?inter rise fall weight max(conn|queue) id slowstart");
const haproxyKeywords = oneOf(`default-server (tcp|http)-(request|check) (no-)?(agent-)?check (no-)?(check-)?ssl backup
  (check-)?send-proxy(-v2)?(-ssl)?(-cn)? (dis|en)abled verify none required cookie ca-file crl-file crt verifyhost
  (check-)?sni (check-)?alpn ciphers resolvers resolve-prefer init-addr ipv[46] observe layer[47] on-error mark-down
  on-marked-(down|up) shutdown-(backup-)?sessions (no|force)-(sslv3|tlsv1\\d|tls-tickets) non-stick agent-send redir
  use_backend stick connect content set-dst if unless or [{}!] !?(srv_\\w+|ipv[46])\\([\\w./:-]+\\)`);

/** @param alsoShown matches the options whose values are shown in addition */
export function maskHaproxyLine(line: string, alsoShown?: RegExp): string {
  const { words } = haproxyWords(line);
  const addressAt = ["server", "server-template"].indexOf(words[0]?.value ?? "") + 2;
  const parts = words.map(({ value, start, end }, at) => {
    const previous = words[at - 1]?.value ?? "";
    const isHost = optionsWithHost.test(previous) || (addressAt > 1 && at <= addressAt);
    const isShown =
      [haproxyKeywords, optionsWithHost, optionsWithNumber].some((keywords) => keywords.test(value)) ||
      (isHost && /^(?:\w+[46]@)?[\w.:/+[\]${}-]+$/.test(value)) ||
      (optionsWithNumber.test(previous) && /^\d+[mshdu]{0,2}$/.test(value)) ||
      alsoShown?.test(previous) === true;
    return line.slice(words[at - 1]?.end ?? 0, start) + (isShown ? line.slice(start, end) : masked);
  });
  const comment = line.slice(words.at(-1)?.end ?? 0);
  return parts.join("") + (comment.trim() === "#openshift-masters" ? comment : maskRest(comment));
}

/** Masks what haproxy quotes from its configuration: the words in quotes, and the line above a caret. */
export const maskHaproxyOutput = (output: string): string =>
  output
    .replace(/^.*(?=\n *\^ *$)/gm, masked)
    .replace(/(?<=(?:^|[\s(])['`<]).*?(?=['`>][.,:;)]*(?:\s|$)|$)/gm, (quoted) => maskHaproxyLine(quoted))
    .replace(/.+/g, maskLine);

/** In the other formats a value may span lines, so the whole file is masked at once. */
const lineMaskers: Partial<Record<FileFormat, (line: string) => string>> = {
  ini: (line) => line.replace(iniHost, (_all, host: string, rest: string) => host + maskAssignments(rest, iniVariable)),
  haproxy: maskHaproxyLine,
  hosts: (line) => line.replace(parseHostsEntries(line).length > 0 ? /#[^]*/ : /[^]*/, maskRest),
};

const sectionHeader = /(?<=^\s{0,20})(?:\[[^\]\s]+\](?=\s*(?:#|$))|(?:backend|listen|frontend)\s+[\w.:-]+)/;

/** Names the section of each line, such as `[masters]`, `backend api` or `masters.hosts`. */
function sectionsOf(lines: readonly string[], format: FileFormat): string[] {
  const header = format === "yaml" ? /(?<=^ {0,80}"?)[^\s"#]+(?="?:(?:\s|$))/ : sectionHeader;
  let open: { name: string; indent: number }[] = [];
  return lines.map((line) => {
    const [name, indent] = [header.exec(line)?.[0], format === "yaml" ? line.search(/[^ -]|$/) : 0];
    const parents = open.filter((each) => each.indent < indent);
    if (name !== undefined) open = [...parents, { name, indent }];
    return (format === "yaml" ? parents : open)
      .slice(-2)
      .map((each) => each.name)
      .join(".");
  });
}

/** Returns a unified diff that is safe for a terminal. In place of context lines, each hunk names its section. */
export function maskedDiff({ before: { path, text }, after }: FileReplacement, format: FileFormat): string {
  const linesOf = (file: string): string[] =>
    (format === "yaml" ? maskYaml(file) : format === "shell" ? maskAssignments(file, assignment) : file).split("\n");
  const [oldText, newText, mask] = [linesOf(text), linesOf(after), lineMaskers[format] ?? String];
  const [oldSections, newSections] = [sectionsOf(oldText, format), sectionsOf(newText, format)];
  // As in a unified diff, a range of zero lines starts at the number of the preceding line.
  const range = (start: number, count: number): string => `${count === 0 ? start - 1 : start},${count}`;
  const { hunks } = structuredPatch(path, path, text, after, "", "", { context: 0 });
  const lines = hunks.flatMap(({ oldStart, oldLines, newStart, newLines }) => {
    const section = (oldLines > 0 ? oldSections[oldStart - 1] : newSections[newStart - 1]) ?? "";
    return [
      `@@ -${range(oldStart, oldLines)} +${range(newStart, newLines)} @@ ${section}`.trimEnd(),
      ...oldText.slice(oldStart - 1, oldStart - 1 + oldLines).map((line) => `-${mask(line)}`),
      ...newText.slice(newStart - 1, newStart - 1 + newLines).map((line) => `+${mask(line)}`),
    ];
  });
  const shorten = (line: string): string => escapeControls(line.length > 500 ? `${line.slice(0, 500)}…` : line);
  return [`--- ${path}`, `+++ ${path}`, ...lines].map(shorten).join("\n");
}
