/** A command line of etcdctl for a master, wherever it is installed there. */
import { quote } from "../../formats/text/quote.ts";
import { Refusal } from "../../formats/text/refusal.ts";
import { masterPaths } from "../paths.ts";

/** On the host itself, in the etcd container through the vendor's `master-exec`, or there through the API. */
export type EtcdctlVia = "host" | "master-exec" | "oc-exec";

export interface EtcdctlTarget {
  /** `https://ip:2379`, several joined by commas; absent for a command that asks no member. */
  readonly endpoint?: string | undefined;
  /** Name of the etcd pod; needed for `oc-exec` only. */
  readonly pod?: string | undefined;
}

/** etcdctl's options for the member's own certificates; v2 and v3 name the same three files differently. */
export const certificateOptions = (api: 2 | 3): string[] => {
  const [cert, key, ca] = api === 3 ? ["--cert", "--key", "--cacert"] : ["--cert-file", "--key-file", "--ca-file"];
  return [cert, "/etc/etcd/peer.crt", key, "/etc/etcd/peer.key", ca, masterPaths.etcdCa];
};

/** oc writes a cache below HOME; with HOME in /proc it writes nothing. */
export const adminEnvironment = `KUBECONFIG=${masterPaths.adminKubeconfig} HOME=/proc/self`;

/** The etcd pod of a node: a static pod is shown under its manifest's name and the node's. */
export const etcdPodName = (hostname: string): string => `master-etcd-${hostname.toLowerCase()}`;

/**
 * One command line for a POSIX shell, every word quoted. The exit status of `master-exec` means nothing (0 when the pod
 * is not there): require the expected output.
 * @param args the subcommand and its own options; paths as the container sees them (it shares /etc/etcd and
 *   /var/lib/etcd)
 * @throws Refusal when `oc-exec` has no pod, and as `quote` does
 */
export function etcdctlCommand(
  via: EtcdctlVia,
  api: 2 | 3,
  args: readonly string[],
  place: EtcdctlTarget = {},
): string {
  const { endpoint } = place;
  const reaching = endpoint === undefined ? [] : [...certificateOptions(api), "--endpoints", endpoint];
  const command = [`ETCDCTL_API=${api}`, ...["etcdctl", ...reaching, ...args].map(quote)].join(" ");
  switch (via) {
    case "host":
      return command;
    case "master-exec":
      return `/usr/local/bin/master-exec etcd etcd env ${command}`;
    case "oc-exec":
      // A word that begins with a dash would be an option of oc.
      if (!/^[a-z0-9][a-z0-9.-]*$/.test(place.pod ?? ""))
        throw new Refusal(
          "command-unsafe",
          `refusing to run etcdctl by oc exec: "${place.pod ?? ""}" is no pod name; name the pod of a running etcd`,
        );
      return `${adminEnvironment} oc exec ${quote(place.pod ?? "")} -n kube-system -c etcd -- env ${command}`;
  }
}
