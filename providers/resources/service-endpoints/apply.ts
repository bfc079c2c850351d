import type { StepContext } from "../../engine/lifecycle/session.ts";
import { queryEndpoints, pollUntilDone } from "../../engine/lifecycle/step-context.ts";
import type { Step } from "../../engine/model/step.ts";
import { endpointsWaitSeconds } from "./plan.ts";

/** Only waits: the API servers remove a stopped API from the `kubernetes` service, at once or when its lease expires. */
export async function awaitEndpoints(context: StepContext, step: Step<"await-endpoints">): Promise<void> {
  const what = "the endpoints of the kubernetes service are exactly the remaining masters";
  await pollUntilDone(context, what, endpointsWaitSeconds, async () => {
    const addresses = (await queryEndpoints(context, step.host)).addresses.toSorted();
    return addresses.join() === step.addresses.toSorted().join()
      ? { done: true }
      : { seen: `the service lists ${addresses.join(", ") || "no endpoints"}` };
  });
}
