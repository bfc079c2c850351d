import type * as pulumi from "@pulumi/pulumi";
import type { Settings } from "../providers/formats/settings.ts";
import { staticPods } from "../providers/resources/static-pods/resource.ts";
import { ChainResource } from "./chain-resource.ts";

/** Switches the API of a leaving master off. */
export class StaticPods extends ChainResource {
  /** Host → the manifests that run there. */
  declare readonly manifests: pulumi.Output<Record<string, string[]>>;

  constructor(settings: Settings, options: pulumi.CustomResourceOptions) {
    super(staticPods, settings, options);
  }
}
