/** Builds etcdctl command lines for a master, whether etcdctl is on the host or only in the etcd container. */
import { quote } from "../../formats/text/quote.ts";
import { Refusal } from "../../formats/text/refusal.ts";
import { etcdPod, masterPaths } from "../paths.ts";

/** How etcdctl is run: on the host, or in the etcd container through `master-exec`, `oc exec` or `nsenter`. */
export const etcdctlMethods = ["host", "master-exec", "oc-exec", "nsenter"] as const;
export type EtcdctlVia = (typeof etcdctlMethods)[number];

/** Runs a program with the files and the PATH of etcd's container, without asking the container runtime. */
export const enterEtcdCommand = String.raw`sh -c 'exec nsenter -m -t "$0" env "$(tr "\0" "\n" <"/proc/$0/environ" | grep ^PATH=)" "$@"' "$(ss -ltnp 'sport = :${etcdPod.port}' | sed -n 's/.*pid=\([0-9]*\).*/\1/p' | tail -n 1)"`;

export interface EtcdctlTarget {
  /** Comma-separated URLs such as `https://ip:2379`. Undefined for a command that contacts no member. */
  readonly endpoint?: string | undefined;
  /** Name of the etcd pod; needed for `oc-exec` only. */
  readonly pod?: string | undefined;
}

/** Returns etcdctl's options for the member's certificates. The v2 and v3 APIs use different option names. */
export const certificateOptions = (api: 2 | 3): string[] => {
  const [cert, key, ca] = api === 3 ? ["--cert", "--key", "--cacert"] : ["--cert-file", "--key-file", "--ca-file"];
  return [cert, "/etc/etcd/peer.crt", key, "/etc/etcd/peer.key", ca, masterPaths.etcdCa];
};

/** Runs `oc` as system:admin. HOME points into /proc, so that `oc` cannot leave its cache on the host. */
export const adminEnvironment = `KUBECONFIG=${masterPaths.adminKubeconfig} HOME=/proc/self`;

/** Returns the name of a host's etcd pod. The kubelet appends the Node's name to the name of a static pod. */
export const etcdPodName = (hostname: string): string => `master-etcd-${hostname.toLowerCase()}`;

/**
 * Builds a quoted etcdctl command. Check its output, since `master-exec` exits with 0 even if the pod is missing.
 * @param args the subcommand and its options, with paths inside the container
 * @throws Refusal if `oc-exec` has no valid pod name, or if `quote` rejects an argument
 */
export function etcdctlCommand(
  via: EtcdctlVia,
  api: 2 | 3,
  args: readonly string[],
  { endpoint, pod = "" }: EtcdctlTarget = {},
): string {
  const connectionOptions = endpoint === undefined ? [] : [...certificateOptions(api), "--endpoints", endpoint];
  const command = [`ETCDCTL_API=${api}`, ...["etcdctl", ...connectionOptions, ...args].map(quote)].join(" ");
  switch (via) {
    case "host":
      return command;
    case "master-exec":
      return `/usr/local/bin/master-exec etcd etcd env ${command}`;
    case "nsenter":
      return `${enterEtcdCommand} env ${command}`;
    case "oc-exec":
      // oc would treat a name that begins with a dash as an option.
      if (!/^[a-z0-9][a-z0-9.-]*$/.test(pod))
        throw new Refusal("command-unsafe", {
          summary: "Cannot run etcdctl through `oc exec`.",
          details: `The etcd pod is named after its host, but the resulting name "${pod}" is not a valid pod name.`,
          fix: `Install etcdctl on ${pod.slice(etcdPodName("").length) || "the etcd host"}. \`oc exec\` is then not needed.`,
        });
      return `${adminEnvironment} oc exec ${quote(pod)} -n kube-system -c etcd -- env ${command}`;
  }
}
