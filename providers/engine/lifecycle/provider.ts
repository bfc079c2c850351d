/**
 * Wraps a resource as a Pulumi provider. Internal properties are stored with the prefix `__`, which hides them from
 * Pulumi's diffs. The rest of the program uses the names without the prefix, and so do states from early releases.
 */
import type * as pulumi from "@pulumi/pulumi";
import { readSettings } from "../../formats/check-settings.ts";
import { Refusal, undefinedIfRefused } from "../../formats/text/refusal.ts";
import type { Inputs, Outputs } from "../model/inputs.ts";
import { Lifecycle } from "./lifecycle.ts";
import { keysAddedByCheck } from "./outcome.ts";
import type { ResourceKind } from "./resource-definition.ts";
import { type Chain, type Driver, Session } from "./session.ts";

const pulumiProperties = ["__provider", "__defaults"];

export type Properties = Record<string, unknown>;

export function unhideProperties(properties: Properties): Properties {
  const entries = Object.entries(properties);
  const isHidden = (key: string): boolean => key.startsWith("__") && !pulumiProperties.includes(key);
  return Object.fromEntries([
    ...entries.filter(([key]) => !isHidden(key)),
    ...entries.filter(([key]) => isHidden(key)).map(([key, value]) => [key.slice(2), value] as const),
  ]);
}

/** Escapes text from a host that looks like a Pulumi colour tag, because Pulumi crashes on an unknown tag. */
function escapeColorTags<T>(value: T): T {
  if (typeof value === "string") return value.replaceAll("<{%", "<{ %") as T;
  if (Array.isArray(value)) return value.map(escapeColorTags) as T;
  return typeof value === "object" && value !== null
    ? (Object.fromEntries(
        Object.entries(value).map(([key, item]) => [escapeColorTags(key), escapeColorTags(item)]),
      ) as T)
    : value;
}

export const hideProperties = (properties: Properties, hidden: readonly string[]): Properties =>
  Object.fromEntries(
    Object.entries(properties).map(([key, value]) => [hidden.includes(key) ? `__${key}` : key, value]),
  );

export function engineProvider(kind: ResourceKind, session: () => Session): pulumi.dynamic.ResourceProvider {
  const lifecycle = new Lifecycle(kind, session);
  const outputKeys = [...(kind.outputs ?? []), "record", "left", "pending", "unreachable"];
  const hidden = (properties: Outputs): Outputs =>
    hideProperties(
      Object.fromEntries(
        Object.entries(properties).map(([key, value]) => [
          key,
          outputKeys.includes(key) ? escapeColorTags(value) : value,
        ]),
      ),
      hiddenKeys(kind),
    );
  const applyUpdate = (news: Inputs, olds: Outputs): Promise<Outputs> =>
    lifecycle.applyUpdate(unhideProperties(news), unhideProperties(olds)).then(hidden, (error: unknown) => {
      // Pulumi stores an error's `properties` in the state, so they need the `__` prefix too.
      if (error instanceof Error && "properties" in error) error.properties = hidden(error.properties as Outputs);
      throw error;
    });
  // Adds no `__` prefix to a property that is already stored without one, because the diff would show it as deleted.
  const hideUnlessStored = (properties: Outputs, oldProps: Outputs): Outputs =>
    hideProperties(
      properties,
      hiddenKeys(kind).filter((key) => !(key in oldProps)),
    );
  return {
    check: async (olds: Inputs, news: Inputs) => {
      const { inputs, failures } = (await lifecycle.check(
        unhideProperties(olds),
        unhideProperties(news),
      )) as CheckOutcome;
      const hasChanges = failures !== undefined || lifecycle.hasChanges(unhideProperties(olds), inputs);
      return {
        inputs: hasChanges ? hideUnlessStored(inputs, olds) : hidden(inputs),
        ...(failures === undefined ? {} : { failures }),
      };
    },
    diff: async (_id, oldOutputs: Outputs, newInputs: Inputs) => {
      const [olds, news] = [unhideProperties(oldOutputs), unhideProperties(newInputs)];
      if (await lifecycle.hasOutdatedOutputs(olds, news)) return { changes: true };
      // `diff` must not refuse an unreadable state as `check` does, or the refresh before `destroy` would fail.
      return { changes: undefinedIfRefused(() => lifecycle.hasChanges(olds, news)) ?? true };
    },
    create: async (inputs: Inputs) => ({
      id: kind.type.toLowerCase(),
      outs: await applyUpdate(inputs, {}),
    }),
    read: async (id, props: Outputs = {}) => ({
      id,
      props: hideUnlessStored(await lifecycle.read(unhideProperties(props)), props),
    }),
    update: async (_id, olds: Outputs, news: Inputs) => ({ outs: await applyUpdate(news, olds) }),
    // Deleting changes no host, because Pulumi runs deletes last, and a destroy must leave the cluster as it is.
    delete: () => Promise.resolve(),
  } satisfies pulumi.dynamic.ResourceProvider;
}

export function createProviders(
  kinds: readonly ResourceKind[],
  chain: Chain,
  driver: Driver,
): Readonly<Record<string, pulumi.dynamic.ResourceProvider>> {
  let session: Session | undefined;
  // Settings and keys are read from the stack's configuration only here, and are never passed as inputs.
  const configure = ({ config }: pulumi.dynamic.ConfigureRequest): Promise<void> => {
    session ??= new Session(
      chain,
      readSettings((key) => config.get(`openshift-masters:${key}`)),
      driver,
    );
    return Promise.resolve();
  };
  const requireSession = (): Session => {
    if (session === undefined)
      throw new Refusal("settings", {
        summary: "Pulumi did not pass the stack configuration to openshift-masters.",
        fix: "Check that the stack configuration is complete. If it is, report a bug in openshift-masters.",
      });
    return session;
  };
  return Object.fromEntries(kinds.map((kind) => [kind.type, { configure, ...engineProvider(kind, requireSession) }]));
}

interface CheckOutcome {
  readonly inputs: Inputs;
  readonly failures?: pulumi.dynamic.CheckFailure[];
}

/** Returns the keys to hide from Pulumi's diff. Only Preflight shows its inputs, such as the list of masters. */
const hiddenKeys = (kind: ResourceKind): readonly string[] => [
  ...internalKeys,
  ...(kind.checkChange === undefined ? [kind.list, ...(kind.updateOn ?? [])] : []),
];

const internalKeys = [...keysAddedByCheck, "lines", "notes", "urn"];
