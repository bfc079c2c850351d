/** Queries a host for its credentials. Reads only. */
import type { Unreachable } from "../../formats/facts.ts";
import { type RemoteHost, queryHost } from "../../remote/host/host.ts";
import {
  type CredentialFacts,
  type HashedFile,
  credentialFacts,
  credentialsScript,
  hashedFiles,
  hashedFilesScript,
} from "./facts.ts";
import { listingLimits } from "./listing-shell.ts";
import type { Credential } from "./table.ts";

const listing = { what: "looking for credentials", deadline: 2 * listingLimits.seconds };

/** The credentials of the table that are on the host, and those that the content search finds. Never throws. */
export function probeCredentials(
  host: RemoteHost,
  table: readonly Credential[],
): Promise<CredentialFacts | Unreachable> {
  if (table.length === 0) return Promise.resolve({ found: [], whole: true, openssl: true });
  return queryHost(host, credentialsScript(table), { ...listing, limit: 2 ** 20 }, (stdout) =>
    credentialFacts(stdout, table),
  );
}

/**
 * The files of the table that may be destroyed on the host.
 * @param root put in front of every path; for tests
 * @throws RemoteError; Error if the answer is incomplete
 */
export async function probeDestroyableFiles(
  host: RemoteHost,
  table: readonly Credential[],
  root = "",
): Promise<HashedFile[]> {
  const { stdout } = await host.ask(hashedFilesScript(table, root), { ...listing, ok: "any" });
  const files = hashedFiles(stdout, table);
  if (files === undefined) throw new Error(`${host.name}: its credentials could not be listed: the answer ended early`);
  return files;
}
