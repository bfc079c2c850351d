/** Installs fakes of OpenShift SDN, firewalld, SELinux, NetworkManager and other services on running lab hosts. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { runInHost, waitForLab } from "./hosts.ts";

const readStandIn = (name: string): string => readFileSync(join(import.meta.dirname, "stand-ins", name), "utf8");

const installProgram = (host: string, name: string): Promise<string> =>
  runInHost(host, 'printf %s "$2" >"/usr/local/bin/$1"; chmod 755 "/usr/local/bin/$1"', name, readStandIn(name));

/** The script preserves the mtime of master-config.yaml, so that the API server does not appear to need a restart. */
const sdnHostScript = `for name in node sandbox; do docker pull localhost:5000/lab/$name:v1; done
config=/etc/origin/master/master-config.yaml time=$(stat -c %y /etc/origin/master/master-config.yaml)
sed -i 's|networkPluginName: cni|networkPluginName: redhat/openshift-ovs-subnet|' $config; touch -d "$time" $config
mkdir -p /etc/origin/openvswitch; echo bridges >/etc/origin/openvswitch/conf.db
cd /etc/systemd/system; mkdir -p origin-node.service.d
sed -i 's|/lab/pod:v1|/lab/sandbox:v1|' origin-node.service
cat >origin-node.service.d/lab-sdn.conf <<'X'
[Service]
ExecStartPre=/bin/sh -c 'mkdir -p /run/lab-sdn; { ls /etc/cni/net.d/80-* /etc/origin/openvswitch/*; echo the node service starts; } >>/run/lab-sdn/log'
X
systemctl daemon-reload; systemctl restart origin-node`;

/** Gives these masters the fake SDN. Waits until their networks work. */
export async function addSdn(masters: readonly [string, ...string[]]): Promise<void> {
  await Promise.all(masters.map((host) => runInHost(host, sdnHostScript)));
  await runInHost(masters[0], 'printf %s "$1" | oc apply -f -', readStandIn("sdn.yaml"));
  for (const host of masters)
    await waitForLab(`the SDN works on ${host}`, async () => {
      await runInHost(host, "test -s /etc/cni/net.d/80-openshift-network.conf");
      return true;
    });
}

/** Delays the network setup of the host's next `sdn` pod by this many seconds, and clears its log. */
export async function delaySdn(host: string, seconds: number): Promise<void> {
  await runInHost(host, 'mkdir -p /run/lab-sdn; echo "$1" >/run/lab-sdn/delay; : >/run/lab-sdn/log', String(seconds));
}

const servicesScript = `for name in selinuxenabled getsebool setsebool restorecon; do ln -s sebool /usr/local/bin/$name; done
unit() { printf '[Service]\\nType=oneshot\\nRemainAfterExit=yes\\nExecStart=%s\\nExecStop=%s\\n[Install]\\nWantedBy=multi-user.target\\n' "$2" "$3" >"/lib/systemd/system/$1.service"; }
unit firewalld '/usr/local/bin/firewall-cmd --reload' /bin/true
unit NetworkManager '/usr/local/bin/lab-network-manager start' '/usr/local/bin/lab-network-manager stop'
for name in tuned iscsid multipathd; do unit $name /bin/true /bin/true; done
systemctl daemon-reload; systemctl start firewalld NetworkManager
sysctl -qw net.ipv4.ip_forward=0`;

/** Installs these services with their package defaults on a new machine. Its firewall blocks all master ports. */
export async function addHostServices(host: string): Promise<void> {
  for (const name of ["firewall-cmd", "sebool", "lab-network-manager"]) await installProgram(host, name);
  await runInHost(host, servicesScript);
}

/** The lab has no DNS server, so the dispatcher script makes the cluster's name resolve through /etc/hosts. */
const settingsScript = `put() { mkdir -p "$(dirname "$1")"; printf '%s\\n' "\${@:2}" >"$1"; }
put /etc/firewalld/zones/public.xml '<zone>' "$(printf '<port protocol="tcp" port="%s"/>' "$@")" '</zone>'
put /etc/sysctl.d/99-openshift.conf net.ipv4.ip_forward=1
put /etc/sysconfig/KUBELET_HOSTNAME_OVERRIDE "$(hostname)"
put /etc/multipath.conf 'defaults {' '}'
put /etc/tuned/openshift/tuned.conf '[main]'
script=/etc/NetworkManager/dispatcher.d/99-origin-dns.sh
put $script '#!/bin/sh' 'grep -q cluster.local /etc/hosts || echo 172.30.0.1 kubernetes.default.svc.cluster.local >>/etc/hosts'
chmod 755 $script; $script eth0 up`;

/** Writes the files that openshift-ansible creates for those services, and opens `ports` in the firewall's zone. */
export async function addHostSettings(host: string, ports: readonly number[]): Promise<void> {
  await runInHost(host, settingsScript, ...ports.map(String));
}
