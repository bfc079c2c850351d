/** Reads from a backup the settings that are needed to start its API server and etcd member in a sandbox. */
import { z } from "zod";
import { isIpLiteral } from "../../formats/addresses.ts";
import { type ConfReader, hostAndPort, hostOfUrl, parseEtcdSettings } from "../../formats/etcd/conf.ts";
import { parseYamlValue } from "../../formats/parse-yaml.ts";
import { isAddress } from "../../formats/settings.ts";
import { escapeControls } from "../../formats/text/quote.ts";
import { Refusal, withRefusalContext } from "../../formats/text/refusal.ts";
import { manifestPaths } from "../archive/master-files.ts";
import { parsePemCertificates } from "../master/certificates.ts";
import { filesNeededByApi, pathInApiPod } from "../master/configured-files.ts";
import { pathOnHost } from "../master/pod-mounts.ts";
import { masterPaths } from "../paths.ts";
import type { ArchivedFiles } from "./archived-files.ts";

/** The settings for starting a master's API. All paths are absolute. */
export interface ApiSettings {
  readonly files: ArchivedFiles;
  /** Maps a file's path in the API's pod to its path in the archive, if the pod mounts it under another name. */
  readonly mountedFiles: Readonly<Record<string, string>>;
  /** The URL that the API server uses to connect to itself. */
  readonly server: string;
  /** The master's IP addresses that appear in its configuration. */
  readonly addresses: readonly string[];
  readonly serving: { readonly certFile: string; readonly keyFile: string; readonly clientCA: string };
  readonly etcd: z.infer<typeof masterConfigSchema>["etcdClientInfo"];
  /** The prefix of Kubernetes keys in etcd, such as `/kubernetes.io/`. */
  readonly prefix: string;
  /** The CA and the client certificate from admin.kubeconfig, as PEM. Empty if missing. */
  readonly admin: { readonly authority: string; readonly certificate: string };
}

export interface MemberSettings {
  readonly files: ArchivedFiles;
  /** The variables in the member's etcd.conf. */
  readonly settings: Readonly<Record<string, string>>;
}

