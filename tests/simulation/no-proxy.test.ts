/** Tests which entries are added to NO_PROXY when a master is added or returns. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { masterPaths } from "../../providers/cluster/paths.ts";
import { noProxyList } from "../../providers/formats/master-config.ts";
import { smallClusterRisks } from "../../simulator/config.ts";
import { addMaster, installCluster, site } from "../../simulator/model/install.ts";
import { textOf } from "../../simulator/model/machine.ts";
import type { NamedHost } from "../../simulator/model/texts.ts";
import { adoptedStack } from "../harness/prepared-stacks.ts";
import { Stack } from "../harness/stack.ts";
import { assertNoAction, assertNoUpdate, masterName, nodeName, powerOff, quickUp } from "./support.ts";

const envOf = ({ cluster }: Stack, n: number): string => textOf(cluster.machine(masterName(n)), masterPaths.masterEnv);

function editEnv({ cluster }: Stack, masters: readonly number[], change: (text: string) => string): void {
  for (const machine of masters.map((n) => cluster.machine(masterName(n)))) {
    cluster.edit(machine, masterPaths.masterEnv, change);
    cluster.restart(machine, "apiserver.yaml");
  }
}

describe("a new master is added to NO_PROXY under the same kinds of names as the other masters", () => {
  const fourth = site.master(3);
  const aliasOf = ({ name }: NamedHost): string => name.replace(/-(\d).*/, "$1");
  const three = [0, 1, 2].map(site.master);
  const [names, addresses] = [three.map(({ name }) => name), three.map(({ address }) => address)];

  for (const [title, declaredAs, listed, gained] of [
    ["host name and address", undefined, [...names, ...addresses], [fourth.name, fourth.address]],
    [
      "host name and address, even if it is declared by an alias",
      aliasOf,
      [...names, ...addresses],
      [fourth.name, fourth.address],
    ],
    ["the alias too", aliasOf, [...names, ...three.map(aliasOf)], ["master3", fourth.name]],
    ["its name, if the list has its address", undefined, [...names, ...addresses, fourth.address], [fourth.name]],
    ["no kind of entry that another master lacks", aliasOf, [...names.slice(1), ...addresses], [fourth.address]],
    ["nothing if a domain covers the masters", undefined, [".example.com"], []],
  ] as const)
    it(title, async () => {
      const stack = new Stack(installCluster({ masters: 3 })).configure({ masters: {} });
      const declare = (host: NamedHost): Stack =>
        stack.putLine(declaredAs?.(host) ?? host.name, { address: host.address }, "masters");
      three.forEach(declare);
      editEnv(stack, [0, 1, 2], () => `NO_PROXY=${listed.join()}\n`);
      await quickUp(stack);
      addMaster(stack.cluster, fourth);
      await quickUp(declare(fourth));
      for (const n of [0, 1, 2]) assert.deepEqual(noProxyList(envOf(stack, n), "NO_PROXY"), [...listed, ...gained]);
      await assertNoUpdate(stack);
    });
});

describe("a returning master's NO_PROXY", () => {
  const adding = (item: string) => (text: string) => text.replace(".svc", `$&,${item}`);

  it("[slow] gets the entries added to all remaining masters, but not those added to only some", async () => {
    const stack = await adoptedStack();
    const before = envOf(stack, 1);
    await quickUp(stack.deleteLine(masterName(1)));
    editEnv(stack, [0, 2, 3], adding("node-9.example.com,10.9.0.0/16"));
    editEnv(stack, [0, 2], adding("node-8.example.com"));
    await stack.putLine(masterName(1)).mustUp();
    assert.equal(envOf(stack, 1), before.replace(/\n$/, ",node-9.example.com,10.9.0.0/16\n"));
    await assertNoUpdate(stack);
  });

  it("[slow] handles NO_PROXY and no_proxy separately", async () => {
    const stack = await adoptedStack();
    editEnv(stack, [0, 1, 2, 3], (text) => `${text}no_proxy=localhost\n`);
    const before = envOf(stack, 1);
    await quickUp(stack.deleteLine(masterName(1)));
    editEnv(stack, [0, 2, 3], (text) => text.replace("no_proxy=localhost", "$&,node-9"));
    await quickUp(stack.putLine(masterName(1)));
    assert.equal(envOf(stack, 1), before.replace("no_proxy=localhost", "$&,node-9"));
  });

  it("[slow] is byte for byte as before if nothing has changed, even where the lists differed", async () => {
    const stack = await adoptedStack();
    editEnv(stack, [0, 2, 3], adding([0, 2, 3].map((n) => site.master(n).address).join()));
    const all = (): string[] => [0, 1, 2, 3].map((n) => envOf(stack, n));
    const before = all();
    await quickUp(stack.deleteLine(masterName(1)));
    await quickUp(stack.putLine(masterName(1)));
    assert.deepEqual(all(), before);
  });
});

it("[slow] the only master gets no new entries while its restore waits for an unreachable node", async () => {
  const stack = await adoptedStack({ masters: 3 }, { acknowledge: [...smallClusterRisks, "one-master"] });
  await quickUp(stack.deleteLine(masterName(0)));
  await quickUp(powerOff(stack, nodeName(0)).putLine(masterName(0)));
  await quickUp(stack.deleteLine(masterName(1)).deleteLine(masterName(2)));
  await assertNoAction(stack);
});
