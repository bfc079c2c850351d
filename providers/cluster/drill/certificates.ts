/** Checks that the certificates and keys in a backup match each other, and belong to the same cluster as its snapshot. */
import { type X509Certificate, createPrivateKey } from "node:crypto";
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
  location: `${escapeControls(path)} of ${host}`,
  certs: text === undefined ? undefined : parsePemCertificates(text).slice(0, maxCertsPerBundle),
});
const readCertificateFile = (files: ArchivedFiles, path = ""): CertificateFile =>
  toCertificateFile(files.host, path, files.read(path));

const commonName = (name: string | undefined): string => escapeControls(/^CN=(.{1,100})/m.exec(name ?? "")?.[1] ?? "?");

const fixAdvice = "mend it on that host, and take a fresh backup";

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
    throw new Refusal("backup-wrong-ca", `${(emptyFile ?? file).location} holds no certificate: ${fixAdvice}`);
  // The certificates after the first may be intermediate CAs.
  const chain = file.certs.slice(0, 10);
  const brokenLinkIndex = chain.findIndex((link, at) => at > 0 && chain[at - 1]?.verify(link.publicKey) !== true);
  const signingCas = caFile.certs.filter((ca) =>
    chain.slice(0, brokenLinkIndex < 0 ? undefined : brokenLinkIndex).some((link) => link.verify(ca.publicKey)),
  );
  if (signingCas.length === 0)
    throw new Refusal(
      "backup-wrong-ca",
      `wrong certificate authority: ${file.location} is signed by a "${commonName(leafCert.issuer)}" that is not in ${caFile.location}, which holds "${commonName(caFile.certs[0]?.subject)}": ${fixAdvice}`,
    );
  requireUnexpired(file, [leafCert], now);
  requireUnexpired(caFile, signingCas, now);
}

function requireUnexpired({ location }: CertificateFile, certificates: readonly X509Certificate[], now: number): void {
  const expiry = Math.max(...certificates.map(({ validTo }) => Date.parse(validTo)));
  if (expiry < now)
    throw new Refusal(
      "backup-wrong-ca",
      `the certificate in ${location} ended on ${new Date(expiry).toISOString().slice(0, 10)}, and nothing starts with it: renew it, and take a fresh backup`,
    );
}

function requireMatchingKey(files: ArchivedFiles, certificatePath: string, keyPath: string): void {
  const [{ location, certs }, key] = [readCertificateFile(files, certificatePath), files.read(keyPath)];
  if (certs === undefined || key === undefined || certs.some((certificate) => isKeyOf(certificate, key))) return;
  throw new Refusal(
    "backup-wrong-ca",
    `wrong certificate authority: ${keyPath} is not the key of ${location}: ${fixAdvice}`,
  );
}

function isKeyOf(certificate: X509Certificate, key: string): boolean {
  try {
    return certificate.checkPrivateKey(createPrivateKey(key));
  } catch {
    return false;
  }
}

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
  throw new Refusal(
    "backup-other-cluster",
    `${snapshot} is a snapshot of another cluster: its APIs trusted a "${commonName(snapshotCas[0]?.subject)}" that the archive of ${master.files.host} does not have; give each cluster a backup.archive of its own, and take a fresh backup`,
  );
}
