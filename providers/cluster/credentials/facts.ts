/** Lists the credentials on a host, and decides which of them may be destroyed. Private keys never leave the host. */
import { isWithin } from "../../formats/host-paths.ts";
import { escapeControls } from "../../formats/text/quote.ts";
import { withFramedOutput } from "../host/framed-output.ts";
import { parseFramedOutput, summarizeOutput } from "../host/sections.ts";
import { listCredentialsShell, listingLimits } from "./listing-shell.ts";
import { credentialMatcher, isSearchedPath, isStaticPodPath } from "./paths.ts";
import type { Credential, CredentialHandling } from "./table.ts";

/** A credential file or folder on a host. It can also be a path on a network mount, which was not searched. */
export interface FoundCredential {
  readonly path: string;
  /** The entry of `credentialTable` that this file or folder matches. */
  readonly of: Credential;
  readonly handling: CredentialHandling;
  /** The reason why the credential is not destroyed automatically. Set only if `handling` is `review`. */
  readonly reason?: string;
  /** The number of files in the folder. Undefined for a single file. */
  readonly files?: number;
  /** The subject of the credential's certificate, in RFC 2253 format. */
  readonly subject?: string;
  /** The expiry date of the credential's certificate, in ISO 8601 format. */
  readonly notAfter?: string;
  /** Set if the file contains a token. Tokens never expire. */
  readonly token?: true;
  /** The resolved path, if `path` contains a symbolic link. */
  readonly realPath?: string;
  /** Set if the file is in the home folder of a non-root user, who can replace it with a link at any time. */
  readonly inUserHome?: true;
}

export interface CredentialFacts {
  readonly found: readonly FoundCredential[];
  /** Whether the host has openssl, which is needed to read certificates. */
  readonly openssl: boolean;
  /** Whether the listing is complete: the output was not truncated, and the search reached no limit. */
  readonly whole: boolean;
  /** Why the listing is incomplete: the limits that the search reached, and the first error that it met. */
  readonly error?: string;
}

/** A regular file on a local file system that may be destroyed. */
export interface HashedFile extends Pick<FoundCredential, "inUserHome"> {
  /** The path with all symbolic links resolved. */
  readonly path: string;
  /** The path under which the file was found. Set only if it differs from `path` because of a symbolic link. */
  readonly listedAs?: string;
  readonly sha256: string;
}

export const describeUnfinishedSearch = ({ error }: CredentialFacts): string =>
  `the search did not finish${error === undefined ? "" : ` (${error})`}`;

export const credentialsScript = (table: readonly Credential[], testRoot = ""): string =>
  withFramedOutput(`${listCredentialsShell(table, { hashing: false, testRoot })}\npart credentials list`);

export const hashedFilesScript = (table: readonly Credential[], testRoot = ""): string =>
  withFramedOutput(`${listCredentialsShell(table, { hashing: true, testRoot })}\npart files list`);

const outputLines = (stdout: string, section: string, maxLines: number): string[] =>
  parseFramedOutput(stdout).text(section).split("\n").slice(0, maxLines);

export function parseCredentialFacts(stdout: string, table: readonly Credential[]): CredentialFacts {
  const lines = outputLines(stdout, "credentials", 10_000);
  const items = parseCredentials(lines, table).filter(({ found }) => found.files !== 0);
  const nonLinkPaths = items.filter(({ isLink }) => !isLink).map(({ found }) => found.realPath ?? found.path);
  const isListed = (path = ""): boolean => nonLinkPaths.some((other) => isWithin(other, path));
  const gaps = describeGaps(lines);
  return {
    // A link is omitted if its target is already listed.
    found: items.filter(({ found, isLink }) => !isLink || !isListed(found.realPath)).map(({ found }) => found),
    openssl: lines.includes("openssl"),
    ...(gaps.length > 0 && { error: gaps.join("; ") }),
    whole: gaps.length === 0,
  };
}

const { seconds, items: maxItems, homes, filesPerFolder, hits } = listingLimits;
const clearFolderAdvice = "delete what you do not need there, or move it to another machine";
const clearFindingsAdvice = "destroy or move the files that are listed, and the next search gets further";

/** Explains the lines with each prefix. Only the first counts, since most limits also stop the search of later folders. */
const gapMessages: Readonly<Record<string, (place: string) => string>> = {
  "cut filesPerFolder ": (place) => `${place} has more than ${filesPerFolder} files: ${clearFolderAdvice}`,
  "cut seconds ": (place) => `it reached its limit of ${seconds} s in ${place}: ${clearFolderAdvice}`,
  "cut items ": (place) => `it reached its limit of ${maxItems} credentials in ${place}: ${clearFindingsAdvice}`,
  "cut hits ": (place) => `it reached its limit of ${hits} results in ${place}: ${clearFindingsAdvice}`,
  "cut homes ": (place) => `${place} has more than ${homes} accounts: delete the accounts that are no longer used`,
  "error ": (message) => message,
};

function describeGaps(lines: readonly string[]): string[] {
  const gaps = Object.entries(gapMessages).flatMap(([prefix, describe]) => {
    const line = lines.find((each) => each.startsWith(prefix));
    return line === undefined ? [] : describe(summarizeOutput(line.slice(prefix.length)));
  });
  const longPath = lines.find(isMalformedHeader)?.replace(/^[^/]*/, "");
  if (longPath !== undefined)
    gaps.push(`the path ${escapeControls(longPath.slice(0, 200))}… has more than 400 characters: shorten it`);
  return gaps.length > 0 || lines.includes("end") ? gaps : ["the host's response was cut off"];
}

