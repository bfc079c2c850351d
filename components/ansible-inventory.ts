import type * as pulumi from "@pulumi/pulumi";
import type { Settings } from "../providers/formats/settings.ts";
import { ansibleInventory } from "../providers/resources/ansible-inventory/resource.ts";
import { ChainResource } from "./chain-resource.ts";

/** Takes who leaves out of Ansible's inventory. */
export class AnsibleInventory extends ChainResource {
  /** Groups, with their hosts. */
  declare readonly inventory: pulumi.Output<{ masters: string[]; nodes: string[]; etcd: string[] }>;

  constructor(settings: Settings, options: pulumi.CustomResourceOptions) {
    super(ansibleInventory, settings, options);
  }
}
