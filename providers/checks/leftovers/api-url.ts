/**
 * Lists the API's URLs, and chooses the one to recommend in place of a leaving master's URL. A kubelet accepts only
 * names that are in the API's certificate, to which openshift-ansible never adds a load balancer's own address.
 */
import { z } from "zod";
import { apiThroughBalancer } from "../../cluster/haproxy/server-state.ts";
import type { ApiUrl } from "../../cluster/leftovers/known-files.ts";
import { apiCertificatePath } from "../../cluster/master/certificates.ts";
import type { MasterFacts } from "../../cluster/master/facts.ts";
import { masterPaths } from "../../cluster/paths.ts";
import { leavingMasters, stayingMasters } from "../../engine/model/change-hosts.ts";
import { identityOf } from "../../engine/model/identity.ts";
import type { Change, World } from "../../engine/model/world.ts";
import { bracketIpv6, canonicalAddress, defaultApiPort, isAddressOf, isIpLiteral } from "../../formats/addresses.ts";
import { ifReachable, isReachable } from "../../formats/facts.ts";
import { parseYamlValue } from "../../formats/parse-yaml.ts";
import { tryOrUndefined } from "../../formats/text/explained-error.ts";

interface ApiServer {
  readonly name: string;
  readonly facts: MasterFacts;
  readonly settings: z.infer<typeof masterConfigSchema>;
}

const apiServersOf = ({ hosts }: World, change: Change): ApiServer[] =>
  stayingMasters(change).flatMap((name) => {
    const facts = hosts[name];
    return isReachable(facts) ? { name, facts, settings: apiSettings(facts) } : [];
  });

const searchesOf = ({ leftovers }: World) =>
  Object.values(leftovers?.hosts ?? {}).flatMap((facts) => ifReachable(facts) ?? []);

/** A URL at which clients reach the API. */
export interface ApiRoute {
  readonly url: string;
  readonly host: string;
  readonly port: number;
  /** What `host` resolves to. Undefined if no host could resolve it. */
  readonly addresses: readonly string[] | undefined;
  readonly isInKubeconfig: boolean;
}

/** Lists the internal and public URLs that the remaining hosts use, once for each different answer of their resolvers. */
export function apiRoutes(world: World, change: Change): ApiRoute[] {
  const searches = searchesOf(world);
  const normalize = (url = ""): string[] =>
    url.startsWith("https:") && URL.canParse(url) ? [urlWithPort(new URL(url))] : [];
  const inKubeconfigs = searches
    .flatMap(({ kubeconfigs = [] }) => kubeconfigs)
    .filter(({ path }) => path.startsWith(`${masterPaths.nodeFolder}/`) || masterKubeconfigs.includes(path))
    .flatMap(({ server }) => normalize(server));
  const configured = apiServersOf(world, change).flatMap(({ settings: { masterPublicURL, oauthConfig } }) =>
    [masterPublicURL, oauthConfig.masterPublicURL, oauthConfig.masterURL].flatMap((url) => normalize(url)),
  );
  const records = searches.flatMap(({ api = [] }) => api);
  return [...new Set([...inKubeconfigs, ...configured])].flatMap((url) => {
    const [host, port] = [bareHostname(new URL(url)), Number(new URL(url).port || 443)];
    const answers = isIpLiteral(host)
      ? [host]
      : records.flatMap(({ name, addresses }) => (name.toLowerCase() === host ? addresses.join() : []));
    const lists = answers.length === 0 ? [undefined] : [...new Set(answers)].map((answer) => answer.split(","));
    return lists.map((addresses) => ({ url, host, port, addresses, isInKubeconfig: inKubeconfigs.includes(url) }));
  });
}

const masterKubeconfigs: readonly string[] = [masterPaths.adminKubeconfig, masterPaths.controllersKubeconfig];

/** Returns a function that picks a host's API URL: a shared URL, else the host's own API, else a placeholder. */
export function apiUrlChooser(world: World, change: Change): (host: string) => ApiUrl {
  const masters = apiServersOf(world, change);
  const commonUrl = sharedApiUrl(masters, world, change);
  return (host) => {
    const url = commonUrl ?? ownApiUrl(masters.find(({ name }) => name === host));
    return url === undefined ? placeholderUrl(masters[0]) : { url, placeholderHelp: "" };
  };
}

const placeholderUrl = (master: ApiServer | undefined): ApiUrl => ({
  url: `https://<DNS name>:${master?.facts.apiPort ?? defaultApiPort}`,
  placeholderHelp: `. Replace <DNS name> with a DNS name that resolves to the remaining masters. The name must be in the certificates of those masters (on ${master?.name ?? "a remaining master"}, \`openssl x509 -noout -text -in ${apiCertificatePath} | grep -A1 "Alternative Name"\` lists the valid names)`,
});

