import type * as pulumi from "@pulumi/pulumi";
import type { OutputsAfterReturn } from "../providers/engine/model/inputs.ts";
import type { Settings } from "../providers/formats/settings.ts";
import { etcdMembership } from "../providers/resources/etcd-membership/resource.ts";
import { ChainResource } from "./chain-resource.ts";

/** Removes a leaving host's member from etcd. If it is the leader, leadership is moved first. */
export class EtcdMembership extends ChainResource {
  declare readonly etcd: pulumi.Output<OutputsAfterReturn["etcd"]>;

  constructor(settings: Settings, options: pulumi.CustomResourceOptions) {
    super(etcdMembership, settings, options);
  }
}
