/** The Pulumi base class of all resources in the chain. */
import * as pulumi from "@pulumi/pulumi";
import { shim } from "../providers/dynamic.ts";
import { declaredInputs } from "../providers/engine/lifecycle/declared-resources.ts";
import type { ResourceKind } from "../providers/engine/lifecycle/resource-definition.ts";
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
