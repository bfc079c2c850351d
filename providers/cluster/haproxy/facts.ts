/** Reads what `balancerProbe` prints. */
import { isIpLiteral } from "../../formats/addresses.ts";
import type { FileFacts } from "../../formats/facts.ts";
import { HaproxyConfig } from "../../formats/haproxy/edit.ts";
import { type ServerStats, statsOf } from "../../formats/haproxy/stats.ts";
import { maskLine } from "../../formats/text/mask.ts";
import { escapeControls, lastLines } from "../../formats/text/quote.ts";
import { parseUnitProperties } from "../../formats/unit-properties.ts";
import {
  type IdentityFacts,
  type Readiness,
  fileFromPart,
  partLines,
  partText,
  partWord,
  readIdentity,
  readinessOf,
} from "../host/facts.ts";
import { type OutputPart, parseFramedOutput } from "../host/framed-output.ts";

export interface BalancerFacts {
  readonly identity: IdentityFacts;
  /** Without files when they are not known or cannot be edited: `filesSeen` says why. */
  readonly config: HaproxyConfig<FileFacts>;
  readonly filesSeen: string;
  /** The program of the running unit, and the words of its command line that a check of the files needs too. */
  readonly program: string;
  readonly options: readonly string[];
  readonly valid: boolean;
  readonly validSeen: string;
  readonly active: boolean;
  readonly canReload: boolean;
  readonly version: string;
  /** Master and workers: a reload hands the listening sockets over. */
  readonly workers: boolean;
  /** We wrote a file, and haproxy has not loaded it yet. */
  readonly unloaded: boolean;
  /** Undefined without a stats socket that answers. */
  readonly stats: readonly ServerStats[] | undefined;
  /** Empty without one. */
  readonly socket: string;
  /** `level admin` is on its line. */
  readonly admin: boolean;
  /** `host:port` where the API answers through it, if not at its own address and the usual port. */
  readonly api?: string;
  readonly listening: boolean;
  readonly through: Readiness;
  /** The shared address that it binds and does not hold: `through` is then the answer of its partner. */
  readonly standbyFor?: string;
  /** Name → addresses, as that host resolves the names on its server lines and those of masters. */
  readonly aliases: Readonly<Record<string, readonly string[]>>;
}

/**
 * Facts from `balancerProbe`; `path` is the configuration file that is declared.
 * @param api where it was asked, if that is not as configured, nor at the usual port
 */
export function balancerFacts(stdout: string, path: string, api?: string): BalancerFacts {
  const parts = parseFramedOutput(stdout);
  const [valid, stats] = [parts.get("valid"), parts.get("stats")];
  const service = parseUnitProperties(partText(parts.get("service")));
  const words = partLines(parts.get("words"));
  const [level = "", ...socket] = partWord(parts.get("socket")).split(" ");
  const { files, filesSeen } = configFiles(parts, path);
  const standbyFor = partWord(parts.get("standby"));
  return {
    identity: readIdentity(parts),
    config: new HaproxyConfig(files),
    filesSeen,
    program: partWord(parts.get("program")) || "haproxy",
    options: partLines(parts.get("options")),
    valid: valid?.state === 0,
    validSeen: escapeControls(lastLines(partText(valid), 4).map(maskLine).join(" / ")),
    active: ["active", "reloading"].includes(service.get("ActiveState") ?? ""),
    canReload: service.get("CanReload") === "yes",
    version: escapeControls(/version (\S+)/.exec(partText(parts.get("version")))?.[1] ?? "unknown"),
    workers: words.some((word) => word === "-W" || word === "-Ws"),
    unloaded: isUnloaded(parts),
    stats: stats?.state === 0 ? statsOrNothing(partText(stats)) : undefined,
    socket: socket.join(" "),
    admin: level === "0",
    ...(api !== undefined && { api }),
    listening: partLines(parts.get("listening")).some((line) => line.startsWith("LISTEN")),
    through: readinessOf(parts.get("through")),
    ...(isIpLiteral(standbyFor) && { standbyFor }),
    aliases: Object.fromEntries(
      partLines(parts.get("aliases")).map((line) => {
        const [name = "", ...addresses] = line.split(" ");
        return [name.toLowerCase(), addresses];
      }),
    ),
  };
}

/** Numbered from 1, in the order of the command line. */
const fileNumbers = (parts: ReadonlyMap<string, OutputPart>): number[] =>
  [...parts.keys()].flatMap((name) => (name.startsWith("config:") ? [Number(name.slice("config:".length))] : []));

/** The declared path must be among those that the running haproxy reads, or an edit would have no effect. */
function configFiles(parts: ReadonlyMap<string, OutputPart>, path: string): { files: FileFacts[]; filesSeen: string } {
  const listed = fileNumbers(parts).map((n) => {
    const written = escapeControls(partText(parts.get(`path:${n}`)));
    return { written, real: partWord(parts.get(`real:${n}`)), part: parts.get(`config:${n}`) };
  });
  if (listed.length === 0) return { files: [], filesSeen: "no answer" };
  const configured = partWord(parts.get("configured"));
  const isDeclared =
    configured !== "" && listed.some(({ real }) => real === configured || real.startsWith(`${configured}/`));
  const unread = listed.find(({ part }) => part?.state !== 0);
  if (unread !== undefined) return { files: [], filesSeen: `${unread.written}: ${String(unread.part?.state)}` };
  if (!isDeclared && path !== listed[0]?.written)
    return {
      files: [],
      filesSeen: `haproxy there reads ${listed.map(({ written }) => written).join(" and ")} instead`,
    };
  return { files: listed.flatMap(({ part, written }) => fileFromPart(part, written) ?? []), filesSeen: "" };
}

/** A file was written by us if the copy that we keep of the old one is at most so many seconds older or newer. */
const editSeconds = 60;

/** Only our own edits count: what an administrator wrote and has not loaded yet stays so. */
function isUnloaded(parts: ReadonlyMap<string, OutputPart>): boolean {
  const born = Number(partWord(parts.get("born")));
  if (!(born > 0)) return false;
  return fileNumbers(parts).some((n) => {
    const written = Number(partWord(parts.get(`written:${n}`)));
    const kept = Number(partWord(parts.get(`kept:${n}`)));
    // ps counts whole seconds, from a clock of its own
    return kept > 0 && Math.abs(kept - written) <= editSeconds && written > born + 1;
  });
}

/** Statistics that were cut off count as none. */
function statsOrNothing(csv: string): ServerStats[] | undefined {
  try {
    return csv.includes("pxname") ? statsOf(csv) : undefined;
  } catch {
    return undefined;
  }
}
