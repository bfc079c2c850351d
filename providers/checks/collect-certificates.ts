/** Finds the certificates that expire soon, on all declared hosts, and the certificate requests that are pending. */
import {
  type CertificateList,
  type PendingRequest,
  type PendingRequests,
  type StoredCertificate,
  hostCertificatesProbe,
  parseCertificateList,
  parsePendingRequests,
  pendingRequestsProbe,
  secretCertificatesProbe,
} from "../cluster/host/certificates.ts";
import { type Unknown, ifReachable } from "../cluster/host/facts.ts";
import { allConfiguredFiles, findConfiguredFiles } from "../cluster/master/configured-files.ts";
import type { LookAccess } from "../engine/lifecycle/fact-access.ts";
import type { World } from "../engine/model/world.ts";
import { addressesOf } from "../formats/roles.ts";
import { escapeControls } from "../formats/text/quote.ts";
import { type RemoteHost, askOrUnknown } from "../remote/host/host.ts";
import { runConcurrently } from "../remote/machine/concurrently.ts";

export const expiryWarningDays = 90;

const concurrentHosts = 20;

export interface ExpiringCertificate extends StoredCertificate {
  /** Absent for a Secret. */
  readonly host?: string;
}

export interface CertificateReport {
  /** Those that have expired too; the earliest first. */
  readonly expiring: readonly ExpiringCertificate[];
  readonly requests: readonly PendingRequest[];
  /** What could not be checked, and why. */
  readonly unchecked: readonly string[];
}

const listing = (what: string) => ({ what: `listing ${what}`, deadline: 90, limit: 2 ** 25 });

export const probeHostCertificates = (host: RemoteHost, more: readonly string[]): Promise<CertificateList | Unknown> =>
  askOrUnknown(host, hostCertificatesProbe(more), listing("certificates"), parseCertificateList);

export const probeSecretCertificates = (host: RemoteHost): Promise<CertificateList | Unknown> =>
  askOrUnknown(host, secretCertificatesProbe(), listing("the certificates in Secrets"), parseCertificateList);

export const probePendingRequests = (host: RemoteHost): Promise<PendingRequests | Unknown> =>
  askOrUnknown(host, pendingRequestsProbe(), listing("certificate requests"), parsePendingRequests);

async function listCertificatesOf(
  host: RemoteHost,
  session: LookAccess,
  world: World,
): Promise<CertificateList | Unknown> {
  const facts = world.hosts[host.name] ?? world.nodes[host.name];
  // a second attempt would cost another time-out
  if (facts !== undefined && "unreachable" in facts) return { unknown: facts.unreachable };
  const config = ifReachable(world.hosts[host.name])?.files.masterConfig;
  const more = config === undefined ? [] : allConfiguredFiles(findConfiguredFiles(config.text)).certificates;
  return session.driver.probes.hostCertificates(host, more);
}

/** Never throws. */
export async function collectCertificateReport(session: LookAccess, world: World): Promise<CertificateReport> {
  const { probes, clock } = session.driver;
  const { masters, etcd, nodes } = session.settings;
  const hosts = Object.entries(addressesOf({ ...nodes, ...etcd.hosts, ...masters }));
  const serving = hosts.find(([name]) => name in masters && ifReachable(world.hosts[name])?.readiness.ready);
  const noApi = { unknown: "no master's API is ready" };
  const [secrets, pending, ofHosts] = await Promise.all([
    serving ? probes.secretCertificates(session.host(...serving)) : noApi,
    serving ? probes.pendingRequests(session.host(...serving)) : noApi,
    runConcurrently(hosts, concurrentHosts, async ([host, address]) => ({
      what: `the certificates of ${host}`,
      place: { host },
      list: await listCertificatesOf(session.host(host, address), session, world),
    })),
  ]);
  const sources = [...ofHosts, { what: "the certificates of the router and the registry", place: {}, list: secrets }];
  const limit = clock.now() / 1000 + expiryWarningDays * 86_400;
  return {
    expiring: sources
      .flatMap(({ place, list }) => ("unknown" in list ? [] : list.certificates.map((each) => ({ ...each, ...place }))))
      .filter(({ expires }) => expires <= limit)
      .toSorted((a, b) => a.expires - b.expires),
    requests: "unknown" in pending ? [] : pending.requests,
    unchecked: [...sources, { what: "certificate requests", list: pending }].flatMap(({ what, list }) =>
      "unknown" in list ? `${what}: ${escapeControls(list.unknown)}` : [],
    ),
  };
}
