import type * as pulumi from "@pulumi/pulumi";
import type { Settings } from "../providers/formats/settings.ts";
import { preflight } from "../providers/resources/preflight/resource.ts";
import { ChainResource } from "./chain-resource.ts";

/** Checks all hosts before any change, and reports all reasons for a refusal together. It changes nothing. */
export class Preflight extends ChainResource {
  /** The addresses of the declared masters, by name. */
  declare readonly masters: pulumi.Output<Record<string, string> | undefined>;

  constructor(settings: Settings, options: pulumi.CustomResourceOptions) {
    super(preflight, settings, options);
  }
}
