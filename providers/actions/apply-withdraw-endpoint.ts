/** Takes an API's address out of the `kubernetes` Service. */
import { endpointScript, leaseScript } from "../cluster/api/endpoint-scripts.ts";
import type { StepContext } from "../engine/lifecycle/session.ts";
import { remoteHostOf } from "../engine/lifecycle/step-context.ts";
import { stayingAs, stayingMasters } from "../engine/model/change-hosts.ts";
import { messageOf } from "../formats/text/refusal.ts";

/**
 * An API of 3.11 that ends stays in the `kubernetes` service for up to 25 s, and pods that are sent there are refused.
 * So its lease and endpoint are removed through other masters: right before its end and right after, since a running
 * API puts them back within 10 s. A failure is only reported.
 */
export async function withdrawEndpoint(context: StepContext, name: string): Promise<void> {
  const { address } = remoteHostOf(context, name);
  const masters = stayingMasters(context.change).filter((other) => other !== name);
  const members = Object.keys(stayingAs(context.change, "etcd"));
  // etcd may run elsewhere than the APIs
  const both = masters.find((other) => members.includes(other));
  const through = both ?? masters[0];
  const member = both ?? members.find((other) => other !== name) ?? members[0];
  if (through === undefined || member === undefined) return;
  const lease = leaseScript(remoteHostOf(context, member).address, address);
  const endpoint = endpointScript(address);
  const what = `taking ${address} out of the kubernetes service`;
  const run = (host: string, script: string) => remoteHostOf(context, host).run(script, { what, deadline: 40 });
  try {
    if (both === undefined) await run(member, lease);
    await run(through, both === undefined ? endpoint : `${lease}\n${endpoint}`);
  } catch (error) {
    context.say(`pods may be sent to the API of ${name} for up to 25 s after its end: ${messageOf(error)}`);
  }
}
