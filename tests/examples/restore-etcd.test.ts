/** Tests the guards of examples/restore-etcd.sh. The story `restore-etcd` runs it on real hosts. */
import assert from "node:assert/strict";
import { renameSync, rmSync } from "node:fs";
import { afterEach, beforeEach, describe, it } from "node:test";
import { parse } from "yaml";
import { restartAnnotation } from "../../providers/cluster/master/restart-annotation.ts";
import { FakeMasters, fakeSsh } from "../support/restore-etcd.ts";

describe("examples/restore-etcd.sh", () => {
  let masters: FakeMasters;
  beforeEach(() => (masters = new FakeMasters(["a", "b"])));
  afterEach(() => masters.remove());

  const pods = "etc/origin/node/pods";
  const remove = (path: string): void => rmSync(masters.at(path), { recursive: true });
  const append = (path: string, text: string): string => masters.file(path, masters.read(path) + text);
  /** Runs the shell code `action` when etcdctl on the host is called with these words. */
  const onEtcdctl = (host: string, words: string, action: string): string =>
    masters.file(`${host}/fault`, `case $* in *"${words}"*) ${action} ;; esac`);
  const copiesOf = (host: string, kind: string): string[] =>
    masters.list(`${host}/data`, new RegExp(kind)).map((name) => masters.read(`${host}/data/${name}/snap/db`));

  function restore(code: number, expected: RegExp, options?: Parameters<FakeMasters["restore"]>[0]): void {
    const result = masters.restore(options);
    assert.match(result.output, expected);
    assert.equal(result.code, code, result.output);
  }

  function assertRefused(expected: RegExp, options?: Parameters<FakeMasters["restore"]>[0]): void {
    restore(1, new RegExp(`${expected.source}[^]*Nothing was stopped`), options);
    for (const host of ["a", "b"]) {
      assert.deepEqual(masters.list(`${host}/etc/origin/node`), ["pods"]);
      assert.equal(masters.read(`${host}/data/member/snap/db`), "original");
    }
  }

  it("restores the first master, joins the other, and keeps the old data and settings", () => {
    const conf = masters.read("b/etc/etcd/etcd.conf");
    masters.file("b/lose-answer", "");
    restore(0, /v2 store EMPTY[^]*etcd is restored[^]*To undo/, { args: ["--yes", "a", "b"], answer: "" });
    assert.equal(masters.read("a/data/member/snap/db"), "saved");
    for (const host of ["a", "b"]) {
      assert.deepEqual(copiesOf(host, "before-rebuild"), ["original"]);
      assert.equal(masters.list(`${host}/${pods}`).length, 3);
      assert.match(
        masters.read(`${host}/etc/etcd/etcd.conf`),
        /:2379\nETCD_INITIAL_CLUSTER=a=https:..a:2380,b=https:..b:2380\nETCD_INITIAL_CLUSTER_STATE=existing\n$/,
      );
      assert.match(masters.read(`${host}/curl`), /127\.0\.0\.1:443\/healthz/);
      assert.match(masters.read(`${host}/restarted`), /^.*origin-node\n.*ignore-dependencies restart flanneld\n$/);
    }
    assert.equal(masters.read(`b/etc/etcd/${masters.list("b/etc/etcd", /before-rebuild/).join()}`), conf);
    assert.match(masters.read("ssh-options"), /^StrictHostKeyChecking=yes$/m);
  });

  it("keeps the original data apart from that of a failed attempt, and from that of a finished restore", () => {
    onEtcdctl("b", "endpoint health", "exit 1");
    restore(1, /b: failed while joining[^]*leave this master out[^]*run the command again[^]*To undo/);
    remove("b/fault");
    restore(0, /an earlier run is unfinished/);
    assert.deepEqual([copiesOf("a", "before-rebuild"), copiesOf("a", "abandoned")], [["original"], ["saved"]]);
    assert.deepEqual([copiesOf("b", "before-rebuild"), copiesOf("b", "abandoned")], [["original"], ["joined\n"]]);
    assert.match(masters.read(`a/etc/etcd/${masters.list("a/etc/etcd", /before-rebuild/).join()}`), /CLUSTER=old/);
    restore(0, /etcd is restored/);
    assert.deepEqual(copiesOf("a", "before-rebuild").sort(), ["original", "saved"]);
  });

  it("starts each pod with a new annotation, and changes nothing else in its manifest", () => {
    const path = `a/${pods}/apiserver.yaml`;
    const original = "metadata:\r\n  annotations:\r\n     critical-pod: ''\r\n  name: master-api\r\n";
    masters.file(path, original);
    const values = [1, 2].map(() => {
      restore(0, /etcd is restored/);
      const manifest = parse(masters.read(path)) as { metadata: { annotations: Record<string, string> } };
      assert.equal(masters.read(path).replace(/^.*restarted.*\n/m, ""), original);
      return manifest.metadata.annotations[restartAnnotation];
    });
    assert.equal(new Set([...values, undefined]).size, 3);
  });

  const refusals: Record<string, [prepare: () => unknown, message: RegExp]> = {
    "a missing snapshot": [() => remove(masters.snapshot), /it's a \$\(snapshot\) \*\.db is missing/],
    "an encrypted snapshot": [() => masters.file(masters.snapshot, "age-encryption.org/v1\n"), /is encrypted/],
    "a snapshot that differs from its manifest": [() => append(masters.snapshot, "!"), /does not match the SHA-256/],
    "a decrypted snapshot that differs from its manifest": [
      () => renameSync(masters.at(`${masters.snapshot}.json`), `${append(masters.snapshot, "!")}.age.json`),
      /does not match the SHA-256/,
    ],
    "a damaged manifest": [() => masters.file(`${masters.snapshot}.json`, "{"), /has no SHA-256/],
    "a snapshot that etcdctl rejects": [() => onEtcdctl("a", "snapshot restore", "exit 1"), /cannot restore this/],
    "a master without etcd": [() => remove("bin/etcd"), /yum install etcd/],
    "a master without its key": [() => remove("b/etc/etcd/peer.key"), /b: failed while checking[^]*peer.key is/],
    "a member without a name": [() => append("b/etc/etcd/etcd.conf", "ETCD_NAME="), /does not set ETCD_NAME/],
    "etcd that is not a static pod": [() => remove(`b/${pods}/etcd.yaml`), /only as a static pod/],
    "a stray manifest": [() => masters.file(`b/${pods}/api.bak`, '"name": "master-api"'), /api\.bak is a copy/],
    "a data folder that is not mounted": [() => masters.file(`b/${pods}/etcd.yaml`, "path: /srv"), /UNKNOWN FOLDER/],
    "a log folder that is not mounted": [() => append("b/etc/etcd/etcd.conf", "ETCD_WAL_DIR=/w"), /UNKNOWN FOLDER/],
    "a member folder that is a mount point": [() => masters.fake("stat", 'echo "$3"'), /is a mount point/],
    "a stopped node service": [() => masters.fake("systemctl", "echo inactive"), /node service is not running/],
    "a full disk": [() => masters.fake("df", "echo; echo disk 0 0 2048"), /has 2 MiB free/],
    "a step of another run": [() => masters.fake("flock", "exit 1"), /another run is still running/],
  };
  for (const [name, [prepare, message]] of Object.entries(refusals))
    it(`refuses ${name} before it stops anything`, () => {
      prepare();
      assertRefused(message);
    });

  it("refuses an unreachable master", () => assertRefused(/c: ssh failed[^]*No route/, { args: ["a", "b", "c"] }));
  it("refuses a master that is listed twice", () => assertRefused(/listed twice/, { args: ["a", "b", "./a"] }));
  it("refuses an unknown option", () => assertRefused(/Unknown option: -oX/, { args: ["a", "-oX"] }));
  it("refuses a damaged v2 backup", () =>
    assertRefused(/cannot be unpacked/, { args: ["--v2", masters.snapshot, "a", "b"] }));

  it("warns of a member that is not listed, and writes nothing without the confirmation", () => {
    assertRefused(/WARNING: .* https:..b:2379[^]*not confirmed/, { args: ["a"], answer: "y" });
    assert.deepEqual(masters.list("a/root"), [".profile"]);
  });

  it("uses sudo for a user other than root", () => {
    masters.fake("id", "echo 1000");
    masters.fake("sudo", 'echo "sudo $1: a password is required"; exit 1');
    assertRefused(/sudo -n: a password is required/);
  });

  it("renames no data while the API listens on its own port", () => {
    masters.fake("ss", 'echo "LISTEN *:443 *:*"');
    restore(1, /still listens/);
    assert.equal(masters.read("a/data/member/snap/db"), "original");
  });

  it("signals the pods that the node service does not stop, and no other process", () => {
    masters.file("a/proc/11/cgroup", "1:name=systemd:/kubepods.slice/pod1\n");
    masters.file("a/proc/12/cgroup", "1:name=systemd:/system.slice/other.service\n");
    const kill = masters.file("kill.sh", 'kill() { echo "$*" >>"$ROOT/killed"; }');
    masters.fake("ssh", `export BASH_ENV='${kill}'\n${fakeSsh}`);
    const listeners = 'LISTEN *:2379 *:* users:(("etcd",pid=11,fd=5))\nLISTEN *:443 *:* users:(("other",pid=12,fd=5))';
    masters.fake("ss", `[ -e "$HERE/a/killed" ] || echo '${listeners}'`);
    restore(0, /etcd is restored/);
    assert.match(masters.read("a/killed"), /^-[A-Z]+ 11\n$/);
  });

  it("renames no data of a member that has started again", () => {
    onEtcdctl("a", "alarm list", `touch "$HERE/b/${pods}/etcd.yaml"`);
    restore(1, /b: failed[^]*listens on these ports again/);
    assert.equal(masters.read("b/data/member/snap/db"), "original");
  });

  const wrongData: Record<string, () => unknown> = {
    "does not hold the database's lock": () => masters.fake("flock", ":"),
    "has an older revision": () => onEtcdctl("a", "endpoint status", `echo '{"revision":6}'; exit`),
    "has replaced the database": () =>
      onEtcdctl("a", "endpoint health", 'cd "$ROOT/data/member/snap"; cp db new; mv new db'),
  };
  for (const [name, prepare] of Object.entries(wrongData))
    it(`stops before the next master if etcd ${name}`, () => {
      prepare();
      restore(1, /a: failed while restoring the snapshot[^]*WRONG DATA/);
      assert.equal(masters.read("b/data/member/snap/db"), "original");
    });

  it("does not advise another restore if only a service fails to restart", () => {
    masters.fake("systemctl", "case $* in *restart*) exit 1 ;; esac; echo active");
    restore(1, /FAILED: flanneld[^]*do not run the script again/);
  });

  it("explains itself with --help", () => restore(0, /^Usage: [^]*To undo/, { args: ["--help"] }));
});
