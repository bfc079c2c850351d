/** What the serialized shims load. */
import type * as engineProviders from "./engine-providers.ts";
import { loadBundled } from "./remote/machine/bundled.ts";

export const { providersByType: providers } = loadBundled("providers/engine-providers.ts") as typeof engineProviders;
