/** Parses the output of `masterProbe` and `nodeProbe`. Only the format is checked here; Preflight checks the values. */
import { defaultApiPort, isIpLiteral } from "../../formats/addresses.ts";
import { sha256Pattern } from "../../formats/archive-entries.ts";
import { filterKeys, sumOf } from "../../formats/collections.ts";
import type { ConfReader } from "../../formats/etcd/conf.ts";
import {
  type EndpointStatus,
  type ListedMember,
  findJsonList,
  parseAlarms,
  parseEndpointStatus,
  parseHealth,
  parseMembers,
} from "../../formats/etcd/etcdctl-output.ts";
import type { FileFacts, PartlyKnown } from "../../formats/facts.ts";
import { clientUrls, masterCountOf, servingPortOf } from "../../formats/master-config.ts";
import { parseRecoveryRecord, type RecoveryRecord } from "../../formats/recovery-record.ts";
import { messageOf } from "../../formats/text/explained-error.ts";
import { escapeControls } from "../../formats/text/quote.ts";
import { undefinedIfRefused } from "../../formats/text/refusal.ts";
import { type EtcdctlVia, etcdctlMethods } from "../etcd/command.ts";
import {
  type IdentityFacts,
  type Readiness,
  type ServiceFacts,
  parseIdentity,
  parseReadiness,
  parseServiceFacts,
} from "../host/facts.ts";
import { type KeepalivedFacts, parseKeepalived } from "../host/keepalived.ts";
import { type OnUnknown, type Sections, parseFramedOutput, printedBy, summarizeSection } from "../host/sections.ts";
import {
  apiPod,
  controllersPod,
  etcdPod,
  etcdUnit,
  extraCaFolders,
  masterPaths,
  nodeServiceUnits,
  staticPodManifests,
} from "../paths.ts";
import { type CertificateFacts, parseCertificateFacts } from "./certificates.ts";
import { restartRequestedAt } from "./restart-annotation.ts";

/** A process that listens on a port. `since` is its start time in seconds since the epoch, or 0 if unknown. */
interface Listener {
  readonly port: number;
  readonly since: number;
}

export interface EtcdFacts {
  readonly via: EtcdctlVia;
  /** The version of etcdctl, which may differ from the version of etcd. Empty if unknown. */
  readonly etcdctl: string;
  readonly members: readonly ListedMember[];
  /** The status of the etcd member on this host. */
  readonly status: EndpointStatus | undefined;
  readonly healthy: boolean;
  readonly detail: string;
  readonly alarms: readonly { memberId: string; alarm: string }[];
  /** Whether etcd's v2 store has any keys. */
  readonly v2: boolean;
}

/** One copy of a CA on a host. */
export interface CaFacts {
  /** The path of the serial file: `ca.serial.txt`, or `etcd/ca/serial` under /etc or /etc/origin/master/etc. */
  readonly path: string;
  /** The CA's serial number in hexadecimal, unless the file is damaged. Escaped for display. */
  readonly serial: string;
  /** The SHA-256 of ca.crt, and of its first certificate if that differs. Empty if the file is missing. */
  readonly certificate: readonly string[];
  /** Whether ca.key exists. */
  readonly key: boolean;
  /** The SHA-256 of the CA's files. If hashing failed, it is `links` (symbolic links), `large` (too large) or "". */
  readonly digest: string;
}

interface LoadedConfig {
  readonly etcdUrls: readonly string[];
  readonly masterCount: number | undefined;
  readonly edited: number;
}

