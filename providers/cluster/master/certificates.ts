/** The expiry and names of a master's certificates. A process runs on with an expired one, but cannot restart. */

import { X509Certificate } from "node:crypto";
import { memoizeRecent } from "../../formats/collections.ts";
import type { FileFacts } from "../../formats/facts.ts";
import { sha256Hex } from "../../formats/text/sha256.ts";

export interface CertificateFacts {
  readonly path: string;
  /** Seconds since the epoch; of several certificates in one file the latest; undefined when none can be read. */
  readonly ends: number | undefined;
  /** Names and addresses that the API's own one is valid for; absent for the others. */
  readonly names?: readonly string[];
}

/** What the API shows to whoever connects, unless its configuration names another file. */
export const apiCertificatePath = "/etc/origin/master/master.server.crt";

/** Where openshift-ansible puts etcd's. */
export const etcdCertificatePaths = ["peer", "server", "ca"].map((name) => `/etc/etcd/${name}.crt`);

/** What API and controllers read when they start, as far as it is there. */
const masterCertificatePaths = [
  "ca",
  "master.server",
  "master.etcd-client",
  "master.kubelet-client",
  "master.proxy-client",
  "openshift-master",
].map((name) => `/etc/origin/master/${name}.crt`);

export const certificatePaths = [...etcdCertificatePaths, ...masterCertificatePaths];

/** At most so many certificates of one file are looked at. */
const mostPerFile = 20;

/**
 * `certificates` prints each file's path and certificates; but for a CA's bundle, only the first. They are parsed here:
 * an openssl for each would cost a busy host more than all other questions.
 */
export const certificatesShell = `certificates() { set --; for f in ${certificatePaths.join(" ")}; do [ ! -f "$f" ] || set -- "$@" "$f"; done
  [ $# != 0 ] || return 0
  printf '%s\\n' "$@"
  awk 'FNR == 1 { print FILENAME; k = 0; most = FILENAME ~ /\\/ca\\.crt$/ ? ${mostPerFile} : 1 }
    /-----BEGIN CERTIFICATE-----/ { k++; on = k <= most } on { print substr($0, 1, 200) } /-----END CERTIFICATE-----/ { on = 0 }' "$@"; }`;

/** Reads what `certificates` printed; other lines are left out. */
export function certificateFacts(text: string): CertificateFacts[] {
  const byPath = new Map<string, string[]>();
  let current: string[] | undefined;
  for (const line of text.split(/\r?\n/)) {
    if (certificatePaths.includes(line)) byPath.set(line, (current = byPath.get(line) ?? []));
    else current?.push(line);
  }
  return [...byPath].map(([path, lines]) => {
    const certificates = certificatesOfFile(lines.join("\n"));
    const ends = certificates.flatMap((certificate) => expiryOf(certificate) ?? []);
    const names = path === apiCertificatePath ? certificates.slice(0, 1).flatMap(subjectNames) : [];
    return { path, ends: ends.length === 0 ? undefined : Math.max(...ends), ...(names.length > 0 && { names }) };
  });
}

/** The same of files that were read whole. */
export function certificateFactsOf(files: readonly Pick<FileFacts, "path" | "text">[]): CertificateFacts[] {
  const printed = files.map(({ path, text }) => [
    path,
    ...certificatesIn(text).slice(0, path.endsWith("/ca.crt") ? mostPerFile : 1),
  ]);
  return certificateFacts(printed.flat().join("\n"));
}

/** sha256 of a file and of each certificate in it, as a host's `trust` prints them. */
export function trustedHashes(file: FileFacts | undefined): string[] {
  if (file === undefined) return [];
  const each = certificatesIn(file.text).map((pem) => sha256Hex(`${pem.replaceAll("\r\n", "\n")}\n`));
  return [...new Set([file.sha256, ...each])];
}

const certificatesIn = (text: string): string[] =>
  text.match(/-----BEGIN CERTIFICATE-----[^-]*-----END CERTIFICATE-----/g) ?? [];

/** Those that can be read, in their order. */
export const certificatesOfFile = (text: string): X509Certificate[] =>
  certificatesIn(text).flatMap((pem) => readCertificate(pem) ?? []);

const parseCertificate = memoizeRecent(64, (pem) => new X509Certificate(pem));

function readCertificate(pem: string): X509Certificate | undefined {
  try {
    return parseCertificate(pem);
  } catch {
    return undefined;
  }
}

/** Seconds since the epoch. */
export function expiryOf({ validTo }: X509Certificate): number | undefined {
  const at = Date.parse(validTo);
  return Number.isNaN(at) ? undefined : at / 1000;
}

/** Subject alternative names; 3.11's clients go by them alone. What is no plain name or address is left out. */
const subjectNames = ({ subjectAltName = "" }: X509Certificate): string[] =>
  subjectAltName.split(", ").flatMap((entry) => /^(?:DNS|IP Address):([\w*.:-]{1,253})$/.exec(entry)?.[1] ?? []);
