/** Backs up a real etcd whose folders are on disks of their own, and restores it with the blocks of the guide. */
import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { join } from "node:path";
import { it } from "node:test";
import { findEtcdFolders } from "../../../providers/cluster/etcd/folders.ts";
import { snapshotScript, v2BackupScript } from "../../../providers/cluster/etcd/snapshot-script.ts";
import { backupLocation } from "../../../providers/formats/backup-names.ts";
import { sh } from "../../../providers/formats/text/quote.ts";
import { blocksOf } from "../../lab/document.ts";
import { machineTool } from "../../support/machine-tool.ts";

const blocks = blocksOf(join(import.meta.dirname, "../../../docs/restore-files.md"));
const blockWith = (words: string): string =>
  blocks.find(({ text }) => text.includes(words))?.text ?? assert.fail(words);

const endpoint = "https://127.0.0.1:2379";
const conf = `ETCD_NAME=m
ETCD_DATA_DIR="/mnt/data disk/"
ETCD_WAL_DIR=/mnt/ssd/wal
ETCD_ENABLE_V2=true
ETCD_LISTEN_PEER_URLS=https://127.0.0.1:2380
ETCD_INITIAL_ADVERTISE_PEER_URLS=https://127.0.0.1:2380
ETCD_INITIAL_CLUSTER=m=https://127.0.0.1:2380
ETCD_LISTEN_CLIENT_URLS=${endpoint}
ETCD_ADVERTISE_CLIENT_URLS=${endpoint}
${["ETCD", "ETCD_PEER"].map((key) => `${key}_CERT_FILE=/etc/etcd/peer.crt\n${key}_KEY_FILE=/etc/etcd/peer.key\n`).join("")}`;

it("the guide restores both stores into the configured folders, and notices if etcd serves other data", () => {
  const source = { via: "host", endpoint, run: "r", folders: findEtcdFolders(conf, "shell", []) } as const;
  const options = { directory: "/mnt/backup", run: "r", date: "20261123" };
  const [v2, v3] = [backupLocation("etcd-v2", "m", options), backupLocation("etcd-snapshot", "m", options)];
  const [restore, verify] = [blockWith("snapshot restore"), blockWith("WRONG DATA")];
  const script = `exec 2>&1; ip link set lo up && mount -t tmpfs none /mnt || exit
mkdir -p /etc/etcd /etc/origin/node/pods-stopped /root/etcd-rebuild /mnt/ssd '/mnt/data disk'
mount -t tmpfs none '/mnt/data disk'; cd /etc/etcd; ${sh`printf %s ${conf}`} >etcd.conf
${machineTool("openssl")} req -x509 -newkey rsa:2048 -nodes -subj /CN=m -addext subjectAltName=IP:127.0.0.1 -keyout peer.key -out peer.crt 2>/dev/null; cp peer.crt ca.crt
${blockWith("etcd_conf()").split(/END'?\n/)[1] ?? ""}
start() { (set -a; etcd_conf; exec etcd) >/dev/null 2>&1 & pid=$!; }; halt() { kill $pid; wait $pid; }
start; soon etcd3 $my_url put key saved; etcd2 $my_url set /flannel x
${sh`sh -c ${v2BackupScript(v2, source)} && mv ${v2.part} $work/v2.tar.gz
sh -c ${snapshotScript(v3, source)} && mv ${v3.part} $work/snapshot.db`}
etcd3 $my_url put key damaged; halt
echo '    path: /srv/etcd' >/etc/origin/node/pods-stopped/etcd.yaml
${restore}
echo '    path: "/mnt/"' >/etc/origin/node/pods-stopped/etcd.yaml
(data=/mnt/unused; wal=; ${restore}${verify}halt)
${restore}${verify}etcd3 $my_url get key
${blockWith("--force-new-cluster")}ls /mnt/ssd`.replaceAll(/\/(?:etc\/etcd|etc\/origin|root\/etcd-rebuild)/g, "/mnt$&");
  const { stdout } = spawnSync(machineTool("unshare"), ["-nmpf", "--kill-child", "bash", "-c", script], {
    encoding: "utf8",
    timeout: 120_000,
    killSignal: "SIGKILL",
  });
  assert.match(
    stdout,
    /UNKNOWN FOLDER[^]*WRONG DATA[^]*serves the snapshot of revision 2\nkey\nsaved\n\/flannel\nwal\nwal\.before-rebuild-/,
  );
});
