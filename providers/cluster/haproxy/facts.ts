/** Parses the output of `balancerProbe`. */
import { isIpLiteral } from "../../formats/addresses.ts";
import type { FileFacts } from "../../formats/facts.ts";
import { HaproxyConfig } from "../../formats/haproxy/config.ts";
import { type ServerStats, parseServerStats } from "../../formats/haproxy/stats.ts";
import { maskLine } from "../../formats/text/mask.ts";
import { escapeControls, lastLines } from "../../formats/text/quote.ts";
import { undefinedIfRefused } from "../../formats/text/refusal.ts";
import { parseUnitProperties } from "../../formats/unit-properties.ts";
import {
  type IdentityFacts,
  type Readiness,
  fileFromPart,
  partLines,
  partText,
  partTrimmed,
  parseIdentity,
  parseReadiness,
} from "../host/facts.ts";
import { type OutputPart, parseFramedOutput } from "../host/framed-output.ts";

export interface BalancerFacts {
  readonly identity: IdentityFacts;
  /** Has no files if they are unknown or cannot be edited. `filesOutput` then has the reason. */
  readonly config: HaproxyConfig<FileFacts>;
  readonly filesOutput: string;
  /** The running haproxy binary. `options` has those of its arguments that a configuration check also needs. */
  readonly program: string;
  readonly options: readonly string[];
  readonly valid: boolean;
  readonly checkOutput: string;
  readonly active: boolean;
  readonly canReload: boolean;
  readonly version: string;
  /** Whether haproxy runs in master-worker mode, in which a reload hands over the listening sockets. */
  readonly workers: boolean;
  /** Whether this program wrote a configuration file that haproxy has not loaded yet. */
  readonly unloaded: boolean;
  /** Undefined if no stats socket responds, or if its output is truncated. */
  readonly stats: readonly ServerStats[] | undefined;
  /** The path of the stats socket. Empty if there is none. */
  readonly socket: string;
  /** Whether the stats socket is configured with `level admin`. */
  readonly admin: boolean;
  /** The `host:port` of the API on this load balancer, if it is not the host's own address and the default port. */
  readonly api?: string;
  readonly listening: boolean;
  readonly through: Readiness;
  /** The virtual IP that this standby binds but does not hold. `through` is then the active partner's response. */
  readonly standbyFor?: string;
  /** The addresses of the masters' names and the names on server lines, as the load balancer resolves them. */
  readonly aliases: Readonly<Record<string, readonly string[]>>;
}

/**
 * @param path the declared configuration file
 * @param api the `host:port` that was probed, if it is neither the configured one nor on the default port
 */
export function parseBalancerFacts(stdout: string, path: string, api?: string): BalancerFacts {
  const parts = parseFramedOutput(stdout);
  const [valid, stats] = [parts.get("valid"), parts.get("stats")];
  const service = parseUnitProperties(partText(parts.get("service")));
  const args = partLines(parts.get("words"));
  const [level = "", ...socket] = partTrimmed(parts.get("socket")).split(" ");
  const { files, filesOutput } = parseConfigFiles(parts, path);
  const standbyFor = partTrimmed(parts.get("standby"));
  return {
    identity: parseIdentity(parts),
    config: new HaproxyConfig(files),
    filesOutput,
    program: partTrimmed(parts.get("program")) || "haproxy",
    options: partLines(parts.get("options")),
    valid: valid?.state === 0,
    checkOutput: escapeControls(lastLines(partText(valid), 4).map(maskLine).join(" / ")),
    active: ["active", "reloading"].includes(service.get("ActiveState") ?? ""),
    canReload: service.get("CanReload") === "yes",
    version: escapeControls(/version (\S+)/.exec(partText(parts.get("version")))?.[1] ?? "unknown"),
    workers: args.some((word) => word === "-W" || word === "-Ws"),
    unloaded: hasUnloadedEdit(parts),
    stats: stats?.state === 0 ? undefinedIfRefused(() => parseServerStats(partText(stats))) : undefined,
    socket: socket.join(" "),
    admin: level === "0",
    ...(api !== undefined && { api }),
    listening: partLines(parts.get("listening")).some((line) => line.startsWith("LISTEN")),
    through: parseReadiness(parts.get("through")),
    ...(isIpLiteral(standbyFor) && { standbyFor }),
    aliases: Object.fromEntries(
      partLines(parts.get("aliases")).map((line) => {
        const [name = "", ...addresses] = line.split(" ");
        return [name.toLowerCase(), addresses];
      }),
    ),
  };
}

/** Configuration files are numbered from 1, in command-line order. */
const fileNumbers = (parts: ReadonlyMap<string, OutputPart>): number[] =>
  [...parts.keys()].flatMap((name) => (name.startsWith("config:") ? [Number(name.slice("config:".length))] : []));

/** The running haproxy must read the declared path. Otherwise an edit would have no effect. */
function parseConfigFiles(
  parts: ReadonlyMap<string, OutputPart>,
  path: string,
): { files: FileFacts[]; filesOutput: string } {
  const listed = fileNumbers(parts).map((n) => {
    const written = escapeControls(partText(parts.get(`path:${n}`)));
    return { written, real: partTrimmed(parts.get(`real:${n}`)), part: parts.get(`config:${n}`) };
  });
  if (listed.length === 0) return { files: [], filesOutput: "no answer" };
  const configured = partTrimmed(parts.get("configured"));
  const isDeclared =
    configured !== "" && listed.some(({ real }) => real === configured || real.startsWith(`${configured}/`));
  const unread = listed.find(({ part }) => part?.state !== 0);
  if (unread !== undefined) return { files: [], filesOutput: `${unread.written}: ${String(unread.part?.state)}` };
  if (!isDeclared && path !== listed[0]?.written)
    return {
      files: [],
      filesOutput: `haproxy there reads ${listed.map(({ written }) => written).join(" and ")} instead`,
    };
  return { files: listed.flatMap(({ part, written }) => fileFromPart(part, written) ?? []), filesOutput: "" };
}

/** A file was written by this program if its `.before-*` copy was made within this many seconds of the write. */
const editWindowSeconds = 60;

/** Detects only edits by this program. An administrator's edit that is not loaded yet must not trigger a reload. */
function hasUnloadedEdit(parts: ReadonlyMap<string, OutputPart>): boolean {
  const startedAt = Number(partTrimmed(parts.get("born")));
  if (!(startedAt > 0)) return false;
  return fileNumbers(parts).some((n) => {
    const written = Number(partTrimmed(parts.get(`written:${n}`)));
    const copiedAt = Number(partTrimmed(parts.get(`kept:${n}`)));
    // One second of tolerance is needed, because ps reports whole seconds from a different clock.
    return copiedAt > 0 && Math.abs(copiedAt - written) <= editWindowSeconds && written > startedAt + 1;
  });
}
