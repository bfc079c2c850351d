/** The Pulumi base classes of our resources. */
import * as pulumi from "@pulumi/pulumi";
import type { BackupRecord } from "../providers/backup/apply-archive.ts";
import type { SnapshotRecord } from "../providers/backup/snapshot-record.ts";
import { shim } from "../providers/dynamic.ts";
import { declaredInputs } from "../providers/engine/lifecycle/declared-resources.ts";
import type { StoredSnapshot } from "../providers/engine/lifecycle/probes.ts";
import type { ResourceKind } from "../providers/engine/lifecycle/resource-definition.ts";
import type { LocalBackup } from "../providers/formats/archive-entries.ts";
import { triggersInput } from "../providers/resources/standalone-backup/resource.ts";
import { addLockUser, afterEarlierLockUsers } from "./declaration-order.ts";
import type { ControlPlaneSettings } from "./given-settings.ts";
import { ProgramSettings } from "./program-settings.ts";
import { settingsError } from "./stack-settings.ts";

export abstract class DynamicResource extends pulumi.CustomResource {
  /** @param shortType the last word of the resource's type, which also selects its provider */
  constructor(shortType: string, name: string, properties: pulumi.Inputs, options: pulumi.CustomResourceOptions) {
    const type = `pulumi-nodejs:dynamic/openshift:${shortType}`;
    // The provider needs the URN to show progress in this resource's row. It is passed as a promise, because an output
    // of the parent would make the resource wait for itself.
    const urn = new Promise<string>((resolve) => {
      pulumi.createUrn(name, type, options.parent).apply(resolve);
    });
    const engine = { __urn: urn, __preview: pulumi.runtime.isDryRun(), __provider: shim(shortType) };
    super(type, name, { ...properties, ...engine }, options);
  }
}

/** What a backup resource needs to be used without a ControlPlane. Settings that are left out come from the stack. */
export interface BackupArgs extends Pick<ControlPlaneSettings, "ssh" | "masters" | "etcd" | "inventory" | "backup"> {
  /** A new backup is taken when one of these values changes, or `backup.stamp`. */
  readonly triggers?: pulumi.Input<readonly unknown[]>;
}

export abstract class ChainResource extends DynamicResource {
  /** The steps that this resource has run for each retired host. */
  declare readonly record: pulumi.Output<Record<string, { at: string; steps: object[] }> | undefined>;

  /**
   * @param args a ControlPlane passes its settings, and a user the arguments of a standalone backup
   * @internal
   */
  constructor(
    kind: ResourceKind,
    name: string,
    args: ProgramSettings | BackupArgs,
    options: pulumi.CustomResourceOptions,
  ) {
    const outputs = Object.fromEntries([...(kind.outputs ?? []), "record"].map((key) => [key, undefined]));
    const [inputs, allOptions] =
      args instanceof ProgramSettings
        ? [args.derive((settings) => declaredInputs(kind, settings, name)), options]
        : declareStandalone(kind, name, args, options);
    super(kind.type, name, { ...outputs, ...inputs }, allOptions);
    if (!(args instanceof ProgramSettings)) addLockUser(this);
  }
}

function declareStandalone(
  kind: ResourceKind,
  name: string,
  { triggers = [], ...given }: BackupArgs,
  options: pulumi.CustomResourceOptions,
): [pulumi.Inputs, pulumi.CustomResourceOptions] {
  if (kind.lost === undefined)
    throw settingsError({
      summary: `${kind.type} cannot be used without a ControlPlane.`,
      details: "It is only safe after the control plane's checks and backups, and in the order of its other steps.",
      fix: "Declare a ControlPlane. To depend on this resource, use the control plane's property for it.",
    });
  const settings = new ProgramSettings(given, { inventory: "{}" });
  const provider = settings.createProvider(`${name}-${kind.name ?? ""}-settings`, {
    ...(options.parent && { parent: options.parent }),
  });
  const { stamp } = settings.derive(({ backup }) => ({ stamp: backup.stamp }));
  return [{ [triggersInput]: { stamp, values: triggers } }, afterEarlierLockUsers({ ...options, provider })];
}

type ResultOf<Kind, Method extends keyof ResourceKind> =
  Kind extends Record<Method, (...args: never[]) => infer Result> ? Result : unknown;

type ComputedOutputs<Kind> = ResultOf<Kind, "liveOutputs"> &
  ResultOf<Kind, "outputsFromSteps"> &
  (Kind extends { unreachableHosts: unknown } ? { left: ResultOf<Kind, "unreachableHosts"> } : unknown);

/** The backup resources store whole records, but their definitions type only the fields that they read back. */
type StoredValue<T> = [T] extends [StoredSnapshot]
  ? SnapshotRecord
  : [T] extends [Record<string, LocalBackup>]
    ? Record<string, BackupRecord>
    : T;

type OutputProperties<Kind> = {
  readonly [Key in string & keyof ComputedOutputs<Kind>]: pulumi.Output<
    StoredValue<NonNullable<ComputedOutputs<Kind>[Key]>>
  >;
};

export interface ResourceClass<Properties, Args = ProgramSettings> {
  /** @internal */
  readonly kind: ResourceKind;
  new (name: string, args: Args, options?: pulumi.CustomResourceOptions): ChainResource & Properties;
}

/** Returns the base class for one definition, with a property for each output that the definition computes. */
export const resourceClass = <Kind extends ResourceKind>(kind: Kind) =>
  class extends ChainResource {
    static readonly kind: ResourceKind = kind;

    constructor(name: string, args: ProgramSettings | BackupArgs = {}, options: pulumi.CustomResourceOptions = {}) {
      super(kind, name, args, options);
    }
  } as ResourceClass<
    OutputProperties<Kind>,
    Kind extends { lost: unknown } ? BackupArgs | ProgramSettings : ProgramSettings
  >;
