/** The providers of all resource types, as the Pulumi engine loads them. */
import { sshDriver } from "./actions/apply-over-ssh.ts";
import { type DynamicProvider, createProviders, engineProvider } from "./engine/lifecycle/provider.ts";
import type { Driver } from "./engine/lifecycle/session.ts";
import { resourceChain, retirementChain } from "./resources/chain.ts";
import { machineGuardProvider, machineGuardType } from "./resources/machine-guard/resource.ts";
import { withStandaloneUse } from "./resources/standalone-backup/resource.ts";

export { isSimulatedProject } from "./remote/machine/simulation.ts";

export const providersWith = (driver: Driver): Readonly<Record<string, DynamicProvider>> =>
  createProviders(
    (session) => ({
      ...Object.fromEntries(
        resourceChain.map((kind) => [kind.type, withStandaloneUse(engineProvider(kind, session), kind, session)]),
      ),
      [machineGuardType]: machineGuardProvider(session),
    }),
    retirementChain,
    driver,
  );

export const providersByType = providersWith(sshDriver);
