/** Derives the files of a new master from those of another master, its sibling. */
import type { FileFacts } from "../../formats/facts.ts";
import { addClientUrl, clientUrls, withMasterCount } from "../../formats/master-config.ts";
import { encodeText } from "../../formats/text/encoding.ts";
import { truncatedList } from "../../formats/text/quote.ts";
import { sha256Hex } from "../../formats/text/sha256.ts";
import { filesReadByPods } from "../archive/configured-content.ts";
import { type ArchivedTexts, manifestPaths, manifestsIn } from "../archive/master-files.ts";
import { findMatchingLines, hostPatterns } from "../host/patterns.ts";
import { parsePemCertificates } from "../master/certificates.ts";
import { etcdManifest, masterPaths } from "../paths.ts";
import { ownKeyPairs } from "./certificates.ts";

export interface Derivation {
  readonly sibling: string;
  /** Maps each name and address of the sibling to that of the new master. */
  readonly renames: Readonly<Record<string, string>>;
  /** The sibling's addresses that have no counterpart, such as those on a second network. */
  readonly otherAddresses: readonly string[];
  readonly hasEtcd: boolean;
  readonly masterCount: number;
}

const ownFiles = Object.values(ownKeyPairs).flatMap((stem) => [`${stem}.crt`, `${stem}.key`]);
const bootstrapKubeconfig = `${masterPaths.nodeFolder}/bootstrap.kubeconfig`;
const nameOverrideFile = "/etc/sysconfig/KUBELET_HOSTNAME_OVERRIDE";

const omittedPatterns = [
  // Only the first master has these. A second copy of a CA's counter would issue the same serial numbers again.
  /^\/etc\/origin\/(?:generated-configs|logging|service-catalog|master\/(?:etc|ca\.serial\.txt|etcd\.server\.\w+))(?:\/|$)/,
  // The kubelet, the sync pod and the pod network make their own. Nodes had `server.*` and `system:node:*` before 3.10.
  /^\/etc\/(?:cni|origin\/openvswitch|origin\/node\/(?:certificates|tmp|server\.\w+|system:node:.*))(?:\/|$)/,
  /^\/etc\/etcd\/(?!etcd\.conf$|ca\.crt$|ca$)/,
  // The copies that this program, Ansible, rpm and administrators keep.
  /\.before-|(?:~|\.(?:bak|orig|old|rpmnew|rpmsave|csr|tgz|tar\.gz|\d{8}T\d{6}))$|master-config\.yaml[^/]|^\/etc\/origin\/.*backup/,
];

/** False for the sibling's identity, its history, and any static pod that would start before it is verified. */
export function isCopied(path: string, hasEtcd: boolean): boolean {
  if (!hasEtcd && /^\/etc\/etcd(?:\/|$)|\/pods\/(?:disabled\/)?etcd\.yaml$/.test(path)) return false;
  if (path.startsWith(`${masterPaths.pods}/`)) return manifestPaths.includes(path);
  return !ownFiles.includes(path) && !omittedPatterns.some((pattern) => pattern.test(path));
}

/** A host is written plainly, with dashes in a kubeconfig's entries, or as a regular expression in corsAllowedOrigins. */
const spellings = (word: string): string[] =>
  ["$&", "-", "\\$&", "\\\\$&"].flatMap((as) => [word.replaceAll(".", as), word.replaceAll(/[.-]/g, as)]);

