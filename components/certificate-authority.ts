import type * as pulumi from "@pulumi/pulumi";
import type { OutputsAfterReturn } from "../providers/engine/model/inputs.ts";
import type { Settings } from "../providers/formats/settings.ts";
import { certificateAuthority } from "../providers/resources/certificate-authority/resource.ts";
import { ChainResource } from "./chain-resource.ts";

/** Moves the CA files of a leaving host to a remaining host. */
export class CertificateAuthority extends ChainResource {
  /** The host that holds the OpenShift CA, and the host that holds the etcd CA. */
  declare readonly certificateAuthorities: pulumi.Output<OutputsAfterReturn["certificateAuthorities"]>;

  constructor(settings: Settings, options: pulumi.CustomResourceOptions) {
    super(certificateAuthority, settings, options);
  }
}
