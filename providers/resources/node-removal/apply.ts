/** Stops a leaving host's node service, deletes its Node, and verifies that the Node does not register again. */
import { recordHeartbeats } from "../../actions/collect-cluster.ts";
import type { StepContext } from "../../engine/lifecycle/session.ts";
import { disableService, queryNodes, runOcOn } from "../../engine/lifecycle/step-context.ts";
import { nodeNameOf } from "../../engine/model/identity.ts";
import { memberOfHost, stayingEtcd } from "../../engine/model/members.ts";
import { isLeavingNode } from "../../engine/model/nodes.ts";
import type { Step } from "../../engine/model/step.ts";
import { ExplainedError } from "../../formats/text/explained-error.ts";
import { pulumiCli } from "../../formats/text/own-command.ts";
import { waitSeconds } from "../../remote/machine/clock.ts";
import { withBackgroundTasks } from "../../remote/machine/concurrently.ts";

/** The etcd member must be removed before the Node, because a missing Node counts as a finished retirement. */
async function requireMemberGone({ session, change }: StepContext, node: string): Promise<void> {
  const { world } = await session.collectFacts(change);
  const etcdView = stayingEtcd(world, change);
  if (etcdView === undefined)
    throw new ExplainedError({
      summary: `The Node ${node} was not deleted, because the etcd member list could not be read.`,
      details:
        "A master's Node is deleted only after its etcd member is removed. No remaining host could confirm that removal.",
      fix: `Check that etcd is healthy on the remaining hosts, then run \`${pulumiCli("up")}\` again.`,
    });
  const member = memberOfHost(node, change, etcdView.etcd.members);
  if (member !== undefined)
    throw new ExplainedError({
      summary: `${node} is still an etcd member, so its Node was not deleted.`,
      details: `etcd on ${etcdView.host} lists it as member ${member.id}.`,
      fix: `Run \`${pulumiCli("up")}\` again. The next run removes the etcd member, and then deletes the Node.`,
    });
}

/** Stops the node service. Also records the kubelets' heartbeats after the API restarts, for the final verification. */
export const stopNodeService = (context: StepContext, { host, unit }: Step<"stop-node-service">): Promise<void> =>
  withBackgroundTasks(async (startTask) => {
    startTask(() => recordHeartbeats(context));
    await disableService(context, host, unit);
  });

export async function deleteNode(context: StepContext, step: Step<"delete-node">): Promise<void> {
  if (!isLeavingNode(step.node, context.change)) await requireMemberGone(context, step.node);
  const args = ["delete", "node", nodeNameOf(step.node, context.change)];
  await runOcOn(context, step.host, [...args, "--ignore-not-found"], `running \`oc ${args.join(" ")}\``);
  // A kubelet that could not be stopped may register the Node again, so wait before checking that the Node is gone.
  if (step.unstopped === true) await waitSeconds(2);
  if ((await queryNodes(context, step.host)).some((node) => node.name === step.node))
    throw new ExplainedError({
      summary: `The Node ${step.node} registered again after it was deleted.`,
      details: "The node service is probably still running on that host.",
      fix: `Stop the node service on ${step.node}, then run \`${pulumiCli("up")}\` again.`,
    });
}
