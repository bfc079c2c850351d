/** The certificates that a new master needs, and the scripts that request, sign and install one. No key leaves its host. */
import { isIpLiteral } from "../../formats/addresses.ts";
import { sh } from "../../formats/text/quote.ts";
import { cleanupOnExit, flushShell } from "../../formats/text/shell-cleanup.ts";
import type { CaName } from "../archive/archived-ca.ts";
import { masterPaths } from "../paths.ts";

const { masterFolder, nodeFolder, etcdFolder } = masterPaths;

/** The paths of the files that identify one master, without `.crt` and `.key`. */
export const ownKeyPairs = {
  server: `${etcdFolder}/server`,
  peer: `${etcdFolder}/peer`,
  client: `${masterFolder}/master.etcd-client`,
  flannel: `${nodeFolder}/flannel.etcd-client`,
  kubelet: `${nodeFolder}/certificates/kubelet-server`,
  api: `${masterFolder}/master.server`,
} as const;

/** The API server of a master trusts etcd's CA through this file, even if the master has no member. */
export const etcdCaOfMaster = `${masterFolder}/master.etcd-ca.crt`;

export interface CertificateOrder {
  readonly stem: string;
  readonly ca: CaName;
  readonly subject: string;
  readonly usage: "serverAuth" | "clientAuth" | "serverAuth,clientAuth";
  readonly names: readonly string[];
  readonly days: number;
}

export interface CertifiedHost {
  /** The host's names, the full one first, and its address. */
  readonly names: readonly string[];
  readonly node: string;
  /** The names and addresses at which clients reach any master's API. */
  readonly apiNames: readonly string[];
  readonly hasEtcd: boolean;
  readonly hasFlannel: boolean;
  /** The days for which the sibling's certificate at this path remains valid. */
  readonly daysLeft: (path: string) => number;
}

/** Lists the certificates as the playbooks issue them. The API's is last, so it shows that all others are installed. */
export function certificateOrders({ names, node, apiNames, daysLeft, ...host }: CertifiedHost): CertificateOrder[] {
  // A site that chose a longer life than the default may never renew.
  const life = (stem: string, days: number) => ({ stem, days: Math.max(days, daysLeft(`${stem}.crt`)) });
  const ofEtcd = (stem: string, usage: CertificateOrder["usage"]): CertificateOrder => ({
    ...{ ...life(stem, 1825), ca: "etcd", subject: `/CN=${names[0] ?? ""}`, usage, names },
  });
  const { server, peer, client, flannel, kubelet, api } = ownKeyPairs;
  const allApiNames = [...new Set([...names, ...apiNames])].toSorted();
  const serving = { ca: "openshift", usage: "serverAuth" } as const;
  return [
    ...(host.hasEtcd ? [server, peer] : []).map((stem) => ofEtcd(stem, "serverAuth,clientAuth")),
    ...[client, ...(host.hasFlannel ? [flannel] : [])].map((stem) => ofEtcd(stem, "clientAuth")),
    // The controllers never approve a kubelet's request for this one, and without it `oc logs` and `oc exec` fail.
    { ...life(kubelet, 365), ...serving, subject: `/O=system:nodes/CN=system:node:${node}`, names },
    { ...life(api, 730), ...serving, subject: `/CN=${allApiNames[0] ?? ""}`, names: allApiNames },
  ];
}

/** OpenShift repeats each address as a DNS name, for clients such as Python 2 that check only those. */
const alternativeNames = ({ names, stem }: CertificateOrder): string[] =>
  names.flatMap((name) =>
    isIpLiteral(name) ? [`IP:${name}`, ...(stem.endsWith(ownKeyPairs.api) ? [`DNS:${name}`] : [])] : `DNS:${name}`,
  );

/** `quietly COMMAND…` shows what openssl prints only if it fails. */
const preamble = String.raw`set -eu; umask 077; RANDFILE=/dev/null; export RANDFILE
quietly() { said=$("$@" 2>&1) || { printf '%s\n' "$said" | tail -n 4 >&2; exit 1; }; }
work=$(mktemp -d)
${cleanupOnExit('rm -rf -- "$work"')}
${flushShell}`;

