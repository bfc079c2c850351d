/** What a program may set itself, instead of the stack's configuration. */
import * as pulumi from "@pulumi/pulumi";
import { type GivenSettings, settingKeys } from "../providers/formats/settings.ts";

/**
 * The keys of docs/configure.md, with the same names and defaults. A key that is given takes the place of the stack's
 * `openshift-masters:<key>`; for one that is not, the stack's counts. Secrets belong into the stack's configuration: a
 * program lies in a repository.
 */
export type ControlPlaneSettings = { readonly [Key in keyof GivenSettings]?: GivenSettings[Key] };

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
