import type * as pulumi from "@pulumi/pulumi";
import type { OutputsAfterReturn } from "../providers/engine/model/inputs.ts";
import type { Settings } from "../providers/formats/settings.ts";
import { certificateAuthority } from "../providers/resources/certificate-authority/resource.ts";
import { ChainResource } from "./chain-resource.ts";

/** Hands over what a leaving host holds of the certificate authorities. */
export class CertificateAuthority extends ChainResource {
  /** Who holds OpenShift's, and who etcd's. */
  declare readonly certificateAuthorities: pulumi.Output<OutputsAfterReturn["certificateAuthorities"]>;

  constructor(settings: Settings, options: pulumi.CustomResourceOptions) {
    super(certificateAuthority, settings, options);
  }
}
