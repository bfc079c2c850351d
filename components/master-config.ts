import type * as pulumi from "@pulumi/pulumi";
import type { Settings } from "../providers/formats/settings.ts";
import { masterConfig } from "../providers/resources/master-config/resource.ts";
import { ChainResource } from "./chain-resource.ts";

/** Takes who leaves out of the configuration of the masters that stay, and restarts their APIs one by one. */
export class MasterConfig extends ChainResource {
  constructor(settings: Settings, options: pulumi.CustomResourceOptions) {
    super(masterConfig, settings, options);
  }
}
