import type * as pulumi from "@pulumi/pulumi";
import type { Settings } from "../providers/formats/settings.ts";
import { flannelNetwork } from "../providers/resources/flannel-network/resource.ts";
import { ChainResource } from "./chain-resource.ts";

/** Removes the leaving hosts from flannel's etcd endpoints on every host. */
export class FlannelNetwork extends ChainResource {
  /** The hosts that were left for the next run, with the reason. */
  declare readonly left: pulumi.Output<Record<string, string>>;

  constructor(settings: Settings, options: pulumi.CustomResourceOptions) {
    super(flannelNetwork, settings, options);
  }
}
