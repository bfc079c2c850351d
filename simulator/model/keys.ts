/** The keys and certificates that all masters share, and how the playbooks change them. */
import type { CertificateSummary } from "../../providers/cluster/master/certificate-summary.ts";
import type { FileContents } from "../../providers/cluster/master/profile.ts";
import { sha256Hex } from "../../providers/formats/text/sha256.ts";
import type { Cluster } from "./cluster.ts";
import type { Machine } from "./machine.ts";

export const masterFile = (name: string): string => `/etc/origin/master/${name}`;

const distantExpiry = Date.UTC(2046, 0) / 1000;

export const simulatedCertificate = (
  subject: string,
  overrides: Partial<CertificateSummary> = {},
): CertificateSummary => ({
  fingerprint: sha256Hex(subject),
  subject,
  issuer: subject,
  expires: distantExpiry,
  ...overrides,
});

function frontProxyFiles(created: number): FileContents["certificates"] {
  const issuer = `CN=openshift-signer@${created}`;
  return {
    [masterFile("front-proxy-ca.crt")]: [simulatedCertificate(issuer)],
    [masterFile("aggregator-front-proxy.crt")]: [simulatedCertificate("CN=aggregator-front-proxy", { issuer })],
  };
}

export function replaceKeyFiles(machine: Machine, { certificates, hashes, entries }: Partial<FileContents>): void {
  machine.keys = {
    certificates: { ...machine.keys.certificates, ...certificates },
    hashes: { ...machine.keys.hashes, ...hashes },
    entries: { ...machine.keys.entries, ...entries },
  };
}

/** A scale-up copies the keys of a master that is in service. */
export function installKeys(cluster: Cluster, machine: Machine): void {
  const secrets = ["service-signer.key", "serviceaccounts.private.key", "serviceaccounts.public.key"];
  replaceKeyFiles(
    machine,
    cluster.servingMasters[0]?.keys ?? {
      certificates: {
        ...frontProxyFiles(0),
        [masterFile("service-signer.crt")]: [simulatedCertificate("CN=openshift-service-serving-signer")],
        [masterFile("ca-bundle.crt")]: [simulatedCertificate("CN=openshift-signer")],
      },
      hashes: Object.fromEntries(secrets.map((name) => [masterFile(name), sha256Hex(name)])),
    },
  );
}

/** `redeploy-certificates.yml` keeps the cluster's CA, and gives the inventory's masters a new front-proxy CA. */
export function redeployCertificates(cluster: Cluster): void {
  const certificates = frontProxyFiles(cluster.tick());
  for (const name of cluster.inventoryGroup("masters")) replaceKeyFiles(cluster.machine(name), { certificates });
}
