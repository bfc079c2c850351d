/**
 * The scripts that transfer a CA to another master, their summary for the plan, and the details of each CA. The target
 * extracts the CA into a temporary folder, checks its digest, and signs a test certificate before installing it. A
 * failure changes nothing, and the last line on stderr has the reason. Keys stay in 0700 folders and out of arguments.
 */
import type { Role } from "../../formats/roles.ts";
import { quote, sh } from "../../formats/text/quote.ts";
import { cleanupOnExit, flushShell } from "../../formats/text/shell-cleanup.ts";
import type { CaName } from "../archive/archived-ca.ts";
import { tarAttributesShell } from "../archive/shell.ts";
import { masterPaths } from "../paths.ts";
import { digestShell } from "./ca-shell.ts";

/** Writes a CA's files to stdout as a tar archive. Hard links, which openshift-ansible creates, are stored as files. */
export function packCaShell(folder: string, names: readonly string[]): string {
  return [
    sh`set -u; cd ${folder} || exit 1
set --
for name in ${names}; do`,
    String.raw`  if [ -e "$name" ] || [ -L "$name" ]; then set -- "$@" "$name"; fi
done
[ $# -gt 0 ] || { echo "the CA files no longer exist on this host" >&2; exit 1; }`,
    tarAttributesShell,
    `tar $kept --numeric-owner --hard-dereference -cf - "$@"`,
  ].join("\n");
}

/** A tar archive with a CA, which the script reads from stdin. Only the entries in `members` are extracted. */
export interface IncomingCaArchive {
  readonly members: readonly string[];
  /** The folder in the archive that contains the CA, without leading or trailing slashes. "." is the top level. */
  readonly root: string;
  readonly gzip: boolean;
  /** The digest of the CA's files on the source host (see `CaFacts`). The extracted files must match it. */
  readonly digest: string;
  /** The run id. The CA that is being replaced is kept as `ca.before-<run>`. */
  readonly run: string;
}

/**
 * Installs `generated_certs` and then `ca`, and prints their digest. The serial file is installed last, so that after
 * an interruption the next run finds it missing or outdated, and repeats the transfer.
 * @param options.folder normally /etc/etcd; it contains the ca.crt that the cluster trusts
 */
export function installEtcdCaShell(options: IncomingCaArchive & { folder: string }): string {
  return [
    signingSetupShell(options),
    sh`new=$scratch/unpacked/${options.root}
[ "$(tree "$new")" = ${options.digest} ] || die "the copied CA files do not have the expected checksum. The CA may have changed since the plan was made, so run the command again."`,
    signingRequestShell,
    etcdSigningTestShell,
    sh`flush_unpacked
keep generated_certs
[ ! -d "$new/generated_certs" ] || mv -T -- "$new/generated_certs" "$folder/generated_certs" || die "could not move generated_certs into $folder"
flush "$folder"
keep ca
mv -T -- "$new/ca" "$folder/ca" || die "could not move the ca folder into $folder"
flush "$folder"
printf 'digest %s\n' "$(tree "$folder")"`,
  ].join("\n");
}

/** Installs ca.serial.txt in a folder that has the CA's ca.crt and ca.key, and prints its sha256. */
export function installSerialShell(options: IncomingCaArchive & { folder: string }): string {
  return [
    signingSetupShell(options),
    sh`new=$scratch/unpacked/${options.root}/ca.serial.txt
[ -f "$new" ] && [ "$(sum "$new")" = ${options.digest} ] || die "the copied ca.serial.txt does not have the expected checksum. The serial number may have changed since the plan was made, so run the command again."`,
    signingRequestShell,
    serialSigningTestShell,
    sh`flush_unpacked
keep ca.serial.txt
mv -T -- "$new" "$folder/ca.serial.txt" || die "could not move ca.serial.txt into $folder"
flush "$folder"
printf 'digest %s\n' "$(sum "$folder/ca.serial.txt")"`,
  ].join("\n");
}

/** Extracts the folder `name` from the archive on stdin into `folder`, unless it already exists there. */
export function installFolderShell(
  options: Omit<IncomingCaArchive, "digest"> & { folder: string; name: string },
): string {
  return [
    tempFolderShell(options),
    sh`new=$scratch/unpacked/${options.root}/${options.name}; place=$folder/${options.name}
die() { printf '%s. Copy the CA folder to %s on this host manually, then try again.\n' "$*" "$place" >&2; exit 1; }`,
    unpackShell(options),
    String.raw`[ -d "$new" ] || die "the CA folder is missing from the transferred archive"
flush_unpacked
[ -e "$place" ] || mv -T -- "$new" "$place" || die "could not move the CA folder into $folder"
flush "$folder"`,
  ].join("\n");
}