/** Finds an API URL that every master's certificate covers. It prefers URLs in use, and avoids a single master's name. */
function sharedApiUrl(masters: readonly ApiServer[], world: World, change: Change): string | undefined {
  const candidates = [
    ...masters.flatMap(({ name }) => kubeconfigUrls(name, world)),
    ...masters.flatMap(({ settings: { oauthConfig } }) => [oauthConfig.masterURL, oauthConfig.masterPublicURL]),
    ...balancerUrls(world, change),
  ].flatMap((url) => (url !== undefined && URL.canParse(url) ? [new URL(url)] : []));
  const isValidOnAllMasters = (host: string) =>
    masters.length > 0 && !isLeavingHost(host, world, change) && masters.every((master) => servesCertFor(host, master));
  const validUrls = candidates.filter((url) => isValidOnAllMasters(bareHostname(url)));
  const bestUrl = validUrls.find((url) => !isAnyOf(stayingMasters(change), bareHostname(url), change)) ?? validUrls[0];
  return bestUrl && urlWithPort(bestUrl);
}

function ownApiUrl(master: ApiServer | undefined): string | undefined {
  if (master === undefined) return undefined;
  const { name, facts } = master;
  const hostname = [facts.identity.fullName, facts.identity.hostname, name].find(
    (candidate) => candidate && servesCertFor(candidate, master),
  );
  return hostname && `https://${bracketIpv6(hostname)}:${facts.apiPort}`;
}

const bareHostname = ({ hostname }: URL): string => hostname.replace(/^\[(.*)\]$/, "$1");
const urlWithPort = ({ protocol, hostname, port }: URL): string =>
  `${protocol}//${hostname}:${port === "" ? 443 : port}`;

const kubeconfigUrls = (name: string, { leftovers }: World): string[] => {
  const files = ifReachable(leftovers?.hosts[name])?.kubeconfigs ?? [];
  return files.flatMap(({ path, server }) => (path === masterPaths.adminKubeconfig ? [server] : []));
};

const balancerUrls = ({ balancers }: World, { settings }: Change): string[] =>
  Object.entries(settings.loadBalancers).flatMap(([name, entry]) => {
    if (entry.kind !== "haproxy") return [`https://${bracketIpv6(name)}:${entry.apiPort}`];
    const api = `https://${apiThroughBalancer(entry, ifReachable(balancers[name]))}`;
    const port = URL.canParse(api) ? new URL(api).port : "";
    return [api, `https://${bracketIpv6(name)}:${port === "" ? defaultApiPort : port}`];
  });

const isAnyOf = (hosts: readonly string[], address: string, change: Change): boolean =>
  hosts.some((name) => isAddressOf(identityOf(name, change), address));

/** Matches a leaving master's name or address, or a DNS name that resolves only to leaving masters. */
function isLeavingHost(host: string, world: World, change: Change): boolean {
  const isLeaving = (address: string): boolean => isAnyOf(leavingMasters(change), address, change);
  const dnsRecords = searchesOf(world).flatMap(({ api = [] }) => api);
  return isLeaving(host) || dnsRecords.some(({ name, addresses }) => name === host && addresses.every(isLeaving));
}

/** Checks that the API serves the cluster's own certificate for `host`, and that this certificate is valid for `host`. */
function servesCertFor(host: string, { facts, settings: { servingInfo } }: ApiServer): boolean {
  if (servingInfo.certFile !== undefined && !apiCertificatePath.endsWith(`/${servingInfo.certFile}`)) return false;
  // Named certificates are usually signed by another CA, which the kubeconfigs do not trust.
  if (servingInfo.namedCertificates.some(({ names }) => names.some((name) => certNameCovers(name, host)))) return false;
  const names = facts.certificates.find(({ path }) => path === apiCertificatePath)?.names ?? [];
  return names.some((name) => certNameCovers(name, host));
}

const certNameCovers = (name: string, host: string): boolean =>
  canonicalAddress(name) === canonicalAddress(host) ||
  (name.startsWith("*.") && canonicalAddress(name).slice(1) === canonicalAddress(host).replace(/^[^.]+/, ""));

const optionalText = z.string().optional().catch(undefined);
const masterConfigSchema = z.object({
  masterPublicURL: optionalText,
  oauthConfig: z.object({ masterURL: optionalText, masterPublicURL: optionalText }).catch({}),
  servingInfo: z
    .object({
      certFile: optionalText,
      namedCertificates: z.array(z.object({ names: z.array(z.string()).catch([]) })).catch([]),
    })
    .catch({ namedCertificates: [] }),
});

/** Parses the API's names from master-config.yaml. Another check refuses a file that cannot be parsed. */
function apiSettings({ files: { masterConfig } }: MasterFacts): z.infer<typeof masterConfigSchema> {
  const yaml = tryOrUndefined(() => parseYamlValue(masterConfig?.text ?? "", { logLevel: "silent" }));
  return masterConfigSchema.safeParse(yaml).data ?? masterConfigSchema.parse({});
}
