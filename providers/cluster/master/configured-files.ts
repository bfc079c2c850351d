/** Finds the keys, certificates and logs that master-config.yaml refers to, and lists those that masters must share. */
import { mapValues } from "../../formats/collections.ts";
import { resolveHostPath } from "../../formats/host-paths.ts";
import { parseMasterSettings } from "../../formats/master-config.ts";
import { masterPaths } from "../paths.ts";
import { pathOnHost } from "./pod-mounts.ts";

export interface CertsAndSecrets {
  /** The absolute paths of certificate files. They are public, so their content is read. */
  readonly certificates: readonly string[];
  /** The absolute paths of secret files. Only their hashes leave the host. */
  readonly secrets: readonly string[];
}

export interface ConfiguredFiles {
  readonly items: Readonly<Record<FileItemName, CertsAndSecrets>>;
  /** The certificate and key that the API uses to call aggregated APIs. The front-proxy CA must have issued it. */
  readonly proxyClient: CertsAndSecrets;
  /** The htpasswd files among the identity provider files. */
  readonly userFiles: readonly string[];
}

const maxFilesPerSetting = 100;

/** Returns the values at a key path in a YAML document. If the path passes through a list, all items are searched. */
function valuesAt(value: unknown, keys: readonly string[]): unknown[] {
  if (Array.isArray(value)) return value.flatMap((item) => valuesAt(item, keys));
  const [key, ...remainingKeys] = keys;
  if (key === undefined) return [value];
  const hasKey = typeof value === "object" && value !== null && Object.hasOwn(value, key);
  return hasKey ? valuesAt((value as Record<string, unknown>)[key], remainingKeys) : [];
}

const keysBelow = (section: string, keys: string): string[] => keys.split(" ").map((key) => `${section}.${key}`);
const identityProviderKeys = (keys: string): string[] => keysBelow("oauthConfig.identityProviders.provider", keys);

export const identityProviderNames = (masterConfig: string): string[] =>
  valuesAt(parseMasterSettings(masterConfig), ["oauthConfig", "identityProviders", "name"]).map(String);

/** The API resolves relative paths against the folder of its configuration. */
const configFolder = masterPaths.masterFolder;

export const pathInApiPod = (name: string, folder: string = configFolder): string => resolveHostPath(name, folder);

const apiArgumentsKey = "kubernetesMasterConfig.apiServerArguments";

/** With `manifests`, it finds paths on the host. Without them, it finds paths in the API's pod. */
function fileFinder(settings: unknown, manifests: readonly string[] = [], folder?: string) {
  return (keys: string | readonly string[], ...defaults: readonly string[]): string[] => {
    const names = [keys]
      .flat()
      .flatMap((key) => valuesAt(settings, key.split(".")))
      .filter((name): name is string => typeof name === "string" && /^[^\0\n\p{Surrogate}]{1,1024}$/u.test(name));
    const all = (names.length > 0 ? names : defaults).map((name) =>
      pathOnHost(pathInApiPod(name, folder), manifests, "api"),
    );
    return [...new Set(all)].slice(0, maxFilesPerSetting);
  };
}

const identityCertificateKeys = identityProviderKeys("ca clientCA certFile");
const identitySecretKeys = identityProviderKeys(
  "file keyFile bindPassword.file bindPassword.keyFile clientSecret.file clientSecret.keyFile",
);

/** The settings whose files the API server validates or loads when it starts. */
const startupFileKeys = [
  ...keysBelow("servingInfo", "certFile keyFile clientCA namedCertificates.certFile namedCertificates.keyFile"),
  ...["etcdClientInfo", "kubeletClientInfo"].flatMap((section) => keysBelow(section, "ca certFile keyFile")),
  ...[
    "kubernetesMasterConfig.proxyClientInfo",
    "aggregatorConfig.proxyClientInfo",
    "controllerConfig.serviceServingCert.signer",
  ].flatMap((section) => keysBelow(section, "certFile keyFile")),
  ...keysBelow("serviceAccountConfig", "masterCA privateKeyFile publicKeyFiles"),
  ...keysBelow("authConfig", "requestHeader.clientCA webhookTokenAuthenticators.configFile oauthMetadataFile"),
  ...keysBelow("oauthConfig", "masterCA sessionConfig.sessionSecretsFile"),
  ...keysBelow("oauthConfig.templates", "login providerSelection error"),
  ...identityCertificateKeys,
  ...identitySecretKeys,
  "kubernetesMasterConfig.schedulerConfigFile",
  `${apiArgumentsKey}.experimental-encryption-provider-config`,
  "masterClients.openshiftLoopbackKubeConfig",
  "imagePolicyConfig.additionalTrustedCA",
];

const auditFileKeys = keysBelow("auditConfig", "policyFile webHookKubeConfig");

/** Lists the files without which the API server does not start. */
export function filesNeededByApi(masterConfig: string): string[] {
  const settings = parseMasterSettings(masterConfig);
  const isAudited = valuesAt(settings, ["auditConfig", "enabled"]).includes(true);
  return fileFinder(settings)([...startupFileKeys, ...(isAudited ? auditFileKeys : [])]);
}

const allFileKeys = [
  ...startupFileKeys,
  ...auditFileKeys,
  ...keysBelow(apiArgumentsKey, "cloud-config audit-policy-file audit-webhook-config-file"),
];

