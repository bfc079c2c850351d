import type * as pulumi from "@pulumi/pulumi";
import type { Settings } from "../providers/formats/settings.ts";
import { nodeRemoval } from "../providers/resources/node-removal/resource.ts";
import { ChainResource } from "./chain-resource.ts";

/** Stops and disables a leaving host's node service, and deletes its Node. */
export class NodeRemoval extends ChainResource {
  constructor(settings: Settings, options: pulumi.CustomResourceOptions) {
    super(nodeRemoval, settings, options);
  }
}
