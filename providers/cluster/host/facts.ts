/** Parses the facts that are common to all hosts from a probe's output. */
import { mayBeSameHost } from "../../formats/addresses.ts";
import { type MachineIdentity, machineOf, systemUuidPath } from "../../formats/machines.ts";
import { escapeControls } from "../../formats/text/quote.ts";
import { type UnitProperties, parseUnitProperties } from "../../formats/unit-properties.ts";
import type { Sections } from "./sections.ts";

export interface IdentityFacts extends MachineIdentity {
  readonly hostname: string;
  /** The output of `hostname -f`. Undefined if it was not queried. */
  readonly fullName?: string;
  /** The output of `hostname -I`. Undefined if it was not queried. */
  readonly addresses?: readonly string[];
  /** The time on the host's clock, in seconds since the epoch. */
  readonly time: number;
  /** The offset of the host's clock from the local clock. Undefined if the clocks were not compared. */
  readonly clockOffset?: ClockDifference;
}

export interface ServiceFacts {
  readonly unit: string;
  readonly active: boolean;
  readonly enabled: boolean;
  /** Set while systemd starts or restarts the service, as in a crash loop. `active` is then true. */
  readonly isStarting?: true;
  /** Whether the service was started before its configuration was last written. */
  readonly stale: boolean;
  /** The units that systemd restarts together with this one. Undefined if there are none, or if not queried. */
  readonly requiredBy?: readonly string[];
}

export interface Readiness {
  readonly ready: boolean;
  /** The path that was requested: `/healthz/ready`, or `/readyz` if the first is not available. */
  readonly asked: string;
  readonly seen: string;
}

/** Some platforms have no system UUID, or do not let root read it. A read that fails otherwise must not look like that. */
export function parseMachine(sections: Sections): MachineIdentity {
  const uuid = sections.get("system-uuid");
  if (uuid.state === "failed") sections.reject(systemUuidPath, uuid.unknown);
  const ifRead = (name: string) => (sections.get(name).state === "present" ? sections.trimmed(name) : undefined);
  return { ...machineOf(sections.text("machine-id"), ifRead("system-uuid")), hostname: ifRead("hostname") };
}

export function parseMachineLine(stdout: string): MachineIdentity {
  const [, machineId = "", uuid] = /^machine ([0-9a-f]{0,64})\r?(?: (.*))?$/m.exec(stdout) ?? [];
  return machineOf(machineId, uuid);
}

export const parseIdentity = (sections: Sections): IdentityFacts => ({
  ...parseMachine(sections),
  hostname: sections.trimmed("hostname"),
  time: sections.positive("time"),
});

/** Parses the output of `systemctl show`, which has a LoadState even for a unit that does not exist. */
export function parseUnitSection(sections: Sections, name: string): UnitProperties {
  const properties = parseUnitProperties(sections.text(name));
  if (sections.get(name).state === "present" && !properties.has("LoadState"))
    sections.reject(name, "systemctl did not report the unit's state");
  return properties;
}

const activeStates = ["active", "activating", "reloading", "deactivating", "inactive", "failed"];

export function parseServiceFacts(sections: Sections, unit: string): ServiceFacts | undefined {
  const properties = parseUnitSection(sections, `service:${unit}`);
  const active = ["active", "activating", "reloading"].includes(properties.get("ActiveState") ?? "");
  // A unit keeps running after it is masked, or after its file is deleted.
  if (properties.get("LoadState") !== "loaded" && !active) return undefined;
  if (!activeStates.includes(properties.get("ActiveState") ?? ""))
    sections.reject(`service:${unit}`, "systemctl did not report whether the unit is active");
  const requiredBy = [...properties]
    .filter(([property]) => ["RequiredBy", "BoundBy", "ConsistsOf"].includes(property))
    .flatMap(([, units]) => units.split(" "))
    .filter((name) => /^[\w:@.\\-]+\.\w+$/.test(name));
  return {
    unit,
    active,
    ...(properties.get("ActiveState") === "activating" && { isStarting: true }),
    enabled: properties.get("UnitFileState")?.startsWith("enabled") ?? false,
    stale: unit === "flanneld" && sections.trimmed("stale:flanneld") === "stale",
    ...(requiredBy.length === 0 ? {} : { requiredBy: [...new Set(requiredBy)] }),
  };
}

export function parseReadiness(output: string): Readiness {
  const [path = "", ...responseLines] = output.trimEnd().split("\n");
  const httpStatus = responseLines.at(-1) ?? "";
  const body = responseLines.slice(0, -1).join("\n");
  return {
    ready: httpStatus === "200" && body.trim() === "ok",
    asked: `/${path}`,
    seen: httpStatus === "" || httpStatus === "000" ? "no HTTP response" : `HTTP ${escapeControls(httpStatus)}`,
  };
}

/** The lower and upper bound, in seconds, of how far a host's clock is ahead of the local one. Negative if behind. */
export interface ClockDifference {
  readonly least: number;
  readonly most: number;
}

/** Compares a host's clock (seconds since the epoch; 0 if unknown) with the local times before and after the query. */
export function clockDifference(
  hostSeconds: number,
  sentAtMs: number,
  answeredAtMs: number,
): ClockDifference | undefined {
  if (!(hostSeconds > 0) || answeredAtMs < sentAtMs) return undefined;
  return { least: hostSeconds - answeredAtMs / 1000, most: hostSeconds + 1 - sentAtMs / 1000 };
}

export const hasHostName = ({ hostname, fullName = "" }: IdentityFacts, name: string): boolean =>
  mayBeSameHost(hostname, name) || mayBeSameHost(fullName, name);
