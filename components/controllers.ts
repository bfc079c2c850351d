import type * as pulumi from "@pulumi/pulumi";
import type { Settings } from "../providers/formats/settings.ts";
import { controllers } from "../providers/resources/controllers/resource.ts";
import { ChainResource } from "./chain-resource.ts";

/** Switches the controllers of a leaving master off, and waits until others lead. */
export class Controllers extends ChainResource {
  constructor(settings: Settings, options: pulumi.CustomResourceOptions) {
    super(controllers, settings, options);
  }
}
