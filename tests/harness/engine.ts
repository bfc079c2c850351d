/**
 * Calls the product's providers as Pulumi's engine does: `read` for a refresh, and then `check`, `diff`, and `create`
 * or `update` for each resource in dependency order. Each pass has its own session, like a provider process.
 */
import type * as pulumi from "@pulumi/pulumi";
import {
  type DeclaredResource,
  declaredResources,
  resourceDependencies,
} from "../../providers/engine/lifecycle/declared-resources.ts";
import { engineProvider } from "../../providers/engine/lifecycle/provider.ts";
import type { ResourceKind } from "../../providers/engine/lifecycle/resource-definition.ts";
import { type Driver, Session } from "../../providers/engine/lifecycle/session.ts";
import { type Inputs, type Outputs, resourceLabel } from "../../providers/engine/model/inputs.ts";
import type { Step } from "../../providers/engine/model/step.ts";
import { filterKeys } from "../../providers/formats/collections.ts";
import type { Settings } from "../../providers/formats/settings.ts";
import { messageOf } from "../../providers/formats/text/explained-error.ts";
import type { Refusal } from "../../providers/formats/text/refusal.ts";
import { retirementChain } from "../../providers/resources/chain.ts";
import { CapturedPages } from "./pages.ts";

export interface ResourceState {
  readonly inputs: Inputs;
  readonly outputs: Outputs;
}

/** The state is never modified in place, so a scenario can keep an old version. */
export interface StackState {
  /** The resources, keyed by labels such as `Preflight` or `LoadBalancerPool lb-0.example.com`. */
  readonly resources: Readonly<Record<string, ResourceState>>;
  /** The provider's configuration at the last `up`. A refresh uses this configuration. */
  readonly settings?: Settings;
}

export const emptyState: StackState = { resources: {} };

export interface PassOptions {
  readonly isPreview: boolean;
  /** The labels of the resources selected with `--target`. */
  readonly targets?: readonly string[] | undefined;
  /** If true, resources that can run in parallel are started in reverse order. */
  readonly reversed?: boolean | undefined;
  /** False simulates `--refresh=false`. */
  readonly refresh?: boolean | undefined;
  readonly isKilled: () => boolean;
  /** Runs when Pulumi would delete resources with `--continue-on-error`: after the update, even a failed one. */
  readonly atDeletion?: ((session: Session) => Promise<void>) | undefined;
}

export interface PassResult {
  readonly state: StackState;
  /** The product's output: the plan after a preview, or the summary after an update. */
  readonly page: string;
  readonly notes: readonly string[];
  /** The printed refusal, or "" if the run was not refused. */
  readonly refusal: string;
  /** The individual reasons for which Preflight refused the run. */
  readonly reasons: readonly Refusal[];
  /** The error of the failed update, or "" if no update failed. */
  readonly error: string;
  /** The labels of the resources that are created or updated. */
  readonly updated: readonly string[];
  /** The steps that were planned for the updated resources. */
  readonly planned: readonly Step[];
  /** The visible inputs that each updated resource loses and gains, as in `pulumi preview --diff`. */
  readonly diffs: Readonly<Record<string, readonly string[]>>;
}

type Provider = Required<pulumi.dynamic.ResourceProvider<Inputs, Outputs>>;

/** Copies a value through JSON, because that is how properties pass between the engine and a provider. */
const viaJson = <T>(value: T): T => JSON.parse(JSON.stringify(value)) as T;

const labelOf = ({ kind, inputs }: DeclaredResource<ResourceKind>): string => resourceLabel(kind, inputs);

const linesOnlyIn = (sign: string, inputs: Inputs = {}, others: Inputs = {}): string[] =>
  Object.entries(inputs).flatMap(([key, value]) =>
    key.startsWith("__") || key in others ? [] : `${sign} ${key}${typeof value === "string" ? `: ${value}` : ""}`,
  );

function openSession(
  settings: Settings,
  driver: Driver,
  isRefreshedPlan: boolean,
): { session: Session; pages: CapturedPages } {
  const pages = new CapturedPages(settings.backup.archive, { isRefreshedPlan });
  return { session: new Session(retirementChain, settings, driver, { pages }), pages };
}

/** @param isRefreshedPlan true for the refresh at the start of an `up`, false for the command `pulumi refresh` */
export async function refreshState(state: StackState, driver: Driver, isRefreshedPlan: boolean): Promise<StackState> {
  if (state.settings === undefined) return state;
  const { session } = openSession(state.settings, driver, isRefreshedPlan);
  const resources = { ...state.resources };
  for (const resource of declaredResources(retirementChain, state.settings)) {
    const stored = resources[labelOf(resource)];
    if (stored === undefined) continue;
    const provider = engineProvider(resource.kind, () => session) as Provider;
    const { props = {} } = await provider.read("id", viaJson(stored.outputs));
    // The engine diffs the refreshed state against the old inputs, but only to display the result.
    await provider.diff("id", viaJson(props), viaJson(stored.inputs));
    resources[labelOf(resource)] = { inputs: stored.inputs, outputs: viaJson(props) };
  }
  await session.close();
  return { ...state, resources };
}

