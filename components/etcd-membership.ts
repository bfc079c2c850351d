import type * as pulumi from "@pulumi/pulumi";
import type { Settings } from "../providers/formats/settings.ts";
import { etcdMembership } from "../providers/resources/etcd-membership/resource.ts";
import { ChainResource } from "./chain-resource.ts";

/** Removes a leaving host's member from etcd, leadership first. */
export class EtcdMembership extends ChainResource {
  declare readonly etcd: pulumi.Output<{
    members: Record<string, { id: string; peerURL: string }>;
    leader: string;
    faultTolerance: number;
  }>;

  constructor(settings: Settings, options: pulumi.CustomResourceOptions) {
    super(etcdMembership, settings, options);
  }
}
