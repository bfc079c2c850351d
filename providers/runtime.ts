/** What the serialized shims load. The simulator is loaded only for a simulated project. */
import type * as engineProviders from "./engine-providers.ts";
import { loadBundled } from "./remote/machine/bundled.ts";

const real = loadBundled("providers/engine-providers.ts") as typeof engineProviders;

export const providers = real.isSimulatedProject(process.cwd())
  ? (
      loadBundled("simulator/pulumi-providers.ts") as { simulatedProviders(): typeof real.providersByType }
    ).simulatedProviders()
  : real.providersByType;
