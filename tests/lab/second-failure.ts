/** Another member fails while the leaving leader is stopped. The leader is kept, and the sick master leaves instead. */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { breakHost } from "../../lab/break.ts";
import { runInHost } from "../../lab/hosts.ts";
import { type TestStack, assertSucceeded, makeLeader, memberIdsByHost } from "./stack.ts";

/** The stack must have adopted four healthy masters. */
export function secondFailureTests(adopted: () => TestStack): void {
  test("up restores the quorum, reverses the retirement, and retires the sick master", async () => {
    const stack = adopted().set("restart", "later");
    const config = readFileSync(stack.config, "utf8");
    const members = await memberIdsByHost("master-1");
    await makeLeader("master-0");
    await stack.drop("master-0").meeting(["EtcdMembership:remove-member:before:fail"], () => stack.up());
    await breakHost("master-2", "etcd-damaged");

    assert.match((await stack.up()).output, /Done: etcd has its quorum again/);
    stack.edit(() => config).drop("master-2");
    assert.match((await stack.up()).output, /Done: The retirement of master-0\S+ is reversed/);
    assertSucceeded(await stack.up());

    members.delete("master-2");
    assert.deepEqual(await memberIdsByHost("master-1"), members);
    assertSucceeded(await stack.own("doctor"));
  });

  test("without etcdctl on the host, a member is queried and backed up although its runtime hangs", async () => {
    await runInHost(
      "master-0",
      "mount --bind /dev/null /usr/bin/etcdctl; systemctl kill --kill-who=main -s STOP containerd",
    );
    // Only master-0 can store the snapshot.
    for (const host of ["master-1", "master-3"]) await runInHost(host, "mount -t tmpfs -o ro none /backup");
    assertSucceeded(await adopted().own("backup"));
    assertSucceeded(await adopted().up());
  });
}
