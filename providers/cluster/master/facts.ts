/** Parses the output of `masterProbe` and `nodeProbe`. Only the format is checked here; Preflight checks the values. */
import { defaultApiPort } from "../../formats/addresses.ts";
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
import type { FileFacts } from "../../formats/facts.ts";
import { clientUrls } from "../../formats/master-config.ts";
import { messageOf } from "../../formats/text/explained-error.ts";
import { escapeControls } from "../../formats/text/quote.ts";
import { undefinedIfRefused } from "../../formats/text/refusal.ts";
import type { EtcdctlVia } from "../etcd/command.ts";
import {
  type IdentityFacts,
  type Readiness,
  type ServiceFacts,
  fileFromPart,
  parseIdentity,
  parseReadiness,
  parseServiceFacts,
  partLines,
  partText,
  summarizePart,
  trimmedText,
} from "../host/facts.ts";
import { type OutputPart, parseFramedOutput } from "../host/framed-output.ts";
import {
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

export interface MasterFacts {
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
  /** Whether /var/lib/etcd/member exists. */
  readonly etcdData: boolean;
  /** The ids of finished retirements and other operations, as recorded on this master. Undefined if there are none. */
  readonly finished?: readonly string[];
  readonly configChanged: number;
  /** The etcd URLs that the running API uses. Set only if master-config.yaml was edited without a restart. */
  readonly apiEtcdUrls?: readonly string[];
  /** When this program last restarted the API pod through its annotation, in seconds since the epoch. */
  readonly restartRequested?: number;
  readonly listeners: readonly Listener[];
  readonly nodeService: ServiceFacts | undefined;
  /** The state of etcd's systemd unit. Undefined if the host has no such unit. */
  readonly etcdService?: ServiceFacts;
  readonly flanneld: ServiceFacts | undefined;
  /** The free space in the backup folder, in bytes. Undefined if it could not be determined. */
  readonly freeForBackup: number | undefined;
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

/** Checks whether etcd is running, or is configured to run and may be crash-looping. */
export const runsEtcd = (facts: MasterFacts): boolean =>
  hasEtcdService(facts) ||
  facts.pods.includes(etcdPod.manifest) ||
  facts.listeners.some(({ port }) => port === etcdPod.port);

/** Checks the controllers' manifest and port, which even non-leaders open. Without `ss`, the port is not checked. */
export function hasRunningControllers({ listeners, pods, readiness }: MasterFacts): boolean {
  const arePortsKnown = listeners.length > 0 || !readiness.ready;
  const isListening = listeners.some(({ port }) => port === controllersPod.port);
  return pods.includes(controllersPod.manifest) && (!arePortsKnown || isListening);
}

export const isManifestDisabled = ({ pods, disabledPods }: MasterFacts, manifest: string): boolean =>
  disabledPods.includes(manifest) && !pods.includes(manifest);

export const hasEtcdManifest = ({ pods, disabledPods }: MasterFacts): boolean =>
  [...pods, ...disabledPods].includes(etcdPod.manifest);

/** Returns which program parses etcd.conf on this host: a shell for a static pod, or systemd for a service. */
export const etcdConfReader = (facts: MasterFacts): ConfReader =>
  facts.etcdService !== undefined && !hasEtcdManifest(facts) ? "systemd" : "shell";

/** The configuration files that `masterProbe` reads, by the name of their section in its output. */
const configPathBySection = {
  "etcd.conf": masterPaths.etcdConf,
  "master-config": masterPaths.masterConfig,
  "master.env": masterPaths.masterEnv,
  flanneld: masterPaths.flanneld,
  manifest: `${masterPaths.pods}/etcd.yaml`,
};

/** Parses the output of `masterProbe`. If a section of the output is missing or malformed, its facts are empty. */
export function parseMasterFacts(stdout: string): MasterFacts {
  const parts = parseFramedOutput(stdout);
  const file = (name: keyof typeof configPathBySection) => fileFromPart(parts.get(name), configPathBySection[name]);
  const [dfLine = "", ...duLines] = partLines(parts.get("free"));
  // The free space is the number before the percentage. The line is not split, as a device name may have spaces.
  const [, freeKiB] = /^\S.*?\s(\d+)\s+\d+%\s/.exec(dfLine) ?? [];
  const configFiles = {
    etcdConf: file("etcd.conf"),
    masterConfig: file("master-config"),
    masterEnv: file("master.env"),
    flanneld: file("flanneld"),
    manifest: file("manifest"),
  };
  const { etcd, seen: etcdOutput } = parseEtcdFacts(parts);
  const etcdService = parseServiceFacts(parts, etcdUnit);
  const finishedIds = partText(parts.get("finished")).split(/\s+/).filter(Boolean);
  const loadedConfig = fileFromPart(parts.get("config-at-start"), masterPaths.masterConfig);
  const apiEtcdUrls = loadedConfig && undefinedIfRefused(() => clientUrls(loadedConfig.text));
  const restartRequested = restartRequestedAt(partText(parts.get("mounts:apiserver.yaml")));
  return {
    identity: parseIdentity(parts),
    files: filterKeys(configFiles, (_key, facts) => facts !== undefined),
    unreadable: Object.entries(configPathBySection).flatMap(([name, path]) => {
      const state = parts.get(name)?.state;
      if (state === "large") return [`${path} is larger than 4 MiB`];
      return state === "unreadable" ? [`${path} is not a readable file`] : [];
    }),
    manifests: staticPodManifests.map((name) => partText(parts.get(`mounts:${name}`))).filter(Boolean),
    pods: partLines(parts.get("pods")),
    disabledPods: partLines(parts.get("disabled")),
    etcdData: trimmedText(parts.get("etcd-data")) === "there",
    ...(finishedIds.length > 0 && { finished: finishedIds }),
    configChanged: Number(trimmedText(parts.get("config-mtime"))) || 0,
    ...(apiEtcdUrls && { apiEtcdUrls }),
    ...(restartRequested > 0 && { restartRequested }),
    listeners: partLines(parts.get("started")).map((line) => ({
      port: Number(line.split(" ")[0]),
      since: Number(line.split(" ")[2]) || 0,
    })),
    nodeService: nodeServiceUnits.map((unit) => parseServiceFacts(parts, unit)).find(Boolean),
    ...(etcdService && { etcdService }),
    flanneld: parseServiceFacts(parts, "flanneld"),
    freeForBackup: freeKiB === undefined ? undefined : Number(freeKiB) * 1024,
    backupBytes: sumOf(duLines, (line) => (Number(line.split(/\s+/)[0]) || 0) * 1024),
    authority: partLines(parts.get("authority")).flatMap(parseCaLine),
    signers: extraCaFolders.filter((folder) => partLines(parts.get("signers")).includes(folder)),
    trust: {
      openshift: parseTrustedHashes(parts.get("trust"), masterPaths.masterCa),
      etcd: parseTrustedHashes(parts.get("trust"), masterPaths.etcdCa),
    },
    openssl: trimmedText(parts.get("openssl")).startsWith("/"),
    certificates: parseCertificateFacts(partText(parts.get("certificates"))),
    readiness: parseReadiness(parts.get("ready")),
    apiPort: Number(trimmedText(parts.get("api-port"))) || defaultApiPort,
    etcd,
    etcdOutput,
  };
}

const sha256Pattern = /^[0-9a-f]{64}$/;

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

const parseTrustedHashes = (part: OutputPart | undefined, path: string): string[] => [
  ...new Set(
    partLines(part)
      .filter((line) => line.startsWith(`${path} `))
      .map((line) => line.slice(path.length + 1))
      .filter((hash) => sha256Pattern.test(hash)),
  ),
];

function parseEtcdFacts(parts: ReadonlyMap<string, OutputPart>): { etcd: EtcdFacts | undefined; seen: string } {
  const via = trimmedText(parts.get("via"));
  if (via !== "host" && via !== "master-exec" && via !== "oc-exec")
    return {
      etcd: undefined,
      seen: "the host has no tool to query etcd with (etcdctl, master-exec or oc). Install etcdctl on the host",
    };
  const [list, status, health, alarms] = ["members", "status", "health", "alarms"].map((name) => parts.get(name));
  // master-exec exits with 0 even if the pod is missing, so the output is checked too.
  if (list === undefined) return { etcd: undefined, seen: "nothing listens on port 2379" };
  if (list.state !== 0 || !partText(list).includes(", ")) return { etcd: undefined, seen: summarizePart(list) };
  try {
    const endpoints = parseHealth(partText(health));
    return {
      etcd: {
        via,
        etcdctl: /^etcdctl version: (\d+\.\d+\.\d+)/m.exec(partText(parts.get("etcdctl")))?.[1] ?? "",
        members: parseMembers(partText(list)),
        status: status?.state === 0 ? parseEndpointStatus(findJsonList(partText(status)))[0] : undefined,
        // If the alarms cannot be listed, the member is not considered healthy.
        healthy:
          health?.state === 0 &&
          endpoints.length > 0 &&
          endpoints.every((endpoint) => endpoint.healthy) &&
          alarms?.state === 0,
        detail: summarizePart(alarms?.state === 0 ? health : alarms),
        alarms: alarms?.state === 0 ? parseAlarms(partText(alarms)) : [],
        v2: parts.get("v2")?.state === 0 && partLines(parts.get("v2")).some((line) => line.startsWith("/")),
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
    flanneldFile: fileFromPart(parts.get("flanneld"), masterPaths.flanneld),
    flanneld: parseServiceFacts(parts, "flanneld"),
  };
}

/** Checks whether the machine is freshly installed: it has no master-config.yaml and no control plane manifest. */
export const isFreshInstall = ({ files, pods, disabledPods }: MasterFacts): boolean =>
  files.masterConfig === undefined && ![...pods, ...disabledPods].some((name) => staticPodManifests.includes(name));
