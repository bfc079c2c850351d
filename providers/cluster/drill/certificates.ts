/** Checks that the certificates and keys in a backup match each other, and belong to the same cluster as its snapshot. */
import { type X509Certificate, createPrivateKey } from "node:crypto";
import { tryOrUndefined } from "../../formats/text/explained-error.ts";
import { escapeControls } from "../../formats/text/quote.ts";
import { Refusal } from "../../formats/text/refusal.ts";
import { maxCertsPerBundle } from "../master/certificate-summary.ts";
import { parsePemCertificates } from "../master/certificates.ts";
import { masterPaths } from "../paths.ts";
import type { ArchivedFiles } from "./archived-files.ts";
import type { ApiSettings, MemberSettings } from "./boot-settings.ts";

/** The certificates in an archived file. If the file was not read, they are undefined and are not checked. */
interface CertificateFile {
  readonly location: string;
  readonly certs: readonly X509Certificate[] | undefined;
}

const toCertificateFile = (host: string, path: string, text: string | undefined): CertificateFile => ({
  location: `${escapeControls(path)} in the backup of ${host}`,
  certs: text === undefined ? undefined : parsePemCertificates(text).slice(0, maxCertsPerBundle),
});
const readCertificateFile = (files: ArchivedFiles, path = ""): CertificateFile =>
  toCertificateFile(files.host, path, files.read(path));

const commonName = (name: string | undefined): string => escapeControls(/^CN=(.{1,100})/m.exec(name ?? "")?.[1] ?? "?");

/** Throws a Refusal if an archived certificate has expired or does not match its CA. `now` is in milliseconds. */
export function requireMatchingCas(master: ApiSettings, { files, settings }: MemberSettings, now: number): void {
  const apiFiles = master.files;
  const kubeconfigCerts = (text: string): CertificateFile =>
    toCertificateFile(apiFiles.host, masterPaths.adminKubeconfig, text || undefined);
  requireSigned(kubeconfigCerts(master.admin.certificate), readCertificateFile(apiFiles, master.serving.clientCA), now);
  requireSigned(readCertificateFile(apiFiles, master.serving.certFile), kubeconfigCerts(master.admin.authority), now);
  requireSigned(
    readCertificateFile(files, settings["ETCD_CERT_FILE"]),
    readCertificateFile(apiFiles, master.etcd.ca),
    now,
  );
  requireSigned(
    readCertificateFile(apiFiles, master.etcd.certFile),
    readCertificateFile(files, settings["ETCD_TRUSTED_CA_FILE"]),
    now,
  );
  requireMatchingKey(apiFiles, masterPaths.masterCa, "/etc/origin/master/ca.key");
  requireMatchingKey(files, "/etc/etcd/ca/ca.crt", "/etc/etcd/ca/ca.key");
}

function requireSigned(file: CertificateFile, caFile: CertificateFile, now: number): void {
  if (file.certs === undefined || caFile.certs === undefined) return;
  const emptyFile = [file, caFile].find(({ certs }) => certs?.length === 0);
  const [leafCert] = file.certs;
  if (leafCert === undefined || emptyFile !== undefined)
    throw new Refusal("backup-wrong-ca", {
      summary: `${(emptyFile ?? file).location} contains no certificate.`,
      fix: "Put the right certificate into this file on the host that was backed up, then take a new backup.",
    });
  // The certificates after the first may be intermediate CAs.
  const chain = file.certs.slice(0, 10);
  const brokenLinkIndex = chain.findIndex((link, at) => at > 0 && chain[at - 1]?.verify(link.publicKey) !== true);
  const signingCas = caFile.certs.filter((ca) =>
    chain.slice(0, brokenLinkIndex < 0 ? undefined : brokenLinkIndex).some((link) => link.verify(ca.publicKey)),
  );
  if (signingCas.length === 0)
    throw new Refusal("backup-wrong-ca", {
      summary: `${file.location} is signed by the wrong CA.`,
      details: [
        `The certificate is signed by "${commonName(leafCert.issuer)}". That CA is missing from the CA file ${caFile.location}.`,
        `The CA file starts with a different CA, "${commonName(caFile.certs[0]?.subject)}". Two different CAs can have the same name.`,
      ],
      fix: "Find out whether the certificate or the CA file is wrong. Replace the wrong file on its host, then take a new backup.",
    });
  requireUnexpired(file, [leafCert], now);
  requireUnexpired(caFile, signingCas, now);
}

function requireUnexpired({ location }: CertificateFile, certificates: readonly X509Certificate[], now: number): void {
  const expiry = Math.max(...certificates.map(({ validTo }) => Date.parse(validTo)));
  if (expiry < now)
    throw new Refusal("backup-wrong-ca", {
      summary: `The certificate ${location} has expired.`,
      details: `It expired on ${new Date(expiry).toISOString().slice(0, 10)}. The control plane cannot start with an expired certificate.`,
      fix: "Renew the certificate, then take a new backup.",
    });
}

function requireMatchingKey(files: ArchivedFiles, certificatePath: string, keyPath: string): void {
  const [{ location, certs }, key] = [readCertificateFile(files, certificatePath), files.read(keyPath)];
  if (certs === undefined || key === undefined || certs.some((certificate) => isKeyOf(certificate, key))) return;
  throw new Refusal("backup-wrong-ca", {
    summary: `The CA key ${keyPath} does not match its certificate.`,
    details: `The certificate is ${location}.`,
    fix: `Put the matching key and certificate on ${files.host}, then take a new backup.`,
  });
}

const isKeyOf = (certificate: X509Certificate, key: string): boolean =>
  tryOrUndefined(() => certificate.checkPrivateKey(createPrivateKey(key))) ?? false;

/**
 * Checks that the snapshot is from the master's cluster, by comparing the CAs that the API servers published in etcd.
 * @param caConfigMap read from the restored etcd; it has no readable certificate if ConfigMaps are encrypted
 * @throws Refusal if the master's archive has none of those CAs
 */
export function requireSameCluster(master: ApiSettings, caConfigMap: string, snapshot: string): void {
  const snapshotCas = parsePemCertificates(caConfigMap);
  const paths = [
    master.serving.clientCA,
    ...["ca-bundle", "front-proxy-ca"].map((name) => `/etc/origin/master/${name}.crt`),
  ];
  const archiveCas = paths.flatMap((path) => readCertificateFile(master.files, path).certs ?? []);
  if (snapshotCas.length === 0 || archiveCas.length === 0) return;
  if (snapshotCas.some(({ publicKey }) => archiveCas.some((archiveCa) => archiveCa.publicKey.equals(publicKey))))
    return;
  throw new Refusal("backup-other-cluster", {
    summary: `The etcd snapshot is from a different cluster than the archive of ${master.files.host}.`,
    details: [
      `The snapshot's cluster trusts the CA "${commonName(snapshotCas[0]?.subject)}". The archive does not contain that CA.`,
      `The snapshot is ${snapshot}.`,
    ],
    fix: "In the stack configuration, list only the masters and etcd hosts of one cluster. Then take a new backup.",
  });
}
