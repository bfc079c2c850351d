import type { StepContext } from "../../engine/lifecycle/session.ts";
import { pollUntilDone, queryEndpoints } from "../../engine/lifecycle/step-context.ts";
import type { Step } from "../../engine/model/step.ts";
import { pulumiCli } from "../../formats/text/own-command.ts";
import { endpointsWaitSeconds } from "./plan.ts";

/** Only waits: the API servers remove a stopped API from the `kubernetes` service, at once or when its lease expires. */
export async function awaitEndpoints(context: StepContext, step: Step<"await-endpoints">): Promise<void> {
  const condition = {
    what: "the endpoints of the kubernetes service are exactly the remaining masters",
    fix: `Check that the API server is running on every remaining master, and is stopped on every master being retired. Then run \`${pulumiCli("up")}\` again.`,
  };
  await pollUntilDone(context, condition, endpointsWaitSeconds, async () => {
    const addresses = (await queryEndpoints(context, step.host)).addresses.toSorted();
    return addresses.join() === step.addresses.toSorted().join()
      ? { done: true }
      : { seen: `the service lists ${addresses.join(", ") || "no endpoints"} instead of ${step.addresses.join(", ")}` };
  });
}
