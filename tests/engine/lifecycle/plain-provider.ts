/** Wraps a resource's provider so that its hidden properties are returned without the `__` prefix. */
import type * as pulumi from "@pulumi/pulumi";
import { type Properties, engineProvider, unhideProperties } from "../../../providers/engine/lifecycle/provider.ts";

export function plainProvider(...[kind, session]: Parameters<typeof engineProvider>): pulumi.dynamic.ResourceProvider {
  const provider = engineProvider(kind, session);
  const unhide = (properties: unknown): Properties => unhideProperties(properties as Properties);
  const rethrowUnhidden = (error: unknown): never => {
    if (error instanceof Error && "properties" in error) error.properties = unhide(error.properties);
    throw error;
  };
  return {
    ...provider,
    check: async (olds: Properties, news: Properties) => {
      const result = (await provider.check?.(olds, news)) ?? {};
      return { ...result, inputs: unhide(result.inputs) };
    },
    create: async (inputs: Properties) => {
      const made = await provider.create(inputs).catch(rethrowUnhidden);
      return { ...made, outs: unhide(made.outs) };
    },
    read: async (id, props?: Properties) => {
      const found = (await provider.read?.(id, props)) ?? {};
      return { ...found, props: unhide(found.props) };
    },
    update: async (id, olds: Properties, news: Properties) => ({
      outs: unhide((await provider.update?.(id, olds, news).catch(rethrowUnhidden))?.outs),
    }),
  };
}