/** Checks that openssl and the trusted ca.crt exist, which are needed to test that the CA can sign, and extracts it. */
const signingSetupShell = (options: Omit<IncomingCaArchive, "digest"> & { folder: string }): string =>
  [
    tempFolderShell(options),
    String.raw`command -v openssl >/dev/null 2>&1 || die "openssl is not installed"
[ -s "$folder/ca.crt" ] || die "$folder/ca.crt (the CA certificate that the cluster trusts) is missing or empty"
mkdir -- "$scratch/proof" || die "could not write to $folder"`,
    digestShell,
    unpackShell(options),
  ].join("\n");

/** Creates a temporary folder inside the target folder, so that moves are atomic. Removes any left by killed runs. */
function tempFolderShell(options: Omit<IncomingCaArchive, "digest"> & { folder: string }): string {
  return [
    sh`set -u; umask 077
folder=${options.folder}; run=${options.run}; scratch=$folder/.openshift-masters-authority.${options.run}`,
    String.raw`die() { printf '%s\n' "$*" >&2; exit 1; }
clean() { rm -rf -- "$folder"/.openshift-masters-authority.*; }
[ -d "$folder" ] || die "the folder $folder does not exist"
${cleanupOnExit("clean")}
clean && mkdir -- "$scratch" "$scratch/unpacked" || die "could not write to $folder"
${flushShell}
flush_unpacked() { find "$scratch/unpacked" -exec sh -c ${quote(`${flushShell}; flush "$@"`)} flush {} + || sync; }
keep() { rmdir -- "$folder/$1" 2>/dev/null
  if [ -e "$folder/$1" ] || [ -L "$folder/$1" ]; then
    k=$folder/$1.before-$run; n=0
    while [ -e "$k" ] || [ -L "$k" ]; do n=$((n + 1)); k=$folder/$1.before-$run.$n; done
    mv -T -- "$folder/$1" "$k" || die "could not rename the old $1 to keep it as a backup"
  fi; }`,
    tarAttributesShell,
  ].join("\n");
}

/** Extracts the archive from stdin. Rejects symbolic links, which unlike hard links could point outside the folder. */
const unpackShell = (options: Omit<IncomingCaArchive, "digest">): string =>
  [
    sh`tar --xattrs --xattrs-include='*' -cf /dev/null -T /dev/null 2>/dev/null && kept="$kept --xattrs-include=*"
( set -f; exec tar -C "$scratch/unpacked" $kept --numeric-owner -p ${options.gzip ? "-xzf" : "-xf"} - ${options.members} 2>"$scratch/said" ) || { tail -n 4 "$scratch/said" >&2; die "could not extract the archive"; }`,
    String.raw`odd=$(find "$scratch/unpacked" -mindepth 1 ! -type f ! -type d -print | head -n 1)
[ -z "$odd" ] || die "the archive has an entry that is not a regular file or a folder: $(printf %s "$odd" | cut -c $((${"$"}{#scratch} + 11))-)"`,
  ].join("\n");

/** Creates a test key and signing request with its own openssl.cnf, as the default may be missing or interactive. */
const signingRequestShell = String.raw`cd "$scratch/proof" || die "the temporary folder $scratch no longer exists"
HOME=$scratch/proof; SAN=DNS:openshift-masters.invalid; export HOME SAN
name=openshift-masters-proof-$run
said() { tail -n 4 said | cut -c 1-300 >&2; die "$*"; }
printf '[req]\ndistinguished_name=dn\nprompt=no\n[dn]\nCN=%s\n' "$name" >request.cnf
openssl req -new -newkey rsa:2048 -nodes -config request.cnf -keyout key -out request </dev/null >said 2>&1 || said "could not create a test certificate request (openssl req)"
prove() { openssl verify -CAfile "$folder/ca.crt" certificate >said 2>&1 </dev/null && [ "$(cat said)" = "certificate: OK" ] || said "the cluster does not trust a test certificate that the copied CA signed (openssl verify -CAfile $folder/ca.crt)"
  openssl x509 -in certificate -noout -subject 2>/dev/null | grep -qF -- "$name" && [ "$(openssl x509 -in certificate -noout -pubkey)" = "$(openssl req -in request -noout -pubkey)" ] || die "the test certificate that the copied CA signed does not match the request"; }`;

/**
 * Signs as openshift-ansible does, with `openssl ca` and the CA's openssl.cnf, but on copies of the index and serial.
 * The CA's section is appended a second time, which overrides all the paths in the original file.
 */
