/** Starts a retired master's node service and static pods again, and restores its Node. */
import { formatTakenIp, planEgressRestore } from "../../actions/remembered-egress.ts";
import { moveManifestBack } from "../../actions/static-pods/apply.ts";
import { apiRestartSeconds, findListeningPid, queryReadiness } from "../../actions/static-pods/collect-api.ts";
import { probeEgress } from "../../cluster/api/collect.ts";
import { type EgressFacts, patchSubnetArgs } from "../../cluster/api/egress.ts";
import type { ClusterNode } from "../../cluster/api/facts.ts";
import { masterLogsCommand, unitCommand } from "../../cluster/commands.ts";
import { apiPod } from "../../cluster/paths.ts";
import type { StepContext } from "../../engine/lifecycle/session.ts";
import {
  pollUntilDone,
  queryNodes,
  remoteHostOf,
  requireChangeAllowed,
  runOcOn,
} from "../../engine/lifecycle/step-context.ts";
import { nodeNameOf } from "../../engine/model/identity.ts";
import type { Step } from "../../engine/model/step.ts";
import { messageOf } from "../../formats/text/explained-error.ts";
import { awaitNetwork, awaitNetworkBeforeApi, pollCluster, removeStaleCniFile } from "./apply-network.ts";
import { checkPortsAndDns, prepareFirstStart } from "./new-machine/apply-first-start.ts";

/** The maximum wait for a kubelet to register and for its network to come up. */
const nodeReadySeconds = 300;

/** Returns only when the kubelet is running, so that no etcd member is added whose pod would never be started. */
export async function startNodeService(
  context: StepContext,
  { host, unit, staysDisabled, first, sdn }: Step<"start-node-service">,
): Promise<void> {
  if (first !== undefined) await prepareFirstStart(context, host, first);
  if (sdn !== undefined) await removeStaleCniFile(context, sdn);
  const start = `${unitCommand("start", unit)} 2>&1`;
  const script = staysDisabled ? start : `${unitCommand("enable", unit)} 2>&1 && ${start}`;
  await remoteHostOf(context, host).run(script, { what: `starting ${unit}`, deadline: nodeReadySeconds + 30 });
}

/** Moves a static pod's manifest back from disabled/, and waits until the pod listens and, for the API, is ready. */
export async function enableManifest(context: StepContext, step: Step<"enable-manifest">): Promise<void> {
  const { host, manifest, port, sdn } = step;
  if (sdn !== undefined) {
    await awaitNetworkBeforeApi(context, sdn);
    await requireChangeAllowed(context);
  }
  await moveManifestBack(context, host, manifest);
  const isApi = manifest === apiPod.manifest;
  const fix = `To find the cause, run \`${masterLogsCommand(isApi ? "api" : "controllers")}\` on ${host}. Fix the problem, then try again.`;
  await pollUntilDone(
    context,
    { what: `${isApi ? "the API server is ready" : "the controllers are running"} on ${host}`, fix },
    apiRestartSeconds,
    async () => {
      if ((await findListeningPid(context, host, port)) === "") return { seen: `nothing listens on port ${port}` };
      const answer = isApi ? await queryReadiness(context, host) : { ready: true, seen: "" };
      return answer.ready ? { done: true } : { seen: answer.seen };
    },
  );
}

/** Restores a Node's cordon and taints (first, to keep pods off it), labels and egress IPs, then annotates it as restored. */
export async function restoreNode(context: StepContext, step: Step<"restore-node">): Promise<void> {
  const changeNode = async (args: readonly string[]): Promise<void> => {
    await requireChangeAllowed(context);
    const what = `running oc (to set the labels, taints and other settings of the Node ${step.node})`;
    await runOcOn(context, step.host, args, what);
  };
  await awaitNode(context, step, "is registered", () => true);
  for (const args of step.first) await changeNode(args);
  if (step.sdn !== undefined) await awaitNetwork(context, step.sdn);
  await awaitNode(context, step, "is Ready", ({ ready }) => ready);
  if (step.egress !== undefined) {
    const nodeName = nodeNameOf(step.node, context.change);
    const { patch, taken } = planEgressRestore(nodeName, step.egress, await awaitSubnet(context, step.host, nodeName));
    for (const ip of taken) context.log(formatTakenIp(ip));
    if (patch !== undefined) await changeNode(patchSubnetArgs(nodeName, patch));
  }
  if (step.isNewMachine) await checkPortsAndDns(context, step.node, step.host);
  await changeNode(step.last);
}

const awaitNode = (
  context: StepContext,
  step: Step<"restore-node">,
  what: string,
  condition: (node: ClusterNode) => boolean,
): Promise<boolean> =>
  pollCluster(context, `the Node ${step.node} ${what}`, nodeReadySeconds, async () => {
    const nodes = await queryNodes(context, step.host).catch(messageOf);
    if (typeof nodes === "string") return { seen: nodes };
    const node = nodes.find(({ name }) => name === step.node);
    if (node === undefined)
      return { seen: "the Node does not exist. Check `oc get csr` for a certificate request that needs approval." };
    return condition(node) ? { done: true } : { seen: "the Node is NotReady. `oc describe node` shows the reason." };
  });

/** Waits until the Node has a HostSubnet, unless the cluster has none at all and so no longer uses the SDN. */
function awaitSubnet(context: StepContext, host: string, node: string): Promise<EgressFacts> {
  const condition = {
    what: `the controllers have created a HostSubnet for the Node ${node}`,
    fix: `To find the cause, run \`${masterLogsCommand("controllers")}\` on each master, and look for SDN errors. Fix the problem, then try again.`,
  };
  return pollCluster(context, condition, nodeReadySeconds, async () => {
    const facts = await probeEgress(remoteHostOf(context, host));
    if ("unknown" in facts) return { seen: facts.unknown };
    return facts.subnets.length === 0 || facts.subnets.some(({ name }) => name === node)
      ? { done: facts }
      : { seen: "`oc get hostsubnets` does not list the Node" };
  });
}
