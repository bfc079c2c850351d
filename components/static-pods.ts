import type * as pulumi from "@pulumi/pulumi";
import type { Settings } from "../providers/formats/settings.ts";
import { staticPods } from "../providers/resources/static-pods/resource.ts";
import { ChainResource } from "./chain-resource.ts";

/** Stops the API of a leaving master. */
export class StaticPods extends ChainResource {
  /** The enabled static pod manifests on each host. */
  declare readonly manifests: pulumi.Output<Record<string, string[]>>;

  constructor(settings: Settings, options: pulumi.CustomResourceOptions) {
    super(staticPods, settings, options);
  }
}
