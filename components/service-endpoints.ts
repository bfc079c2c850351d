import type * as pulumi from "@pulumi/pulumi";
import type { OutputsAfterReturn } from "../providers/engine/model/inputs.ts";
import type { Settings } from "../providers/formats/settings.ts";
import { serviceEndpoints } from "../providers/resources/service-endpoints/resource.ts";
import { ChainResource } from "./chain-resource.ts";

/** Waits until the endpoints of the `kubernetes` Service are the remaining masters. */
export class ServiceEndpoints extends ChainResource {
  /** Each endpoint is an `address:port`. */
  declare readonly endpoints: pulumi.Output<OutputsAfterReturn["endpoints"]>;

  constructor(settings: Settings, options: pulumi.CustomResourceOptions) {
    super(serviceEndpoints, settings, options);
  }
}
