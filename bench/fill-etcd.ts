/** Gives the lab's etcd a large database. */
import { randomBytes } from "node:crypto";
import { everyHost } from "../lab/cluster.ts";
import { connectToEtcd, putKey } from "../lab/etcd-grpc.ts";
import { parseEndpointStatus } from "../providers/formats/etcd/etcdctl-output.ts";
import { labEtcdctl, restartEtcd, runScriptOn } from "../tests/lab/stack.ts";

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
    while ((await sizeOf("master-0")) < megabytes * 1e6) {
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
}

async function sizeOf(host: string): Promise<number> {
  const { output } = await labEtcdctl(host, "endpoint status -w json");
  const [status] = parseEndpointStatus(output);
  return status?.dbSize ?? 0;
}
