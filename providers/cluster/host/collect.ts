/** Collects facts from any host: its machine id, certificates, /etc/hosts, and backup copies of edited files. */
import type { Unknown, Unreachable } from "../../formats/facts.ts";
import { hostsFilePath } from "../../formats/hosts-file.ts";
import type { MachineIdentity } from "../../formats/machines.ts";
import { truncatedList } from "../../formats/text/quote.ts";
import { type RemoteHost, type ScriptRunner, queryHost, queryOrUnknown } from "../../remote/host/host.ts";
import { readLocalMachine } from "../../remote/machine/local-host.ts";
import { readJournalScript } from "../../remote/record/journal-script.ts";
import { parseRecordEntry } from "../../remote/record/read.ts";
import type { CopyTexts } from "../master/return-facts.ts";
import {
  type CertificateList,
  type PendingRequests,
  hostCertificatesProbe,
  parseCertificateList,
  parsePendingRequests,
  pendingRequestsProbe,
  secretCertificatesProbe,
} from "./certificates.ts";
import { parseMachine } from "./facts.ts";
import { type FitnessFacts, type FitnessQuery, fitnessProbe, hasTimedOut, parseFitnessFacts } from "./fitness.ts";
import { maxFileBytes, withFramedOutput } from "./framed-output.ts";
import { type HostsFileFacts, hostsFileScript, parseHostsFileFacts } from "./hosts-file.ts";
import {
  type FileCopy,
  copiesQuery,
  copyTextsProbe,
  newestCopiesProbe,
  parseCopyTexts,
  parseNewestCopies,
  runIdOfCopy,
} from "./kept-copies.ts";
import { identityProbe } from "./probe.ts";
import { parseFramedOutput } from "./sections.ts";

export function probeMachine(host: RemoteHost): Promise<MachineIdentity | Unreachable> {
  const options = { what: "identifying the machine", deadline: 30, limit: 2 ** 16 };
  return queryHost(host, withFramedOutput(identityProbe), options, (stdout) => parseMachine(parseFramedOutput(stdout)));
}

const listingOptions = (what: string) => ({ what: `listing ${what}`, deadline: 90, limit: 2 ** 25 });

export const probeHostCertificates = (
  host: RemoteHost,
  extraPaths: readonly string[],
): Promise<CertificateList | Unknown> =>
  queryOrUnknown(host, hostCertificatesProbe(extraPaths), listingOptions("certificates"), parseCertificateList);

export const probeSecretCertificates = (host: RemoteHost): Promise<CertificateList | Unknown> =>
  queryOrUnknown(host, secretCertificatesProbe(), listingOptions("the certificates in Secrets"), parseCertificateList);

export const probePendingRequests = (host: RemoteHost): Promise<PendingRequests | Unknown> =>
  queryOrUnknown(host, pendingRequestsProbe(), listingOptions("certificate signing requests"), parsePendingRequests);

/** A busy host can miss a time limit, especially during our other queries. So a part has hung only if it does so twice. */
export async function probeFitness(host: ScriptRunner, query: FitnessQuery): Promise<FitnessFacts | Unknown> {
  const options = { what: "checking that the host can do its steps", deadline: 60, limit: 2 * maxFileBytes };
  const ask = () => queryOrUnknown(host, fitnessProbe(query), options, (stdout) => parseFitnessFacts(stdout, query));
  const facts = await ask();
  return !("unknown" in facts) && hasTimedOut(facts) ? ask() : facts;
}

export async function probeHostsFile(host: RemoteHost): Promise<HostsFileFacts | Unreachable> {
  const localMachine = await readLocalMachine();
  const options = { what: `reading ${hostsFilePath}`, deadline: 30, limit: 2 * maxFileBytes };
  return queryHost(host, hostsFileScript(), options, (stdout) => parseHostsFileFacts(stdout, localMachine));
}

export function probeCopyTexts(
  host: RemoteHost,
  paths: readonly string[],
  pattern: string,
): Promise<CopyTexts | Unknown> {
  const query = copiesQuery(`(.before-*) of ${truncatedList(paths, 1)}`, 16);
  return queryOrUnknown(host, copyTextsProbe(paths, pattern), query, (out) => ({ texts: parseCopyTexts(out, paths) }));
}

export async function probeNewestCopies(host: RemoteHost, paths: readonly string[]): Promise<FileCopy[] | Unknown> {
  const parse = (stdout: string): FileCopy[] => parseNewestCopies(stdout, paths);
  const fileCopies = await queryOrUnknown(host, newestCopiesProbe(paths), copiesQuery(), parse);
  return "unknown" in fileCopies ? fileCopies : addRetiredHosts(host, fileCopies);
}

const maxJournalBytes = 2 ** 20;

/** For each backup copy of a file (`.before-<run>`), looks up which hosts that run retired. */
async function addRetiredHosts(host: RemoteHost, fileCopies: readonly FileCopy[]): Promise<FileCopy[] | Unknown> {
  const runIds = [...new Set(fileCopies.flatMap((file) => runIdOfCopy(file) ?? []))];
  const options = { what: "reading the audit records of earlier runs", deadline: 60, limit: 2 * maxJournalBytes };
  const retiredHostsByRun = new Map<string, readonly string[]>();
  for (const runId of runIds) {
    const script = withFramedOutput(`journal() { ${readJournalScript(runId, maxJournalBytes)} }; part journal journal`);
    const names = await queryOrUnknown(host, script, options, (stdout) =>
      parseFramedOutput(stdout)
        .lines("journal")
        .flatMap((line) => {
          const entry = parseRecordEntry(line);
          return entry?.run === runId && entry.kind === "run" && entry.state === "begin" ? entry.leaves : [];
        }),
    );
    if ("unknown" in names) return names;
    retiredHostsByRun.set(runId, names);
  }
  return fileCopies.map((file) => ({ ...file, left: retiredHostsByRun.get(runIdOfCopy(file) ?? "") ?? [] }));
}
