import assert from "node:assert/strict";
import { it } from "node:test";
import { defaultEtcdFolders, findEtcdFolders, memberFolders } from "../../../providers/cluster/etcd/folders.ts";
import { snapshotScript, v2BackupScript } from "../../../providers/cluster/etcd/snapshot-script.ts";
import { backupLocation } from "../../../providers/formats/backup-names.ts";

for (const reader of ["shell", "systemd"] as const)
  it(`etcd's folders are the same however etcd.conf spells them (${reader})`, () => {
    const foldersIn = (conf: string) => findEtcdFolders(conf, reader, []);
    for (const conf of ["", 'ETCD_DATA_DIR=/var/lib/etcd/\nETCD_WAL_DIR=""\n', "#ETCD_WAL_DIR=/wal\n"])
      assert.deepEqual(foldersIn(conf), defaultEtcdFolders);
    for (const value of ["/var/lib/etcd/new\r", '"/var/lib//etcd/new/"', "new", "/old\nETCD_DATA_DIR=./new"])
      assert.equal(foldersIn(`\uFEFF# etcd\nETCD_DATA_DIR=${value}\n`).member, "/var/lib/etcd/new/member");
    assert.deepEqual(memberFolders(foldersIn("ETCD_DATA_DIR=/a\nETCD_WAL_DIR=/b/wal")), ["/b/wal", "/a/member"]);
    assert.deepEqual(memberFolders(foldersIn("ETCD_DATA_DIR=/a\nETCD_WAL_DIR=/a/member/wal")), ["/a/member"]);
    assert.throws(() => foldersIn("ETCD_WAL_DIR=/\n"), /ETCD_WAL_DIR is not a usable folder/);
  });

it("etcdctl gets the pod's paths in the pod, and the host's paths on the host", () => {
  const manifest = `spec:
  containers: [{ name: etcd, volumeMounts: [{ name: a, mountPath: /var/lib/etcd/ }, { name: b, mountPath: /var/lib/etcd/log, subPath: x }] }]
  volumes: [{ name: a, hostPath: { path: /data/ } }, { name: b, hostPath: { path: /ssd } }]`;
  const folders = findEtcdFolders("ETCD_WAL_DIR=/var/lib/etcd/log/wal", "shell", [manifest]);
  const place = backupLocation("etcd-v2", "m", { directory: "/backup", run: "r", date: "20261123" });
  const source = { via: "master-exec", run: "r", endpoint: "https://192.0.2.1:2379", folders } as const;
  assert.match(snapshotScript(place, source), /snapshot save \/var\/lib\/etcd\/(\S+) [^]*mv -fT -- \/data\/\1 /);
  assert.match(v2BackupScript(place, source), /--wal-dir \/var\/lib\/etcd\/log\/wal [^]*pack -C \/data\//);
  assert.match(v2BackupScript(place, { ...source, via: "host" }), /--data-dir \/data --wal-dir \/ssd\/x\/wal /);
});
