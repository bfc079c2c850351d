/** The settings of a ControlPlane or a standalone backup, some of which may be known only later in the run. */
import * as pulumi from "@pulumi/pulumi";
import { refuseUnplanned } from "../providers/engine/lifecycle/approval.ts";
import { mapValues } from "../providers/formats/collections.ts";
import { type Settings, settingKeys } from "../providers/formats/settings.ts";
import { truncatedList } from "../providers/formats/text/quote.ts";
import { isSimulatedProject, refuseRealSettings } from "../providers/remote/machine/simulation.ts";
import { hasApprovedPlan } from "../providers/remote/record/origin.ts";
import {
  type ControlPlaneSettings,
  type GivenInput,
  findInputs,
  mapLeaves,
  placeholder,
  resolveInputs,
} from "./given-settings.ts";
import { type StackSettings, asRunError, stackSettings, withRunError } from "./stack-settings.ts";

export class ProgramSettings {
  /** The settings with a placeholder for each Input. They decide which resources exist. */
  readonly draft: Settings;
  readonly #first: StackSettings;
  /** Undefined if there are no Inputs. Otherwise it has placeholders only for the values that are unknown. */
  readonly #resolved: Promise<StackSettings> | undefined;
  /** Depends on all Inputs, and is unknown if one of them is. */
  readonly #complete: pulumi.Output<StackSettings>;

  /** @param defaults the values of keys that neither the program nor the stack sets @throws RunError */
  constructor(given: ControlPlaneSettings, defaults: Readonly<Record<string, string>> = {}) {
    const inputs = withRunError(() => findInputs(given));
    const first = (this.#first = stackSettings(given, defaults, inputs.length > 0));
    this.draft = first.settings;
    if (isSimulatedProject(process.cwd())) withRunError(() => refuseRealSettings(first.settings));
    this.#resolved = inputs.length === 0 ? undefined : resolveSettings(first, inputs);
    this.#complete = pulumi.all(inputs.map(({ output }) => output)).apply(async () => this.#resolved ?? first);
  }

  /** Computes a resource's inputs. Only the texts that contain an unknown value become unknown, so no entry is lost. */
  derive<T extends Record<string, unknown>>(
    compute: (settings: Settings) => T,
  ): { [Key in keyof T]: pulumi.Input<T[Key]> } {
    const draft = compute(this.draft);
    const computed = this.#resolved?.then(({ settings }) => compute(settings));
    if (computed === undefined) return draft;
    const markUnknown = (leaf: unknown): unknown =>
      typeof leaf === "string" && leaf.includes(placeholder) ? pulumi.unsecret(this.#complete.apply(() => leaf)) : leaf;
    return mapValues(draft, (_value, key) => computed.then((values) => mapLeaves(values[key], markUnknown))) as never;
  }

  /** Passes the settings to the providers, which otherwise see only the stack's configuration. */
  createProvider(name: string, options: pulumi.ResourceOptions): pulumi.ProviderResource {
    const texts: Record<string, pulumi.Output<string | undefined>> = {};
    // All values are secret to hide them from the diff, where only Preflight shows the list of masters.
    for (const key of settingKeys.filter((candidate) => this.#first.read(candidate) !== undefined))
      texts[`openshift-masters:${key}`] = pulumi.secret(this.#complete.apply(({ read }) => read(key)));
    return new SettingsProvider("pulumi-nodejs", name, texts, options);
  }
}

class SettingsProvider extends pulumi.ProviderResource {}

/** Pulumi skips all checks while a provider's configuration is unknown, so only the program can report that. */
async function resolveSettings(first: StackSettings, inputs: readonly GivenInput[]): Promise<StackSettings> {
  const { known, unknown } = await resolveInputs(inputs).catch((error: unknown) => {
    throw asRunError(error);
  });
  if (unknown.length > 0 && pulumi.runtime.isDryRun()) {
    if (hasApprovedPlan()) throw asRunError(refuseUnplanned());
    await pulumi.log.warn(
      `Nothing was planned or checked for the cluster, because these settings are not known yet: ${truncatedList(unknown, 3)}.\n` +
        "To see a plan before the cluster is changed, create the resources that they come from in an update of their own, and use them in the settings afterwards.",
    );
  }
  return first.withValues(known, unknown.length > 0);
}