export interface MasterFacts extends PartlyKnown {
  readonly identity: IdentityFacts;
  readonly files: {
    readonly etcdConf?: FileFacts;
    readonly masterConfig?: FileFacts;
    readonly masterEnv?: FileFacts;
    readonly flanneld?: FileFacts;
    readonly manifest?: FileFacts;
  };
  /** The content of the static pod manifests, including the disabled ones. */
  readonly manifests: readonly string[];
  /** A message for each configuration file that is too large or unreadable. */
  readonly unreadable: readonly string[];
  readonly pods: readonly string[];
  readonly disabledPods: readonly string[];
  /** Set if etcd's manifest is only in `masterPaths.podsStopped`. */
  readonly isEtcdPodMoved?: true;
  /** Whether etcd's folders have a member's data or write-ahead log. */
  readonly etcdData: boolean;
  readonly recovery?: RecoveryRecord;
  /** The ids of finished retirements and other operations, as recorded on this master. Undefined if there are none. */
  readonly finished?: readonly string[];
  readonly configChanged: number;
  /** What the running API has loaded. Set only if this program has edited master-config.yaml since, last at `edited`. */
  readonly loaded?: LoadedConfig;
  /** When this program last restarted the API pod through its annotation, in seconds since the epoch. */
  readonly restartRequested?: number;
  readonly listeners: readonly Listener[];
  readonly nodeService: ServiceFacts | undefined;
  /** The state of etcd's systemd unit. Undefined if the host has no such unit. */
  readonly etcdService?: ServiceFacts;
  readonly keepalived?: KeepalivedFacts;
  readonly flanneld: ServiceFacts | undefined;
  /** The free space in the backup folder, in bytes; 0 if it is read-only, hangs or has no inodes. Undefined if unknown. */
  readonly freeForBackup: number | undefined;
  /** The size of that folder's file system, in bytes. */
  readonly totalForBackup?: number;
  /** Set if the backup folder is on NFS, and the server maps root to another user. */
  readonly isRootSquashed?: true;
  readonly backupBytes: number;
  /** The CAs on this host. */
  readonly authority: readonly CaFacts[];
  /** The folders of other CAs on this host, such as the CA for logging. */
  readonly signers: readonly string[];
  /** The SHA-256 of each trusted ca.crt, and of each certificate in it. Empty if the file is missing. */
  readonly trust: { readonly openshift: readonly string[]; readonly etcd: readonly string[] };
  /** Whether openssl is installed. It is needed to verify a transferred CA. */
  readonly openssl: boolean;
  readonly certificates: readonly CertificateFacts[];
  readonly readiness: Readiness;
  readonly apiPort: number;
  /** The state of etcd. Undefined if etcd could not be queried; `etcdOutput` then has the reason. */
  readonly etcd: EtcdFacts | undefined;
  readonly etcdOutput: string;
}

export interface NodeFacts {
  readonly identity: IdentityFacts;
  readonly flanneldFile: FileFacts | undefined;
  readonly flanneld: ServiceFacts | undefined;
}

/** Checks whether etcd is a systemd service that is running or enabled. */
export const hasEtcdService = ({ etcdService }: MasterFacts): boolean =>
  etcdService !== undefined && (etcdService.active || etcdService.enabled);

export const listensForEtcd = ({ listeners }: MasterFacts): boolean =>
  listeners.some(({ port }) => port === etcdPod.port);

/** Checks whether etcd is running, or is configured to run and may be crash-looping. */
export const runsEtcd = (facts: MasterFacts): boolean =>
  hasEtcdService(facts) || facts.pods.includes(etcdPod.manifest) || listensForEtcd(facts);

export const seesLeader = ({ etcd }: MasterFacts): boolean =>
  etcd?.healthy === true || (etcd?.status?.leaderId ?? "0") !== "0";

/** Returns the certificates that have expired according to the host's own clock. */
export const expiredCertificatePaths = ({ certificates, identity }: MasterFacts): string[] =>
  certificates.flatMap(({ path, ends = Infinity }) => (ends <= identity.time ? path : []));

/** Checks the controllers' manifest and port, which even non-leaders open. */
export const hasRunningControllers = ({ listeners, pods }: MasterFacts): boolean =>
  pods.includes(controllersPod.manifest) && listeners.some(({ port }) => port === controllersPod.port);

/** An API server that is ready must have a socket and a process. Returns what the host's tools fail to show. */
export function findUnseenApi({
  readiness,
  listeners,
  apiPort,
}: Pick<MasterFacts, "readiness" | "listeners" | "apiPort">): { part: "port" | "process"; reason: string } | undefined {
  const listener = listeners.find(({ port }) => port === apiPort);
  if (!readiness.ready || (listener?.since ?? 0) > 0) return undefined;
  return listener === undefined
    ? { part: "port", reason: `\`ss -ltn 'sport = :${apiPort}'\` does not show its port` }
    : {
        part: "process",
        reason: "`ss -ltnp` does not show its process, or `ps -o etimes= -p PID` does not show its age",
      };
}

