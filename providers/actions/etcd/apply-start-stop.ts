/** Stops etcd on a host and prevents it from starting again, or starts a member that an earlier run stopped. */
import { etcdLogsCommand } from "../../cluster/commands.ts";
import { hasEtcdService } from "../../cluster/master/facts.ts";
import { etcdPod, etcdUnit } from "../../cluster/paths.ts";
import type { StepContext } from "../../engine/lifecycle/session.ts";
import { disableService, fastPollAtFirst, pollUntilDone, remoteHostOf } from "../../engine/lifecycle/step-context.ts";
import type { Step } from "../../engine/model/step.ts";
import { isReachable } from "../../formats/facts.ts";
import { disableManifest, moveManifestBack, waitForPort } from "../static-pods/apply.ts";
import { queryMember } from "./apply-view.ts";
import { startEtcdServiceCommand } from "./stopped-members.ts";

/** Without a quorum, the other members fail their liveness probes. This covers the kubelet's longest back-off. */
export const quorumSeconds = 420;

export async function startMember(context: StepContext, { host, isService }: Step<"start-member">): Promise<void> {
  const options = { what: `starting ${etcdUnit}`, deadline: quorumSeconds };
  if (isService) await remoteHostOf(context, host).run(`${startEtcdServiceCommand} 2>&1`, options);
  else await moveManifestBack(context, host, etcdPod.manifest);
  await awaitStartedMember(context, host, isService);
}

export async function awaitStartedMember(context: StepContext, host: string, isService: boolean): Promise<void> {
  const logs = etcdLogsCommand(isService);
  const fix = `Run \`${logs}\` on ${host}, and check etcd on the other hosts. Then try again.`;
  const what = `the etcd member on ${host} is healthy`;
  const check = async (): Promise<{ done: true } | { seen: string }> => {
    const { etcd, seen } = await queryMember(context, host);
    return etcd?.healthy === true ? { done: true } : { seen: etcd?.detail ?? seen };
  };
  await pollUntilDone(context, { what, fix }, quorumSeconds, check, fastPollAtFirst);
}

export async function stopEtcdService(context: StepContext, { host }: { readonly host: string }): Promise<void> {
  await disableService(context, host, etcdUnit);
  await waitForPort(context, host, etcdPod.port, "closed");
}

/** Disables the etcd service if the host has one, and otherwise the static pod. */
export async function disableEtcd(context: StepContext, host: string): Promise<void> {
  const facts = (await context.session.hosts({ [host]: remoteHostOf(context, host).address }))[host];
  if (isReachable(facts) && hasEtcdService(facts)) await stopEtcdService(context, { host });
  else await disableManifest(context, host, etcdPod.manifest, etcdPod.port);
}
