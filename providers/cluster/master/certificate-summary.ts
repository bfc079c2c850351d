/** Reads the certificates of a PEM file on a host. Any private key in the file stays on the host. */
import { escapeControls } from "../../formats/text/quote.ts";
import { parsePemCertificates, expiryOf } from "./certificates.ts";

export interface CertificateSummary {
  /** The certificate's SHA-256 fingerprint. */
  readonly fingerprint: string;
  readonly subject: string;
  readonly issuer: string;
  /** The expiry date, in seconds since the epoch. */
  readonly expires: number;
}

/** The symbolic links to the kubelet's current certificates. */
export const kubeletCertificatePaths = {
  client: "/etc/origin/node/certificates/kubelet-client-current.pem",
  server: "/etc/origin/node/certificates/kubelet-server-current.pem",
} as const;

/** The maximum number of certificates to read from one file. A bundle of all public CAs has about 150. */
export const maxCertsPerBundle = 500;

/** `only_certificates` prints the certificates from stdin. It never prints a key, even if an END line is missing. */
export const onlyCertificatesShell = `only_certificates() { awk '/-----BEGIN / { on = /-----BEGIN CERTIFICATE-----/ && ++n <= ${maxCertsPerBundle} }
  on { print substr($0, 1, 16384) } /-----END / { on = 0 }'; }`;

const formatX509Name = (name = ""): string => escapeControls(name.replaceAll("\n", ", ").slice(0, 200));

export const summarizeCertificates = (pem: string): CertificateSummary[] =>
  parsePemCertificates(pem)
    .slice(0, maxCertsPerBundle)
    .flatMap((certificate) => {
      const { fingerprint256: fingerprint, subject, issuer } = certificate;
      const expires = expiryOf(certificate);
      return expires === undefined
        ? []
        : { fingerprint, subject: formatX509Name(subject), issuer: formatX509Name(issuer), expires };
    });
