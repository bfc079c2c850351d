/** Reads the output of `masterProbe` and `nodeProbe`. Only its form is checked here; Preflight judges the rest. */
import { usualApiPort } from "../../formats/addresses.ts";
import { filterKeys, sumOf } from "../../formats/collections.ts";
import type { ConfReader } from "../../formats/etcd/conf.ts";
import {
  type EndpointStatus,
  type ListedMember,
  jsonListIn,
  parseAlarms,
  parseEndpointStatus,
  parseHealth,
  parseMembers,
} from "../../formats/etcd/etcdctl-output.ts";
import type { FileFacts } from "../../formats/facts.ts";
import { clientUrls } from "../../formats/master-config.ts";
import { escapeControls } from "../../formats/text/quote.ts";
import { messageOf, undefinedIfRefused } from "../../formats/text/refusal.ts";
import type { EtcdctlVia } from "../etcd/command.ts";
import {
  type IdentityFacts,
  type Readiness,
  type ServiceFacts,
  fileFromPart,
  summarizePart,
  partLines,
  partText,
  partWord,
  readIdentity,
  readService,
  readinessOf,
} from "../host/facts.ts";
import { type OutputPart, parseFramedOutput } from "../host/framed-output.ts";
import {
  controllersPod,
  etcdPod,
  etcdUnit,
  masterPaths,
  nodeServiceUnits,
  signerFolders,
  staticPodManifests,
} from "../paths.ts";
import { type CertificateFacts, certificateFacts } from "./certificates.ts";
import { restartRequestedAt } from "./restart-annotation.ts";

/** A process that listens on a port; `since` in seconds since the epoch, 0 when the host cannot tell. */
interface Listener {
  readonly port: number;
  readonly since: number;
}

export interface EtcdFacts {
  readonly via: EtcdctlVia;
  /** Version of the etcdctl there, which need not be etcd's own; empty: unknown. */
  readonly etcdctl: string;
  readonly members: readonly ListedMember[];
  /** The status of this host's own member. */
  readonly status: EndpointStatus | undefined;
  readonly healthy: boolean;
  readonly detail: string;
  readonly alarms: readonly { memberId: string; alarm: string }[];
  /** Keys exist in the v2 store. */
  readonly v2: boolean;
}

/** One place of a certificate authority. */
export interface AuthorityFacts {
  /** Its serial's file: OpenShift's `ca.serial.txt`, or `etcd/ca/serial` below /etc or /etc/origin/master/etc. */
  readonly path: string;
  /** Hexadecimal, unless the file is damaged; safe to show. */
  readonly serial: string;
  /** sha256 of its ca.crt, and of the first certificate in it if that differs; empty without the file. */
  readonly certificate: readonly string[];
  /** Its ca.key is there. */
  readonly key: boolean;
  /** sha256 of what a hand-over copies; `links`, `large` or "" say why there is none. */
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
  /** Texts of the static pods' manifests, the disabled ones too. */
  readonly manifests: readonly string[];
  /** Files that cannot be edited, with the reason. */
  readonly unreadable: readonly string[];
  readonly pods: readonly string[];
  readonly disabledPods: readonly string[];
  /** /var/lib/etcd/member is there. */
  readonly etcdData: boolean;
  /** The lines of the file of finished operations; absent without any. */
  readonly finished?: readonly string[];
  readonly configChanged: number;
  /** The etcd URLs that the running API has read, if master-config.yaml was edited since without a restart. */
  readonly apiEtcdUrls?: readonly string[];
  /** When a run last told the kubelet to replace the API's pod; absent if none did. */
  readonly restartRequested?: number;
  readonly listeners: readonly Listener[];
  readonly nodeService: ServiceFacts | undefined;
  /** Absent without such a unit. */
  readonly etcdService?: ServiceFacts;
  readonly flanneld: ServiceFacts | undefined;
  /** Bytes; undefined when the host cannot tell. */
  readonly freeForBackup: number | undefined;
  readonly backupNeed: number;
  /** The places of certificate authorities that are here. */
  readonly authority: readonly AuthorityFacts[];
  /** Folders of other signers that are here. */
  readonly signers: readonly string[];
  /** sha256 of each trusted ca.crt, and of each certificate in it; empty without the file. */
  readonly trust: { readonly openshift: readonly string[]; readonly etcd: readonly string[] };
  /** openssl is there, to prove a certificate authority by. */
  readonly openssl: boolean;
  /** Etcd's certificates on this master; none without openssl. */
  readonly certificates: readonly CertificateFacts[];
  readonly readiness: Readiness;
  /** Where its API listens. */
  readonly apiPort: number;
  /** Undefined when etcd could not be asked: `etcdSeen` says why. */
  readonly etcd: EtcdFacts | undefined;
  readonly etcdSeen: string;
}

