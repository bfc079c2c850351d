/** The files that may refer to a master, each with instructions for removing such a reference manually. */
import { globToRegExp, sh } from "../../formats/text/quote.ts";
import { masterPaths } from "../paths.ts";

/** The API URL to suggest as a replacement for a URL that refers to a leaving host. */
export interface ApiUrl {
  /** A URL such as `https://lb-0.example.com:8443`. It has the placeholder `<name of the API>` if no name is known. */
  readonly url: string;
  /** Explains how to fill in the placeholder in `url`. Empty if there is no placeholder. */
  readonly placeholderHelp: string;
}

export interface AdviceContext {
  readonly path: string;
  readonly leaving: string;
  readonly api: ApiUrl;
  /** The host's node service: `origin-node` or `atomic-openshift-node`. */
  readonly unit: string;
  /** For a kubeconfig, the cluster of its current context. Undefined if the file cannot be parsed. */
  readonly kubeconfig?: { readonly cluster: string; readonly isCurrent: boolean };
}

interface KnownFile {
  /** Absolute paths, in which `*` matches anything but a slash. */
  readonly globs: readonly string[];
  /** Returns instructions for editing the file manually. The caller adds the host name and the path. */
  advice(facts: AdviceContext): string;
}

const restartMasterAdvice = (commands: string): string =>
  `Then run ${commands}. Do this on one master at a time, and wait until that master is ready before you continue.`;
const restartBothAdvice = restartMasterAdvice("`master-restart api` and `master-restart controllers`");

const editLineAdvice = "Edit the line so that it no longer refers to the retired host.";
const noProxyAdvice =
  "The line is probably a NO_PROXY list, where an extra name does no harm. You can remove the retired host's name from the list.";

/** Explains how to change a kubeconfig's server. The command sets KUBECONFIG, as 3.11 names the flag differently. */
function kubeconfigAdvice({ path, api, kubeconfig }: AdviceContext, ...reloadAdvice: readonly string[]): string {
  if (kubeconfig?.isCurrent === false)
    return "No action is needed. The reference is in a cluster entry that the kubeconfig's current context does not use.";
  const setAdvice = (cluster: string): string =>
    `run \`${sh`KUBECONFIG=${path} oc config set-cluster ${cluster} --server=${api.url}`}\`${api.placeholderHelp}.`;
  const editAdvice =
    kubeconfig === undefined
      ? `The kubeconfig could not be parsed. On the host that has the file, find the name of the current cluster with \`${sh`KUBECONFIG=${path} oc config view --minify`}\`. Then ${setAdvice("<cluster name>")}`
      : `On the host that has the file, ${setAdvice(kubeconfig.cluster)}`;
  return [editAdvice, ...reloadAdvice].join(" ");
}