/** Makes a key beside its final path, and prints the signing request. */
export const requestCertificateScript = ({ stem, subject }: CertificateOrder): string => `${preamble}
${sh`stem=${stem}; subject=${subject}`}
mkdir -p -- "$(dirname -- "$stem")"
printf '%s\\n' '[req]' distinguished_name=dn '[dn]' >"$work/config"
quietly openssl req -new -sha256 -newkey rsa:2048 -nodes -config "$work/config" -subj "$subject" -keyout "$stem.key.new" -out "$work/request"
cat "$work/request"`;

/** `oc` stores the last serial that it used, as `openssl x509` does. The counter is saved before the certificate leaves. */
const signWithOpenShiftCa = String.raw`serial=$(tr -d '[:space:]' <ca.serial.txt)
case $serial in '' | *[!0-9A-Fa-f]*) echo "ca.serial.txt is not a hexadecimal number" >&2; exit 1 ;; esac
[ $(($(printf %s "$serial" | wc -c) % 2)) = 0 ] || serial=0$serial
echo "$serial" >"$work/serial"
quietly openssl x509 -req -sha256 -CA ca.crt -CAkey ca.key -CAserial "$work/serial" "$@"
command cp -a -- ca.serial.txt .ca.serial.txt.new
cat "$work/serial" >.ca.serial.txt.new
flush .ca.serial.txt.new
mv -f -- .ca.serial.txt.new ca.serial.txt
flush .`;

/** Uses the CA's index and serial, but not its openssl.cnf, which would copy any extension from the request. */
const signWithEtcdCa = String.raw`mkdir -p certs
printf '%s\n' '[signer]' database=index.txt serial=serial new_certs_dir=certs certificate=ca.crt private_key=ca.key \
  default_md=sha256 unique_subject=no policy=policy '[policy]' commonName=supplied >"$work/config"
quietly openssl ca -batch -notext -config "$work/config" -name signer "$@"
flush serial index.txt .`;

/** Signs the request on stdin with the CA in `folder`, advances the CA's serial, and prints the certificate. */
export function signCertificateScript(order: CertificateOrder, folder: string): string {
  const extensions = [
    ...["basicConstraints=critical,CA:FALSE", "keyUsage=critical,digitalSignature,keyEncipherment"],
    ...[`extendedKeyUsage=${order.usage}`, `subjectAltName=${alternativeNames(order).join()}`],
  ];
  return `${preamble}
${sh`cd -- ${folder}; printf '%s\\n' ${extensions} >"$work/extensions"; cat >"$work/request"
set -- -passin pass: -days ${order.days} -extfile "$work/extensions" -in "$work/request" -out "$work/certificate"`}
${order.ca === "etcd" ? signWithEtcdCa : signWithOpenShiftCa}
cat "$work/certificate"`;
}

const installPair = String.raw`chmod 644 "$stem.crt.new"; flush "$stem.key.new" "$stem.crt.new"
mv -f -- "$stem.key.new" "$stem.key"; mv -f -- "$stem.crt.new" "$stem.crt"`;

/** The kubelet keeps certificate and key in one file, and replaces the link when it rotates them. */
const installForKubelet = String.raw`pair=$stem-$(date +%Y-%m-%d-%H-%M-%S).pem
cat -- "$stem.crt.new" "$stem.key.new" >"$pair"; flush "$pair"
ln -sfT -- "$pair" "$stem-current.pem"; rm -f -- "$stem.crt.new" "$stem.key.new"`;

/**
 * Installs the certificate on stdin with its key, if the host trusts it and the two belong together.
 * @param trusted the CA file that the new master's clients and peers use
 */
export const installCertificateScript = ({ stem }: CertificateOrder, trusted: string): string => `${preamble}
${sh`stem=${stem}; trusted=${trusted}`}
cat >"$stem.crt.new"
# The CA's clock may be ahead, and a site's own CA may be an intermediate one.
quietly openssl verify -partial_chain -attime $(($(date +%s) + 3600)) -CAfile "$trusted" "$stem.crt.new"
[ "$said" = "$stem.crt.new: OK" ] || { echo "$said" >&2; exit 1; }
key=$(openssl pkey -in "$stem.key.new" -pubout)
[ "$(openssl x509 -in "$stem.crt.new" -noout -pubkey)" = "$key" ] || { echo "the certificate is for another key" >&2; exit 1; }
${stem.endsWith("/master.server") ? `cat -- "$trusted" >>"$stem.crt.new"\n` : ""}${stem.endsWith("/kubelet-server") ? installForKubelet : installPair}
flush "$(dirname -- "$stem")"`;
