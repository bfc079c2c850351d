/** The final report of a retired host, as it is kept: who still names it, and what on it still opens the cluster. */
import { type Unreachable, isReachable } from "../openshift/host/facts.ts";
import { escapeControls } from "../text/quote.ts";
import type { CredentialFacts } from "./credentials-script.ts";
import { type Rotation, credentialTable } from "./credentials.ts";
import { destroyCommands } from "./destroy-script.ts";
import { findingsInWords } from "./findings-in-words.ts";
import { isLeftToPeople } from "./findings.ts";
import type { Finding } from "./leftovers/finding.ts";

/** A credential on a retired host, as it is kept in the state: no key, no text of a file. */
export interface KeptCredential {
  readonly path: string;
  readonly what: string;
  readonly subject?: string;
  /** ISO 8601; without one it has no end that is known. */
  readonly notAfter?: string;
  /** Files in a folder. */
  readonly files?: number;
  /** Which rotation makes a copy of it worthless: a heading of docs/retired-host.md. */
  readonly rotation: Rotation;
}

export interface RetirementRecord {
  /** ISO 8601. */
  readonly at: string;
  readonly reachable: boolean;
  /** Why the host was not looked at, or what of it could not be told. */
  readonly seen?: string;
  /** Places that still name it, each with what to do. */
  readonly stillNamed: readonly string[];
  /** Leftovers that a resource should have removed. */
  readonly notMended: readonly string[];
  /** Where nobody could look. */
  readonly notSwept: readonly string[];
  /** Found there; of a host that cannot be reached, what must be assumed to be there. */
  readonly credentials: readonly KeptCredential[];
  /** Commands for that host, in this order. */
  readonly destroy: readonly string[];
  /** This run has destroyed what it may, and these are left. */
  readonly destroyed?: true;
}

export interface RetiredHost {
  readonly name: string;
  /** ISO 8601. */
  readonly at: string;
  readonly findings: readonly Finding[];
  readonly notSwept: readonly string[];
  readonly seen: CredentialFacts | Unreachable;
  readonly backupDirectory: string;
  /** The step before has destroyed what it may. */
  readonly destroyed?: boolean;
}

export function retirementRecord(host: RetiredHost): RetirementRecord {
  const { name, at, findings, notSwept, seen, backupDirectory, destroyed } = host;
  const mended = (outcome: Finding["outcome"]) =>
    isLeftToPeople(outcome) ? outcome.left : `${outcome.fixedBy} had to take it out`;
  const split = (left: boolean) =>
    findingsInWords(
      findings.filter(({ outcome }) => isLeftToPeople(outcome) === left),
      mended,
    );
  const table = credentialTable(name, backupDirectory);
  const common = {
    at,
    stillNamed: split(true),
    notMended: split(false),
    notSwept: notSwept.map((place) => escapeControls(place)),
    ...(destroyed === true && { destroyed }),
  };
  if (!isReachable(seen)) {
    const assumed = table.flatMap((of) =>
      [...(of.files ?? []), ...(of.folders ?? [])].map((path) => ({ path, what: of.what, rotation: of.rotation })),
    );
    return {
      ...common,
      reachable: false,
      seen: escapeControls(seen.unreachable),
      credentials: assumed,
      destroy: destroyCommands(table, undefined),
    };
  }
  const flaws = [
    ...(seen.whole ? [] : ["its answer ended early"]),
    ...(seen.openssl ? [] : ["it has no openssl: until when the certificates are valid is not known"]),
  ];
  return {
    ...common,
    reachable: true,
    ...(flaws.length === 0 ? {} : { seen: flaws.join("; ") }),
    credentials: seen.found.map(({ of, path, files, subject, notAfter }) => ({
      path,
      what: of.what,
      rotation: of.rotation,
      ...(subject === undefined ? {} : { subject }),
      ...(notAfter === undefined ? {} : { notAfter }),
      ...(files === undefined ? {} : { files }),
    })),
    destroy: destroyCommands(table, new Set(seen.found.map(({ path }) => path))),
  };
}
