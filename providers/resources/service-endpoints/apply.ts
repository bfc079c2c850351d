/** Takes an API's address out of the `kubernetes` service, and waits until only the staying masters are in it. */
import { ocExports } from "../../cluster/api/oc-environment.ts";
import { etcdShell } from "../../cluster/etcd/shell.ts";
import type { StepContext } from "../../engine/lifecycle/session.ts";
import { hostOfChange, queryEndpoints, waitForAnswer } from "../../engine/lifecycle/step-context.ts";
import { stayingAs, stayingMasters } from "../../engine/model/change-hosts.ts";
import type { Step } from "../../engine/model/step.ts";
import { quote, sh } from "../../formats/text/quote.ts";
import { messageOf } from "../../formats/text/refusal.ts";

/** The APIs take a stopped one's address out themselves, at once or when its lease ends. */
export async function awaitEndpoints(context: StepContext, step: Step<"await-endpoints">): Promise<void> {
  await waitForAnswer(context, "the kubernetes service names exactly the masters that stay", 90, async () => {
    const addresses = (await queryEndpoints(context, step.host)).addresses.toSorted();
    return addresses.join() === step.addresses.toSorted().join()
      ? { done: true }
      : { seen: addresses.join(", ") || "none" };
  });
}

/**
 * An API of 3.11 that ends stays in the `kubernetes` service for up to 25 s, and pods that are sent there are refused.
 * So its lease and endpoint are removed through other masters: right before its end and right after, since a running
 * API puts them back within 10 s. A failure is only reported.
 */
export async function withdrawEndpoint(context: StepContext, name: string): Promise<void> {
  const { address } = hostOfChange(context, name);
  const masters = stayingMasters(context.change).filter((other) => other !== name);
  const members = Object.keys(stayingAs(context.change, "etcd"));
  // etcd may run elsewhere than the APIs
  const both = masters.find((other) => members.includes(other));
  const through = both ?? masters[0];
  const member = both ?? members.find((other) => other !== name) ?? members[0];
  if (through === undefined || member === undefined) return;
  const lease = leaseScript(hostOfChange(context, member).address, address);
  const endpoint = endpointScript(address);
  const what = `taking ${address} out of the kubernetes service`;
  const run = (host: string, script: string) => hostOfChange(context, host).run(script, { what, deadline: 40 });
  try {
    if (both === undefined) await run(member, lease);
    await run(through, both === undefined ? endpoint : `${lease}\n${endpoint}`);
  } catch (error) {
    context.say(`pods may be sent to the API of ${name} for up to 25 s after its end: ${messageOf(error)}`);
  }
}

/** Deletes the API's lease in etcd. The count that `del` prints is the proof; its exit status may be lost. */
export const leaseScript = (member: string, address: string): string =>
  `${etcdShell(member)}
said=$(e3 del ${quote(`/kubernetes.io/masterleases/${address}`)} 2>&1)
printf '%s\\n' "$said" | tr -d '\\r' | grep -qx '[0-9][0-9]*' || { printf '%s\\n' "$said" | tail -n 3 >&2; exit 1; }`;

/**
 * The endpoint, through another master; never the last one. Without its lease the other APIs take it out too, and may
 * be first: so a patch that is refused is followed by a second look.
 */
export const endpointScript = (address: string): string =>
  `${ocExports}
${sh`ip=${address}`}
o() { timeout 10 oc --request-timeout=8s -n default "$@"; }
for attempt in 1 2; do
  all=$(o get endpoints kubernetes -o 'jsonpath={range .subsets[0].addresses[*]}{.ip}{"\\n"}{end}') || exit 1
  at=$(printf '%s\\n' "$all" | grep -nxF -e "$ip" | cut -d: -f1)
  if [ -z "$at" ]; then exit 0; fi
  if [ "$(printf '%s\\n' "$all" | grep -c .)" = 1 ]; then echo "it is the only one" >&2; exit 1; fi
  place=/subsets/0/addresses/$((at - 1))
  o patch endpoints kubernetes --type=json -p "[{\\"op\\":\\"test\\",\\"path\\":\\"$place/ip\\",\\"value\\":\\"$ip\\"},{\\"op\\":\\"remove\\",\\"path\\":\\"$place\\"}]" >/dev/null && exit 0
done
exit 1`;
