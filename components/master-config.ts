import type * as pulumi from "@pulumi/pulumi";
import type { Settings } from "../providers/formats/settings.ts";
import { masterConfig } from "../providers/resources/master-config/resource.ts";
import { ChainResource } from "./chain-resource.ts";

/** Removes the leaving hosts from the remaining masters' configuration, and restarts their APIs one by one. */
export class MasterConfig extends ChainResource {
  constructor(settings: Settings, options: pulumi.CustomResourceOptions) {
    super(masterConfig, settings, options);
  }
}
