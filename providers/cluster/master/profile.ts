/** Collects the certificates, secret hashes and versions to compare between masters. Hashes are never shown or stored. */
import type { Unknown } from "../../formats/facts.ts";
import { sh } from "../../formats/text/quote.ts";
import { sha256Hex } from "../../formats/text/sha256.ts";
import { partText, trimmedText } from "../host/facts.ts";
import { parseFramedOutput, withFramedOutput } from "../host/framed-output.ts";
import { type CertificateSummary, onlyCertificatesShell, summarizeCertificates } from "./certificate-summary.ts";
import type { ConfiguredFiles, CertsAndSecrets } from "./configured-files.ts";
import { inspectImageShell } from "./images.ts";

export interface ComparisonQuery extends CertsAndSecrets {
  readonly images: readonly string[];
  /** Paths that will be restored from an archive. They are read from that archive instead of from the host. */
  readonly restored?: { readonly archive: string; readonly paths: readonly string[] };
}

/** The certificates and the hashes of secret files, both keyed by path. A missing file has no entry. */
export interface FileContents {
  readonly certificates: Readonly<Record<string, readonly CertificateSummary[]>>;
  readonly hashes: Readonly<Record<string, string>>;
}

export interface ProfileFacts extends FileContents {
  /** The ids of the images on the host, keyed by image name. */
  readonly images: Readonly<Record<string, string>>;
  /** The name and version of the node package. Empty if rpm does not list it. */
  readonly nodePackage: string;
}

export interface MasterProfile extends ProfileFacts {
  readonly files: ConfiguredFiles;
}

/** `hash_of FILE` hashes a secret file, ignoring a byte order mark, comment lines and white space. */
const secretHashShell = String.raw`hash_of() { sed -e '1s/^\xEF\xBB\xBF//' -e '/^[[:space:]]*#/d' <"$1" | tr -d ' \t\r\n' | sha256sum; }`;

/** Computes the same hash as the shell function `hash_of`. */
export function hashOfSecret(bytes: Buffer): string {
  const lines = bytes
    .toString("latin1")
    .replace(/^\xEF\xBB\xBF/, "")
    .split("\n");
  const uncommentedText = lines.filter((line) => !/^[ \t\r\v\f]*#/.test(line)).join("");
  return sha256Hex(Buffer.from(uncommentedText.replace(/[ \t\r]/g, ""), "latin1"));
}

export function profileProbe({ certificates, secrets, images }: ComparisonQuery): string {
  return withFramedOutput(`${secretHashShell}
${onlyCertificatesShell}
certificates_of() { only_certificates <"$1"; }
each_file() { kind=$1 read=$2 n=0; shift 2; for path; do [ ! -f "$path" ] || part "$kind:$n" "$read" "$path"; n=$((n + 1)); done; }
${sh`each_file certificate certificates_of ${certificates}
each_file secret hash_of ${secrets}`}
${inspectImageShell}
image_id() { inspect "$1" 2>/dev/null | grep -io '"id": *"[^"]*"' | head -n 1; }
each_image() { n=0; for image; do part "image:$n" image_id "$image"; n=$((n + 1)); done; }
${sh`each_image ${images}`}
part package timeout 30 rpm -q --qf '%{NAME}-%{VERSION}-%{RELEASE}\\n' atomic-openshift-node origin-node`);
}

export function parseProfile(stdout: string, query: ComparisonQuery): ProfileFacts | Unknown {
  const parts = parseFramedOutput(stdout);
  if (!parts.has("package"))
    return { unknown: "the host's response was cut off. Try again, and report a bug if this persists" };
  const parseSections = <T>(
    kind: string,
    names: readonly string[],
    parse: (text: string) => T | undefined,
  ): Record<string, T> =>
    Object.fromEntries(
      names.flatMap((name, index) => {
        const value = parts.has(`${kind}:${index}`) ? parse(partText(parts.get(`${kind}:${index}`))) : undefined;
        return value === undefined ? [] : [[name, value]];
      }),
    );
  const unreadablePath = query.secrets.find(
    (_path, index) =>
      parts.has(`secret:${index}`) && !/^[0-9a-f]{64} +-$/.test(trimmedText(parts.get(`secret:${index}`))),
  );
  if (unreadablePath !== undefined) return { unknown: `${unreadablePath} could not be read` };
  const firstHash = (text: string): string | undefined => /[0-9a-f]{64}/.exec(text)?.[0];
  return {
    certificates: parseSections("certificate", query.certificates, summarizeCertificates),
    hashes: parseSections("secret", query.secrets, firstHash),
    images: parseSections("image", query.images, firstHash),
    nodePackage:
      /^(?:atomic-openshift|origin)-node-\d[\w.+~-]{0,100}$/m.exec(partText(parts.get("package")))?.[0] ?? "",
  };
}
