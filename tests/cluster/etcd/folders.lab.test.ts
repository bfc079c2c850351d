/** Backs up a real etcd whose folders are on disks of their own, and restores it with examples/restore-etcd.sh. */
import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { it } from "node:test";
import { findEtcdFolders } from "../../../providers/cluster/etcd/folders.ts";
import { snapshotScript, v2BackupScript } from "../../../providers/cluster/etcd/snapshot-script.ts";
import { backupLocation } from "../../../providers/formats/backup-names.ts";
import { sh } from "../../../providers/formats/text/quote.ts";
import { machineTool } from "../../support/machine-tool.ts";
import { fakeSsh, restoreEtcdScript } from "../../support/restore-etcd.ts";

const endpoint = "https://127.0.0.1:2379";
const conf = `ETCD_NAME=m
ETCD_DATA_DIR="/mnt/disks/data disk/"
ETCD_WAL_DIR=/mnt/disks/ssd/wal
ETCD_ENABLE_V2=true
ETCD_LISTEN_PEER_URLS=https://127.0.0.1:2380
ETCD_INITIAL_ADVERTISE_PEER_URLS=https://127.0.0.1:2380
ETCD_INITIAL_CLUSTER=m=https://127.0.0.1:2380
ETCD_LISTEN_CLIENT_URLS=${endpoint}
ETCD_ADVERTISE_CLIENT_URLS=${endpoint}
${["ETCD", "ETCD_PEER"].map((key) => `${key}_CERT_FILE=/etc/etcd/peer.crt\n${key}_KEY_FILE=/etc/etcd/peer.key\n`).join("")}`;

/** Like the node service, runs etcd while its manifest is in place. */
const nodeService = `while :; do
  until [ -e $pods/etcd.yaml ]; do sleep 0.1; done
  (set -a; . /etc/etcd/etcd.conf; exec etcd) >/dev/null 2>&1 &
  while [ -e $pods/etcd.yaml ]; do sleep 0.1; done
  kill $!; wait $!
done &`;

it("the script restores both stores into the configured folders, clears NOSPACE, and notices other data", () => {
  const source = { via: "host", endpoint, run: "r", folders: findEtcdFolders(conf, "shell", []) } as const;
  const options = { directory: "/mnt/backup", run: "r", date: "20261123" };
  const [v2, v3] = [backupLocation("etcd-v2", "m", options), backupLocation("etcd-snapshot", "m", options)];
  const setUp = `pods=/etc/origin/node/pods folders=/root/etcd-rebuild/folders
mkdir -p /etc/etcd $pods /etc/origin/master /root/etcd-rebuild /mnt/bin /mnt/disks/{ssd,unused,'data disk'}
mount -t tmpfs none '/mnt/disks/data disk'; cd /etc/etcd; ${sh`printf %s ${conf}`} >etcd.conf
echo 'kind: MasterConfig' >/etc/origin/master/master-config.yaml
${machineTool("openssl")} req -x509 -newkey rsa:2048 -nodes -subj /CN=m -addext subjectAltName=IP:127.0.0.1 -keyout peer.key -out peer.crt 2>/dev/null; cp peer.crt ca.crt
etcd3() { ETCDCTL_API=3 etcdctl --cacert ca.crt --endpoints ${endpoint} "$@"; }
etcd2() { ETCDCTL_API=2 etcdctl --ca-file ca.crt --endpoints ${endpoint} "$@"; }
echo ETCD_QUOTA_BACKEND_BYTES=500000 >>etcd.conf; echo '    path: /srv/etcd' >$pods/etcd.yaml
${nodeService}
until etcd3 put key saved; do sleep 0.1; done; etcd2 set /flannel x
${sh`sh -c ${v2BackupScript(v2, source)} && mv ${v2.part} /mnt/v2.tar.gz`}
head -c 600000 /dev/zero | tr '\\0' x | etcd3 put large; sed -i /QUOTA/d etcd.conf
${sh`sh -c ${snapshotScript(v3, source)} && mv ${v3.part} /mnt/snapshot.db`}
etcd3 alarm disarm; etcd3 put key damaged`.replaceAll(/\/(?:etc\/etcd|etc\/origin|root\/etcd-rebuild)/g, "/mnt/m$&");
  const script = `exec 2>&1; ip link set lo up && mount -t tmpfs none /mnt || exit
${setUp}
fake() { printf '#!/bin/sh\\n%s\\n' "$2" >/mnt/bin/$1; chmod +x /mnt/bin/$1; }
${sh`fake ssh ${fakeSsh}`}; fake systemctl 'echo active'; fake curl 'echo ok'; fake sync :
restore() { HERE=/mnt PATH=/mnt/bin:$PATH ${sh`${restoreEtcdScript}`} --yes --snapshot /mnt/snapshot.db "$@" m; }
restore
echo '    path: "/mnt/disks/"' >$pods/etcd.yaml
echo 'data=/mnt/disks/unused wal=' >$folders; restore; rm $folders
restore --v2 /mnt/v2.tar.gz
echo result; etcd3 get key; etcd3 put key new; etcd2 get /flannel; ls /mnt/disks/ssd; ss -ltn | grep -c :12379`;
  const { stdout } = spawnSync(machineTool("unshare"), ["-nmpf", "--kill-child", "bash", "-c", script], {
    encoding: "utf8",
    timeout: 120_000,
    killSignal: "SIGKILL",
  });
  assert.match(
    stdout,
    /UNKNOWN FOLDER[^]*WRONG DATA[^]*serves the snapshot of revision 2\n.*NOSPACE[^]*result\nkey\nsaved\nOK\nx\nwal\nwal\.before-rebuild-\S+\n0\n$/,
  );
});