export interface NodeFacts {
  readonly identity: IdentityFacts;
  readonly flanneldFile: FileFacts | undefined;
  readonly flanneld: ServiceFacts | undefined;
}

/** Its etcd is a service that runs, or would at the next boot. */
export const hasEtcdService = ({ etcdService }: MasterFacts): boolean =>
  etcdService !== undefined && (etcdService.active || etcdService.enabled);

/** Its etcd runs, or is started again and again. */
export const runsEtcd = (facts: MasterFacts): boolean =>
  hasEtcdService(facts) ||
  facts.pods.includes(etcdPod.manifest) ||
  facts.listeners.some(({ port }) => port === etcdPod.port);

/** Controllers listen whether they lead or not. A host without `ss` lists no ports, so its manifest has to do. */
export function hasRunningControllers({ listeners, pods, readiness }: MasterFacts): boolean {
  const listsPorts = listeners.length > 0 || !readiness.ready;
  const isListening = listeners.some(({ port }) => port === controllersPod.port);
  return pods.includes(controllersPod.manifest) && (!listsPorts || isListening);
}

/** The manifest is in `disabled/`, and not in the kubelet's directory too. */
export const isManifestDisabled = ({ pods, disabledPods }: MasterFacts, manifest: string): boolean =>
  disabledPods.includes(manifest) && !pods.includes(manifest);

/** The manifest of etcd's static pod is there, in its place or disabled. */
export const hasEtcdManifest = ({ pods, disabledPods }: MasterFacts): boolean =>
  [...pods, ...disabledPods].includes(etcdPod.manifest);

/** A static pod's shell sources etcd.conf; for a service, systemd reads it. */
export const etcdConfReader = (facts: MasterFacts): ConfReader =>
  facts.etcdService !== undefined && !hasEtcdManifest(facts) ? "systemd" : "shell";

/** Facts from `masterProbe`; a missing or malformed part leaves its facts empty. */
export function masterFacts(stdout: string): MasterFacts {
  const parts = parseFramedOutput(stdout);
  const file = (name: string, path: string) => fileFromPart(parts.get(name), path);
  const [free = "", ...used] = partLines(parts.get("free"));
  // found by the percentage behind it, since a mount point may have blanks in its name
  const [, freeKiB] = /^\S.*?\s(\d+)\s+\d+%\s/.exec(free) ?? [];
  const wanted = {
    etcdConf: file("etcd.conf", masterPaths.etcdConf),
    masterConfig: file("master-config", masterPaths.masterConfig),
    masterEnv: file("master.env", masterPaths.masterEnv),
    flanneld: file("flanneld", masterPaths.flanneld),
    manifest: file("manifest", `${masterPaths.pods}/etcd.yaml`),
  };
  const { etcd, seen } = readEtcd(parts);
  const etcdService = readService(parts, etcdUnit);
  const finished = partText(parts.get("finished")).split(/\s+/).filter(Boolean);
  const configAtStart = file("config-at-start", masterPaths.masterConfig);
  const apiEtcdUrls = configAtStart && undefinedIfRefused(() => clientUrls(configAtStart.text));
  const restartRequested = restartRequestedAt(partText(parts.get("mounts:apiserver.yaml")));
  return {
    identity: readIdentity(parts),
    files: filterKeys(wanted, (_key, facts) => facts !== undefined),
    unreadable: ["etcd.conf", "master-config", "master.env", "flanneld", "manifest"].flatMap((name) => {
      const state = parts.get(name)?.state;
      return state === "large"
        ? [`${name} is larger than 4 MiB`]
        : state === "unreadable"
          ? [`${name} is no readable file`]
          : [];
    }),
    manifests: staticPodManifests
      .map((name) => partText(parts.get(`mounts:${name}`)))
      .filter((manifest) => manifest !== ""),
    pods: partLines(parts.get("pods")),
    disabledPods: partLines(parts.get("disabled")),
    etcdData: partWord(parts.get("etcd-data")) === "there",
    ...(finished.length > 0 && { finished }),
    configChanged: Number(partWord(parts.get("config-mtime"))) || 0,
    ...(apiEtcdUrls && { apiEtcdUrls }),
    ...(restartRequested > 0 && { restartRequested }),
    listeners: partLines(parts.get("started")).map((line) => ({
      port: Number(line.split(" ")[0]),
      since: Number(line.split(" ")[2]) || 0,
    })),
    nodeService: nodeServiceUnits.map((unit) => readService(parts, unit)).find((service) => service !== undefined),
    ...(etcdService && { etcdService }),
    flanneld: readService(parts, "flanneld"),
    freeForBackup: freeKiB === undefined ? undefined : Number(freeKiB) * 1024,
    backupNeed: sumOf(used, (line) => (Number(line.split(/\s+/)[0]) || 0) * 1024),
    authority: partLines(parts.get("authority")).flatMap(readAuthority),
    signers: signerFolders.filter((folder) => partLines(parts.get("signers")).includes(folder)),
    trust: {
      openshift: readTrust(parts.get("trust"), masterPaths.masterCa),
      etcd: readTrust(parts.get("trust"), masterPaths.etcdCa),
    },
    openssl: partWord(parts.get("openssl")).startsWith("/"),
    certificates: certificateFacts(partText(parts.get("certificates"))),
    readiness: readinessOf(parts.get("ready")),
    apiPort: Number(partWord(parts.get("api-port"))) || usualApiPort,
    etcd,
    etcdSeen: seen,
  };
}

