/** Removes a returning master's stale CNI file, and waits until OpenShift SDN works there. */
import type { SdnHost } from "../../actions/plan-machine.ts";
import { probeSdnPods } from "../../cluster/api/collect.ts";
import { sdnNamespace } from "../../cluster/api/sdn.ts";
import { kubeletQueryCommand } from "../../cluster/commands.ts";
import { sdnCniFile } from "../../cluster/paths.ts";
import type { StepContext } from "../../engine/lifecycle/session.ts";
import { pollUntilDone, remoteHostOf, requireChangeAllowed } from "../../engine/lifecycle/step-context.ts";
import { nodeNameOf } from "../../engine/model/identity.ts";
import { explanationText } from "../../formats/text/explained-error.ts";
import { escapeControls, sh } from "../../formats/text/quote.ts";
import { queryHost } from "../../remote/host/host.ts";

const networkTimeoutSeconds = 300;

/** Like `pollUntilDone`, but polls every 2 s. */
export const pollCluster = <T>(
  context: StepContext,
  condition: Parameters<typeof pollUntilDone>[1],
  seconds: number,
  poll: () => Promise<{ done: T } | { seen: string }>,
): Promise<T> => pollUntilDone(context, condition, seconds, poll, 2);

/**
 * Deletes the stale CNI file, unless the Node still has its `sdn` pod or the cluster has no `sdn` pods at all. The file
 * is only written when an `sdn` container starts, so in those two cases it might never be written again.
 */
export async function removeStaleCniFile(context: StepContext, { name, through }: SdnHost): Promise<void> {
  const { pods } = await pollCluster(context, "the sdn pods can be listed", 60, async () => {
    const facts = await probeSdnPods(remoteHostOf(context, through));
    return "unknown" in facts ? { seen: facts.unknown } : { done: facts };
  });
  if (pods.length === 0 || pods.some(({ node }) => node === nodeNameOf(name, context.change))) return;
  await requireChangeAllowed(context);
  await remoteHostOf(context, name).run(sh`rm -f ${sdnCniFile}`, { what: "removing the stale CNI file", deadline: 30 });
}

/** Waits until the host's `sdn` pod is ready. That pod has no readiness probe, so the CNI file must exist too. */
export async function awaitNetwork(context: StepContext, sdn: SdnHost): Promise<void> {
  const hint = `\`oc -n ${sdnNamespace} get pods -o wide\` shows the state of the sdn and ovs pods on ${sdn.name}.`;
  await pollCluster(context, `the pod network works on ${sdn.name}`, networkTimeoutSeconds, async () => {
    const problem = await findNetworkFault(context, sdn);
    return problem === undefined ? { done: true } : { seen: explanationText({ summary: problem, fix: hint }) };
  });
}

async function findNetworkFault(context: StepContext, { name, through }: SdnHost): Promise<string | undefined> {
  const facts = await probeSdnPods(remoteHostOf(context, through));
  if ("unknown" in facts) return facts.unknown;
  // If the cluster has no `sdn` pods, another component provides the network.
  if (facts.pods.length === 0) return undefined;
  const pod = facts.pods.find(({ node }) => node === nodeNameOf(name, context.change));
  if (pod === undefined) return "the Node has no sdn pod";
  if (!pod.ready) return `the pod ${escapeControls(pod.name)} is not ready`;
  const hasFile = await commandSucceeds(context, name, sh`[ -s ${sdnCniFile} ]`, "checking the CNI file");
  return hasFile ? undefined : `the pod ${escapeControls(pod.name)} has not written ${sdnCniFile}`;
}

/**
 * Waits for the pod network before the API starts, because a running API immediately gets requests from the
 * `kubernetes` service and the load balancers. The wait is skipped if the kubelet reaches no API: where the cluster's
 * name resolves to each master itself, the `sdn` pod needs the local API first.
 */
export async function awaitNetworkBeforeApi(context: StepContext, sdn: SdnHost): Promise<void> {
  const query = kubeletQueryCommand;
  if (await commandSucceeds(context, sdn.name, `${query} || ${query}`, "testing the kubelet's access to the API"))
    await awaitNetwork(context, sdn);
  else
    context.log(
      `postponing the pod network check on ${sdn.name} until the API server there has started, because the kubelet cannot reach any API server yet`,
    );
}

async function commandSucceeds(context: StepContext, host: string, command: string, what: string): Promise<boolean> {
  const script = `{ ${command}; } >/dev/null 2>&1 && echo yes`;
  const hasYesLine = (stdout: string): boolean => stdout.split("\n").includes("yes");
  return (await queryHost(remoteHostOf(context, host), script, { what, deadline: 60 }, hasYesLine)) === true;
}