const configPathSchema = z.string().transform((name) => pathInApiPod(name));
const urlSchema = z.string().refine((text) => /^https?:\/\//.test(text) && isAddress(hostAndPort(text)?.host ?? ""));

const masterConfigSchema = z.object({
  servingInfo: z.object({
    bindAddress: z.string().nullish(),
    certFile: configPathSchema,
    keyFile: configPathSchema,
    clientCA: configPathSchema,
  }),
  etcdClientInfo: z.object({
    urls: z.array(urlSchema).min(1).max(50),
    ca: configPathSchema,
    certFile: configPathSchema,
    keyFile: configPathSchema,
  }),
  etcdStorageConfig: z.object({ kubernetesStoragePrefix: z.string().nullish() }).nullish(),
  kubernetesMasterConfig: z.object({ masterIP: z.string().nullish() }).nullish(),
  dnsConfig: z.object({ bindAddress: z.string().nullish() }).nullish(),
  masterClients: z.object({ openshiftLoopbackKubeConfig: configPathSchema }),
});

const base64PemSchema = z
  .string()
  .default("")
  .transform((data) => Buffer.from(data, "base64").toString("latin1"));
const kubeconfigSchema = z.object({
  "current-context": z.string(),
  contexts: z.array(
    z.object({ name: z.string(), context: z.object({ cluster: z.string(), user: z.string() }).partial() }),
  ),
  clusters: z.array(
    z.object({
      name: z.string(),
      cluster: z.object({ server: z.string(), "certificate-authority-data": base64PemSchema }),
    }),
  ),
  users: z.array(z.object({ name: z.string(), user: z.object({ "client-certificate-data": base64PemSchema }) })),
});

const unusableFileRefusal = ({ host }: ArchivedFiles, path: string, problem: string): Refusal =>
  new Refusal("drill-failed", {
    summary: `${escapeControls(path)} in the archive of ${host} ${problem}.`,
    details: "The drill (a test boot of the backup) needs this file to start the control plane.",
    fix: `Check this file on ${host}, then take a new backup.`,
  });

function requiredText(files: ArchivedFiles, path: string): string {
  const text = files.read(path);
  if (text === undefined) throw unusableFileRefusal(files, path, "is missing or larger than 1 MiB");
  return text;
}

/** Parses and validates an archived YAML file. Errors never quote a value, because the file contains secrets. */
function readYaml<T>(files: ArchivedFiles, path: string, schema: z.ZodType<T>): T {
  const text = requiredText(files, path);
  let value: unknown;
  try {
    value = parseYamlValue(text, { merge: true });
  } catch (error) {
    const line = error instanceof SyntaxError ? ` (${error.message})` : "";
    throw unusableFileRefusal(files, path, `is not valid YAML${line}`);
  }
  const { data, error } = schema.safeParse(value);
  if (error === undefined) return data;
  const setting = error.issues[0]?.path.join(".");
  throw unusableFileRefusal(
    files,
    path,
    setting ? `has a missing or invalid value for ${setting}` : "is empty, or contains no `name: value` settings",
  );
}

function currentContextOf(files: ArchivedFiles, path: string): { server: string } & ApiSettings["admin"] {
  const config = readYaml(files, path, kubeconfigSchema);
  const { context } = config.contexts.find(({ name }) => name === config["current-context"]) ?? {};
  const { cluster } = config.clusters.find(({ name }) => name === context?.cluster) ?? {};
  const { user } = config.users.find(({ name }) => name === context?.user) ?? {};
  if (cluster === undefined || !urlSchema.safeParse(cluster.server).success)
    throw unusableFileRefusal(files, path, "has no valid server URL for its current-context");
  if (user === undefined) throw unusableFileRefusal(files, path, "has no user for its current-context");
  const caPem = cluster["certificate-authority-data"];
  return { server: cluster.server, authority: caPem, certificate: user["client-certificate-data"] };
}

/** Checks whether an address must be assigned to an interface, which excludes wildcard and loopback addresses. */
const isInterfaceAddress = (host: string): boolean =>
  isIpLiteral(host) && isAddress(host) && !/^(?:0\.0\.0\.0|127\..*|(?:0:){7}[01])$/.test(host);

/** @throws Refusal if an archived file is missing or lacks a required setting */
export function readApiSettings(archived: ArchivedFiles): ApiSettings {
  const manifests = manifestPaths.flatMap((path) => archived.read(path) ?? []);
  const mountedFiles = Object.fromEntries(
    filesNeededByApi(requiredText(archived, masterPaths.masterConfig))
      .map((path) => [path, pathOnHost(path, manifests, "api")] as const)
      .filter(([inPod, onHost]) => inPod !== onHost),
  );
  const files = { ...archived, read: (path: string) => archived.read(mountedFiles[path] ?? path) };
  const config = readYaml(files, masterPaths.masterConfig, masterConfigSchema);
  const { server } = currentContextOf(files, config.masterClients.openshiftLoopbackKubeConfig);
  const bindHosts = [config.servingInfo.bindAddress, config.dnsConfig?.bindAddress, server].map(hostOfUrl);
  const prefix = config.etcdStorageConfig?.kubernetesStoragePrefix || "kubernetes.io";
  return {
    files,
    mountedFiles,
    server,
    addresses: [...bindHosts, config.kubernetesMasterConfig?.masterIP ?? ""].filter(isInterfaceAddress),
    serving: config.servingInfo,
    etcd: config.etcdClientInfo,
    prefix: `/${prefix.replace(/^\/|\/$/g, "")}/`,
    admin: currentContextOf(files, masterPaths.adminKubeconfig),
  };
}

/** @throws Refusal if the archived etcd.conf is missing or lacks a required setting */
export function readMemberSettings(files: ArchivedFiles, reader: ConfReader): MemberSettings {
  const etcdConfText = requiredText(files, masterPaths.etcdConf);
  const settings = withRefusalContext(`${masterPaths.etcdConf} in the archive of ${files.host}`, () =>
    parseEtcdSettings(etcdConfText, reader),
  );
  const missingKey = ["ETCD_NAME", "ETCD_LISTEN_CLIENT_URLS", "ETCD_INITIAL_ADVERTISE_PEER_URLS"].find(
    (key) => !settings[key],
  );
  if (missingKey !== undefined) throw unusableFileRefusal(files, masterPaths.etcdConf, `does not set ${missingKey}`);
  return { files, settings };
}

const hostsInSettings = ({ settings }: MemberSettings, keyPattern: RegExp): string[] =>
  Object.entries(settings).flatMap(([key, urls]) => (keyPattern.test(key) ? urls.split(",").map(hostOfUrl) : []));

const memberUrlKeys = /^ETCD_(?:LISTEN|ADVERTISE|INITIAL_ADVERTISE)_\w+_URLS$/;

/** Finds this etcd member among the master's etcd URLs, by comparing the member's settings and certificate. */
export function urlOfMember(master: ApiSettings, member: MemberSettings): string | undefined {
  const memberNames = [member.files.host, member.settings["ETCD_NAME"], ...hostsInSettings(member, memberUrlKeys)];
  const [certificate] = parsePemCertificates(member.files.read(member.settings["ETCD_CERT_FILE"] ?? "") ?? "");
  const { urls } = master.etcd;
  return (
    urls.find((candidate) => memberNames.includes(hostOfUrl(candidate))) ??
    urls.find((candidate) => certificate?.checkHost(hostOfUrl(candidate)) !== undefined)
  );
}

/** In the sandbox, the names of the other etcd members resolve to this address, so those members appear to be down. */
const unroutableAddress = "240.0.0.1";

/** Returns the IP addresses and the /etc/hosts content that the API and etcd need in the sandbox. */
export function planSandboxNetwork(
  master: ApiSettings,
  member: MemberSettings,
  memberUrl: string,
): { addresses: string[]; hosts: string } {
  const memberHosts = [hostOfUrl(memberUrl), ...hostsInSettings(member, memberUrlKeys)];
  const memberAddress = [...hostsInSettings(member, /^ETCD_LISTEN_CLIENT_URLS$/), ...memberHosts].find(
    isInterfaceAddress,
  );
  const masterAddress = master.addresses[0];
  // The order matters: if a host name appears twice in this map, the later address is used.
  const addressByName = new Map([
    ...master.etcd.urls.map((etcdUrl) => [hostOfUrl(etcdUrl), unroutableAddress] as const),
    [hostOfUrl(master.server), masterAddress ?? "127.0.0.1"],
    ...memberHosts.map((name) => [name, memberAddress ?? "127.0.0.1"] as const),
    ["localhost", "127.0.0.1"],
  ]);
  const hostsEntries = [...addressByName].filter(([name]) => isAddress(name) && !isIpLiteral(name));
  return {
    addresses: [...new Set([...master.addresses, ...memberHosts.filter(isInterfaceAddress)])],
    hosts: hostsEntries.map(([name, address]) => `${address} ${name}\n`).join(""),
  };
}