/** @param replace also learns whether the word stands where a host does: in a URL or list, as a value, or with a port */
const replaceWords = (text: string, replace: (lowerCase: string, isHost: boolean) => string | undefined): string =>
  text.replaceAll(/(?<![\w.-])\w+(?:(?:\\{0,2}[.-])+\w+)*/g, (word, at: number) => {
    const around = `${text.slice(Math.max(at - 4, 0), at)}\0${text.slice(at + word.length, at + word.length + 2)}`;
    return replace(word.toLowerCase(), /(?:\/\/|DNS:|[=,@]["']?)\0|\0(?::\d|,)/.test(around)) ?? word;
  });

/** Returns a function that replaces the sibling's names and addresses, but not `etcd` in /etc/etcd for a host `etcd`. */
export function renamer(renames: Derivation["renames"]): (text: string) => string {
  const pairs = Object.entries(renames).flatMap(([from, to]) =>
    spellings(from).map((word, at) => [word, spellings(to)[at] ?? to] as const),
  );
  const targets = new Map(pairs.toReversed());
  return (text) =>
    replaceWords(text, (word, isHost) => (isHost || /[^a-z-]/.test(word) ? targets.get(word) : undefined));
}

const noProxyLine = /^(?!\s*#).*\bno_proxy=.*/gim;
const memberListLine = /^\s*(?:export +)?(?:ETCD_INITIAL_CLUSTER|FLANNEL_ETCD(?:_ENDPOINTS)?)=.*/gm;
const allButMemberLists = new RegExp(`^(?!${memberListLine.source}).*`, "gm");

/** For each file, the lines in which a host names itself. Any other mention may be a service that only the sibling has. */
const ownLines: readonly (readonly [path: RegExp, lines: RegExp])[] = [
  [/\/master-config\.yaml$/, /^\uFEFF?corsAllowedOrigins:.*(?:\r?\n(?:[ \t#-].*)?)*|(?:masterIP|bindAddress): +\S+/gm],
  [/\/openshift-master\.kubeconfig$/, /(?<!\S|-data: +)\S+/g],
  [/\/(?:etcd\.conf|etcd\.yaml|etcdctl\.sh|sysconfig\/flanneld)$/, allButMemberLists],
  [/^\/etc\/dnsmasq\.d\//, /^listen-address=.*/gm],
  [/^\/etc\/(?:sysconfig|systemd)\//, noProxyLine],
];

function rewrite({ path, text }: FileFacts, { renames, hasEtcd, masterCount }: Derivation): string {
  const rename = renamer(renames);
  const withTwin = (item: string): string => [...new Set([item, renames[item.toLowerCase()] ?? item])].join();
  if (path === masterPaths.masterEnv) return text.replace(noProxyLine, (line) => line.replaceAll(/[\w.-]+/g, withTwin));
  const lines = ownLines.find(([pattern]) => pattern.test(path))?.[1];
  const renamed = lines === undefined ? text : text.replace(lines, rename);
  if (path !== masterPaths.masterConfig) return renamed;
  const urls = clientUrls(renamed);
  const ownUrls = hasEtcd ? urls.map(rename).filter((url) => !urls.includes(url)) : [];
  return ownUrls.reduce((config, url) => addClientUrl(config, url), withMasterCount(renamed, masterCount));
}

/** These rightly list the sibling: the builds' proxy exceptions, and kube-proxy's rules, which the playbooks may save. */
const clusterLists = /(?:gitNoProxy|name: no_proxy\b.*?\s+value):\s+\S+|^-A KUBE-.*/gim;
const openShiftWords = /^(?:(?:openshift|origin|kubernetes|master|etcd3?|node|api|controllers?|cluster|system)-?)+$/;

/** Blanks the lists of members and masters, and base64, which may look like a name. */
function searchableText({ path, text }: FileFacts): string {
  const urls = path === masterPaths.masterConfig ? clientUrls(text) : [];
  return [...urls, noProxyLine, memberListLine, clusterLists, /[A-Za-z0-9+/=]{60,}/g]
    .reduce<string>((rest, part) => rest.replaceAll(part, (found) => found.replaceAll(/[^\n]/g, "")), text)
    .replaceAll("\\\\", "\\");
}

function* findProblems(files: ArchivedTexts, derivation: Derivation): Generator<string> {
  const { sibling, renames, otherAddresses, hasEtcd } = derivation;
  const names = [sibling, ...Object.keys(renames)];
  const shortNames = names.flatMap((name) => /^[a-z][^.]*(?=\.)/.exec(name) ?? []);
  const { whole } = hostPatterns(sibling, [...names, ...shortNames, ...otherAddresses]);
  const isVague = (word: string) => (names.includes(word) ? openShiftWords.test(word) : shortNames.includes(word));
  const hostsOnly = (text: string) => replaceWords(text, (word, isHost) => (isHost || !isVague(word) ? word : ""));
  for (const file of files.values()) {
    const lines = findMatchingLines(hostsOnly(searchableText(file)), whole);
    if (lines.length > 0) yield `${file.path} refers to ${sibling} (line ${truncatedList(lines.map(String), 5)}).`;
    const pems = file.text.replaceAll(/LS0tLS1CRUdJTi[\w+/]+/g, (data) => Buffer.from(data, "base64").toString());
    const owners = parsePemCertificates(pems).map((each) => `${each.subject} ${each.subjectAltName ?? ""}`);
    if (new RegExp(whole, "i").test(hostsOnly(owners.join(" ")))) yield `${file.path} is a certificate of ${sibling}.`;
  }
  const configs = { masterConfig: files.get(masterPaths.masterConfig), etcdConf: files.get(masterPaths.etcdConf) };
  for (const path of new Set(filesReadByPods({ files: configs, manifests: manifestsIn(files) })))
    if (!isCopied(path, hasEtcd) && !ownFiles.includes(path))
      yield `The control plane reads ${path}, which is specific to ${sibling} or is a backup copy.`;
  for (const [, member = ""] of configs.etcdConf?.text.matchAll(/^\s*(?:export +)?ETCD_NAME=["']?([\w.-]*)/gm) ?? [])
    if (!Object.values(renames).includes(member)) yield `ETCD_NAME is not the host name of ${sibling}.`;
  if (files.has(nameOverrideFile)) yield `${nameOverrideFile} overrides the name of the Node.`;
  for (const path of files.has(masterPaths.nodeKubeconfig) ? [bootstrapKubeconfig, masterPaths.adminKubeconfig] : [])
    if (!files.has(path)) yield `${path} is missing, so a new kubelet could not request its certificate.`;
  if (hasEtcd && files.has(etcdManifest) !== files.has(masterPaths.etcdConf))
    yield "etcd does not run as a static pod.";
}

/**
 * Returns the new master's files, without its own keys and certificates. They must not be used if there is a problem.
 * @throws Refusal if master-config.yaml cannot be edited safely
 */
export function deriveFiles(
  texts: ArchivedTexts,
  derivation: Derivation,
): { files: ArchivedTexts; problems: string[] } {
  const admin = texts.get(masterPaths.adminKubeconfig);
  const files = new Map(
    [...texts]
      .filter(([path]) => isCopied(path, derivation.hasEtcd))
      .map(([path, file]) => {
        // As after the playbooks, the kubelet requests its client certificate with the administrator's credential.
        const isOfKubelet = path === masterPaths.nodeKubeconfig || path === bootstrapKubeconfig;
        const text = isOfKubelet && admin ? admin.text : rewrite(file, derivation);
        return [path, { path, text, sha256: sha256Hex(encodeText(text)) }];
      }),
  );
  return { files, problems: [...findProblems(files, derivation)] };
}
