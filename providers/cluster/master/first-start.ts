/** The commands that prepare a new machine for the first start of its node service, and the ports to check afterwards. */
import { sh } from "../../formats/text/quote.ts";
import { controllersPod, masterPaths } from "../paths.ts";
import { excluders } from "./prerequisites.ts";

export const reloadUnitsCommand = "systemctl daemon-reload";
/** With `--no-block`, systemd completes the restart even if the SSH connection is lost. */
export const restartNetworkManagerCommand = "systemctl --no-block restart NetworkManager.service";

export const firstStartScript = (commands: readonly string[]): string =>
  ["set -e", "exec 2>&1", ...commands].join("\n");

/** Lists the commands that prepare a new machine for its node service, for display in the plan. */
export const formatFirstStart = ({ restartsNetworkManager, commands }: FirstStart): string[] => [
  reloadUnitsCommand,
  ...(restartsNetworkManager
    ? [`${restartNetworkManagerCommand}   # only if NetworkManager is active; SSH then reconnects`]
    : []),
  ...commands,
];

/** Ports that may be blocked without breaking a master, each with the feature that needs the port. */
export const optionalPorts = [
  { port: 10250, use: "`oc logs`, `oc exec` and pod metrics" },
  { port: controllersPod.port, use: "controller metrics" },
  { port: 8053, use: "DNS queries to the API server" },
] as const;

export const clusterDnsName = "kubernetes.default.svc.cluster.local";

/** The steps that openshift-ansible would run on a new machine before its node service starts. */
export interface FirstStart {
  /** Whether to restart NetworkManager if it is active. Its dispatcher script points /etc/resolv.conf at dnsmasq. */
  readonly restartsNetworkManager: boolean;
  /** Commands that activate the restored settings. Each checks for its own file, so planning needs no archive. */
  readonly commands: readonly string[];
  /** The existing master from which to check that `ports` on the new machine are reachable. */
  readonly from: string;
  readonly ports: readonly number[];
}

export const notePrefix = "note: ";

/** Reports a failure as a note and continues. Used for commands that the control plane can run without. */
const noteOnFailure = (command: string, note: string): string => `${command} || ${sh`echo ${notePrefix + note}`}`;

const restartIfRunning = (unit: string): string => sh`! systemctl -q is-active ${unit} || systemctl restart ${unit}`;

const restartRuntimeCommands = ["docker.service", "crio.service"].map(restartIfRunning);

/** Enables and starts a unit if `path` exists. A unit that is masked or not installed is skipped. */
const startIfConfigured = (path: string, unit: string, verb: "start" | "restart"): string =>
  noteOnFailure(
    sh`[ ! -e ${path} ] || [ "$(systemctl show -p LoadState ${unit})" != LoadState=loaded ] || { systemctl enable ${unit} && systemctl ${verb} ${unit}; }`,
    `${unit} did not start`,
  );

const selinuxBooleans = [
  ...["container_manage_cgroup", "virt_use_nfs", "virt_sandbox_use_nfs"],
  ...["virt_use_fusefs", "virt_sandbox_use_fusefs"],
];

/** Enables the SELinux booleans, except aliases (getsebool prints another name) and any that the policy lacks. */
const selinuxBooleansCommand = noteOnFailure(
  sh`! selinuxenabled 2>/dev/null || { on=$(for name in ${selinuxBooleans} $([ ! -f /etc/origin/cloudprovider/azure.conf ] || echo virt_use_samba); do ! getsebool "$name" 2>/dev/null | grep -q "^$name " || echo "$name=on"; done); [ -z "$on" ] || setsebool -P $on; }`,
  `setsebool -P failed for ${selinuxBooleans.join(", ")}`,
);

const rootKubeconfig = "/root/.kube/config";
const rootKubeconfigCommand = noteOnFailure(
  sh`cmp -s ${masterPaths.adminKubeconfig} ${rootKubeconfig} || { install -d -m 700 /root/.kube && install -m 600 --backup=numbered ${masterPaths.adminKubeconfig} ${rootKubeconfig}; }`,
  `${rootKubeconfig} could not be written`,
);

const excludersCommand = noteOnFailure(
  sh`( for name in ${excluders}; do ! command -v "$name" || "$name" exclude || exit; done )`,
  "the package excluder failed, so `yum update` may upgrade OpenShift or docker",
);

/** The package cri-o brings networks of its own. The first file by name wins, which would put pods outside the SDN. */
const disableCrioNetworksCommand =
  "for file in /etc/cni/net.d/100-crio-bridge.conf /etc/cni/net.d/200-loopback.conf; do [ ! -f $file ] || mv -f $file $file.disabled; done";

/** These are only reported. They depend on the machine's disks, and a site may have changed them on purpose. */
const systemSettingChecks = [
  noteOnFailure(
    "! grep -qs ^/ /proc/swaps",
    "swap is on, but openshift-ansible turns it off (run `swapoff -a`, and comment out the swap lines in /etc/fstab)",
  ),
  noteOnFailure(
    "{ [ -d /var/log/journal ] && grep -qs '^ *RateLimitBurst *=' /etc/systemd/journald.conf /etc/systemd/journald.conf.d/*.conf; }",
    "the journal is not persistent, or has the low default rate limit (copy /etc/systemd/journald.conf from another master, create /var/log/journal, and restart systemd-journald)",
  ),
];

/** Lists the commands that activate restored settings. Docker or CRI-O is last, as a firewall reload drops its rules. */
export const firstStartCommands = (hasFlannel: boolean): string[] => [
  "! command -v update-ca-trust || update-ca-trust extract",
  "[ ! -f /etc/sysctl.d/99-openshift.conf ] || sysctl -e -p /etc/sysctl.d/99-openshift.conf",
  selinuxBooleansCommand,
  rootKubeconfigCommand,
  excludersCommand,
  ...systemSettingChecks,
  startIfConfigured("/etc/tuned/openshift", "tuned.service", "restart"),
  ...["iscsid.service", "multipathd.service"].map((unit) => startIfConfigured("/etc/multipath.conf", unit, "start")),
  "! systemctl -q is-active firewalld.service || firewall-cmd --reload",
  ...["iptables.service", "dnsmasq.service"].map(restartIfRunning),
  ...(hasFlannel ? ["systemctl enable flanneld.service", "systemctl restart flanneld.service"] : []),
  disableCrioNetworksCommand,
  ...restartRuntimeCommands,
];

/** The runtime takes its subnet from flanneld when it starts. */
export const lateFlannelCommands = ["systemctl start flanneld.service", ...restartRuntimeCommands];
