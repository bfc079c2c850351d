/** The providers that the engine loads. */
import { sshDriver } from "./actions/ssh-driver.ts";
import { createProviders } from "./engine/lifecycle/provider.ts";
import { resourceChain, retirementChain } from "./resources/chain.ts";

export const providersByType = createProviders(resourceChain, retirementChain, sshDriver);
