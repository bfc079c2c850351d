import type * as pulumi from "@pulumi/pulumi";
import type { RetirementRecord } from "../providers/engine/pages/follow-up.ts";
import type { Settings } from "../providers/formats/settings.ts";
import { retirementReport } from "../providers/resources/retirement-report/resource.ts";
import { ChainResource } from "./chain-resource.ts";

/** Verifies that the cluster works as before, and reports each retired host's credentials and leftover references. */
export class RetirementReport extends ChainResource {
  /** The report for each retired host. */
  declare readonly report: pulumi.Output<Record<string, RetirementRecord>>;

  constructor(settings: Settings, options: pulumi.CustomResourceOptions) {
    super(retirementReport, settings, options);
  }
}
