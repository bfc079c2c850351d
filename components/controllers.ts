import type * as pulumi from "@pulumi/pulumi";
import type { Settings } from "../providers/formats/settings.ts";
import { controllers } from "../providers/resources/controllers/resource.ts";
import { ChainResource } from "./chain-resource.ts";

/** Stops the controllers of a leaving master, and waits until another master's controllers lead. */
export class Controllers extends ChainResource {
  constructor(settings: Settings, options: pulumi.CustomResourceOptions) {
    super(controllers, settings, options);
  }
}