/** Groups the resources into waves. The resources of one wave can run in parallel. */
function groupIntoWaves(settings: Settings): DeclaredResource<ResourceKind>[][] {
  const depth = new Map<string, number>();
  for (const [label, earlier] of resourceDependencies(retirementChain, settings))
    depth.set(label, Math.max(-1, ...earlier.map((other) => depth.get(other) ?? 0)) + 1);
  const waves: DeclaredResource<ResourceKind>[][] = [];
  for (const resource of declaredResources(retirementChain, settings))
    (waves[depth.get(labelOf(resource)) ?? 0] ??= []).push(resource);
  return waves.filter((wave) => wave.length > 0);
}

class Pass {
  readonly resources: Record<string, ResourceState>;
  readonly updated: string[] = [];
  readonly diffs: Record<string, string[]> = {};
  refusal = "";
  error = "";
  readonly #session: Session;
  readonly #options: PassOptions;

  constructor(session: Session, state: StackState, options: PassOptions) {
    this.#session = session;
    this.#options = options;
    this.resources = { ...state.resources };
  }

  get hasStopped(): boolean {
    return this.refusal !== "" || this.error !== "" || this.#options.isKilled();
  }

  async register(resource: DeclaredResource<ResourceKind>): Promise<void> {
    const { isPreview, isKilled, targets } = this.#options;
    const label = labelOf(resource);
    if (isKilled() || targets?.includes(label) === false) return;
    const provider = engineProvider(resource.kind, () => this.#session) as Provider;
    const stored = this.resources[label];
    const news = viaJson({ ...resource.inputs, __preview: isPreview });
    const checked = await provider.check(viaJson(stored?.inputs ?? {}), news);
    if (checked.failures !== undefined) {
      this.refusal ||= checked.failures.map(({ reason }) => reason).join("\n");
      return;
    }
    const inputs = viaJson(checked.inputs ?? {});
    if (stored !== undefined && (await provider.diff("id", stored.outputs, inputs)).changes !== true) {
      this.resources[label] = { inputs, outputs: stored.outputs };
      return;
    }
    this.updated.push(label);
    this.diffs[label] = [...linesOnlyIn("-", stored?.inputs, inputs), ...linesOnlyIn("+", inputs, stored?.inputs)];
    if (!isPreview) await this.#update(provider, label, inputs);
  }

  async #update(provider: Provider, label: string, inputs: Inputs): Promise<void> {
    const olds = this.resources[label]?.outputs;
    let outputs: unknown;
    try {
      const news = viaJson(inputs);
      outputs = (olds ? await provider.update("id", viaJson(olds), news) : await provider.create(news)).outs;
    } catch (error) {
      this.error ||= `${label}: ${messageOf(error)}`;
      outputs = error instanceof Error && "properties" in error ? error.properties : undefined;
    }
    // A killed engine does not save the state of the resource that it was updating.
    if (outputs !== undefined && !this.#options.isKilled())
      this.resources[label] = { inputs, outputs: viaJson(outputs as Outputs) };
  }
}

/** Runs a preview or an update. After a failure, the other resources of the same wave still finish. */
export async function runPass(
  state: StackState,
  settings: Settings,
  driver: Driver,
  options: PassOptions,
): Promise<PassResult> {
  const { session, pages } = openSession(settings, driver, options.refresh !== false);
  const pass = new Pass(session, state, options);
  const waves = groupIntoWaves(settings);
  for (const wave of waves) {
    if (pass.hasStopped) break;
    for (const resource of options.reversed === true ? wave.toReversed() : wave) await pass.register(resource);
  }
  if (!options.isPreview) await options.atDeletion?.(session);
  await session.close();
  // Resources that are no longer declared are deleted last.
  const declared = waves.flat().map(labelOf);
  const isFullRun = !pass.hasStopped && options.targets === undefined;
  const resources = filterKeys(pass.resources, (label) => !isFullRun || declared.includes(label));
  return {
    state: { resources, settings },
    page: pages.text,
    notes: pages.notes,
    refusal: pass.refusal,
    reasons: pages.refusals,
    error: options.isKilled() ? "" : pass.error,
    updated: pass.updated,
    diffs: pass.diffs,
    planned: pass.updated.flatMap((label) => pages.plans.get(label) ?? []),
  };
}
