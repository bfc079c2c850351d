/** Stops a leaving host's node service, deletes its Node, and verifies that the Node does not register again. */
import { recordHeartbeats } from "../../actions/collect-cluster.ts";
import { ocAsAdmin } from "../../cluster/commands.ts";
import type { StepContext } from "../../engine/lifecycle/session.ts";
import { disableService, remoteHostOf, queryNodes } from "../../engine/lifecycle/step-context.ts";
import { nodeNameOf } from "../../engine/model/identity.ts";
import { memberOfHost, stayingEtcd } from "../../engine/model/members.ts";
import { isLeavingNode } from "../../engine/model/nodes.ts";
import type { Step } from "../../engine/model/step.ts";
import { waitSeconds } from "../../remote/machine/clock.ts";
import { withBackgroundTasks } from "../../remote/machine/concurrently.ts";

/** The etcd member must be removed before the Node, because a missing Node counts as a finished retirement. */
async function requireMemberGone({ session, change }: StepContext, node: string): Promise<void> {
  const { world } = await session.collectFacts(change);
  const etcdView = stayingEtcd(world, change);
  if (etcdView === undefined)
    throw new Error(`the Node ${node} is not deleted: no master that stays could say whether it is a member of etcd`);
  const member = memberOfHost(node, change, etcdView.etcd.members);
  if (member !== undefined)
    throw new Error(
      `the Node ${node} is not deleted: ${etcdView.host} says that it is still the etcd member ${member.id}; run \`pulumi up\` again, which removes that first`,
    );
}

/** Stops the node service. Also records the kubelets' heartbeats after the API restarts, for the final verification. */
export const stopNodeService = (context: StepContext, { host, unit }: Step<"stop-node-service">): Promise<void> =>
  withBackgroundTasks(async (startTask) => {
    startTask(() => recordHeartbeats(context));
    await disableService(context, host, unit);
  });

export async function deleteNode(context: StepContext, step: Step<"delete-node">): Promise<void> {
  if (!isLeavingNode(step.node, context.change)) await requireMemberGone(context, step.node);
  const command = ocAsAdmin(["delete", "node", nodeNameOf(step.node, context.change), "--ignore-not-found"]);
  await remoteHostOf(context, step.host).run(command, { what: `deleting the Node ${step.node}`, deadline: 60 });
  // A kubelet that could not be stopped may register the Node again, so wait before checking that the Node is gone.
  if (step.unstopped === true) await waitSeconds(2);
  if ((await queryNodes(context, step.host)).some((node) => node.name === step.node))
    throw new Error(`the Node ${step.node} registered itself again: is its node service still running?`);
}
