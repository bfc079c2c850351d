/** What every host is asked, read from the parts of its answer. */
import { mayBeSameHost } from "../../formats/addresses.ts";
import { type FileFacts, decode, fileFromBytes } from "../../formats/facts.ts";
import { escapeControls, lastLines } from "../../formats/text/quote.ts";
import { parseUnitProperties } from "../../formats/unit-properties.ts";
import type { OutputPart } from "./framed-output.ts";

export interface IdentityFacts {
  readonly hostname: string;
  /** As `hostname -f` has it; absent: not asked. */
  readonly fullName?: string;
  /** As `hostname -I` lists them; absent: not asked. */
  readonly addresses?: readonly string[];
  readonly machineId: string;
  /** Seconds since the epoch, by the host's clock. */
  readonly time: number;
  /** How far that is from this machine's clock; absent when they were not compared. */
  readonly ahead?: ClockDifference;
}

export interface ServiceFacts {
  readonly unit: string;
  readonly active: boolean;
  readonly enabled: boolean;
  /** It was started before its configuration was last written. */
  readonly stale: boolean;
  /** Units that systemd restarts whenever it restarts this one; absent: none, or not asked. */
  readonly requiredBy?: readonly string[];
}

/** Whether an API says it is ready, and how that was asked. */
export interface Readiness {
  readonly ready: boolean;
  /** `/healthz/ready`, or `/readyz` where the first is not answered. */
  readonly asked: string;
  readonly seen: string;
}

export const partText = (part: OutputPart | undefined): string => (part === undefined ? "" : decode(part.bytes));

export const partWord = (part: OutputPart | undefined): string => partText(part).trim();

export const partLines = (part: OutputPart | undefined): string[] =>
  partText(part)
    .split("\n")
    .filter((line) => line !== "");

export const summarizePart = (part: OutputPart | undefined): string =>
  escapeControls(lastLines(partText(part), 2).join(" / ")) || "no answer";

export function fileFromPart(part: OutputPart | undefined, path: string): FileFacts | undefined {
  if (part?.state !== 0) return undefined;
  return fileFromBytes(path, part.bytes);
}

/** Error messages come in the same stream. */
const looksLikeAddress = (word: string): boolean => /^[\da-f]*[.:][\da-f.:]+$/.test(word);

export const readIdentity = (parts: ReadonlyMap<string, OutputPart>): IdentityFacts => ({
  hostname: partWord(parts.get("hostname")),
  machineId: partWord(parts.get("machine-id")),
  ...(parts.has("full-name") && { fullName: partWord(parts.get("full-name")) }),
  ...(parts.has("addresses") && {
    addresses: partWord(parts.get("addresses")).split(/\s+/, 256).filter(looksLikeAddress),
  }),
  time: Number(partWord(parts.get("time"))) || 0,
});

export function readService(parts: ReadonlyMap<string, OutputPart>, unit: string): ServiceFacts | undefined {
  const properties = parseUnitProperties(partText(parts.get(`service:${unit}`)));
  if (properties.get("LoadState") !== "loaded") return undefined;
  const requiredBy = [...properties]
    .flatMap(([property, units]) =>
      ["RequiredBy", "BoundBy", "ConsistsOf"].includes(property) ? units.split(" ") : [],
    )
    .filter((name) => /^[\w:@.\\-]+\.\w+$/.test(name));
  return {
    unit,
    active: ["active", "activating", "reloading"].includes(properties.get("ActiveState") ?? ""),
    enabled: properties.get("UnitFileState")?.startsWith("enabled") ?? false,
    stale: partText(parts.get(`stale:${unit}`)).trim() === "stale",
    ...(requiredBy.length === 0 ? {} : { requiredBy: [...new Set(requiredBy)] }),
  };
}

export function readinessOf(part: OutputPart | undefined): Readiness {
  const [path = "", ...rest] = partText(part).trimEnd().split("\n");
  const code = rest.at(-1) ?? "";
  const body = rest.slice(0, -1).join("\n");
  return {
    ready: code === "200" && body.trim() === "ok",
    asked: `/${path}`,
    seen: `HTTP ${code === "" || code === "000" ? "no answer" : escapeControls(code)}`,
  };
}

/** Seconds that a host's clock is ahead of this machine's: at least, and at most. Negative: behind. */
export interface ClockDifference {
  readonly least: number;
  readonly most: number;
}

/**
 * @param time the host's clock, in whole seconds since the epoch; 0 if unknown
 * @param askedAt this machine's clock before the question, in milliseconds; `answeredAt` is the same after it
 */
export function clockDifference(time: number, askedAt: number, answeredAt: number): ClockDifference | undefined {
  if (!(time > 0) || answeredAt < askedAt) return undefined;
  return { least: time - answeredAt / 1000, most: time + 1 - askedAt / 1000 };
}

/** Whether the host's short or full host name matches `name`. */
export const hasHostName = ({ hostname, fullName = "" }: IdentityFacts, name: string): boolean =>
  mayBeSameHost(hostname, name) || mayBeSameHost(fullName, name);
