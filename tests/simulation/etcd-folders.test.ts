/** Tests members whose data is not in the default folder. */
import assert from "node:assert/strict";
import { it } from "node:test";
import { masterPaths } from "../../providers/cluster/paths.ts";
import { installCluster } from "../../simulator/model/install.ts";
import { Stack } from "../harness/stack.ts";
import { masterName, quickUp, refusalOfUp } from "./support.ts";

function setDataFolder({ cluster }: Stack, name: string, value: string): void {
  const { files } = cluster.machine(name);
  const file = files[masterPaths.etcdConf] ?? assert.fail();
  files[masterPaths.etcdConf] = { ...file, text: file.text.replace(/(?<=ETCD_DATA_DIR=).*/, value) };
}

it("a restore uses the folders in each etcd.conf, and is refused until they can be read", async () => {
  const [stack, name] = [new Stack(installCluster({ masters: 4 })).acknowledge("even-members"), masterName(3)];
  for (const each of Object.keys(stack.config.masters)) setDataFolder(stack, each, "/var/lib/etcd/restored");
  await quickUp(stack);
  await quickUp(stack.deleteLine(name));
  setDataFolder(stack, name, "/data/$ETCD_NAME");
  assert.match(await refusalOfUp(stack.putLine(name)), /one plain `ETCD_DATA_DIR=value` line/);
  setDataFolder(stack, name, "/data/etcd\nETCD_WAL_DIR=/ssd/wal");
  const commands = (await quickUp(stack)).steps.flatMap((step) => step.commands ?? []).join("\n");
  assert.match(commands, /snapshot save \/var\/lib\/etcd\/restored\//);
  assert.match(commands, /mv -T \/ssd\/wal \/ssd\/wal\.removed-<run>\nmv -T \/data\/etcd\/member /);
  assert.ok(stack.cluster.voters.includes(stack.cluster.machine(name)));
});