/** Parses the output of `hashedFilesScript`, keeping only known credentials. Returns undefined if it is truncated. */
export function parseHashedFiles(stdout: string, table: readonly Credential[]): HashedFile[] | undefined {
  const lines = outputLines(stdout, "files", 50_000);
  if (!lines.includes("end")) return undefined;
  const isListed = credentialMatcher(table);
  const files = parseCredentials(lines, table)
    .filter(({ found }) => found.handling === "destroy")
    .flatMap(hashedFilesOf)
    .filter(({ path, listedAs = path }) => isSafePath(path) && (isListed(listedAs) || isSearchedPath(table, listedAs)));
  return [...new Map(files.map((file) => [file.path, file])).values()];
}

function hashedFilesOf({ found, details }: ListedCredential): HashedFile[] {
  const { path, realPath = path, inUserHome } = found;
  return details.flatMap((line) => {
    const [, sha256, filePath = realPath] = /^(?:sha256|held) ([0-9a-f]{64})(?: {2}\.(\/.{1,400}))?$/.exec(line) ?? [];
    if (sha256 === undefined || !`${filePath}/`.startsWith(`${realPath}/`)) return [];
    const listedAs = path + filePath.slice(realPath.length);
    return { path: filePath, sha256, ...(listedAs !== filePath && { listedAs }), ...(inUserHome && { inUserHome }) };
  });
}

/** Checks whether the path can be displayed, pasted and passed to tar without escaping. */
const isSafePath = (path: string): boolean =>
  escapeControls(path) === path && !/[\\\ufffd]|\/\.{0,2}(?:\/|$)/.test(path);

interface ListedCredential {
  readonly found: FoundCredential;
  readonly isLink: boolean;
  /** The output lines with the credential's details, such as its hash or its certificate's subject. */
  readonly details: readonly string[];
}

const headerPattern = /^(?:file (\d{1,3})|folder (\d{1,3}) (\d{1,9})) (\/.{0,400})$/s;
const isHeaderLine = (line: string): boolean => /^(?:file|folder) /.test(line);
const isMalformedHeader = (line: string): boolean => isHeaderLine(line) && !headerPattern.test(line);

/** Parses the listed files and folders. A path that matches several kinds of credential is assigned to the first. */
function parseCredentials(lines: readonly string[], table: readonly Credential[]): ListedCredential[] {
  const lineGroups: string[][] = [];
  for (const line of lines)
    if (isHeaderLine(line)) lineGroups.push([line]);
    else lineGroups.at(-1)?.push(line);
  const itemByPath = new Map<string, ListedCredential>();
  for (const [headerLine = "", ...details] of lineGroups) {
    const [, file, folder, files, path = ""] = headerPattern.exec(headerLine) ?? [];
    const credential = table[Number(file ?? folder)];
    if (credential === undefined || itemByPath.has(path)) continue;
    const found = { ...parseDetails(path, credential, details), ...(files !== undefined && { files: Number(files) }) };
    itemByPath.set(path, { found, details, isLink: details.includes("review link") });
  }
  return [...itemByPath.values()];
}

const reviewReasons: ReadonlyMap<string, string> = new Map([
  [
    "mount",
    "this path is on a network or shared file system and was not searched. Check whether the path holds such a credential",
  ],
  ["name", "its name has control characters, so its content was not checked. Rename it to have it checked"],
  ["link", "its path goes through a symbolic link"],
  ["hardlink", "it has another hard link, which may be another user's file"],
  ["mixed", "it also has entries for another cluster"],
  ["other", "its entries are for another cluster, or for a CA that this cluster no longer uses"],
  ["unsure", "it has an entry that may be for another cluster"],
  ["none", "its cluster entries could not be read"],
]);

function parseDetails(path: string, credential: Credential, details: readonly string[]): FoundCredential {
  const findDetail = (word: string): string | undefined =>
    details.find((line) => line.startsWith(`${word} `))?.slice(word.length + 1, 410);
  const realPath = findDetail("real");
  // A restore does not write through links, so it could not bring such a file back.
  const isBehindLink = credential.isConfigured === true && !credential.neededForUndo && realPath !== undefined;
  const code = findDetail("review") ?? (isBehindLink ? "link" : undefined);
  const reason =
    (code === undefined
      ? undefined
      : (reviewReasons.get(code) ?? "the check of this file gave an unexpected result")) ??
    credential.review ??
    (isSafePath(path) && isSafePath(realPath ?? path) ? undefined : "its path has unusual characters") ??
    (isStaticPodPath(path) ? "the static pod manifests are needed to restore the master" : undefined);
  return details.reduce<FoundCredential>((found, line) => ({ ...found, ...parseCertificateLine(line) }), {
    path: escapeControls(path),
    of: credential,
    ...(reason === undefined
      ? { handling: credential.neededForUndo ? "wipe" : "destroy" }
      : { handling: "review", reason }),
    ...(realPath !== undefined && { realPath: escapeControls(realPath) }),
    ...(details.includes("user") && { inUserHome: true }),
  });
}

/** Parses one line: `subject= CN=…`, `subject=CN=…`, `notAfter=Nov 23 10:00:00 2028 GMT` or `token`. */
function parseCertificateLine(line: string): Pick<FoundCredential, "subject" | "notAfter" | "token"> {
  if (line === "token") return { token: true };
  const [, subject] = /^subject=\s*([^=].{0,300})$/.exec(line) ?? [];
  if (subject !== undefined) return { subject: escapeControls(subject).slice(0, 200) };
  const [, date = ""] = /^notAfter=([A-Z][a-z]{2} [ \d]\d \d\d:\d\d:\d\d \d{4} GMT)$/.exec(line) ?? [];
  const time = Date.parse(date);
  return Number.isNaN(time) ? {} : { notAfter: new Date(time).toISOString() };
}
