/** The Pulumi base class of all resources in the chain. */
import * as pulumi from "@pulumi/pulumi";
import type { BackupRecord } from "../providers/backup/apply-archive.ts";
import type { SnapshotRecord } from "../providers/backup/snapshot-record.ts";
import { shim } from "../providers/dynamic.ts";
import { declaredInputs } from "../providers/engine/lifecycle/declared-resources.ts";
import type { StoredSnapshot } from "../providers/engine/lifecycle/probes.ts";
import type { ResourceKind } from "../providers/engine/lifecycle/resource-definition.ts";
import type { LocalBackup } from "../providers/formats/archive-entries.ts";
import type { Settings } from "../providers/formats/settings.ts";

export abstract class ChainResource extends pulumi.CustomResource {
  /** The steps that this resource has run for each retired host. */
  declare readonly record: pulumi.Output<Record<string, { at: string; steps: object[] }> | undefined>;

  /** @param name only needed for types that have several resources */
  constructor(
    kind: ResourceKind,
    settings: Settings,
    options: pulumi.CustomResourceOptions,
    name = kind.name ?? kind.type,
  ) {
    const type = `pulumi-nodejs:dynamic/openshift:${kind.type}`;
    // The provider needs the URN to show progress in this resource's row. It is passed as a promise, because an output
    // of the parent would make the resource wait for itself.
    const urn = new Promise<string>((resolve) => {
      pulumi.createUrn(name, type, options.parent).apply(resolve);
    });
    const engine = { __urn: urn, __preview: pulumi.runtime.isDryRun(), __provider: shim(kind.type) };
    const outputs = Object.fromEntries([...(kind.outputs ?? []), "record"].map((key) => [key, undefined]));
    super(type, name, { ...outputs, ...declaredInputs(kind, settings, name), ...engine }, options);
  }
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

export interface ResourceClass<Properties> {
  readonly kind: ResourceKind;
  new (settings: Settings, options: pulumi.CustomResourceOptions, name?: string): ChainResource & Properties;
}

/** Returns the base class for one definition, with a property for each output that the definition computes. */
export const resourceClass = <Kind extends ResourceKind>(kind: Kind) =>
  class extends ChainResource {
    static readonly kind: ResourceKind = kind;

    constructor(settings: Settings, options: pulumi.CustomResourceOptions, name?: string) {
      super(kind, settings, options, name);
    }
  } as ResourceClass<OutputProperties<Kind>>;
