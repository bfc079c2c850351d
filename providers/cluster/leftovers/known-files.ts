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

const oneAtATimeAdvice = "one master at a time, each ready before the next";

/** Explains how to change a kubeconfig's server. The command sets KUBECONFIG, as 3.11 names the flag differently. */
function kubeconfigAdvice({ path, api, kubeconfig }: AdviceContext, reload: string): string {
  if (kubeconfig?.isCurrent === false)
    return "it is the server of another cluster in that file than the one its current context leads to, which does no harm";
  const setCommand = (cluster: string) => sh`KUBECONFIG=${path} oc config set-cluster ${cluster} --server=${api.url}`;
  if (kubeconfig !== undefined) return `run \`${setCommand(kubeconfig.cluster)}\` there${api.placeholderHelp}${reload}`;
  return `which cluster its current context leads to is not understood: \`${sh`KUBECONFIG=${path} oc config view --minify`}\` shows it. Run \`${setCommand("<its name>")}\` there${api.placeholderHelp}${reload}`;
}

/** The files to search, each with its advice. If several entries match a path, the first is used. */
const knownFiles: readonly KnownFile[] = [
  {
    globs: ["/etc/origin/master/master-config.yaml", "/etc/origin/master/*.env"],
    advice: ({ api }) =>
      `MasterConfig changes etcdClientInfo.urls, masterCount and NO_PROXY only: change that line by hand (a public URL becomes ${api.url}${api.placeholderHelp}), then \`master-restart api\` and \`master-restart controllers\`, ${oneAtATimeAdvice}`,
  },
  {
    globs: ["/etc/origin/master/*.yaml"],
    advice: () => `change that line by hand, then \`master-restart api\`, ${oneAtATimeAdvice}`,
  },
  {
    globs: ["/etc/origin/node/*.kubeconfig"],
    advice: (facts) =>
      kubeconfigAdvice(
        facts,
        `, then \`systemctl restart ${facts.unit}\`; a pod of openshift-sdn there keeps the old address until it is deleted`,
      ),
  },
  {
    globs: [masterPaths.controllersKubeconfig],
    advice: (facts) =>
      kubeconfigAdvice(facts, `, then \`master-restart api\` and \`master-restart controllers\`, ${oneAtATimeAdvice}`),
  },
  {
    globs: ["/etc/origin/master/*.kubeconfig", "/root/.kube/config"],
    advice: (facts) => kubeconfigAdvice(facts, ""),
  },
  {
    globs: ["/etc/origin/node/pods/*.yaml"],
    advice: () =>
      `edit the manifest by hand, ${oneAtATimeAdvice}: the node service restarts that pod as soon as the file is written`,
  },
  {
    globs: ["/etc/origin/node/*dnsmasq*", "/etc/dnsmasq.d/*"],
    advice: ({ leaving }) =>
      `take the line out (names are asked of ${leaving} no longer), then \`systemctl restart dnsmasq\``,
  },
  {
    globs: ["/etc/origin/node/*.yaml"],
    advice: ({ unit }) =>
      `node-config.yaml is written anew from the ConfigMap of its node group: \`oc edit configmap <node group> -n openshift-node\`; any other file: change the line by hand and \`systemctl restart ${unit}\``,
  },
  {
    globs: ["/etc/sysconfig/flanneld"],
    advice: () =>
      "FlannelNetwork changes FLANNEL_ETCD and FLANNEL_ETCD_ENDPOINTS only: change that line by hand, then `systemctl --job-mode=ignore-dependencies restart flanneld` (a plain restart takes docker and every container along)",
  },
  {
    globs: ["/etc/sysconfig/docker", "/etc/sysconfig/docker-*"],
    advice: () =>
      "most likely NO_PROXY, where a name too many does no harm: take it out; docker reads it when it next starts (drain the node before)",
  },
  {
    globs: ["/etc/sysconfig/atomic-openshift*", "/etc/sysconfig/origin*"],
    advice: () => "change that line by hand; the service of that name reads it when it next starts",
  },
  {
    globs: [masterPaths.etcdConf],
    advice: () =>
      "EtcdMembership changes ETCD_INITIAL_CLUSTER only: change that line by hand; etcd reads it when it next starts, and need not be restarted for it",
  },
  {
    globs: ["/etc/cni/net.d/*"],
    advice: () =>
      "calico writes this file from the ConfigMap calico-config: mend that one (`oc edit configmap calico-config -n kube-system`), then delete that node's calico-node pod; without calico change it by hand",
  },
  {
    globs: ["/etc/calico/*"],
    advice: () => "take its URL out of etcdEndpoints by hand: calicoctl reads it at every call",
  },
  {
    globs: ["/etc/hosts"],
    advice: () => "delete the line, or remove the name from it if the line has other names too",
  },
  {
    globs: ["/etc/fstab", "/etc/auto.*"],
    advice: () => "move the data to another server, change that line, and mount the file system again",
  },
  {
    globs: ["/etc/resolv.conf"],
    advice: ({ leaving }) =>
      `take ${leaving} off the name servers where the file comes from (DHCP, or \`nmcli connection modify <connection> ipv4.dns …\`): every look-up waits for it first`,
  },
  {
    globs: ["/etc/haproxy/*.cfg", "/etc/haproxy/conf.d/*"],
    advice: () =>
      "LoadBalancerPool takes out server lines of the files that the running haproxy reads, and no other line or file: change it by hand, `haproxy -c -f <file>`, then reload",
  },
  {
    globs: ["/etc/keepalived/*"],
    advice: () =>
      "take it out of unicast_peer (or the virtual_server) by hand on every peer, then `systemctl reload keepalived`",
  },
  {
    globs: ["/etc/ansible/hosts"],
    advice: () =>
      "not the inventory that openshift-masters:inventory names: take the host out there too, or remove a copy nobody uses: a playbook that is run with it would set the host up again",
  },
  {
    globs: ["/etc/systemd/system/*.service.d/*"],
    advice: () => "change that line by hand, then `systemctl daemon-reload`; the service reads it when it next starts",
  },
  {
    globs: ["/etc/environment"],
    advice: () => "most likely NO_PROXY, where a name too many does no harm: take it out",
  },
  {
    globs: ["/etc/crontab", "/etc/cron.d/*", "/var/spool/cron/*"],
    advice: () => "change or remove that job by hand: it asks a host that answers no more",
  },
];

export const knownGlobs: readonly string[] = [...new Set(knownFiles.flatMap((file) => file.globs))];

/** Returns the instructions for manually removing a reference to a leaving host from this file. */
export const adviceFor = (facts: AdviceContext): string =>
  knownFiles.find((file) => file.globs.some((glob) => globToRegExp(glob).test(facts.path)))?.advice(facts) ??
  "change that line by hand";

export const kubeconfigGlobs: readonly string[] = knownGlobs.filter((glob) => /kube(?:config$|\/)/.test(glob));

export const isKubeconfig = (path: string): boolean => kubeconfigGlobs.some((glob) => globToRegExp(glob).test(path));
