/** Runs the scripts of a recovery on real etcd data, in private network and mount namespaces. */
import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { it } from "node:test";
import { oldEtcd } from "../../../lab/etcd32.ts";
import { findEtcdFolders } from "../../../providers/cluster/etcd/folders.ts";
import { masterPaths } from "../../../providers/cluster/paths.ts";
import { buildMemberScript, replaceDataScript } from "../../../providers/cluster/recovery/data-scripts.ts";
import { renewKubeconfigScript, restartKubeletScript } from "../../../providers/cluster/recovery/host-scripts.ts";
import {
  copyListProbe,
  databasePath,
  diskProbe,
  foldersOfCopy,
  parseCopyList,
  openPortsProbe,
  parseMemberDisk,
  parseOpenPorts,
} from "../../../providers/cluster/recovery/survey-scripts.ts";
import { ifKnown } from "../../../providers/formats/facts.ts";
import { sh } from "../../../providers/formats/text/quote.ts";
import { machineTool } from "../../support/machine-tool.ts";

const conf = 'ETCD_DATA_DIR="/mnt/data disk"\nETCD_WAL_DIR=/mnt/ssd/wal\n';
const folders = findEtcdFolders(conf, "shell", []);
const build = {
  id: "20261123-101500-abc123",
  folders,
  member: { name: "m", peerURLs: ["http://127.0.0.1:2380"] },
  revision: "2",
  quotaBytes: 1e6,
};
const inShell = (script: string): string => sh`sh -c ${script}`;
const replace = (suffix: string): string => inShell(replaceDataScript(build, suffix, true));

async function withRealEtcd(script: string): Promise<string> {
  const setup = sh`exec 2>&1; PATH=${await oldEtcd("3.2.32")}:$PATH; data=${folders.data}; work=$data/recovery-work-${build.id}
ip link set lo up && mount -t tmpfs none /mnt && mkdir /mnt/ssd "$data" && mount -t tmpfs none "$data" && cd /mnt || exit
v3() { ETCDCTL_API=3 etcdctl "$@"; }; v2() { etcdctl --no-sync --endpoints http://127.0.0.1:2379 "$@"; }
start() { etcd --name m --data-dir "$data" --wal-dir /mnt/ssd/wal --quota-backend-bytes 1000000 --heartbeat-interval 20 --election-timeout 200 2>/dev/null & pid=$!
  until v2 ls >/dev/null 2>&1; do sleep 0.1; done; }
halt() { kill $pid; wait $pid; } 2>/dev/null
start; v3 put key saved`;
  const options = { encoding: "utf8", timeout: 120_000, killSignal: "SIGKILL" } as const;
  return spawnSync(machineTool("unshare"), ["-nmpf", "--kill-child", "bash", "-c", `${setup}\n${script}`], options)
    .stdout;
}

it("a member without a quorum is rebuilt on a copy, and its old data and log stay as they were", async () => {
  const output = await withRealEtcd(`v2 set /flannel kept; v3 member add other --peer-urls=http://127.0.0.2:2380; halt
sum() { cat "$data/member$1/snap/db" /mnt/ssd/wal$1/*.wal | cksum; }; before=$(sum)
${inShell(buildMemberScript({ ...build, revision: "3" }, "member"))}; ls "$data"
${inShell(buildMemberScript(build, "member"))}; ${replace(".old")}
start; v3 put new write; ${replace(".twice")}; v3 get key; v2 get /flannel
ls "$data"; [ "$(sum .old)" != "$before" ] || echo unchanged`);
  assert.match(
    output,
    /should have at least 3\nmember\n(?:discarded \d+\n)?revision 2\nOK\nkey\nsaved\nkept\nmember\nmember\.old\nunchanged\n$/,
  );
});

it("a snapshot with a NOSPACE alarm accepts writes, and the v2 keys keep their values and TTL", async () => {
  const upload = 'mkdir -p "$work"; cp snapshot.db v2.tar.gz "$work"';
  const output =
    await withRealEtcd(String.raw`printf 'one\n\n-two\n' | v2 set '/a b/lines'; v2 set /empty ''; v2 mkdir /folder
v2 set --ttl 3600 /lease held; v2 set /kubernetes.io/old x
while head -c 100000 /dev/zero | tr '\0' x | v3 put large; do :; done
v2 backup --data-dir "$data" --wal-dir /mnt/ssd/wal --backup-dir v2; tar -C v2 -czf v2.tar.gz member; v3 snapshot save snapshot.db; halt
${upload}; ${inShell(buildMemberScript({ ...build, quotaBytes: 1000 }, "snapshot"))}
${upload}; ${inShell(buildMemberScript(build, "snapshot"))}; ${replace(".old")}
start; v3 put new write; v2 ls --recursive --sort -p; v2 get '/a b/lines'; v2 get /empty; v2 -o extended get /lease | grep TTL`);
  assert.match(output, /space exceeded[^]*Raise ETCD_QUOTA_BACKEND_BYTES.*\ncompacted yes\nrevision \d+\nOK\n/);
  assert.match(output, /OK\n\/a b\/\n\/a b\/lines\n\/empty\n\/folder\/\n\/lease\none\n\n-two\n\n\nTTL: 3[56]\d\d\n$/);
});

