/** The providers that the engine loads. */
import { createProviders } from "./lifecycle/provider.ts";
import { sshDriver } from "./lifecycle/ssh-driver.ts";

export const providersByType = createProviders(sshDriver);
