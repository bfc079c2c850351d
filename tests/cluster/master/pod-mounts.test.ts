import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { pathsOutside, mountsOf } from "../../../providers/cluster/master/pod-mounts.ts";

const pod = (...paths: readonly unknown[]): string =>
  `apiVersion: v1\nkind: Pod\nspec:\n  volumes:\n${paths.map((path) => `  - name: v\n    hostPath:\n      path: ${String(path)}\n`).join("")}`;

describe("the mounts of static pods", () => {
  it("are saved if they are configuration, and otherwise listed with a reason", () => {
    const { saved, leftOut } = mountsOf(
      [
        pod("/etc/origin/master/", "/etc/origin/cloudprovider", "/etc/pki"),
        pod("/etc/etcd/", "/var/lib/etcd/", "/usr/libexec/kubernetes/kubelet-plugins", "/etc/pki"),
        pod("/opt/lab/bin", "/var/lib/origin", "/var/run/docker.sock", "/", "/srv/keys"),
      ],
      ["/var/lib/etcd"],
    );
    assert.deepEqual(saved, [
      "/etc/etcd",
      "/etc/origin/cloudprovider",
      "/etc/origin/master",
      "/etc/pki",
      "/srv/keys",
      "/usr/libexec/kubernetes/kubelet-plugins",
      "/var/lib/origin",
    ]);
    assert.deepEqual(leftOut, [
      "/ (only selected folders are backed up, not the whole file system)",
      "/opt/lab/bin (programs, which are installed from packages)",
      "/var/lib/etcd (not needed, because the etcd snapshot has the same data)",
      "/var/run/docker.sock (runtime or temporary files)",
    ]);
  });

  it("are not saved if the path is relative or has unsafe characters", () => {
    const hostile = [
      '"/etc/../root"',
      '"etc/relative"',
      '"/etc/a b"',
      '"/etc/$(id)"',
      '"/etc/x\\ny"',
      '"-rf"',
      "[1]",
      "null",
    ];
    const { saved, leftOut } = mountsOf([pod(...hostile)]);
    assert.deepEqual(saved, []);
    assert.equal(leftOut.length, 6);
    assert.ok(leftOut.every((line) => line.endsWith("(the path is relative, or contains `..` or unusual characters)")));
    assert.ok(leftOut.every((line) => !line.includes("\n")));
  });

  it("are empty for a text that is not a manifest", () => {
    const bomb = `a: &a [x, x]\n${"bcdefgh"
      .split("")
      .map((c, n) => `${c}: &${c} [*${"abcdefg"[n] ?? "a"}, *${"abcdefg"[n] ?? "a"}]\n`)
      .join("")}`;
    for (const text of ["", "{", "just text", "- 1", "spec: { volumes: 7 }", "spec: { volumes: [null, 3] }", bomb])
      assert.deepEqual(mountsOf([text]), { saved: [], leftOut: [] });
  });

  it("are not saved twice if the standard backup paths already cover them", () => {
    const list = ["/etc/origin", "/etc/dnsmasq.d"];
    assert.deepEqual(pathsOutside(list, ["/etc/origin/master", "/etc/origin", "/etc/originals", "/etc/hosts"]), [
      "/etc/originals",
      "/etc/hosts",
    ]);
  });
});
