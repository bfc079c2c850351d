/** Lists the credentials on a host, and decides what may be done with each. A key's content never comes back. */
import { escapeControls } from "../../formats/text/quote.ts";
import { parseFramedOutput, partUtf8, withFramedOutput } from "../host/framed-output.ts";
import { listingShell } from "./listing-shell.ts";
import { credentialMatcher, isAmongStaticPods, isSearchedPath } from "./paths.ts";
import type { Credential, CredentialHandling } from "./table.ts";

/** A file or folder that is there, or a place on a network mount where one may be. */
export interface FoundCredential {
  readonly path: string;
  /** Its entry in the table of credentials. */
  readonly of: Credential;
  readonly handling: CredentialHandling;
  /** Why a person must decide; only for `review`. */
  readonly reason?: string;
  /** Files in it; undefined for a file. */
  readonly files?: number;
  /** The subject of its certificate, RFC 2253. */
  readonly subject?: string;
  /** ISO 8601. */
  readonly notAfter?: string;
  /** It holds a token, which has no end. */
  readonly token?: true;
  /** Where the path leads, if there is a link in it. */
  readonly realPath?: string;
  /** It is in the home folder of a user other than root, who can replace it with a link at any time. */
  readonly inUserHome?: true;
}

export interface CredentialFacts {
  readonly found: readonly FoundCredential[];
  /** The host could look into certificates. */
  readonly openssl: boolean;
  /** Neither its answer nor the search was cut short. */
  readonly whole: boolean;
}

/** A regular file on a local file system that may be destroyed. */
export interface HashedFile extends Pick<FoundCredential, "inUserHome"> {
  /** Without links. */
  readonly path: string;
  /** Its path in the table, if that has a link in it. */
  readonly listedAs?: string;
  /** Its content's hash, hexadecimal. */
  readonly sha256: string;
}

/** @param root put in front of every path; for tests */
export const credentialsScript = (table: readonly Credential[], root = ""): string =>
  withFramedOutput(`${listingShell(table, { hashing: false, root })}\npart credentials list`);

/** @param root put in front of every path; for tests */
export const hashedFilesScript = (table: readonly Credential[], root = ""): string =>
  withFramedOutput(`${listingShell(table, { hashing: true, root })}\npart files list`);

const answerLines = (stdout: string, part: string, most: number): string[] =>
  partUtf8(parseFramedOutput(stdout).get(part)).split("\n").slice(0, most);

/** Reads the output of `credentialsScript`; malformed lines are ignored. */
export function credentialFacts(stdout: string, table: readonly Credential[]): CredentialFacts {
  const lines = answerLines(stdout, "credentials", 10_000);
  const items = parseItems(lines, table).filter(({ found }) => found.files !== 0);
  const plain = items.filter(({ isLink }) => !isLink).map(({ found }) => found.realPath ?? found.path);
  const isListed = (path = ""): boolean => plain.some((other) => path === other || path.startsWith(`${other}/`));
  return {
    // a link adds nothing if its target is listed
    found: items.filter(({ found, isLink }) => !isLink || !isListed(found.realPath)).map(({ found }) => found),
    openssl: lines.includes("openssl"),
    whole: lines.includes("end") && !lines.some((line) => line === "cut" || isOverlong(line)),
  };
}

/** Reads the output of `hashedFilesScript`, taking only files of the table; undefined if it was cut off. */
export function hashedFiles(stdout: string, table: readonly Credential[]): HashedFile[] | undefined {
  const lines = answerLines(stdout, "files", 50_000);
  if (!lines.includes("end")) return undefined;
  const isListed = credentialMatcher(table);
  const files = parseItems(lines, table)
    .filter(({ found }) => found.handling === "destroy")
    .flatMap(hashedFilesOf)
    .filter(
      ({ path, listedAs = path }) => isPlainPath(path) && (isListed(listedAs) || isSearchedPath(table, listedAs)),
    );
  return [...new Map(files.map((file) => [file.path, file])).values()];
}

function hashedFilesOf({ found, details }: ListedItem): HashedFile[] {
  const { path, realPath = path, inUserHome } = found;
  return details.flatMap((line) => {
    const [, sha256, held = realPath] = /^(?:sha256|held) ([0-9a-f]{64})(?: {2}\.(\/.{1,400}))?$/.exec(line) ?? [];
    if (sha256 === undefined || !`${held}/`.startsWith(`${realPath}/`)) return [];
    const listedAs = path + held.slice(realPath.length);
    return { path: held, sha256, ...(listedAs !== held && { listedAs }), ...(inUserHome && { inUserHome }) };
  });
}

