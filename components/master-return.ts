import type * as pulumi from "@pulumi/pulumi";
import type { Settings } from "../providers/formats/settings.ts";
import { masterReturn } from "../providers/resources/master-return/resource.ts";
import type { CertificateAuthority } from "./certificate-authority.ts";
import { ChainResource } from "./chain-resource.ts";
import type { EtcdMembership } from "./etcd-membership.ts";
import type { LoadBalancerPool } from "./load-balancer-pool.ts";
import type { ServiceEndpoints } from "./service-endpoints.ts";

/** Brings a retired master back. */
export class MasterReturn extends ChainResource {
  /** The outputs of earlier resources, as they are after a return; empty in any other run. */
  declare readonly afterwards: pulumi.Output<
    | {
        certificateAuthorities?: pulumi.Unwrap<CertificateAuthority["certificateAuthorities"]>;
        pools?: Record<string, pulumi.Unwrap<LoadBalancerPool["pools"]>>;
        etcd?: pulumi.Unwrap<EtcdMembership["etcd"]>;
        endpoints?: pulumi.Unwrap<ServiceEndpoints["endpoints"]>;
      }
    | undefined
  >;

  constructor(settings: Settings, options: pulumi.CustomResourceOptions) {
    super(masterReturn, settings, options);
  }
}
