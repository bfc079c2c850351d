import type * as pulumi from "@pulumi/pulumi";
import type { PoolsOutput } from "../providers/engine/model/inputs.ts";
import type { Settings } from "../providers/formats/settings.ts";
import { loadBalancerPool } from "../providers/resources/load-balancer-pool/resource.ts";
import { ChainResource } from "./chain-resource.ts";

/** Removes leaving masters from the pools of one haproxy, and restores missing server lines of other masters. */
export class LoadBalancerPool extends ChainResource {
  /** Backend → server → `address:port`. */
  declare readonly pools: pulumi.Output<PoolsOutput>;

  constructor(name: string, settings: Settings, options: pulumi.CustomResourceOptions) {
    super(loadBalancerPool, settings, options, name);
  }
}
