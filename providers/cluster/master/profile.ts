/** Collects the certificates, secret hashes and versions to compare between masters. Hashes are never shown or stored. */
import { mapValues } from "../../formats/collections.ts";
import type { PartlyKnown } from "../../formats/facts.ts";
import { sh } from "../../formats/text/quote.ts";
import { sha256Hex } from "../../formats/text/sha256.ts";
import { withFramedOutput } from "../host/framed-output.ts";
import { parseFramedOutput } from "../host/sections.ts";
import { type CertificateSummary, onlyCertificatesShell, summarizeCertificates } from "./certificate-summary.ts";
import type { CertsAndSecrets, ConfiguredFiles } from "./configured-files.ts";
import { inspectImageShell } from "./images.ts";
import { type SecretEntry, parseMaskedKeys, parseMaskedUsers, secretEntriesShell } from "./secret-entries.ts";

export interface ComparisonQuery extends CertsAndSecrets {
  readonly images: readonly string[];
  /** The encryption configurations and the htpasswd files among `secrets` whose entries are listed. */
  readonly keyFiles?: readonly string[];
  readonly userFiles?: readonly string[];
  /** Paths that will be restored from an archive. They are read from that archive instead of from the host. */
  readonly restored?: { readonly archive: string; readonly paths: readonly string[] };
}

/** The certificates and the hashes of secret files, both keyed by path. A missing file has no entry. */
export interface FileContents {
  readonly certificates: Readonly<Record<string, readonly CertificateSummary[]>>;
  readonly hashes: Readonly<Record<string, string>>;
  /** The keys or users in a file. A file that could not be parsed has only its hash. */
  readonly entries?: Readonly<Record<string, readonly SecretEntry[]>>;
}

export interface ProfileFacts extends FileContents, PartlyKnown {
  /** The ids of the images on the host, keyed by image name. */
  readonly images: Readonly<Record<string, string>>;
  /** The name and version of the node package. Empty if rpm does not list it. */
  readonly nodePackage: string;
  /** When the encryption configuration was last written or moved into place, in seconds since the epoch. */
  readonly keysChanged?: number;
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

export function profileProbe({
  certificates,
  secrets,
  images,
  keyFiles = [],
  userFiles = [],
}: ComparisonQuery): string {
  return withFramedOutput(`${secretHashShell}
${onlyCertificatesShell}
${secretEntriesShell}
changed() { { stat -c %Z -- "$1"; stat -Lc %Z -- "$1"; } | sort -n | tail -n 1; }
certificates_of() { only_certificates <"$1"; }
each_file() { kind=$1 read=$2 n=0; shift 2; for path; do
  if exists "$path" && [ -f "$path" ]; then part "$kind:$n" "$read" "$path"; else frame "$kind:$n" absent; fi; n=$((n + 1)); done; }
${sh`each_file certificate certificates_of ${certificates}
each_file secret hash_of ${secrets}
each_file keys masked_keys ${keyFiles}
each_file changed changed ${keyFiles}
each_file users masked_users ${userFiles}`}
${inspectImageShell}
image_id() { inspect "$1" | grep -io '"id": *"[^"]*"' | head -n 1; }
each_image() { n=0; for image; do part "image:$n" image_id "$image"; n=$((n + 1)); done; }
${sh`each_image ${images}`}
package() { ! command -v rpm >/dev/null || except '^warning:' timed 30 rpm -q --qf '%{NAME}-%{VERSION}-%{RELEASE}\\n' atomic-openshift-node origin-node; }
part package package`);
}

export function parseProfile(stdout: string, query: ComparisonQuery): ProfileFacts {
  const parts = parseFramedOutput(stdout);
  const byName = <T>(
    names: readonly string[],
    read: (name: string, index: number) => T | undefined,
  ): Record<string, T> =>
    mapValues(Object.fromEntries(names.map((name, index) => [name, index])), (index, name) => read(name, index));
  const firstHash = (text = ""): string | undefined => /[0-9a-f]{64}/.exec(text)?.[0];
  const { keyFiles = [], userFiles = [] } = query;
  const packages = parts.optional("package", "the version of the node package") ?? "";
  return {
    certificates: byName(query.certificates, (path, index) => {
      const file = parts.file(`certificate:${index}`, path);
      return file && summarizeCertificates(file.text);
    }),
    hashes: byName(query.secrets, (path, index) => firstHash(parts.file(`secret:${index}`, path)?.text)),
    entries: {
      ...byName(keyFiles, (_path, index) => parseMaskedKeys(parts.text(`keys:${index}`))),
      ...byName(userFiles, (_path, index) => parseMaskedUsers(parts.lines(`users:${index}`, /^\d+ /))),
    },
    keysChanged: Math.max(0, ...keyFiles.map((_path, index) => parts.number(`changed:${index}`))),
    images: byName(query.images, (image, index) => firstHash(parts.optional(`image:${index}`, `the image ${image}`))),
    nodePackage: /^(?:atomic-openshift|origin)-node-\d[\w.+~-]{0,100}$/m.exec(packages)?.[0] ?? "",
    ...parts.notChecked,
  };
}
