import type * as pulumi from "@pulumi/pulumi";
import type { Settings } from "../providers/formats/settings.ts";
import { nodeDrain } from "../providers/resources/node-drain/resource.ts";
import { ChainResource } from "./chain-resource.ts";

/** Cordons and drains a leaving host, respecting PodDisruptionBudgets. */
export class NodeDrain extends ChainResource {
  constructor(settings: Settings, options: pulumi.CustomResourceOptions) {
    super(nodeDrain, settings, options);
  }
}
