import type * as pulumi from "@pulumi/pulumi";
import type { OutputsAfterReturn } from "../providers/engine/model/inputs.ts";
import type { Settings } from "../providers/formats/settings.ts";
import { masterReturn } from "../providers/resources/master-return/resource.ts";
import { ChainResource } from "./chain-resource.ts";

/** Restores a retired master. */
export class MasterReturn extends ChainResource {
  /** The outputs of earlier resources as they are after a return. Empty in any other run. */
  declare readonly afterwards: pulumi.Output<Partial<OutputsAfterReturn> | undefined>;

  constructor(settings: Settings, options: pulumi.CustomResourceOptions) {
    super(masterReturn, settings, options);
  }
}
