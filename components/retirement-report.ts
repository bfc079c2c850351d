import type * as pulumi from "@pulumi/pulumi";
import type { RetirementRecord } from "../providers/engine/pages/follow-up.ts";
import type { Settings } from "../providers/formats/settings.ts";
import { retirementReport } from "../providers/resources/retirement-report/resource.ts";
import { ChainResource } from "./chain-resource.ts";

/**
 * Proves that the cluster goes on as before, and tells who still names a host that left and which credentials are on
 * it.
 */
export class RetirementReport extends ChainResource {
  /** For each host that left. */
  declare readonly report: pulumi.Output<Record<string, RetirementRecord>>;

  constructor(settings: Settings, options: pulumi.CustomResourceOptions) {
    super(retirementReport, settings, options);
  }
}
