/** Reads and validates the stack's configuration before any resource is created. */
import * as pulumi from "@pulumi/pulumi";
import {
  type Settings,
  refuseUnknownKeys,
  settingKeys,
  readSettings,
  unknownKeys,
} from "../providers/formats/settings.ts";
import { type ManualLocation, manualLink } from "../providers/formats/text/own-command.ts";
import { Refusal } from "../providers/formats/text/refusal.ts";
import { missingCommandPlugin } from "../providers/remote/machine/command-plugin.ts";
import { type ControlPlaneSettings, settingsReader } from "./given-settings.ts";

/** Creates an error without a stack trace, because Pulumi would spend seconds and gigabytes inspecting one. */
const refusal = (message: string, place: ManualLocation = { page: "docs/configure.md" }): Error =>
  Object.assign(new pulumi.RunError(`${message}\n\n${manualLink(place)}`), { stack: "" });

/**
 * Reads the `openshift-masters:` keys, whatever the project's name is, and merges them with the program's settings.
 * @throws RunError that explains the problem and its fix
 */
export function stackSettings(given: ControlPlaneSettings): {
  settings: Settings;
  read: (key: string) => string | undefined;
} {
  withRunError(() => refuseUnknownKeys(Object.keys(pulumi.runtime.allConfig())));
  const unread = unknownKeys(Object.keys(given).map((key) => `openshift-masters:${key}`));
  if (unread.length > 0)
    throw refusal(`ControlPlane has no setting ${unread.join(", ")}; there are ${settingKeys.join(", ")}`);
  const config = new pulumi.Config("openshift-masters");
  const read = settingsReader(given, (key) => config.get(key));
  const settings = withRunError(() => readSettings(read));
  const missing = missingCommandPlugin(settings, process.env);
  if (missing?.cannotDownload === true)
    throw refusal(
      `${missing.message}. The engine may not fetch it by itself (PULUMI_DISABLE_AUTOMATIC_PLUGIN_ACQUISITION). Nothing was touched.`,
      { page: "docs/load-balancers.md", section: "The plugin" },
    );
  if (missing !== undefined)
    void pulumi.log.warn(`${missing.message}. The engine tries to fetch it now; if it cannot, nothing is touched.`);
  return { settings, read };
}

function withRunError<T>(check: () => T): T {
  try {
    return check();
  } catch (error) {
    if (error instanceof Refusal) throw refusal(error.message);
    throw error;
  }
}
