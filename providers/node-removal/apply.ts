/** The node service of a leaving host goes off, then its Node is deleted, and stays away. */
import { type StepContext, hostOfChange, lookAtCluster, ocAsAdmin } from "../change/apply-context.ts";
import { memberOfHost, stayingEtcd } from "../change/members.ts";
import type { Step } from "../change/step.ts";
import { nodeNameOf } from "../openshift/host/identity.ts";
import { waitSeconds } from "../remote/machine/clock.ts";
import { sh } from "../text/quote.ts";

/** Stopped and disabled, and read back: `systemctl` says success for units that start again at once. */
export async function stopNodeService(
  context: StepContext,
  { host: name, unit }: Step<"stop-node-service">,
): Promise<void> {
  const host = hostOfChange(context, name);
  const service = `${unit}.service`;
  await host.run(sh`systemctl disable --now ${service} 2>&1`, { what: `stopping ${unit}`, deadline: 120 });
  const options = { what: `asking for ${unit}`, deadline: 20, ok: "any" } as const;
  const { stdout } = await host.ask(sh`systemctl is-active ${service}; systemctl is-enabled ${service}`, options);
  if (/^(active|activating|enabled)$/m.test(stdout))
    throw new Error(`${name}: ${unit} is still ${stdout.trim().replace("\n", " and ")}`);
}

/** A host's Node must outlive its etcd member: a missing Node counts as a finished retirement. */
async function requireMemberGone({ session, change }: StepContext, node: string): Promise<void> {
  const { world } = await session.look(change);
  const view = stayingEtcd(world, change);
  if (view === undefined)
    throw new Error(`the Node ${node} is not deleted: no master that stays could say whether it is a member of etcd`);
  const member = memberOfHost(node, change, view.etcd.members);
  if (member !== undefined)
    throw new Error(
      `the Node ${node} is not deleted: ${view.host} says that it is still the etcd member ${member.id}; run \`pulumi up\` again, which removes that first`,
    );
}

/** Only after its member is gone. */
export async function deleteNode(context: StepContext, step: Step<"delete-node">): Promise<void> {
  await requireMemberGone(context, step.node);
  const command = ocAsAdmin(["delete", "node", nodeNameOf(step.node, context.change), "--ignore-not-found"]);
  await hostOfChange(context, step.host).run(command, { what: `deleting the Node ${step.node}`, deadline: 60 });
  // the resource's closing look sees it once more
  await waitSeconds(2);
  if ((await lookAtCluster(context, step.host)).nodes.some((node) => node.name === step.node))
    throw new Error(`the Node ${step.node} registered itself again: is its node service still running?`);
}