it("no member is built if the alarms or the TTL of a v2 key cannot be read", async () => {
  const buildWith = (fault: string, quotaBytes: number): string =>
    `${sh`printf '%s\\n' '#!/bin/sh' ${`case $* in ${fault} ;; esac`} "exec $real "'"$@"' >bin/etcdctl`}; chmod +x bin/etcdctl
mkdir -p "$work"; cp snapshot.db v2.tar.gz "$work"; ${inShell(buildMemberScript({ ...build, quotaBytes, programs: "/mnt/bin" }, "snapshot"))}`;
  const output = await withRealEtcd(`v2 set /lease held; mkdir bin; real=$(command -v etcdctl)
v2 backup --data-dir "$data" --wal-dir /mnt/ssd/wal --backup-dir v2; tar -C v2 -czf v2.tar.gz member; v3 snapshot save snapshot.db; halt
${buildWith('*"alarm list") mkdir /mnt/listed 2>/dev/null || exit', 1000)}
${buildWith("*extended*) exit 0", build.quotaBytes)}; ls "$data"`);
  assert.match(output, /could not clear the alarms.*\ncould not copy the v2 key \/lease\nmember\n$/);
});

it("the revision is read from a small and a larger database, and is unknown in a damaged one", async () => {
  const probe = `${inShell(diskProbe(databasePath(folders), folders.wal))}; echo NEXT:`;
  const output = await withRealEtcd(`halt; ${probe}
start; for n in $(seq 30); do printf %03000d 1 | v3 put key$n; done; v3 del key; halt; ${probe}
cd "$data/member/snap"; truncate -s 8192 db; ${probe}
yes | head -c 1M >db; ${probe}`);
  const revisions = output
    .split("NEXT:")
    .slice(0, -1)
    .map((answer) => ifKnown(parseMemberDisk(answer))?.revision);
  assert.deepEqual(revisions, ["2", "33", undefined, undefined]);
});

it("the cluster's ID is read from the log, and copies are found where the guides put them", async () => {
  const copy = foldersOfCopy(folders, `${folders.member}.before-recovery-1`);
  const output = await withRealEtcd(`v3 endpoint status -w json; v3 snapshot save "$data/snapshot.db"; halt
cp -a "$data/member" "$data/member.before-recovery-1"; mv /mnt/ssd/wal /mnt/ssd/wal.before-recovery-1
mkdir -p "$data.old" /mnt/backup/m "$data/member.empty"; mv "$data/member" "$data.old"; : >/mnt/backup/m/etcd-snapshot-m.db
echo NEXT:; ${inShell(copyListProbe(folders, "/mnt/backup"))}
echo NEXT:; ${inShell(diskProbe(databasePath(copy), copy.wal))}
echo NEXT:; ${inShell(diskProbe(`${folders.data}/snapshot.db`))}`);
  const [status = "", list = "", ...disks] = output.split("NEXT:");
  assert.deepEqual(
    parseCopyList(list).paths.filter((path) => path.startsWith("/mnt/")),
    [copy.member, `${folders.data}.old/member`, `${folders.data}/snapshot.db`, "/mnt/backup/m/etcd-snapshot-m.db"],
  );
  assert.deepEqual(
    disks.map((answer) => ifKnown(parseMemberDisk(answer))).map((disk) => [disk?.revision, disk?.clusterId]),
    [
      ["2", BigInt(/"cluster_id":(\d+)/.exec(status)?.[1] ?? "").toString(16)],
      ["2", undefined],
    ],
  );
});

it("a kubelet is restarted only with a valid certificate, and a new master gets the administrator's", async () => {
  const { nodeKubeconfig, adminKubeconfig } = masterPaths;
  const output =
    await withRealEtcd(String.raw`halt; mkdir -p up work bin; mount -t overlay none -o lowerdir=/etc,upperdir=up,workdir=work /etc
mkdir -p /etc/origin/node /etc/origin/master; PATH=/mnt/bin:$PATH
printf '#!/bin/sh\ncase $* in show*origin-node) echo ActiveState=active ;; show*) echo ActiveState=inactive ;; *) echo restarted ;; esac' >bin/systemctl; chmod +x bin/systemctl
openssl req -new -newkey rsa:2048 -nodes -subj /CN=n -keyout key.pem -out request.pem 2>/dev/null
certificate() { openssl x509 -req -in request.pem -signkey key.pem -days $1 2>/dev/null; }
certificate -1 >/etc/origin/node/old.pem; echo '    client-certificate: "old.pem"' >${nodeKubeconfig}
${inShell(restartKubeletScript)}
echo "    client-certificate-data: $(certificate 1 | base64 -w0)" >${adminKubeconfig}
${inShell(restartKubeletScript)}; ${inShell(renewKubeconfigScript)}; ${inShell(restartKubeletScript)}`);
  assert.match(output, /has expired\. Renew it,.*\n.*has expired\. Run '\\cp -b \S+admin\.kubeconfig .*\nrestarted\n$/);
});

it("a port counts as open even if its process hangs", async () => {
  const endpoints = ["127.0.0.1:2379", "127.0.0.1:8443"];
  const output = await withRealEtcd(`kill -STOP $pid; ${inShell(openPortsProbe(endpoints))}`);
  assert.deepEqual(parseOpenPorts(output, endpoints).open, ["127.0.0.1:2379"]);
});
