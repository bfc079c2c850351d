/** One provider for each type, and the one session of this process. */
import type * as pulumi from "@pulumi/pulumi";
import { resourceChain } from "./chain.ts";
import { engineProvider } from "./lifecycle/provider.ts";
import { Session } from "./lifecycle/session.ts";
import { settingsFrom } from "./settings.ts";
import { Refusal } from "./text/refusal.ts";

let session: Session | undefined;

/** Settings and keys come from the stack's configuration, here and only here: never through inputs. */
function configure(req: pulumi.dynamic.ConfigureRequest): Promise<void> {
  session ??= new Session(settingsFrom((key) => req.config.get(`openshift-masters:${key}`)));
  return Promise.resolve();
}

const current = (): Session => {
  if (session === undefined)
    throw new Refusal("settings", "the provider was not configured: is the stack's configuration complete?");
  return session;
};

export const providersByType: Readonly<Record<string, pulumi.dynamic.ResourceProvider>> = Object.fromEntries(
  resourceChain.map((kind) => [kind.type, { configure, ...engineProvider(kind, current) }]),
);
