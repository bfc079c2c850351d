/** Queries the certificates on a host and in Secrets, and the pending certificate signing requests. */
import type { Unknown } from "../../formats/facts.ts";
import { escapeControls, quote, sh } from "../../formats/text/quote.ts";
import { listFunction, listSetupShell, listUrl } from "../api/list-script.ts";
import { ocSetupShell } from "../api/oc-environment.ts";
import { readRows } from "../api/rows.ts";
import {
  type CertificateSummary,
  kubeletCertificatePaths,
  onlyCertificatesShell,
  summarizeCertificates,
} from "../master/certificate-summary.ts";
import { extraCaFolders } from "../paths.ts";
import { withFramedOutput } from "./framed-output.ts";
import { parseFramedOutput } from "./sections.ts";

export interface StoredCertificate extends CertificateSummary {
  /** A file's path, or a Secret's `namespace/name`. */
  readonly path: string;
}

export interface CertificateList {
  readonly certificates: readonly StoredCertificate[];
}

export interface PendingRequest {
  readonly name: string;
  readonly requestor: string;
  /** When the request was created, as an ISO 8601 timestamp. */
  readonly created: string;
}

export interface PendingRequests {
  readonly requests: readonly PendingRequest[];
}

const certificateGlobs = [
  ...["master", "master/named_certificates", "node"].map((dir) => `/etc/origin/${dir}/*.crt`),
  ...extraCaFolders.map((folder) => `${folder}/*.crt`),
  ...Object.values(kubeletCertificatePaths),
  "/etc/etcd/*.crt",
  "/etc/etcd/ca/ca.crt",
];
const kubeconfigFileGlobs = ["master", "node"].map((dir) => `/etc/origin/${dir}/*.kubeconfig`);

/** Prints the path and certificates of each standard certificate file on a host, and of the files in `extraPaths`. */
export const hostCertificatesProbe = (extraPaths: readonly string[]): string =>
  withFramedOutput(`${onlyCertificatesShell}
in_file() { printf '%s\\n' "$1"; only_certificates <"$1"; }
in_kubeconfig() { printf '%s\\n' "$1"; sed -n 's/^ *client-certificate-data: *//p' <"$1" | tr -d '\\r"' |
  while read -r data; do printf %s "$data" | base64 -d 2>/dev/null | only_certificates; done; }
n=0; each() { read=$1; shift; for path; do exists "$path" && [ -f "$path" ] || continue; n=$((n + 1)); part certificates "$read" "$path"; done; }
each in_file ${certificateGlobs.join(" ")} ${sh`${extraPaths}`}
each in_kubeconfig ${kubeconfigFileGlobs.join(" ")}
value count:certificates $n`);

/** The TLS Secrets that openshift-ansible creates and that are not renewed automatically, with each one's data key. */
const certKeyBySecret = { "router-certs": "tls.crt", "registry-certificates": "registry.crt" };

export const secretCertificatesProbe = (): string =>
  withFramedOutput(`${ocSetupShell}
${onlyCertificatesShell}
in_secret() { data=$(o get secret "$1" -n default --ignore-not-found -o "$2") || return
  printf 'default/%s\\n' "$1"; printf %s "$data" | base64 -d 2>/dev/null | only_certificates; }
${Object.entries(certKeyBySecret)
  .map(
    ([name, key]) => `checked certificates in_secret ${name} ${quote(`jsonpath={.data.${key.replace(".", "\\.")}}`)}`,
  )
  .join("\n")}
value count:certificates ${Object.keys(certKeyBySecret).length}`);

/** Parses the output of `hostCertificatesProbe` or `secretCertificatesProbe`. */
export function parseCertificateList(stdout: string): CertificateList {
  const sections = parseFramedOutput(stdout);
  const pemByPath = new Map(
    sections
      .counted("certificates")
      .map((section) => sections.text("certificates", section))
      .map((text) => [escapeControls(/^(?:\/|default\/).{0,1024}/m.exec(text)?.[0] ?? ""), text]),
  );
  return {
    certificates: [...pemByPath].flatMap(([path, text]) =>
      summarizeCertificates(text).map((summary) => ({ ...summary, path })),
    ),
  };
}

const csrTemplate = `
if status.conditions: return
put("name", meta.name); put("created", meta.creationTimestamp); put("requestor", spec.username)`;

const csrUrl = (version: string): string =>
  listUrl("certificatesigningrequests.certificates.k8s.io", undefined, version);

/** Lists the certificate signing requests that have no condition, which means neither approved nor denied. */
export const pendingRequestsProbe = (): string =>
  withFramedOutput(`${listSetupShell}
${listFunction("requests", csrTemplate)}
checked requests requests ${csrUrl("v1beta1")} ${csrUrl("v1")}`);

export function parsePendingRequests(stdout: string): PendingRequests | Unknown {
  const rows = readRows(parseFramedOutput(stdout), "requests");
  if ("unknown" in rows) return rows;
  const parseRequest = (row: URLSearchParams): PendingRequest => {
    const text = (name: string): string => escapeControls((row.get(name) ?? "").slice(0, 300));
    return { name: text("name"), requestor: text("requestor"), created: text("created") };
  };
  return { requests: rows("requests", parseRequest) };
}