const secretKeyPattern = /(?:keyFile|\.file|SecretsFile|config(?:-?file)?)$/i;
const secretFileKeys = allFileKeys.filter((key) => secretKeyPattern.test(key) && !key.includes("scheduler"));

/** The working directory of the API's image. A relative `audit-log-path` is resolved against it. */
const apiWorkingFolder = "/var/lib/origin";

/** Absolute paths on the host. */
export interface ConfiguredPaths {
  /** Every file that the API reads. */
  readonly files: readonly string[];
  /** Those of `files` that hold keys, passwords or tokens. */
  readonly secrets: readonly string[];
  /** The audit logs, even if auditing is now turned off. */
  readonly auditLogs: readonly string[];
}

export function findConfiguredPaths(masterConfig: string, manifests: readonly string[]): ConfiguredPaths {
  const settings = parseMasterSettings(masterConfig);
  const filesAt = (keys: readonly string[], folder?: string): string[] => [
    ...new Set(keys.flatMap((key) => fileFinder(settings, manifests, folder)(key))),
  ];
  const logs = [
    ...filesAt(["auditConfig.auditFilePath"]),
    ...filesAt([`${apiArgumentsKey}.audit-log-path`], apiWorkingFolder),
  ];
  // `-` is the standard output.
  const auditLogs = logs.filter((path) => !path.endsWith("/-"));
  return { files: filesAt(allFileKeys), secrets: filesAt(secretFileKeys), auditLogs };
}

/** Finds the certificate and secret files in master-config.yaml. Default names are used for missing settings. */
export function findConfiguredFiles(masterConfig: string, manifests: readonly string[] = []): ConfiguredFiles {
  const filesAtKey = fileFinder(parseMasterSettings(masterConfig), manifests);
  const serviceSignerKey = "controllerConfig.serviceServingCert.signer";
  const items: Record<FileItemName, Partial<CertsAndSecrets>> = {
    "front-proxy-ca": { certificates: filesAtKey("authConfig.requestHeader.clientCA", "front-proxy-ca.crt") },
    "service-signer": {
      certificates: filesAtKey(`${serviceSignerKey}.certFile`, "service-signer.crt"),
      secrets: filesAtKey(`${serviceSignerKey}.keyFile`, "service-signer.key"),
    },
    "ca-bundle": {
      certificates: filesAtKey(
        ["serviceAccountConfig.masterCA", "oauthConfig.masterCA", "kubeletClientInfo.ca"],
        "ca-bundle.crt",
      ),
    },
    "service-account-keys": {
      secrets: [
        ...filesAtKey("serviceAccountConfig.privateKeyFile", "serviceaccounts.private.key"),
        ...filesAtKey("serviceAccountConfig.publicKeyFiles", "serviceaccounts.public.key"),
      ],
    },
    "session-secrets": { secrets: filesAtKey("oauthConfig.sessionConfig.sessionSecretsFile") },
    "encryption-config": { secrets: filesAtKey(`${apiArgumentsKey}.experimental-encryption-provider-config`) },
    "identity-files": {
      certificates: filesAtKey(identityCertificateKeys),
      secrets: filesAtKey(identitySecretKeys),
    },
    "named-certificates": {
      certificates: filesAtKey("servingInfo.namedCertificates.certFile"),
      secrets: filesAtKey("servingInfo.namedCertificates.keyFile"),
    },
  };
  return {
    items: mapValues(items, (files) => ({ certificates: [], secrets: [], ...files })) as ConfiguredFiles["items"],
    userFiles: filesAtKey(identityProviderKeys("file")),
    proxyClient: {
      certificates: filesAtKey("aggregatorConfig.proxyClientInfo.certFile", "aggregator-front-proxy.crt"),
      secrets: filesAtKey("aggregatorConfig.proxyClientInfo.keyFile", "aggregator-front-proxy.key"),
    },
  };
}

export function allConfiguredFiles({ items, proxyClient }: ConfiguredFiles): CertsAndSecrets {
  const all = (kind: keyof CertsAndSecrets): string[] => Object.values(items).flatMap((files) => files[kind]);
  return {
    certificates: [...new Set([...all("certificates"), ...proxyClient.certificates])],
    secrets: [...new Set(all("secrets"))],
  };
}

interface ComparedItem {
  readonly title: string;
  /** What fails if this item differs between masters. Undefined if a difference does not break the cluster. */
  readonly harm?: string;
}

export const comparedItems = {
  "front-proxy-ca": { title: "the front-proxy CA", harm: "aggregated APIs, such as metrics, reject requests" },
  "service-signer": { title: "the service signer CA", harm: "the serving certificates of Services are not trusted" },
  "ca-bundle": { title: "the CA bundle", harm: "pods get a CA bundle that lacks a CA that is in use" },
  "service-account-keys": { title: "the service account keys", harm: "service account tokens are rejected" },
  "session-secrets": { title: "the session secrets", harm: "logins through a load balancer fail" },
  "encryption-config": { title: "the encryption configuration", harm: "Secrets cannot be decrypted" },
  "identity-files": { title: "the identity provider files" },
  "named-certificates": { title: "the named certificates" },
  image: { title: "a container image" },
  "node-package": { title: "the node package" },
} as const satisfies Record<string, ComparedItem>;

export type ComparedItemName = keyof typeof comparedItems;
export type FileItemName = Exclude<ComparedItemName, "image" | "node-package">;
