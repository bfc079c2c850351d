/** Gives a master a sickness, and cures it. Everything happens inside the master's container, and ends with it. */
import { Failed, runCommand } from "../tools/command.ts";
import { buildOutputs, etcdHostsIn, isMasterName, qualifiedName } from "./cluster.ts";
import { waitHealthy } from "./health.ts";
import { runInHost, waitForLab } from "./hosts.ts";
import { addressOfMaster, currentLabHosts, waitForBalancerState, waitForNodeState } from "./new-machine.ts";
import type { Sickness } from "../simulator/model/sicknesses.ts";
import { labHostsSoFar, savedOptions } from "./stack.ts";

/** The scripts run on the host, with the same arguments. `$saved` is a folder that exists until the cure. */
interface SicknessScripts {
  readonly args?: (host: string) => readonly string[] | Promise<readonly string[]>;
  readonly cause: string;
  /** Is repeated until it succeeds. */
  readonly symptom: string;
  /** Waits until the rest of the cluster has noticed. */
  readonly noticed?: (host: string) => Promise<void>;
  /** Is repeated until it succeeds. */
  readonly cure: string;
}

const helpersShell = `member() { ETCDCTL_API=3 etcdctl --cacert /etc/etcd/ca.crt --cert /etc/origin/master/master.etcd-client.crt \\
  --key /etc/origin/master/master.etcd-client.key --endpoints "https://$address:2379" "$@" 2>&1; }
crash_loops() { journalctl -u origin-node -o cat --since "@$(cat $saved/time)" | grep -qi "back-off .* failed container=$1 "; }
hangs() { timeout 2 "$@" && return 1; [ $? = 124 ]; }
# A new kubelet has no back-offs. Only cures use this, because the Node is briefly not ready.
start_containers() { systemctl restart origin-node; }
restart_etcd() { master-restart etcd; start_containers; }`;

const nodeNotReady = (host: string): Promise<void> => waitForNodeState(host, "not ready");

const diskFolders = "/etc/origin /etc/etcd /etc/sysconfig /backup /var/lib/openshift-masters /tmp /var/tmp";

/** Covers the folders with copies on a tmpfs, which uses memory only for its contents. `damage` gets it as `$disk`. */
const failingDisk = (damage: string, error: string): SicknessScripts => ({
  cause: `disk=$saved/disk; mkdir $disk; mount -t tmpfs -o size=8g lab-disk $disk; mount --make-private $disk
    for folder in ${diskFolders}; do
      mkdir -p -m 700 $folder; cp -a --parents $folder $disk; mount --bind $disk$folder $folder
    done
    ${damage}`,
  symptom: `cp /etc/hosts /var/tmp/lab-test 2>&1 | grep -q '${error}'`,
  cure: `for folder in ${diskFolders} $saved/disk; do
      if grep -q "^lab-disk $folder " /proc/mounts; then umount --lazy $folder; fi
    done`,
});

const hungService = (unit: string, symptom: string): SicknessScripts => ({
  cause: `systemctl kill --kill-who=main -s STOP ${unit}`,
  symptom,
  cure: `systemctl kill --kill-who=main -s CONT ${unit}`,
});

const signAgainScript = `openssl x509 -x509toreq -copy_extensions copy -in $1.crt -key $1.key |
  openssl x509 -req -copy_extensions copy -days 0 -set_serial $RANDOM -CA etcd-ca/ca.crt -CAkey etcd-ca/ca.key`;

/** Signs one of the member's certificates again, so that it expires now. */
const expiredCertificate = (host: string, name: string): Promise<string> =>
  runCommand("bash", ["-c", signAgainScript, "sign", `generated_certs/etcd-${qualifiedName(host)}/${name}`], {
    cwd: buildOutputs.pki,
  });

