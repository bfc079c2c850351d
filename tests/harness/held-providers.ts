/** For tests: simulated providers whose steps of one kind wait, while the file `hold` names that kind. */
import { existsSync, readFileSync } from "node:fs";
import { fastPollSeconds, pollUntilDone } from "../../providers/engine/lifecycle/step-context.ts";
import { simulatedProjectDriver, simulatedProviders } from "../../simulator/pulumi-providers.ts";

const driver = simulatedProjectDriver();
const heldStep = (): string => (existsSync("hold") ? readFileSync("hold", "utf8") : "");

export const heldProviders = simulatedProviders({
  ...driver,
  apply: async (context, step) => {
    const poll = () => Promise.resolve(heldStep() === step.do ? { seen: "held" } : { done: true });
    if (heldStep() !== "") await pollUntilDone(context, "the step is released", 600, poll, fastPollSeconds);
    return driver.apply(context, step);
  },
});
