/** Gives the lab's etcd a large database. */
import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { everyHost } from "../lab/cluster.ts";
import { connectToEtcd, putKey } from "../lab/etcd-grpc.ts";
import { type EndpointStatus, parseEndpointStatus } from "../providers/formats/etcd/etcdctl-output.ts";
import { assertSucceeded, labEtcdctl, restartEtcd, runScriptOn } from "../tests/lab/stack.ts";

/** The number of concurrent clients that fill the lab's etcd with data. */
const clients = 32;
/** The number of keys that are written between two checks of the database size. */
const keysPerBatch = 2000;

/** Writes values of 32 KiB until etcd's database has the given size. */
export async function fillEtcd(masters: number, megabytes: number): Promise<void> {
  for (let n = 0; n < masters; n += 1) {
    // Without this setting, each member keeps the last 100,000 writes in memory.
    await runScriptOn(`master-${n}`, "sed -i s/^#ETCD_SNAPSHOT_COUNT/ETCD_SNAPSHOT_COUNT/ /etc/etcd/etcd.conf");
    await restartEtcd(`master-${n}`);
  }
  const session = connectToEtcd(everyHost["master-0"] ?? "");
  try {
    let next = 0;
    while ((await etcdStatus()).dbSize < megabytes * 1e6) {
      const until = next + keysPerBatch;
      const client = async () => {
        while (next < until) {
          next += 1;
          await putKey(session, `/openshift-masters-lab/data/${next}`, randomBytes(24 * 1024).toString("base64"));
        }
      };
      await Promise.all(Array.from({ length: clients }, client));
    }
  } finally {
    session.destroy();
  }
  // 3.11 renews a watch after 5 to 10 minutes, from its last revision. Without a compaction, etcd would then read all
  // of these writes while it holds its lock, which can take long enough to fail its liveness probe.
  const { revision } = await etcdStatus();
  assertSucceeded(await labEtcdctl("master-0", `--command-timeout 5m compaction --physical ${revision}`));
}

async function etcdStatus(): Promise<EndpointStatus> {
  const { output } = await labEtcdctl("master-0", "endpoint status -w json");
  const [status] = parseEndpointStatus(output);
  assert.ok(status, output);
  return status;
}