const scriptsBySickness: Readonly<Record<Sickness, SicknessScripts>> = {
  "commands-fail": {
    cause: "chage -d 0 root",
    symptom: "chage -l root | grep -q 'must be changed'",
    cure: "chage -d -1 root",
  },
  "kubelet-stopped": {
    cause: "systemctl stop origin-node",
    symptom: "! systemctl -q is-active origin-node",
    noticed: nodeNotReady,
    cure: "systemctl start origin-node",
  },
  "kubelet-crashing": {
    args: () => ["/run/systemd/system/origin-node.service.d/lab-crash.conf"],
    cause: String.raw`printf '[Service]\nExecStartPre=\nExecStart=\nExecStart=/bin/false\n' | install -D -m 644 /dev/stdin $1
      systemctl daemon-reload; systemctl restart origin-node`,
    symptom: "systemctl show -p SubState origin-node | grep -q auto-restart",
    noticed: nodeNotReady,
    cure: "rm -f $1; systemctl daemon-reload; systemctl restart origin-node",
  },
  "dockerd-hung": hungService("docker", "hangs docker ps -q"),
  "containerd-hung": hungService("containerd", "docker ps -q && hangs master-exec api api true"),
  "disk-full": failingDisk(
    `mount -o remount,size=$(($(df -k --output=used $disk | tail -n 1) + 64))k $disk
    head -c 1M /dev/zero >$disk/filler || true`,
    "No space left",
  ),
  "disk-read-only": failingDisk("mount -o remount,ro $disk", "Read-only file system"),
  "etcd-damaged": {
    args: () => [`/var/lib/etcd${savedOptions().shape?.includes("aged") ? "/restored" : ""}/member/snap/db`],
    // The running etcd keeps writing to the file that was moved, so the cure loses nothing.
    cause: "mv $1 $saved/db; head -c 1M /dev/urandom >$1; master-restart etcd",
    symptom: "crash_loops etcd",
    cure: "[ ! -e $saved/db ] || mv $saved/db $1; start_containers",
  },
  "etcd-nospace": {
    args: () => ["/etc/etcd/etcd.conf"],
    cause: "cp -a $1 $saved; sed -i '/^ETCD_QUOTA_BACKEND_BYTES=/s/=.*/=65536/' $1; master-restart etcd",
    symptom: "member put /lab/nospace x || true; member alarm list | grep -q NOSPACE",
    cure: `if [ -e $saved/etcd.conf ]; then mv $saved/etcd.conf $1; restart_etcd; fi
      member alarm disarm; member put /lab/nospace x; member del /lab/nospace`,
  },
  "api-down": {
    cause: "touch /var/lib/origin/lab-api-down; master-restart api",
    symptom: "crash_loops api",
    noticed: (host) => waitForBalancerState(host, "DOWN"),
    cure: "rm -f /var/lib/origin/lab-api-down; start_containers",
  },
  "etcd-cert-expired": {
    args: (host) => Promise.all(["server", "peer"].map((name) => expiredCertificate(host, name))),
    cause: `cd /etc/etcd; cp -a server.crt peer.crt $saved; echo "$1" >server.crt; echo "$2" >peer.crt; master-restart etcd`,
    // A member that cannot join its peers does not serve clients, so only the peer port shows a certificate.
    symptom: `curl -sS -m 2 --cacert /etc/etcd/ca.crt "https://$address:2380" 2>&1 | grep -q 'certificate has expired'`,
    cure: "cp -a $saved/*.crt /etc/etcd; restart_etcd",
  },
  "mount-hung": {
    // In pods/, the kubelet would try to clean up the volume, and would hang too.
    args: () => ["/var/lib/origin/openshift.local.volumes/plugins/kubernetes.io/nfs/mounts/data"],
    // Nothing answers the requests of this FUSE mount. They fail as soon as its process exits.
    cause: `mkdir -p $1; systemd-run --collect --unit lab-hung-mount bash -ec "exec 3<>/dev/fuse
      mount -cin -t fuse -o fd=3,rootmode=40000,user_id=0,group_id=0,allow_other lab-volume $1; exec sleep infinity"`,
    symptom: "hangs stat $1",
    cure: "systemctl stop lab-hung-mount || true; umount -cl $1 || true; rmdir $1",
  },
  "stray-manifest": {
    args: () => ["/etc/origin/node/pods/apiserver.yaml"],
    cause: "cp -a $1 $1.bak",
    symptom: "test -s $1.bak",
    // The pod may be running from the copy. Without a restart now, it would restart after the lab looks healthy.
    cure: "rm -f $1.bak; master-restart api; start_containers",
  },
  partitioned: {
    args: (host) =>
      Object.entries(labHostsSoFar()).flatMap(([name, address]) =>
        isMasterName(name) && name !== host ? address : [],
      ),
    cause: "for peer; do iptables -I INPUT -s $peer -j DROP; iptables -I OUTPUT -d $peer -j DROP; done",
    symptom: "! member endpoint health",
    cure: "for peer; do iptables -D INPUT -s $peer -j DROP || true; iptables -D OUTPUT -d $peer -j DROP || true; done",
  },
};

async function patientFor(host: string, sickness: Sickness) {
  const address = addressOfMaster(host);
  if (sickness.startsWith("etcd-") && !etcdHostsIn(labHostsSoFar(), savedOptions().shape ?? []).includes(host))
    throw new Failed(`${host} has no etcd member.`);
  const args = (await scriptsBySickness[sickness].args?.(host)) ?? [];
  const run = (script: string): Promise<string> =>
    runInHost(host, `address=${address} saved=/var/lib/lab/${sickness}\n${helpersShell}\n${script}`, ...args);
  const repeat = (what: string, script: string): Promise<void> => waitForLab(what, () => run(script).then(() => true));
  return { run, repeat, isSick: (await run("[ ! -d $saved ] || echo sick")) !== "" };
}

/** Returns once the sickness shows. */
export async function breakHost(host: string, sickness: Sickness): Promise<void> {
  const { cause, symptom, noticed } = scriptsBySickness[sickness];
  const { run, repeat, isSick } = await patientFor(host, sickness);
  if (isSick) throw new Failed(`${host} already has the sickness ${sickness}.`);
  await run(`mkdir -p $saved\n${cause}\ndate +%s >$saved/time`);
  await repeat(`${sickness} shows on ${host}`, symptom);
  await noticed?.(host);
}

/** Returns once the whole lab is healthy, so every other host must be intact. */
export async function cureHost(host: string, sickness: Sickness): Promise<void> {
  const { run, repeat, isSick } = await patientFor(host, sickness);
  if (!isSick) throw new Failed(`${host} does not have the sickness ${sickness}.`);
  await repeat(`${host} is cured of ${sickness}`, scriptsBySickness[sickness].cure);
  await run("rm -r --one-file-system $saved");
  const hosts = await currentLabHosts();
  await waitHealthy(hosts, savedOptions().shape);
  await waitForBalancerState(host, "UP");
  for (const master of Object.keys(hosts).filter(isMasterName)) await waitForNodeState(master, "ready");
}