const sha256 = /^[0-9a-f]{64}$/;

/** `path serial sha256 sha256 key digest`, `-` for what is not there. */
function readAuthority(line: string): AuthorityFacts[] {
  const [path = "", serial = "", file = "", first = "", key, digest = ""] = line.split(" ");
  if (!path.startsWith("/")) return [];
  return [
    {
      path: escapeControls(path),
      serial: serial === "-" ? "" : escapeControls(serial),
      certificate: sha256.test(file) ? [...new Set([file, first].filter((hash) => sha256.test(hash)))] : [],
      key: key === "key",
      digest: sha256.test(digest) || digest === "links" || digest === "large" ? digest : "",
    },
  ];
}

const readTrust = (part: OutputPart | undefined, path: string): string[] => [
  ...new Set(
    partLines(part)
      .filter((line) => line.startsWith(`${path} `))
      .map((line) => line.slice(path.length + 1))
      .filter((hash) => sha256.test(hash)),
  ),
];

function readEtcd(parts: ReadonlyMap<string, OutputPart>): { etcd: EtcdFacts | undefined; seen: string } {
  const via = partWord(parts.get("via"));
  if (via !== "host" && via !== "master-exec" && via !== "oc-exec")
    return { etcd: undefined, seen: "neither etcdctl nor master-exec nor oc is there" };
  const [list, status, health, alarms] = ["members", "status", "health", "alarms"].map((name) => parts.get(name));
  // master-exec exits 0 without a pod: what counts is that the output is the one expected
  if (list === undefined) return { etcd: undefined, seen: "nothing listens on port 2379" };
  if (list.state !== 0 || !partText(list).includes(", ")) return { etcd: undefined, seen: summarizePart(list) };
  try {
    const endpoints = parseHealth(partText(health));
    return {
      etcd: {
        via,
        etcdctl: /^etcdctl version: (\d+\.\d+\.\d+)/m.exec(partText(parts.get("etcdctl")))?.[1] ?? "",
        members: parseMembers(partText(list)),
        status: status?.state === 0 ? parseEndpointStatus(jsonListIn(partText(status)))[0] : undefined,
        // alarms that cannot be listed are not the same as none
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

/** Facts from `nodeProbe`. */
export function nodeFacts(stdout: string): NodeFacts {
  const parts = parseFramedOutput(stdout);
  return {
    identity: readIdentity(parts),
    flanneldFile: fileFromPart(parts.get("flanneld"), masterPaths.flanneld),
    flanneld: readService(parts, "flanneld"),
  };
}

/** No master is set up there. */
export const isEmptyMachine = ({ files, pods, disabledPods }: MasterFacts): boolean =>
  files.masterConfig === undefined && ![...pods, ...disabledPods].some((name) => staticPodManifests.includes(name));