export const isManifestDisabled = ({ pods, disabledPods }: MasterFacts, manifest: string): boolean =>
  disabledPods.includes(manifest) && !pods.includes(manifest);

export const hasEtcdManifest = ({ pods, disabledPods }: MasterFacts): boolean =>
  [...pods, ...disabledPods].includes(etcdPod.manifest);

export const canStartEtcd = (facts: MasterFacts): boolean =>
  hasEtcdManifest(facts) || facts.isEtcdPodMoved === true || facts.etcdService !== undefined;

/** Returns which program parses etcd.conf on this host: a shell for a static pod, or systemd for a service. */
export const etcdConfReader = (facts: MasterFacts): ConfReader =>
  facts.etcdService !== undefined && !hasEtcdManifest(facts) && !facts.isEtcdPodMoved ? "systemd" : "shell";

/** The configuration files that `masterProbe` reads, by the name of their section in its output. */
const configPathBySection = {
  "etcd.conf": masterPaths.etcdConf,
  "master-config": masterPaths.masterConfig,
  "master.env": masterPaths.masterEnv,
  flanneld: masterPaths.flanneld,
  manifest: `${masterPaths.pods}/etcd.yaml`,
};

/** The free space is the number before the percentage. The line is not split, as a device name may have spaces. */
const dfPattern = /^\S.*?\s(\d+)\s+\d+\s+(\d+)\s+\d+%\s|^(?:unusable|squashed)$/m;

/** The script finds the port only in the usual YAML styles, so the parsed file has the last word. */
function parseApiPort(parts: Sections, masterConfig: FileFacts | undefined): number {
  const isGuess = parts.get("api-port").state === "unreadable";
  const found = isGuess ? 0 : parts.positive("api-port");
  if (isGuess)
    parts.addNotChecked(`whether its API server uses port ${defaultApiPort}`, "could not read master-config.yaml");
  return servingPortOf(masterConfig?.text ?? "") ?? (found || defaultApiPort);
}

