/** The settings that a Pulumi program may pass in code, instead of using the stack's configuration. */
import * as pulumi from "@pulumi/pulumi";
import { type SettingsInput, settingKeys } from "../providers/formats/settings.ts";

/**
 * The keys of docs/reference/configuration.md, with the same names and defaults. A key that is set here overrides the stack's
 * `openshift-masters:<key>`. Keep secrets in the stack's configuration, because a program is stored in a repository.
 */
export type ControlPlaneSettings = { readonly [Key in keyof SettingsInput]?: SettingsInput[Key] };

/** Passes the settings to the providers, which otherwise see only the stack's configuration. */
export class SettingsProvider extends pulumi.ProviderResource {
  /** @param read returns the value of an `openshift-masters:` key as JSON text */
  constructor(name: string, read: (key: string) => string | undefined, options: pulumi.ResourceOptions) {
    const texts: Record<string, pulumi.Output<string>> = {};
    for (const key of settingKeys) {
      const text = read(key);
      // All values are secret to hide them from the diff, where only Preflight shows the list of masters.
      if (text !== undefined) texts[`openshift-masters:${key}`] = pulumi.secret(text);
    }
    super("pulumi-nodejs", name, texts, options);
  }
}

/** Returns a function that reads a key from the program's settings, or else from the stack's configuration. */
export function settingsReader(
  given: ControlPlaneSettings,
  stack: (key: string) => string | undefined,
): (key: string) => string | undefined {
  const values = new Map(Object.entries(given).filter(([, value]) => value !== undefined));
  return (key) => (values.has(key) ? JSON.stringify(values.get(key)) : stack(key));
}
