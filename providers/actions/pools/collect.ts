/** Queries the current state of one haproxy during a step. */
import { type BalancerFacts, parseBalancerFacts } from "../../cluster/haproxy/facts.ts";
import { balancerProbe } from "../../cluster/haproxy/probe.ts";
import type { StepContext } from "../../engine/lifecycle/session.ts";
import { remoteHostOf } from "../../engine/lifecycle/step-context.ts";
import { probeBalancerApi } from "../../engine/model/api-ports.ts";
import { balancerProbeOptions } from "../../engine/model/pools.ts";
import { ExplainedError } from "../../formats/text/explained-error.ts";
import { queryOrThrow } from "../../remote/host/host.ts";

/** The time, in seconds, within which a load balancer must reach the expected state. */
export const verifySeconds = 30;

export const haproxySettings = (context: StepContext, name: string) => {
  const entry = context.change.settings.loadBalancers[name];
  if (entry?.kind !== "haproxy")
    throw new Error(
      `A haproxy step was planned for ${name}, which is not configured as a haproxy load balancer. This is a bug in openshift-masters. Please report it.`,
    );
  return entry;
};

export async function queryBalancer(context: StepContext, name: string): Promise<BalancerFacts> {
  const entry = haproxySettings(context, name);
  const facts = await probeBalancerApi(entry, context.change, (api) => {
    const probe = balancerProbe(balancerProbeOptions(entry, context.change, api));
    const options = {
      what: "reading the haproxy configuration and status",
      deadline: 60,
      limit: 2 ** 25,
    };
    return queryOrThrow(remoteHostOf(context, name), probe, options, (stdout) =>
      parseBalancerFacts(stdout, entry.config, api),
    );
  });
  if (facts.config.files.length === 0)
    throw new ExplainedError({
      summary: `Could not read the haproxy configuration on ${name}.`,
      details: `Cause: ${facts.filesOutput}`,
      fix: `Check the haproxy configuration files on ${name}, and their path in \`openshift-masters:loadBalancers.${name}.config\`. Then try again.`,
    });
  return facts;
}
