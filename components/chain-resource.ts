/** What all resources of the chain have in common, as a program and the engine see them. */
import * as pulumi from "@pulumi/pulumi";
import { shim } from "../providers/dynamic.ts";
import { declaredInputs } from "../providers/engine/lifecycle/declared-resources.ts";
import type { ResourceKind } from "../providers/engine/lifecycle/resource-definition.ts";
import type { Settings } from "../providers/formats/settings.ts";

export abstract class ChainResource extends pulumi.CustomResource {
  /** What was done for each host that left. */
  declare readonly record: pulumi.Output<Record<string, { at: string; steps: object[] }> | undefined>;

  /** @param name for kinds that have several resources */
  constructor(
    kind: ResourceKind,
    settings: Settings,
    options: pulumi.CustomResourceOptions,
    name = kind.name ?? kind.type,
  ) {
    const type = `pulumi-nodejs:dynamic/openshift:${kind.type}`;
    // the provider needs the URN to show progress in this row; an output of the parent would make the resource wait for
    // itself
    const urn = new Promise<string>((known) => {
      pulumi.createUrn(name, type, options.parent).apply(known);
    });
    const engine = { __urn: urn, __preview: pulumi.runtime.isDryRun(), __provider: shim(kind.type) };
    const outputs = Object.fromEntries([...(kind.outputs ?? []), "record"].map((key) => [key, undefined]));
    super(type, name, { ...outputs, ...declaredInputs(kind, settings, name), ...engine }, options);
  }
}
