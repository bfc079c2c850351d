/** The providers of all resource types, as the Pulumi engine loads them. */
import { sshDriver } from "./actions/apply-over-ssh.ts";
import { createProviders } from "./engine/lifecycle/provider.ts";
import { resourceChain, retirementChain } from "./resources/chain.ts";

export const providersByType = createProviders(resourceChain, retirementChain, sshDriver);