/** The files to search, each with its advice. If several entries match a path, the first is used. */
const knownFiles: readonly KnownFile[] = [
  {
    globs: ["/etc/origin/master/master-config.yaml", "/etc/origin/master/*.env"],
    advice: ({ api }) =>
      `${editLineAdvice} If the line has a public URL, change that URL to ${api.url}${api.placeholderHelp}. ${restartBothAdvice} In this file, only etcdClientInfo.urls, masterCount and NO_PROXY are updated automatically.`,
  },
  {
    globs: ["/etc/origin/master/*.yaml"],
    advice: () => `${editLineAdvice} ${restartMasterAdvice("`master-restart api`")}`,
  },
  {
    globs: ["/etc/origin/node/*.kubeconfig"],
    advice: (facts) =>
      kubeconfigAdvice(
        facts,
        `Then run \`systemctl restart ${facts.unit}\`. If an openshift-sdn pod runs there, delete the pod too, because it keeps using the old address.`,
      ),
  },
  {
    globs: [masterPaths.controllersKubeconfig],
    advice: (facts) => kubeconfigAdvice(facts, restartBothAdvice),
  },
  {
    globs: ["/etc/origin/master/*.kubeconfig", "/root/.kube/config"],
    advice: (facts) => kubeconfigAdvice(facts),
  },
  {
    globs: ["/etc/origin/node/pods/*.yaml"],
    advice: () =>
      `${editLineAdvice} The node service restarts the pod as soon as you save the file. Edit one master at a time, and wait until that master is ready before you continue.`,
  },
  {
    globs: ["/etc/origin/node/*dnsmasq*", "/etc/dnsmasq.d/*"],
    advice: ({ leaving }) =>
      `Remove the line, so that DNS queries are no longer sent to ${leaving}. Then run \`systemctl restart dnsmasq\`.`,
  },
  {
    globs: ["/etc/origin/node/*.yaml"],
    advice: ({ unit }) =>
      `If the file is node-config.yaml, remove the retired host with \`oc edit configmap <node group> -n openshift-node\`, because the file is regenerated from that ConfigMap. In any other file, remove the retired host from the line, and run \`systemctl restart ${unit}\`.`,
  },
  {
    globs: ["/etc/sysconfig/flanneld"],
    advice: () =>
      `${editLineAdvice} Then run \`systemctl --job-mode=ignore-dependencies restart flanneld\`. A plain restart would also restart docker and every container. In this file, only FLANNEL_ETCD and FLANNEL_ETCD_ENDPOINTS are updated automatically.`,
  },
  {
    globs: ["/etc/sysconfig/docker", "/etc/sysconfig/docker-*"],
    advice: () =>
      `${noProxyAdvice} The change takes effect when docker next starts. Drain the node before you restart docker.`,
  },
  {
    globs: ["/etc/sysconfig/atomic-openshift*", "/etc/sysconfig/origin*"],
    advice: () => `${editLineAdvice} The change takes effect when the service that uses this file next starts.`,
  },
  {
    globs: [masterPaths.etcdConf],
    advice: () =>
      `${editLineAdvice} You do not need to restart etcd. In this file, only ETCD_INITIAL_CLUSTER is updated automatically.`,
  },
  {
    globs: ["/etc/cni/net.d/*"],
    advice: () =>
      "If you use Calico, remove the retired host with `oc edit configmap calico-config -n kube-system`, because Calico generates this file from that ConfigMap. Then delete the calico-node pod on the node that has the file. Without Calico, edit the file manually.",
  },
  {
    globs: ["/etc/calico/*"],
    advice: () =>
      "Remove the retired host's URL from etcdEndpoints manually. No restart is needed, because calicoctl reads this file every time it runs.",
  },
  {
    globs: ["/etc/hosts"],
    advice: () => "Delete the line. If the line also lists other hosts, remove only the retired host's name.",
  },
  {
    globs: ["/etc/fstab", "/etc/auto.*"],
    advice: () =>
      "The line mounts a file system from the retired host. Move the data to another server, update the line, and mount the file system again.",
  },
  {
    globs: ["/etc/resolv.conf"],
    advice: ({ leaving }) =>
      `Remove ${leaving} from the name servers. This file is generated, so change the DHCP server's settings, or run \`nmcli connection modify <connection> ipv4.dns …\`. Until then, every DNS lookup first waits for ${leaving}.`,
  },
  {
    globs: ["/etc/haproxy/*.cfg", "/etc/haproxy/conf.d/*"],
    advice: () =>
      `${editLineAdvice} Check the result with \`haproxy -c -f <file>\`, then reload haproxy. This program only removes server lines, and only from the files that the running haproxy uses.`,
  },
  {
    globs: ["/etc/keepalived/*"],
    advice: () =>
      "On every keepalived peer, remove the retired host from unicast_peer (or from the virtual_server) manually. Then run `systemctl reload keepalived`.",
  },
  {
    globs: ["/etc/ansible/hosts"],
    advice: () =>
      "Remove the retired host from this file, or delete the file if nobody uses it. A playbook run with this file would reinstall that host. This program only edits the inventory that is set in `openshift-masters:inventory`.",
  },
  {
    globs: ["/etc/systemd/system/*.service.d/*"],
    advice: () =>
      `${editLineAdvice} Then run \`systemctl daemon-reload\`. The change takes effect when the service next starts.`,
  },
  {
    globs: ["/etc/environment"],
    advice: () => noProxyAdvice,
  },
  {
    globs: ["/etc/crontab", "/etc/cron.d/*", "/var/spool/cron/*"],
    advice: () => "Change or remove this cron job manually. It refers to a host that will no longer respond.",
  },
];

export const knownGlobs: readonly string[] = [...new Set(knownFiles.flatMap((file) => file.globs))];

/** Returns the instructions for manually removing a reference to a leaving host from this file. */
export const adviceFor = (facts: AdviceContext): string =>
  knownFiles.find((file) => file.globs.some((glob) => globToRegExp(glob).test(facts.path)))?.advice(facts) ??
  editLineAdvice;

export const kubeconfigGlobs: readonly string[] = knownGlobs.filter((glob) => /kube(?:config$|\/)/.test(glob));

export const isKubeconfig = (path: string): boolean => kubeconfigGlobs.some((glob) => globToRegExp(glob).test(path));
