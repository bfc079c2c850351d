import type * as pulumi from "@pulumi/pulumi";
import type { Settings } from "../providers/formats/settings.ts";
import { flannelNetwork } from "../providers/resources/flannel-network/resource.ts";
import { ChainResource } from "./chain-resource.ts";

/** Takes who leaves out of flannel's etcd endpoints on every host. */
export class FlannelNetwork extends ChainResource {
  /** Hosts that were left behind, with the reason. */
  declare readonly left: pulumi.Output<Record<string, string>>;

  constructor(settings: Settings, options: pulumi.CustomResourceOptions) {
    super(flannelNetwork, settings, options);
  }
}
