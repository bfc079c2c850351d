import type * as pulumi from "@pulumi/pulumi";
import type { Settings } from "../providers/formats/settings.ts";
import { ansibleInventory } from "../providers/resources/ansible-inventory/resource.ts";
import { ChainResource } from "./chain-resource.ts";

/** Removes the leaving hosts from the Ansible inventory. */
export class AnsibleInventory extends ChainResource {
  /** The hosts in each inventory group. */
  declare readonly inventory: pulumi.Output<{ masters: string[]; nodes: string[]; etcd: string[] }>;

  constructor(settings: Settings, options: pulumi.CustomResourceOptions) {
    super(ansibleInventory, settings, options);
  }
}
