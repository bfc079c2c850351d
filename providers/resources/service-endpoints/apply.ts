/** Takes an API's address out of the `kubernetes` service, and waits until only the staying masters are in it. */
import type { StepContext } from "../../engine/lifecycle/session.ts";
import { queryEndpoints, pollUntilDone } from "../../engine/lifecycle/step-context.ts";
import type { Step } from "../../engine/model/step.ts";

/** The APIs take a stopped one's address out themselves, at once or when its lease ends. */
export async function awaitEndpoints(context: StepContext, step: Step<"await-endpoints">): Promise<void> {
  await pollUntilDone(context, "the kubernetes service names exactly the masters that stay", 90, async () => {
    const addresses = (await queryEndpoints(context, step.host)).addresses.toSorted();
    return addresses.join() === step.addresses.toSorted().join()
      ? { done: true }
      : { seen: addresses.join(", ") || "none" };
  });
}
