/** Reads the expiry dates and host names of a master's certificates. An expired certificate prevents a restart. */

import { X509Certificate } from "node:crypto";
import { memoizeRecent } from "../../formats/collections.ts";
import type { FileFacts } from "../../formats/facts.ts";
import { tryOrUndefined } from "../../formats/text/explained-error.ts";
import { sha256Hex } from "../../formats/text/sha256.ts";

export interface CertificateFacts {
  readonly path: string;
  /** The latest expiry date in the file, in seconds since the epoch. Undefined if no certificate can be read. */
  readonly ends: number | undefined;
  /** The names and addresses that the certificate is valid for. Set only for the API's serving certificate. */
  readonly names?: readonly string[];
}

/** The API's serving certificate, unless master-config.yaml specifies another file. */
export const apiCertificatePath = "/etc/origin/master/master.server.crt";

export const etcdCertificatePaths = ["peer", "server", "ca"].map((name) => `/etc/etcd/${name}.crt`);

/** The certificates that the API and the controllers read at startup. Not all of them exist on every master. */
const masterCertificatePaths = [
  "ca",
  "master.server",
  "master.etcd-client",
  "master.kubelet-client",
  "master.proxy-client",
  "openshift-master",
].map((name) => `/etc/origin/master/${name}.crt`);

export const certificatePaths = [...etcdCertificatePaths, ...masterCertificatePaths];

/** The playbooks that renew certificates sign with the existing CA, so a CA is renewed first. */
export function renewalAdvice(paths: readonly string[]): string[] {
  const has = (pattern: RegExp): boolean => paths.some((path) => pattern.test(path));
  const hasOpenshiftCa = has(/\/master\/ca\.crt$/);
  const playbooks = Object.entries({
    "openshift-etcd/redeploy-ca.yml": has(/\/etcd\/ca\.crt$/),
    "openshift-etcd/redeploy-certificates.yml": has(/etcd/),
    "openshift-master/redeploy-openshift-ca.yml": hasOpenshiftCa,
    "redeploy-certificates.yml -e openshift_redeploy_openshift_ca=true": hasOpenshiftCa,
    "openshift-master/redeploy-certificates.yml": !hasOpenshiftCa && has(/^(?!.*etcd)/),
  }).flatMap(([playbook, isNeeded]) => (isNeeded ? `\`playbooks/${playbook}\`` : []));
  return [
    `To renew, run openshift-ansible's ${playbooks.join(", and then ")}.`,
    "Add `-e openshift_certificate_expiry_fail_on_warn=false`. A playbook covers every host of its role, and restarts their services.",
  ];
}

const maxCertsPerFile = 20;

/**
 * `certificates` prints each file's path and first certificate, or up to `maxCertsPerFile` certificates for a CA bundle.
 * They are parsed locally, because one openssl call per file would take longer than the rest of the probe.
 */
export const certificatesShell = `certificates() { set --; for f in ${certificatePaths.join(" ")}; do ! exists "$f" || [ ! -f "$f" ] || set -- "$@" "$f"; done
  [ $# != 0 ] || return 0
  printf '%s\\n' "$@"
  awk 'FNR == 1 { print FILENAME; k = 0; most = FILENAME ~ /\\/ca\\.crt$/ ? ${maxCertsPerFile} : 1 }
    /-----BEGIN CERTIFICATE-----/ { k++; on = k <= most } on { print substr($0, 1, 200) } /-----END CERTIFICATE-----/ { on = 0 }' "$@"; }`;

/** Parses the output of the shell function `certificates`. Other lines are ignored. */
export function parseCertificateFacts(text: string): CertificateFacts[] {
  const linesByPath = new Map<string, string[]>();
  let currentLines: string[] | undefined;
  for (const line of text.split(/\r?\n/)) {
    if (certificatePaths.includes(line)) linesByPath.set(line, (currentLines = linesByPath.get(line) ?? []));
    else currentLines?.push(line);
  }
  return [...linesByPath].map(([path, lines]) => {
    const certificates = parsePemCertificates(lines.join("\n"));
    const expiries = certificates.flatMap((certificate) => expiryOf(certificate) ?? []);
    const names = path === apiCertificatePath ? certificates.slice(0, 1).flatMap(subjectNames) : [];
    return {
      path,
      ends: expiries.length === 0 ? undefined : Math.max(...expiries),
      ...(names.length > 0 && { names }),
    };
  });
}

/** Like `parseCertificateFacts`, but for files whose full content is available. */
export function certificateFactsOf(files: readonly Pick<FileFacts, "path" | "text">[]): CertificateFacts[] {
  const pathsAndPems = files.map(({ path, text }) => [
    path,
    ...splitPemBlocks(text).slice(0, path.endsWith("/ca.crt") ? maxCertsPerFile : 1),
  ]);
  return parseCertificateFacts(pathsAndPems.flat().join("\n"));
}

/** Returns the SHA-256 of a file and of each certificate in it, as the shell function `trust` prints them. */
export function trustedHashes(file: FileFacts | undefined): string[] {
  if (file === undefined) return [];
  const hashes = splitPemBlocks(file.text).map((pem) => sha256Hex(`${pem.replaceAll("\r\n", "\n")}\n`));
  return [...new Set([file.sha256, ...hashes])];
}

/** Compares two results of `trustedHashes`. The hash of the whole file counts only if no other follows. */
export const trustsAll = (own: readonly string[], other: readonly string[]): boolean =>
  other.slice(other.length > 1 ? 1 : 0).every((hash) => own.includes(hash));

const splitPemBlocks = (text: string): string[] =>
  text.match(/-----BEGIN CERTIFICATE-----[^-]*-----END CERTIFICATE-----/g) ?? [];

export const parsePemCertificates = (text: string): X509Certificate[] =>
  splitPemBlocks(text).flatMap((pem) => tryOrUndefined(() => parseCertificate(pem)) ?? []);

const parseCertificate = memoizeRecent(64, (pem) => new X509Certificate(pem));

/** Returns the certificate's expiry date in seconds since the epoch, or undefined if it cannot be parsed. */
export function expiryOf({ validTo }: X509Certificate): number | undefined {
  const time = Date.parse(validTo);
  return Number.isNaN(time) ? undefined : time / 1000;
}

/** Returns the DNS and IP subject alternative names. OpenShift 3.11's clients check only these, not the common name. */
const subjectNames = ({ subjectAltName = "" }: X509Certificate): string[] =>
  subjectAltName.split(", ").flatMap((entry) => /^(?:DNS|IP Address):([\w*.:-]{1,253})$/.exec(entry)?.[1] ?? []);