const etcdSigningTestShell = String.raw`[ -s "$new/ca/ca.key" ] && [ -s "$new/ca/ca.crt" ] || die "the copied CA has no ca.key or no ca.crt"
if [ -f "$new/ca/openssl.cnf" ]; then
  section=$(sed -n 's/^[[:space:]]*\[[[:space:]]*\(etcd_ca\)[[:space:]]*\].*/\1/p' "$new/ca/openssl.cnf" | head -n 1)
  [ -n "$section" ] || section=$(sed -n 's/^[[:space:]]*default_ca[[:space:]]*=[[:space:]]*\([A-Za-z0-9_.-]*\).*/\1/p' "$new/ca/openssl.cnf" | tail -n 1)
  [ -n "$section" ] || die "the openssl.cnf of the copied CA has neither an etcd_ca section nor a default_ca setting"
  mkdir signed && cp -- "$new/ca/serial" serial && cp -- "$new/ca/index.txt" index.txt || die "the copied CA has no serial file or no index.txt"
  [ ! -f "$new/ca/index.txt.attr" ] || cp -- "$new/ca/index.txt.attr" index.txt.attr
  { cat -- "$new/ca/openssl.cnf"; printf '\n[ %s ]\ndir = .\ndatabase = index.txt\nserial = serial\nnew_certs_dir = signed\ncertificate = %s\nprivate_key = %s\nRANDFILE = random\n' "$section" ca.crt ca.key; } >signing.cnf
  ln -s -- "$new/ca/ca.crt" ca.crt && ln -s -- "$new/ca/ca.key" ca.key || die "could not write to $scratch"
  openssl ca -batch -notext -config signing.cnf -name "$section" -days 1 -in request -out certificate </dev/null >said 2>&1 || said "the copied CA could not sign a test certificate (openssl ca)"
else
  serial=$(tr -d '[:space:]' <"$new/ca/serial")
  openssl x509 -req -sha256 -in request -CA "$new/ca/ca.crt" -CAkey "$new/ca/ca.key" -set_serial "0x$serial" -days 1 -out certificate </dev/null >said 2>&1 || said "the copied CA could not sign a test certificate (openssl x509 -req)"
fi
prove`;

/** Signs a test certificate with the transferred serial. Every master already has the CA's certificate and key. */
const serialSigningTestShell = String.raw`[ -s "$folder/ca.key" ] || die "$folder/ca.key is missing or empty"
serial=$(tr -d '[:space:]' <"$new")
openssl x509 -req -sha256 -in request -CA "$folder/ca.crt" -CAkey "$folder/ca.key" -set_serial "0x$serial" -days 1 -out certificate </dev/null >said 2>&1 || said "the copied CA could not sign a test certificate (openssl x509 -req)"
prove`;

export const caTransferCommands = (ca: CaName, sourceCommand: string): string[] =>
  ca === "etcd"
    ? [
        `${sourceCommand} | tar -x ca generated_certs   # reads the CA from the source, and extracts it on the receiving host, into a private temporary folder in /etc/etcd`,
        "openssl ca …; openssl verify -CAfile /etc/etcd/ca.crt …   # on the receiving host: tests the CA by signing a throwaway certificate, using copies of the index and serial files",
        "mv … /etc/etcd/generated_certs; mv … /etc/etcd/ca   # on the receiving host: moves the extracted folders to these paths; existing folders are kept as *.before-<run>",
      ]
    : [
        `${sourceCommand} | tar -x ca.serial.txt   # reads only the serial file from the source, and extracts it on the receiving host, into a private temporary folder in /etc/origin/master`,
        "openssl x509 -req …; openssl verify -CAfile /etc/origin/master/ca.crt …   # on the receiving host: tests the CA by signing a throwaway certificate",
        "mv … /etc/origin/master/ca.serial.txt   # on the receiving host: moves the extracted file to this path; an existing file is kept as *.before-<run>",
      ];

export const caDetails: Readonly<
  Record<CaName, { what: string; role: Role; serial: RegExp; group: string; trust: string; copiedPaths: string }>
> = {
  openshift: {
    what: "the serial number file of OpenShift's CA (ca.serial.txt)",
    role: "master",
    serial: /\/ca\.serial\.txt$/,
    group: "masters",
    trust: masterPaths.masterCa,
    copiedPaths: "ca.serial.txt",
  },
  etcd: {
    what: "etcd's CA (/etc/etcd/ca)",
    role: "etcd",
    serial: /\/etcd\/ca\/serial$/,
    group: "etcd",
    trust: masterPaths.etcdCa,
    copiedPaths: "/etc/etcd/ca and /etc/etcd/generated_certs",
  },
};