/** The path can be shown, pasted and given to tar as it is. */
const isPlainPath = (path: string): boolean =>
  escapeControls(path) === path && !/[\\\ufffd]|\/\.{0,2}(?:\/|$)/.test(path);

interface ListedItem {
  readonly found: FoundCredential;
  readonly isLink: boolean;
  /** The lines between this item and the next. */
  readonly details: readonly string[];
}

const itemLine = /^(?:file (\d{1,3})|folder (\d{1,3}) (\d{1,9})) (\/.{0,400})$/s;
const isItemStart = (line: string): boolean => /^(?:file|folder) /.test(line);
const isOverlong = (line: string): boolean => isItemStart(line) && !itemLine.test(line);

/** A path counts once, for the first entry that lists it. */
function parseItems(lines: readonly string[], table: readonly Credential[]): ListedItem[] {
  const groups: string[][] = [];
  for (const line of lines)
    if (isItemStart(line)) groups.push([line]);
    else groups.at(-1)?.push(line);
  const byPath = new Map<string, ListedItem>();
  for (const [first = "", ...details] of groups) {
    const [, file, folder, files, path = ""] = itemLine.exec(first) ?? [];
    const of = table[Number(file ?? folder)];
    if (of === undefined || byPath.has(path)) continue;
    const found = { ...parseDetails(path, of, details), ...(files !== undefined && { files: Number(files) }) };
    byPath.set(path, { found, details, isLink: details.includes("review link") });
  }
  return [...byPath.values()];
}

const reviewReasons: ReadonlyMap<string, string> = new Map([
  ["mount", "it is on a network or shared file system, and was not checked"],
  ["link", "it is reached through a symbolic link"],
  ["hardlink", "it has another hard link, which may be somebody else's file"],
  ["mixed", "it also has entries for another cluster"],
  ["other", "its entries are for another cluster, or for an earlier CA"],
  ["unsure", "it has an entry that may be for another cluster"],
  ["none", "its cluster entries could not be read"],
]);

function parseDetails(path: string, of: Credential, details: readonly string[]): FoundCredential {
  const valueOf = (word: string): string | undefined =>
    details.find((line) => line.startsWith(`${word} `))?.slice(word.length + 1, 410);
  const [code, realPath] = [valueOf("review"), valueOf("real")];
  const reason =
    (code === undefined ? undefined : (reviewReasons.get(code) ?? "the host's answer was not understood")) ??
    of.review ??
    (isPlainPath(path) && isPlainPath(realPath ?? path) ? undefined : "its path has unusual characters") ??
    (isAmongStaticPods(path) ? "a return needs the manifests of the static pods" : undefined);
  return details.reduce<FoundCredential>((found, line) => ({ ...found, ...certificateIn(line) }), {
    path: escapeControls(path),
    of,
    ...(reason === undefined ? { handling: of.lastUndo ? "wipe" : "destroy" } : { handling: "review", reason }),
    ...(realPath !== undefined && { realPath: escapeControls(realPath) }),
    ...(details.includes("user") && { inUserHome: true }),
  });
}

/** `subject= CN=…` or `subject=CN=…`, `notAfter=Nov 23 10:00:00 2028 GMT`, `token`. */
function certificateIn(line: string): Pick<FoundCredential, "subject" | "notAfter" | "token"> {
  if (line === "token") return { token: true };
  const [, subject] = /^subject=\s*([^=].{0,300})$/.exec(line) ?? [];
  if (subject !== undefined) return { subject: escapeControls(subject).slice(0, 200) };
  const at = certificateEnd(line);
  return at === undefined ? {} : { notAfter: new Date(at * 1000).toISOString() };
}

/** `notAfter=Nov 23 10:00:00 2028 GMT` in seconds since the epoch; undefined for anything else. */
function certificateEnd(line: string): number | undefined {
  const [, end = ""] = /^notAfter=([A-Z][a-z]{2} [ \d]\d \d\d:\d\d:\d\d \d{4} GMT)$/.exec(line) ?? [];
  const at = Date.parse(end);
  return Number.isNaN(at) ? undefined : at / 1000;
}
