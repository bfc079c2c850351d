/**
 * Wraps a resource as a Pulumi provider. Internal properties are stored with the prefix `__`, which hides them from
 * Pulumi's diffs. The rest of the program uses the names without the prefix, and so do states from early releases.
 */
import type * as pulumi from "@pulumi/pulumi";
import { z } from "zod";
import { readSettings } from "../../formats/check-settings.ts";
import { mapValues } from "../../formats/collections.ts";
import { showInvalidBytes } from "../../formats/text/encoding.ts";
import { messageOf } from "../../formats/text/explained-error.ts";
import { escapeControls } from "../../formats/text/quote.ts";
import { Refusal } from "../../formats/text/refusal.ts";
import { suggestEngineRun } from "../../remote/machine/engine-command.ts";
import type { Inputs, Outputs } from "../model/inputs.ts";
import { renderRefusals } from "../pages/error-page.ts";
import { RefusedCheck } from "./check.ts";
import { hasChanges, needsUpdate, rememberCheck } from "./diff.ts";
import { keysAddedByCheck } from "./outcome.ts";
import { ResourceCall } from "./resource-call.ts";
import type { ResourceKind } from "./resource-definition.ts";
import { lifecycleOf } from "./run.ts";
import { usesSavedPlan, varyingInputs } from "./saved-plan.ts";
import { type Chain, type Driver, Session } from "./session.ts";
import { isDeclaredHost, shownInputs } from "./shown-inputs.ts";

const pulumiProperties = ["__provider", "__defaults"];

export type Properties = Record<string, unknown>;

export type DynamicProvider = pulumi.dynamic.ResourceProvider<Inputs, Outputs>;

export function unhideProperties(properties: Properties): Properties {
  const entries = Object.entries(properties);
  const isHidden = (key: string): boolean => key.startsWith("__") && !pulumiProperties.includes(key);
  return Object.fromEntries([
    ...entries.filter(([key]) => !isHidden(key) && !isDeclaredHost(key)),
    ...entries.filter(([key]) => isHidden(key)).map(([key, value]) => [key.slice(2), value] as const),
  ]);
}

function mapStrings<T>(value: T, map: (text: string) => string): T {
  if (typeof value === "string") return map(value) as T;
  if (Array.isArray(value)) return value.map((item: unknown) => mapStrings(item, map)) as T;
  return typeof value === "object" && value !== null
    ? (Object.fromEntries(Object.entries(value).map(([key, item]) => [map(key), mapStrings(item, map)])) as T)
    : value;
}

/** Escapes text from a host on which Pulumi would crash: an unknown colour tag, and invalid UTF-8. */
export const escapeForPulumi = <T>(value: T): T =>
  mapStrings(value, (text) => showInvalidBytes(text).replaceAll("<{%", "<{ %"));

export const hideProperties = (properties: Properties, hidden: readonly string[]): Properties =>
  Object.fromEntries(
    Object.entries(properties).map(([key, value]) => [
      hidden.includes(key) ? `__${key}` : key,
      mapStrings(value, showInvalidBytes),
    ]),
  );

export const stackInUrn = (news: Inputs): string | undefined => /^urn:pulumi:([^:]+)::/.exec(String(news["urn"]))?.[1];

export function engineProvider(kind: ResourceKind, session: () => Session): DynamicProvider {
  const lifecycle = lifecycleOf(kind);
  const callWith = (olds: Outputs, news: Inputs): ResourceCall => {
    suggestEngineRun(stackInUrn(unhideProperties(news)));
    return new ResourceCall(kind, session(), unhideProperties(olds), unhideProperties(news));
  };
  const outputKeys = [...(kind.outputs ?? []), "record", "left", "pending", "unreachable"];
  const hidden = (properties: Outputs): Outputs =>
    hideProperties(
      mapValues(properties, (value, key) => (outputKeys.includes(key) ? escapeForPulumi(value) : value)),
      hiddenKeys(kind),
    );
  const applyUpdate = (news: Inputs, olds: Outputs): Promise<Outputs> =>
    lifecycle.update(callWith(olds, news)).then(hidden, (error: unknown) => {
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
    check: async (olds: Inputs, given: Inputs) => {
      const { preview, ...news } = unhideProperties(given);
      const failure = (property: string, reason: string) => ({
        inputs: hideUnlessStored(news, olds),
        failures: [{ property, reason }],
      });
      if (!hostListSchema.safeParse(news[kind.list]).success)
        return failure(kind.list, `${kind.list} must be a map of host name to address`);
      const call = callWith(olds, news);
      call.session.pages.isPreview = preview === true;
      try {
        const checked = await lifecycle.check(call);
        rememberCheck(checked);
        const isSaved = preview === true && usesSavedPlan(call.session);
        const inputs = { ...checked.news, ...(isSaved && varyingInputs) };
        const stored = hasChanges(checked) ? hideUnlessStored(inputs, olds) : hidden(inputs);
        return { inputs: { ...stored, ...escapeForPulumi(await shownInputs(checked, olds)) } };
      } catch (error) {
        if (!(error instanceof Refusal || error instanceof RefusedCheck)) throw error;
        return failure("", refusalPage(call, error instanceof Refusal ? [error] : error.errors));
      }
    },
    diff: async (_id, olds: Outputs, news: Inputs) => ({ changes: await needsUpdate(callWith(olds, news)) }),
    create: async (inputs: Inputs) => ({ id: kind.type.toLowerCase(), outs: await applyUpdate(inputs, {}) }),
    // A refresh never fails, because `destroy` begins with one.
    read: async (id, props: Outputs = {}) => {
      let call: ResourceCall | undefined;
      try {
        call = callWith(props, props);
        return { id, props: hideUnlessStored(await lifecycle.read(call), props) };
      } catch (error) {
        await call?.warnIfBug(error).catch(() => undefined);
        return { id, props: { ...props, unreachable: [showInvalidBytes(messageOf(error))] } };
      }
    },
    update: async (_id, olds: Outputs, news: Inputs) => ({ outs: await applyUpdate(news, olds) }),
    // Deleting changes no host, because Pulumi runs deletes last, and a destroy must leave the cluster as it is.
    delete: () => Promise.resolve(),
  };
}

/** Gives the providers of one process a shared session, which begins when Pulumi configures the first of them. */
export function createProviders(
  providersOf: (session: () => Session) => Readonly<Record<string, DynamicProvider>>,
  chain: Chain,
  driver: Driver,
): Readonly<Record<string, DynamicProvider>> {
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
  return mapValues(providersOf(requireSession), (provider) => ({ configure, ...provider }));
}

const hostListSchema = z.record(z.string(), z.string());

export function refusalPage(
  { session, news }: Pick<ResourceCall, "session" | "news">,
  reasons: readonly Refusal[],
): string {
  const page = renderRefusals(reasons, {
    columns: session.pages.log.columns,
    hasRunSteps: session.pages.hasSummary,
    acceptedRisks: session.settings.acknowledge,
    stack: stackInUrn(news),
  });
  // Pulumi puts a long prefix before the reason, so the page starts on a new line.
  return escapeControls(`\n${page}`, true);
}

/** Returns the keys to hide from Pulumi's diff. Only Preflight shows its inputs, such as the list of masters. */
const hiddenKeys = (kind: ResourceKind): readonly string[] => [
  ...internalKeys,
  ...(kind.checkChange === undefined ? [kind.list, ...(kind.updateOn ?? [])] : []),
];

const internalKeys = [...keysAddedByCheck, "lines", "notes", "urn"];