/** Parses the output of `masterProbe`. @throws QueryFailed if a fact that a plan depends on is unknown */
export function parseMasterFacts(stdout: string, onUnknown?: OnUnknown): MasterFacts {
  const parts = parseFramedOutput(stdout, onUnknown);
  const unreadable: string[] = [];
  const file = (name: keyof typeof configPathBySection): FileFacts | undefined => {
    const [{ state }, path] = [parts.get(name), configPathBySection[name]];
    if (state !== "large" && state !== "unreadable") return parts.file(name, path);
    unreadable.push(`${path} ${state === "large" ? "is larger than 4 MiB" : "is not a readable file"}`);
    return undefined;
  };
  const dfLine = parts.optional("free", "the free space for its backup", dfPattern) ?? "";
  const [, totalKiB, freeKiB = dfLine === "" ? undefined : "0"] = dfPattern.exec(dfLine) ?? [];
  const configFiles = {
    etcdConf: file("etcd.conf"),
    masterConfig: file("master-config"),
    masterEnv: file("master.env"),
    flanneld: file("flanneld"),
    manifest: file("manifest"),
  };
  const { etcd, seen: etcdOutput } = parseEtcdFacts(parts);
  const failedQuery = ["members", "status", "alarms", "health"].find((name) => parts.get(name).state !== "present");
  if (failedQuery !== undefined) parts.optional(failedQuery, "its etcd member, which counts as failed");
  const fullName = parts.optional("full-name", "its full host name")?.trim();
  const manifestText = (name: string): string =>
    parts.file(`mounts:${name}`, `${masterPaths.pods}/${name}`)?.text ?? "";
  const etcdService = parseServiceFacts(parts, etcdUnit);
  const keepalived = parseKeepalived(parts);
  const finishedIds = parts.text("finished").split(/\s+/).filter(Boolean);
  const [, edited, oldText = ""] = /^(\d+)\n(.*)$/s.exec(parts.text("config-at-start")) ?? [];
  const loaded =
    edited &&
    undefinedIfRefused(() => ({
      etcdUrls: clientUrls(oldText),
      masterCount: masterCountOf(oldText),
      edited: Number(edited),
    }));
  const [pods, disabledPods] = [parts.lines("pods"), parts.lines("disabled")];
  const isEtcdPodMoved =
    parts.lines("pods-stopped").includes(etcdPod.manifest) && ![...pods, ...disabledPods].includes(etcdPod.manifest);
  const restartRequested = restartRequestedAt(manifestText(apiPod.manifest));
  const apiFacts = {
    listeners: parts.lines("started", /^\d+ \d+ -?\d+$/).map((line) => ({
      port: Number(line.split(" ")[0]),
      since: Number(line.split(" ")[2]),
    })),
    readiness: parseReadiness(parts.text("ready")),
    apiPort: parseApiPort(parts, configFiles.masterConfig),
  };
  const unseen = findUnseenApi(apiFacts);
  if (unseen) parts.addNotChecked("whether its API server has loaded the current configuration", unseen.reason);
  return {
    identity: {
      ...parseIdentity(parts),
      ...(fullName !== undefined && { fullName }),
      addresses: parts.trimmed("addresses").split(/\s+/, 256).filter(isIpLiteral),
    },
    files: filterKeys(configFiles, (_key, facts) => facts !== undefined),
    unreadable,
    manifests: staticPodManifests.map(manifestText).filter(Boolean),
    pods,
    disabledPods,
    ...(isEtcdPodMoved && { isEtcdPodMoved }),
    ...parseStoredData(parts),
    ...parseRecovery(parts),
    ...(finishedIds.length > 0 && { finished: finishedIds }),
    configChanged: configFiles.masterConfig ? parts.positive("config-mtime") : parts.number("config-mtime"),
    ...(loaded && { loaded }),
    ...(restartRequested > 0 && { restartRequested }),
    ...apiFacts,
    nodeService: nodeServiceUnits.map((unit) => parseServiceFacts(parts, unit)).find(Boolean),
    ...(etcdService && { etcdService }),
    ...(keepalived && { keepalived }),
    flanneld: parseServiceFacts(parts, "flanneld"),
    freeForBackup: freeKiB === undefined ? undefined : Number(freeKiB) * 1024,
    ...(totalKiB !== undefined && { totalForBackup: Number(totalKiB) * 1024 }),
    ...(dfLine.trim() === "squashed" && { isRootSquashed: true }),
    authority: parts.lines("authority").flatMap(parseCaLine),
    signers: extraCaFolders.filter((folder) => parts.lines("signers").includes(folder)),
    trust: {
      openshift: parseTrustedHashes(parts.lines("trust"), masterPaths.masterCa),
      etcd: parseTrustedHashes(parts.lines("trust"), masterPaths.etcdCa),
    },
    openssl: parts.trimmed("openssl").startsWith("/"),
    certificates: parseCertificateFacts(parts.text("certificates")),
    etcd: etcd && { ...etcd, ...parseEtcdExtras(parts, etcd) },
    etcdOutput,
    ...parts.notChecked,
  };
}

function parseRecovery(parts: Sections): Pick<MasterFacts, "recovery"> {
  const file = parts.file("recovery", masterPaths.recovery);
  const recovery = file && parseRecoveryRecord(file.text);
  if (file && !recovery)
    parts.reject(
      file.path,
      "it is from a newer release, or is damaged. Upgrade, or copy it from another master. If none has an intact copy, rename it",
    );
  return recovery ? { recovery } : {};
}

export function parseStoredData(parts: Sections): Pick<MasterFacts, "etcdData" | "backupBytes"> {
  const duLines = parts.optional("backup-size", "the size of its backup", /^(?:\d+\t.*\n?)*$/)?.split("\n") ?? [];
  return {
    etcdData: parts.trimmed("etcd-data") === "there",
    backupBytes: sumOf(duLines, (line) => (Number(line.split(/\s+/)[0]) || 0) * 1024),
  };
}

