/** The providers that the engine loads. */
import { sshDriver } from "./actions/ssh-driver.ts";
import { createProviders } from "./engine/lifecycle/provider.ts";

export const providersByType = createProviders(sshDriver);
