/** Switches a host's etcd off, so that it stays off. */
import { isReachable } from "../../cluster/host/facts.ts";
import { hasEtcdService } from "../../cluster/master/facts.ts";
import { etcdUnit } from "../../cluster/paths.ts";
import type { StepContext } from "../../engine/lifecycle/session.ts";
import { disableService, hostOfChange } from "../../engine/lifecycle/step-context.ts";
import { disableManifest, waitUntilClosed } from "../static-pods/apply.ts";

export async function stopEtcdService(context: StepContext, { host }: { readonly host: string }): Promise<void> {
  await disableService(context, host, etcdUnit);
  await waitUntilClosed(context, host, 2379);
}

/** Its service, or else its static pod. */
export async function switchEtcdOff(context: StepContext, host: string): Promise<void> {
  const facts = (await context.session.hosts({ [host]: hostOfChange(context, host).address }))[host];
  if (isReachable(facts) && hasEtcdService(facts)) await stopEtcdService(context, { host });
  else await disableManifest(context, host, "etcd.yaml", 2379);
}
