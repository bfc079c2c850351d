/** The settings that a Pulumi program passes in code, and the `Input`s among them. */
import * as pulumi from "@pulumi/pulumi";
import { isSecretSetting } from "../providers/formats/check-settings.ts";
import { mapValues } from "../providers/formats/collections.ts";
import type { Risk, SettingsInput } from "../providers/formats/settings.ts";
import { escapeControls } from "../providers/formats/text/quote.ts";
import { Refusal } from "../providers/formats/text/refusal.ts";

const inputKeys = ["address", "sshAddress", "api", "sshPassphrase", "remote", "stamp"] as const;

type WithInputs<T, Parent = ""> = T extends readonly unknown[]
  ? Readonly<T>
  : T extends object
    ? {
        readonly [Key in keyof T]: Key extends (typeof inputKeys)[number]
          ? pulumi.Input<string> | T[Key]
          : [Parent, Key] extends ["environment", string] | ["bastion", "host"]
            ? pulumi.Input<string>
            : WithInputs<T[Key], Key>;
      }
    : T;

/**
 * The keys of docs/reference/configuration.md, with the same names and defaults. A key that is set here overrides the
 * stack's `openshift-masters:<key>`. Addresses, secrets and `backup.stamp` may be `Input`s.
 */
export type ControlPlaneSettings = WithInputs<
  Partial<Omit<SettingsInput, "acknowledge"> & { acknowledge: Risk[] | undefined }>
>;

type Path = readonly string[];

export interface GivenInput {
  readonly path: Path;
  readonly output: pulumi.Output<unknown>;
}

const mayBeInput = (path: Path): boolean =>
  inputKeys.some((key) => key === path.at(-1)) ||
  path.at(-2) === "environment" ||
  path.slice(-2).join() === "bastion,host";

const nameOf = (path: Path): string => `\`${escapeControls(path.join("."))}\``;

/** The settings are shallower than this. The limit also ends a cycle. */
const maxDepth = 8;

/** Copies objects and arrays, and replaces each other value, including an Output or a promise. */
export function mapLeaves(value: unknown, replace: (leaf: unknown, path: Path) => unknown, path: Path = []): unknown {
  if (typeof value !== "object" || value === null || isInput(value) || path.length > maxDepth)
    return replace(value, path);
  return Array.isArray(value)
    ? value.map((item, index) => mapLeaves(item, replace, [...path, String(index)]))
    : mapValues({ ...value }, (item, key) => mapLeaves(item, replace, [...path, key]));
}

const isInput = (value: unknown): boolean => pulumi.Output.isInstance(value) || value instanceof Promise;

/** @throws Refusal for an Input in a setting that must be plain, or one that was converted to a string */
export function findInputs(given: ControlPlaneSettings): GivenInput[] {
  const inputs: GivenInput[] = [];
  mapLeaves(given, (leaf, path) => {
    if (typeof leaf === "string" && /Calling \[to(?:String|JSON)\] on an \[Output/.test(leaf))
      throw new Refusal("settings", {
        summary: `${nameOf(path)} has an Output that was converted to a string, so its value is lost.`,
        fix: "Pass the Output itself, or build the text with `pulumi.interpolate`.",
      });
    if (!isInput(leaf)) return;
    if (!mayBeInput(path))
      throw new Refusal("settings", {
        summary: `${path.length === 0 ? "The settings" : nameOf(path)} must be a plain value, but is an Output or a promise.`,
        details: "Host names, and settings that decide what a run does, must be known in every preview.",
        fix: "Use an Input only for a single address, a secret or `backup.stamp`.",
      });
    inputs.push({ path, output: pulumi.output(leaf) });
  });
  return inputs;
}

/** Stands in for a value that is not known yet. It is valid as an address, and never reaches a provider. */
export const placeholder = "not-yet-known.invalid";

const placeholderAt = (path: Path): string =>
  ["api", "remote"].includes(path.at(-1) ?? "") ? `${placeholder}:1` : placeholder;

/** The known values of the Inputs, by their path as JSON. */
export type KnownValues = ReadonlyMap<string, unknown>;

/** Waits for the Inputs. @throws Refusal for a secret in a setting that plans and outputs show */
export async function resolveInputs(inputs: readonly GivenInput[]): Promise<{ known: KnownValues; unknown: string[] }> {
  const known = new Map<string, unknown>();
  const unknown: string[] = [];
  for (const { path, output } of inputs) {
    if (!path.some(isSecretSetting) && (await pulumi.isSecret(output)))
      throw new Refusal("settings", {
        summary: `${nameOf(path)} is a secret, but plans, outputs and the state would show its value.`,
        fix: "If the value may be shown, wrap it in `pulumi.unsecret()`.",
      });
    // Unlike `apply`, this also returns for an unknown value.
    const value: unknown = await pulumi.runtime.serializeProperty("settings", pulumi.unsecret(output));
    if (value === pulumi.runtime.unknownValue) unknown.push(nameOf(path));
    else known.set(JSON.stringify(path), value);
  }
  return { known, unknown };
}

/** Returns a function that reads a key as JSON text from the program's settings, or else from the stack's. */
export function settingsReader(
  given: ControlPlaneSettings,
  known: KnownValues,
  stack: (key: string) => string | undefined,
): (key: string) => string | undefined {
  const plain = mapLeaves(given, (leaf, path) => {
    if (!isInput(leaf)) return leaf;
    return known.has(JSON.stringify(path)) ? known.get(JSON.stringify(path)) : placeholderAt(path);
  });
  const values = new Map(Object.entries(plain as object));
  return (key) => (values.has(key) ? JSON.stringify(values.get(key)) : stack(key));
}
