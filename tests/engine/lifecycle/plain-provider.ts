/** Wraps a resource's provider so that its hidden properties are returned without the `__` prefix. */
import type * as pulumi from "@pulumi/pulumi";
import { type Properties, engineProvider, unhideProperties } from "../../../providers/engine/lifecycle/provider.ts";

export function plainProvider(...[kind, session]: Parameters<typeof engineProvider>): pulumi.dynamic.ResourceProvider {
  const provider = engineProvider(kind, session);
  const inPlain = (properties: unknown): Properties => unhideProperties(properties as Properties);
  const failedInPlain = (error: unknown): never => {
    if (error instanceof Error && "properties" in error) error.properties = inPlain(error.properties);
    throw error;
  };
  return {
    ...provider,
    check: async (olds, news) => {
      const result = (await provider.check?.(olds, news)) ?? {};
      return { ...result, inputs: inPlain(result.inputs) };
    },
    create: async (inputs) => {
      const made = await provider.create(inputs).catch(failedInPlain);
      return { ...made, outs: inPlain(made.outs) };
    },
    read: async (id, props) => {
      const found = (await provider.read?.(id, props)) ?? {};
      return { ...found, props: inPlain(found.props) };
    },
    update: async (id, olds, news) => ({
      outs: inPlain((await provider.update?.(id, olds, news).catch(failedInPlain))?.outs),
    }),
  };
}
