import type * as pulumi from "@pulumi/pulumi";
import type { OutputsAfterReturn } from "../providers/engine/model/inputs.ts";
import type { Settings } from "../providers/formats/settings.ts";
import { serviceEndpoints } from "../providers/resources/service-endpoints/resource.ts";
import { ChainResource } from "./chain-resource.ts";

/** Waits until the `kubernetes` service names the masters that stay. */
export class ServiceEndpoints extends ChainResource {
  /** `address:port` each. */
  declare readonly endpoints: pulumi.Output<OutputsAfterReturn["endpoints"]>;

  constructor(settings: Settings, options: pulumi.CustomResourceOptions) {
    super(serviceEndpoints, settings, options);
  }
}
