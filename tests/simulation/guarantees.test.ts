/** The backup and the CAs are verified once more, just before a member is removed. */
import assert from "node:assert/strict";
import { it } from "node:test";
import { authorityOf } from "../../simulator/model/install.ts";
import { adoptedStack } from "../harness/prepared-stacks.ts";
import type { Stack } from "../harness/stack.ts";
import { masterName, oneLineOf } from "./support.ts";

const [m0, m1] = [masterName(0), masterName(1)];

/** Lets something happen at the drain, and asserts that etcd is left alone. */
async function assertMemberStays(stack: Stack, happen: () => unknown, reason: RegExp): Promise<void> {
  const { error, violations } = await stack.deleteLine(m0).up({ incident: { at: "cordon", happen } });
  assert.match(oneLineOf(error), reason);
  assert.deepEqual([stack.cluster.voters.length, violations], [4, []]);
}

it("[slow] a member stays if its host's backups have disappeared, until new ones are taken", async () => {
  const stack = await adoptedStack();
  const { cluster } = stack;
  const lose = () => (cluster.archives = cluster.archives.filter(({ host }) => host !== m0));
  await assertMemberStays(stack, lose, /has no verified backup of master-0.*backup\.stamp/);
  await stack.configure({ backup: { stamp: "new" } }).mustUp();
  assert.equal(cluster.members.length, 3);
});

for (const [lost, reason] of [
  [{ authority: [] }, /No remaining host has the current copy of etcd's CA/],
  [{ signers: [] }, /No remaining host has the current copy of the CA in \/etc\/origin\/logging/],
] as const)
  it(`a member stays if the new holder has lost its ${Object.keys(lost).join()}, until that is copied again`, async () => {
    const stack = await adoptedStack();
    const [first, holder] = [stack.cluster.machine(m0), stack.cluster.machine(m1)];
    first.pki = { ...first.pki, signers: ["/etc/origin/logging"] };
    // This risk is for a host that is gone, so it does not excuse a host that still has the CA.
    await assertMemberStays(
      stack.acknowledge("authority-lost"),
      () => (holder.pki = { ...holder.pki, ...lost }),
      reason,
    );
    await stack.mustUp();
    assert.deepEqual([holder.pki.authority.length, holder.pki.signers], [2, first.pki.signers]);
  });

it("[slow] a member stays if its host has issued a certificate since the handover", async () => {
  const stack = await adoptedStack();
  const first = stack.cluster.machine(m0);
  const issue = () => (first.pki = { ...first.pki, authority: [authorityOf("openshift", "FFF")] });
  await assertMemberStays(stack, issue, /current copy of ca\.serial\.txt/);
  await stack.mustUp();
});

it("[slow] a cluster that has no CA anywhere retires its first master", async () => {
  const stack = await adoptedStack();
  for (const machine of stack.cluster.machines) machine.pki = { ...machine.pki, authority: [] };
  await stack.deleteLine(m0).mustUp();
  assert.equal(stack.cluster.members.length, 3);
});

it("[slow] a member stays if host-gone was acknowledged early, and its master then only stops accepting SSH", async () => {
  const stack = (await adoptedStack()).deleteLine(m0).acknowledge(`host-gone:${m0}`);
  const happen = (): void => {
    stack.cluster.machine(m0).ssh = false;
    // The cached facts expire.
    stack.cluster.tick(120);
  };
  const { error } = await stack.up({ incident: { at: "balance", happen } });
  assert.match(error, /acknowledged as gone, but it is still running/);
  assert.equal(stack.cluster.voters.length, 4);
});

it("[slow] a refusal in the middle of a run does not claim that nothing was changed", async () => {
  const stack = (await adoptedStack()).deleteLine(m0);
  const happen = (): unknown => (stack.cluster.machine(m0).ssh = false);
  const { refusal } = await stack.up({ incident: { at: "restart-master", happen } });
  assert.match(oneLineOf(refusal), /^ The run stopped\. Some of its steps were done\. Error: Could not query master-0/);
});
