/** Finds the certificates that expire soon, on all declared hosts, and the certificate requests that are pending. */
import type { CertificateList, PendingRequest, StoredCertificate } from "../cluster/host/certificates.ts";
import { allConfiguredFiles, findConfiguredFiles } from "../cluster/master/configured-files.ts";
import { type FactSource, apiFailure } from "../engine/lifecycle/fact-access.ts";
import { capitalizeReason } from "../engine/model/check-result.ts";
import type { Finding } from "../engine/model/health/findings.ts";
import type { World } from "../engine/model/world.ts";
import { type Unknown, ifReachable } from "../formats/facts.ts";
import { addressesOf } from "../formats/roles.ts";
import { joinSentences } from "../formats/text/explained-error.ts";
import { escapeAsOneLine } from "../formats/text/quote.ts";
import type { RemoteHost } from "../remote/host/host.ts";
import { runConcurrently } from "../remote/machine/concurrently.ts";
import { uncheckedFinding } from "./not-checked.ts";

export const expiryWarningDays = 90;

const maxParallelHosts = 20;

export interface ExpiringCertificate extends StoredCertificate {
  /** The host that has the certificate file. Undefined if the certificate is stored in a Secret. */
  readonly host?: string;
}

export interface CertificateReport {
  /** The certificates that expire soon or have already expired, earliest first. */
  readonly expiringCerts: readonly ExpiringCertificate[];
  readonly requests: readonly PendingRequest[];
  /** The hosts and queries whose certificates could not be checked. */
  readonly failedChecks: readonly Finding[];
}

async function listCertificatesOf(
  host: RemoteHost,
  session: FactSource,
  world: World,
): Promise<CertificateList | Unknown> {
  const facts = world.hosts[host.name] ?? world.nodes[host.name];
  // Connecting to an unreachable host again would only cause another timeout.
  if (facts !== undefined && "unreachable" in facts) return { unknown: facts.unreachable };
  const { files, manifests } = ifReachable(world.hosts[host.name]) ?? {};
  const config = files?.masterConfig;
  const configuredPaths =
    config === undefined ? [] : allConfiguredFiles(findConfiguredFiles(config.text, manifests)).certificates;
  return session.driver.probes.hostCertificates(host, configuredPaths);
}

const failure = (host: string, what: string, { unknown }: Unknown, hint = ""): Finding =>
  uncheckedFinding(host, joinSentences([`Could not check ${what}.`, capitalizeReason(escapeAsOneLine(unknown)), hint]));

/** Collects the certificate report. It never throws: failed queries are listed in `failedChecks`. */
export async function collectCertificateReport(session: FactSource, world: World): Promise<CertificateReport> {
  const { probes, clock } = session.driver;
  const { masters, etcd, nodes } = session.settings;
  const hosts = Object.entries(addressesOf({ ...nodes, ...etcd.hosts, ...masters }));
  const readyMaster = hosts.find(([name]) => name in masters && ifReachable(world.hosts[name])?.readiness.ready);
  const throughApi = async <T>(query: (host: RemoteHost) => Promise<T | Unknown>): Promise<T | Unknown> =>
    readyMaster
      ? (apiFailure(world) ?? query(session.host(...readyMaster)))
      : { unknown: "No master has a ready API server." };
  const [secrets, pending, hostLists] = await Promise.all([
    throughApi((host) => probes.secretCertificates(host)),
    throughApi((host) => probes.pendingRequests(host)),
    runConcurrently(hosts, maxParallelHosts, async ([host, address]) => ({
      what: `the certificates of ${host}`,
      place: { host },
      list: await listCertificatesOf(session.host(host, address), session, world),
    })),
  ]);
  const sources = [...hostLists, { what: "the certificates of the router and the registry", place: {}, list: secrets }];
  const warningCutoff = clock.now() / 1000 + expiryWarningDays * 86_400;
  return {
    expiringCerts: sources
      .flatMap(({ place, list }) => ("unknown" in list ? [] : list.certificates.map((cert) => ({ ...cert, ...place }))))
      .filter(({ expires }) => expires <= warningCutoff)
      .toSorted((a, b) => a.expires - b.expires),
    requests: "unknown" in pending ? [] : pending.requests,
    failedChecks: [
      ...sources.flatMap(({ what, place, list }) =>
        "unknown" in list ? failure("host" in place ? place.host : "", what, list) : [],
      ),
      ...("unknown" in pending
        ? [failure("", "for pending certificate requests", pending, "To check manually, run `oc get csr`.")]
        : []),
    ],
  };
}