/** Parses the line `path serial sha256 sha256 key digest`, in which `-` means a missing value. */
function parseCaLine(line: string): CaFacts[] {
  const [path = "", serial = "", file = "", firstCertHash = "", key, digest = ""] = line.split(" ");
  if (!path.startsWith("/")) return [];
  return [
    {
      path: escapeControls(path),
      serial: serial === "-" ? "" : escapeControls(serial),
      certificate: sha256Pattern.test(file)
        ? [...new Set([file, firstCertHash].filter((hash) => sha256Pattern.test(hash)))]
        : [],
      key: key === "key",
      digest: sha256Pattern.test(digest) || digest === "links" || digest === "large" ? digest : "",
    },
  ];
}

const parseTrustedHashes = (lines: readonly string[], path: string): string[] => [
  ...new Set(
    lines
      .filter((line) => line.startsWith(`${path} `))
      .map((line) => line.slice(path.length + 1))
      .filter((hash) => sha256Pattern.test(hash)),
  ),
];

function parseEtcdExtras(parts: Sections, { healthy }: MemberFacts): Pick<EtcdFacts, "etcdctl" | "v2"> {
  const version = parts.optional("etcdctl", "the version of etcdctl") ?? "";
  // This is how etcdctl reports that the server has the v2 API turned off.
  const hasV2Api = !/response is invalid json|status code 404/.test(printedBy(parts.get("v2")));
  // master-exec may lose the exit code, so an error must not pass for an empty list of keys.
  const v2Keys =
    healthy && hasV2Api ? parts.optional("v2", "whether etcd has v2 keys to back up", /^\s*$|(?:^|\n)\//) : "";
  return { etcdctl: /^etcdctl version: (\d+\.\d+\.\d+)/m.exec(version)?.[1] ?? "", v2: /^\//m.test(v2Keys ?? "") };
}

export type MemberFacts = Omit<EtcdFacts, "etcdctl" | "v2">;

/** Parses the sections of `etcdQueries`. If etcd did not respond, `seen` has the reason. */
export function parseEtcdFacts(parts: Sections): { etcd: MemberFacts | undefined; seen: string } {
  const via = etcdctlMethods.find((method) => method === parts.trimmed("via"));
  if (via === undefined)
    return {
      etcd: undefined,
      seen: "the host has no tool to query etcd with (etcdctl, master-exec or oc). Install etcdctl on the host",
    };
  const [list, status, health, alarms] = [
    parts.get("members"),
    parts.get("status"),
    parts.get("health"),
    parts.get("alarms"),
  ];
  // master-exec exits with 0 even if the pod is missing, so the output is checked too.
  if (list.state === "absent") return { etcd: undefined, seen: "nothing listens on port 2379" };
  if (list.state !== "present" || !printedBy(list).includes(", "))
    return { etcd: undefined, seen: summarizeSection(list) };
  try {
    const failed = [status, alarms, health].find(({ state }) => state !== "present");
    const endpoints = parseHealth(printedBy(health));
    return {
      etcd: {
        via,
        members: parseMembers(printedBy(list)),
        status: status.state === "present" ? parseEndpointStatus(findJsonList(printedBy(status)))[0] : undefined,
        healthy: failed === undefined && endpoints.length > 0 && endpoints.every((endpoint) => endpoint.healthy),
        detail: summarizeSection(failed ?? health),
        alarms: alarms.state === "present" ? parseAlarms(printedBy(alarms)) : [],
      },
      seen: "",
    };
  } catch (error) {
    return { etcd: undefined, seen: messageOf(error) };
  }
}

export function parseNodeFacts(stdout: string): NodeFacts {
  const parts = parseFramedOutput(stdout);
  return {
    identity: parseIdentity(parts),
    flanneldFile: parts.file("flanneld", masterPaths.flanneld),
    flanneld: parseServiceFacts(parts, "flanneld"),
  };
}

/** True for a freshly installed machine that is not a node of any cluster. */
export const isEmptyMachine = (facts: MasterFacts | undefined): facts is MasterFacts =>
  facts !== undefined && isFreshInstall(facts) && facts.nodeService?.active !== true;

/** Checks whether the machine is freshly installed: it has no master-config.yaml and no control plane manifest. */
export const isFreshInstall = ({ files, unreadable, pods, disabledPods }: MasterFacts): boolean =>
  files.masterConfig === undefined &&
  unreadable.length === 0 &&
  ![...pods, ...disabledPods].some((name) => staticPodManifests.includes(name));
