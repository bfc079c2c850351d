/** What a program may set itself, instead of the stack's configuration. */
import * as pulumi from "@pulumi/pulumi";
import { type GivenSettings, settingKeys } from "../providers/settings.ts";

/**
 * The keys of docs/configure.md, with the same names and defaults. A key that is given takes the place of the stack's
 * `openshift-masters:<key>`; for one that is not, the stack's counts. Secrets belong into the stack's configuration: a
 * program lies in a repository.
 */
export interface ControlPlaneSettings {
  /** Name → where it is reached. One line fewer retires that master. */
  readonly masters?: GivenSettings["masters"];
  /**
   * Name → a haproxy that is edited over SSH, or, with `kind: "command"`, your own commands for any other load
   * balancer.
   */
  readonly loadBalancers?: GivenSettings["loadBalancers"];
  /** Name → where it is reached: nodes with flannel, which asks the masters' etcd. */
  readonly nodes?: GivenSettings["nodes"];
  /** Hosts of etcd that are no masters, and what becomes of a removed member's data. */
  readonly etcd?: GivenSettings["etcd"];
  /** How to log in to all of them. */
  readonly ssh?: GivenSettings["ssh"];
  /** Ansible's inventory. */
  readonly inventory?: GivenSettings["inventory"];
  /** Where backups and snapshots go, how many are kept, and to whom they are encrypted. */
  readonly backup?: GivenSettings["backup"];
  /** How long pods are waited for. */
  readonly drain?: GivenSettings["drain"];
  /** How many nodes are done at the same time. */
  readonly flannel?: GivenSettings["flannel"];
  /** When the APIs of masters that stay are restarted: `now`, or `later`. */
  readonly restart?: GivenSettings["restart"];
  /** What becomes of the credentials on a retired host: `keep`, or `destroy`. */
  readonly credentials?: GivenSettings["credentials"];
  /** Risks that are accepted, by the names that a refusal tells. */
  readonly acknowledge?: GivenSettings["acknowledge"];
}

/** Hands the settings to the providers, which otherwise know the stack's configuration alone. */
export class SettingsProvider extends pulumi.ProviderResource {
  /** @param read text of a key below `openshift-masters:`, as JSON */
  constructor(name: string, read: (key: string) => string | undefined, options: pulumi.ResourceOptions) {
    const texts: Record<string, pulumi.Output<string>> = {};
    for (const key of settingKeys) {
      const text = read(key);
      // all of them hidden: the list of masters is shown once, with Preflight
      if (text !== undefined) texts[`openshift-masters:${key}`] = pulumi.secret(text);
    }
    super("pulumi-nodejs", name, texts, options);
  }
}

/** Text of each key: the program's, else the stack's. */
export function readerOf(
  given: ControlPlaneSettings,
  stack: (key: string) => string | undefined,
): (key: string) => string | undefined {
  const values = new Map(Object.entries(given).filter(([, value]) => value !== undefined));
  return (key) => (values.has(key) ? JSON.stringify(values.get(key)) : stack(key));
}
