/** Queries a host for its credentials, without changing anything. */
import type { Unreachable } from "../../formats/facts.ts";
import { ExplainedError } from "../../formats/text/explained-error.ts";
import { pulumiCli } from "../../formats/text/own-command.ts";
import { type RemoteHost, queryHost, queryOrThrow } from "../../remote/host/host.ts";
import {
  type CredentialFacts,
  type HashedFile,
  credentialsScript,
  hashedFilesScript,
  parseCredentialFacts,
  parseHashedFiles,
} from "./facts.ts";
import { listingLimits } from "./listing-shell.ts";
import type { Credential } from "./table.ts";

const listingOptions = { what: "searching for credentials", deadline: 2 * listingLimits.seconds };

/** Finds the credential files on a host, by their path and content. Never throws. */
export function probeCredentials(
  host: RemoteHost,
  knownCredentials: readonly Credential[],
): Promise<CredentialFacts | Unreachable> {
  if (knownCredentials.length === 0) return Promise.resolve({ found: [], whole: true, openssl: true });
  return queryHost(host, credentialsScript(knownCredentials), { ...listingOptions, limit: 2 ** 20 }, (stdout) =>
    parseCredentialFacts(stdout, knownCredentials),
  );
}

/** Lists and hashes the host's credential files that may be destroyed. Throws if the query fails or is truncated. */
export async function probeDestroyableFiles(
  host: RemoteHost,
  knownCredentials: readonly Credential[],
  testRoot = "",
): Promise<HashedFile[]> {
  const files = await queryOrThrow(host, hashedFilesScript(knownCredentials, testRoot), listingOptions, (stdout) =>
    parseHashedFiles(stdout, knownCredentials),
  );
  if (files === undefined)
    throw new ExplainedError({
      summary: `Could not list the credentials on ${host.name}.`,
      details: "The output of the listing command was truncated.",
      fix: `Run \`${pulumiCli("up")}\` again.`,
    });
  return files;
}
