/** Stops etcd on a host, and prevents it from starting again. */
import { hasEtcdService } from "../../cluster/master/facts.ts";
import { etcdPod, etcdUnit } from "../../cluster/paths.ts";
import type { StepContext } from "../../engine/lifecycle/session.ts";
import { disableService, remoteHostOf } from "../../engine/lifecycle/step-context.ts";
import { isReachable } from "../../formats/facts.ts";
import { disableManifest, waitForPort } from "../static-pods/apply.ts";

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
