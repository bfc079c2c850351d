/** A resource of the chain as the engine knows it: a provider, whose properties are hidden where they are no news to a person. */
import type * as pulumi from "@pulumi/pulumi";
import { Lifecycle } from "./lifecycle.ts";
import { leavingKeys } from "./outcome.ts";
import type { Inputs, Outputs, ResourceKind } from "./resource-definition.ts";
import type { Session } from "./session.ts";

// What a resource remembers for itself is no news to a person: the engine leaves out of its diffs whatever begins with `__`. The program itself knows no such names.
// States of the first releases have them all in plain.

/** Pulumi's own. */
const engineProperties = ["__provider", "__defaults"];

export type Properties = Record<string, unknown>;

/** Names as the program knows them. */
export function unhideProperties(properties: Properties): Properties {
  const entries = Object.entries(properties);
  const isHidden = (key: string): boolean => key.startsWith("__") && !engineProperties.includes(key);
  return Object.fromEntries([
    ...entries.filter(([key]) => !isHidden(key)),
    ...entries.filter(([key]) => isHidden(key)).map(([key, value]) => [key.slice(2), value] as const),
  ]);
}

/** Text of hosts among outputs must not look like a colour tag: the engine ends at one that it does not know. */
export function withoutTags<T>(value: T): T {
  if (typeof value === "string") return value.replaceAll("<{%", "<{ %") as T;
  if (Array.isArray(value)) return value.map(withoutTags) as T;
  return typeof value === "object" && value !== null
    ? (Object.fromEntries(Object.entries(value).map(([key, one]) => [withoutTags(key), withoutTags(one)])) as T)
    : value;
}

/** @param hidden names that no diff shows */
export const hideProperties = (properties: Properties, hidden: readonly string[]): Properties =>
  Object.fromEntries(
    Object.entries(properties).map(([key, value]) => [hidden.includes(key) ? `__${key}` : key, value]),
  );

/** The provider of one kind; `session` is the same for all of a process. */
export function engineProvider(kind: ResourceKind, session: () => Session): pulumi.dynamic.ResourceProvider {
  const provider = new Lifecycle(kind, session);
  const outputs = [...(kind.outputs ?? []), "record", "left", "pending", "unreachable"];
  const hidden = (properties: Outputs): Outputs =>
    hideProperties(
      Object.fromEntries(
        Object.entries(properties).map(([key, value]) => [key, outputs.includes(key) ? withoutTags(value) : value]),
      ),
      hiddenKeys(kind),
    );
  const carriedOut = (news: Inputs, olds: Outputs): Promise<Outputs> =>
    provider.carryOut(unhideProperties(news), unhideProperties(olds)).then(hidden, (error: unknown) => {
      // what is kept after a failure
      if (error instanceof Error && "properties" in error) error.properties = hidden(error.properties as Outputs);
      throw error;
    });
  // what an earlier release left in plain would be shown as deleted: it is hidden where nothing else changes, or by an update
  const asBefore = (properties: Outputs, before: Outputs): Outputs =>
    hideProperties(
      properties,
      hiddenKeys(kind).filter((key) => !(key in before)),
    );
  return {
    check: async (olds: Inputs, news: Inputs) => {
      const { inputs, failures } = (await provider.check(unhideProperties(olds), unhideProperties(news))) as Checked;
      const changes = provider.differs(unhideProperties(olds), inputs);
      return {
        inputs: changes ? asBefore(inputs, olds) : hidden(inputs),
        ...(failures === undefined ? {} : { failures }),
      };
    },
    diff: (_id, olds: Outputs, news: Inputs) =>
      Promise.resolve({ changes: provider.differs(unhideProperties(olds), unhideProperties(news)) }),
    create: async (inputs: Inputs) => ({
      id: kind.type.toLowerCase(),
      outs: await carriedOut(inputs, {}),
    }),
    read: async (id, props: Outputs = {}) => ({
      id,
      props: asBefore(await provider.read(unhideProperties(props)), props),
    }),
    update: async (_id, olds: Outputs, news: Inputs) => ({ outs: await carriedOut(news, olds) }),
    // forgets, and harms nothing: the engine runs deletes last, and a destroy must leave the cluster as it is
    delete: () => Promise.resolve(),
  } satisfies pulumi.dynamic.ResourceProvider;
}

interface Checked {
  readonly inputs: Inputs;
  readonly failures?: pulumi.dynamic.CheckFailure[];
}

/** The engine shows the list of masters once, with the chain's first; the rest is for the program alone. */
const hiddenKeys = (kind: ResourceKind): readonly string[] => [
  ...rememberedKeys,
  ...(kind.judge === undefined ? [kind.list, ...(kind.also ?? [])] : []),
];

/** Inputs that `check` adds, and the resource's own URN. */
const rememberedKeys = [...leavingKeys, "lines", "known", "notes", "urn"];
