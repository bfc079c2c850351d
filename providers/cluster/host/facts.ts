/** Parses the facts that are common to all hosts from a probe's output. */
import { mayBeSameHost } from "../../formats/addresses.ts";
import { type FileFacts, decodeText, fileFromBytes } from "../../formats/facts.ts";
import { escapeControls, lastLines } from "../../formats/text/quote.ts";
import { parseUnitProperties } from "../../formats/unit-properties.ts";
import type { OutputPart } from "./framed-output.ts";

export interface IdentityFacts {
  readonly hostname: string;
  /** The output of `hostname -f`. Undefined if it was not queried. */
  readonly fullName?: string;
  /** The output of `hostname -I`. Undefined if it was not queried. */
  readonly addresses?: readonly string[];
  readonly machineId: string;
  /** The time on the host's clock, in seconds since the epoch. */
  readonly time: number;
  /** The offset of the host's clock from the local clock. Undefined if the clocks were not compared. */
  readonly clockOffset?: ClockDifference;
}

export interface ServiceFacts {
  readonly unit: string;
  readonly active: boolean;
  readonly enabled: boolean;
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

export const partText = (part: OutputPart | undefined): string => (part === undefined ? "" : decodeText(part.bytes));

export const trimmedText = (part: OutputPart | undefined): string => partText(part).trim();

export const partLines = (part: OutputPart | undefined): string[] => partText(part).split("\n").filter(Boolean);

export const summarizePart = (part: OutputPart | undefined): string =>
  escapeControls(lastLines(partText(part), 2).join(" / ")) || "no response";

export const fileFromPart = (part: OutputPart | undefined, path: string): FileFacts | undefined =>
  part?.state === 0 ? fileFromBytes(path, part.bytes) : undefined;

/** Filters out error messages, which arrive in the same stream as the addresses. */
const looksLikeAddress = (word: string): boolean => /^[\da-f]*[.:][\da-f.:]+$/.test(word);

export const parseIdentity = (parts: ReadonlyMap<string, OutputPart>): IdentityFacts => ({
  hostname: trimmedText(parts.get("hostname")),
  machineId: trimmedText(parts.get("machine-id")),
  ...(parts.has("full-name") && { fullName: trimmedText(parts.get("full-name")) }),
  ...(parts.has("addresses") && {
    addresses: trimmedText(parts.get("addresses")).split(/\s+/, 256).filter(looksLikeAddress),
  }),
  time: Number(trimmedText(parts.get("time"))) || 0,
});

export function parseServiceFacts(parts: ReadonlyMap<string, OutputPart>, unit: string): ServiceFacts | undefined {
  const properties = parseUnitProperties(partText(parts.get(`service:${unit}`)));
  if (properties.get("LoadState") !== "loaded") return undefined;
  const requiredBy = [...properties]
    .filter(([property]) => ["RequiredBy", "BoundBy", "ConsistsOf"].includes(property))
    .flatMap(([, units]) => units.split(" "))
    .filter((name) => /^[\w:@.\\-]+\.\w+$/.test(name));
  return {
    unit,
    active: ["active", "activating", "reloading"].includes(properties.get("ActiveState") ?? ""),
    enabled: properties.get("UnitFileState")?.startsWith("enabled") ?? false,
    stale: partText(parts.get(`stale:${unit}`)).trim() === "stale",
    ...(requiredBy.length === 0 ? {} : { requiredBy: [...new Set(requiredBy)] }),
  };
}

export function parseReadiness(part: OutputPart | undefined): Readiness {
  const [path = "", ...responseLines] = partText(part).trimEnd().split("\n");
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
