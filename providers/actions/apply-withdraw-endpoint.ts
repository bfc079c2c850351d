/** Removes an API server's address from the `kubernetes` Service. */
import { deleteLeaseScript, removeEndpointScript } from "../cluster/api/change-scripts.ts";
import type { StepContext } from "../engine/lifecycle/session.ts";
import { remoteHostOf } from "../engine/lifecycle/step-context.ts";
import { stayingAs, stayingMasters } from "../engine/model/change-hosts.ts";
import { messageOf } from "../formats/text/explained-error.ts";

/**
 * Removes an API server's lease and endpoint from the `kubernetes` Service, which would otherwise send pods to the
 * stopped server for up to 25 s. Call this just before and just after the stop, because a running API server recreates
 * both within 10 s. The commands run on other hosts. A failure is logged, not thrown.
 */
export async function withdrawEndpoint(context: StepContext, masterName: string): Promise<void> {
  const { address } = remoteHostOf(context, masterName);
  const masters = stayingMasters(context.change).filter((otherHost) => otherHost !== masterName);
  const etcdHosts = Object.keys(stayingAs(context.change, "etcd"));
  // Prefer a master that also runs etcd. No master does if etcd runs on dedicated hosts.
  const etcdMaster = masters.find((otherHost) => etcdHosts.includes(otherHost));
  const apiHost = etcdMaster ?? masters[0];
  const etcdHost = etcdMaster ?? etcdHosts.find((otherHost) => otherHost !== masterName) ?? etcdHosts[0];
  if (apiHost === undefined || etcdHost === undefined) return;
  const leaseScript = deleteLeaseScript(remoteHostOf(context, etcdHost).address, address);
  const endpointScript = removeEndpointScript(address);
  const what = "running the command that updates the kubernetes Service";
  const run = (host: string, script: string) => remoteHostOf(context, host).run(script, { what, deadline: 40 });
  try {
    if (etcdMaster === undefined) await run(etcdHost, leaseScript);
    await run(apiHost, etcdMaster === undefined ? endpointScript : `${leaseScript}\n${endpointScript}`);
  } catch (error) {
    context.log(
      `could not remove ${masterName} (${address}) from the kubernetes Service. Requests from pods may fail for up to 25 s after its API server stops. The run continues, and no action is needed. Cause: ${messageOf(error)}`,
    );
  }
}
