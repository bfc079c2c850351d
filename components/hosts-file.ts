import type * as pulumi from "@pulumi/pulumi";
import { hostsFile } from "../providers/hosts-file/resource.ts";
import type { Settings } from "../providers/settings.ts";
import { ChainResource } from "./chain-resource.ts";

/** Deletes the entries of retired hosts from /etc/hosts. */
export class HostsFile extends ChainResource {
  constructor(settings: Settings, options: pulumi.CustomResourceOptions) {
    super(hostsFile, settings, options);
  }
}
