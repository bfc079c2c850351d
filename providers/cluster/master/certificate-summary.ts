/** Reads the certificates of a PEM file on a host. The file may hold a private key too, which stays there. */
import { escapeControls } from "../../formats/text/quote.ts";
import { certificatesOfFile, expiryOf } from "./certificates.ts";

export interface CertificateSummary {
  /** SHA-256. */
  readonly fingerprint: string;
  readonly subject: string;
  readonly issuer: string;
  /** Seconds since the epoch. */
  readonly expires: number;
}

/** The kubelet's links to the certificates that it uses. */
export const kubeletCertificatePaths = {
  client: "/etc/origin/node/certificates/kubelet-client-current.pem",
  server: "/etc/origin/node/certificates/kubelet-server-current.pem",
} as const;

/** A bundle of all public CAs has about 150. */
const mostPerBundle = 500;

/** `only_certificates` is a filter. Any other PEM block ends a certificate, even one that lacks its last line. */
export const onlyCertificatesShell = `only_certificates() { awk '/-----BEGIN / { on = /-----BEGIN CERTIFICATE-----/ && ++n <= ${mostPerBundle} }
  on { print substr($0, 1, 16384) } /-----END / { on = 0 }'; }`;

const formatName = (name = ""): string => escapeControls(name.replaceAll("\n", ", ").slice(0, 200));

/** Leaves out what cannot be parsed. */
export const summarizeCertificates = (pem: string): CertificateSummary[] =>
  certificatesOfFile(pem)
    .slice(0, mostPerBundle)
    .flatMap((certificate) => {
      const { fingerprint256: fingerprint, subject, issuer } = certificate;
      const expires = expiryOf(certificate);
      return expires === undefined
        ? []
        : { fingerprint, subject: formatName(subject), issuer: formatName(issuer), expires };
    });
