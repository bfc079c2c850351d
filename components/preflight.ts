import type * as pulumi from "@pulumi/pulumi";
import type { Settings } from "../providers/formats/settings.ts";
import { preflight } from "../providers/resources/preflight/resource.ts";
import { ChainResource } from "./chain-resource.ts";

/** Asks all hosts before anything changes, and refuses with every reason at once. It changes nothing. */
export class Preflight extends ChainResource {
  /** The masters that are declared: name → address. */
  declare readonly masters: pulumi.Output<Record<string, string> | undefined>;

  constructor(settings: Settings, options: pulumi.CustomResourceOptions) {
    super(preflight, settings, options);
  }
}
