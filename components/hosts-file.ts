import type * as pulumi from "@pulumi/pulumi";
import type { Settings } from "../providers/formats/settings.ts";
import { hostsFile } from "../providers/resources/hosts-file/resource.ts";
import { ChainResource } from "./chain-resource.ts";

/** Deletes the entries of retired hosts from /etc/hosts. */
export class HostsFile extends ChainResource {
  constructor(settings: Settings, options: pulumi.CustomResourceOptions) {
    super(hostsFile, settings, options);
  }
}
