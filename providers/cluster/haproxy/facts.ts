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
  trimmedText,
  parseIdentity,
  parseReadiness,
} from "../host/facts.ts";
import { type OutputPart, parseFramedOutput } from "../host/framed-output.ts";

export interface BalancerFacts {
  readonly identity: IdentityFacts;
  /** The parsed configuration files. Empty if they cannot be read or edited; `filesOutput` then has the reason. */
  readonly config: HaproxyConfig<FileFacts>;
  readonly filesOutput: string;
  /** The path of the running haproxy binary. `options` has its arguments, which `haproxy -c` also needs. */
  readonly program: string;
  readonly options: readonly string[];
  readonly valid: boolean;
  readonly checkOutput: string;
  readonly active: boolean;
  readonly canReload: boolean;
  readonly version: string;
  /** Whether haproxy runs in master-worker mode, in which a reload hands over the listening sockets. */
  readonly isMasterWorker: boolean;
  /** Whether this program wrote a configuration file that haproxy has not loaded yet. */
  readonly needsReload: boolean;
  /** The servers' statistics. Undefined if no stats socket responds, or if its output is truncated. */
  readonly stats: readonly ServerStats[] | undefined;
  /** The path of the stats socket. Empty if there is none. */
  readonly socket: string;
  /** Whether the stats socket is configured with `level admin`. */
  readonly admin: boolean;
  /** The API's `host:port` on this load balancer. Undefined if it is the host's own address and the default port. */
  readonly api?: string;
  readonly listening: boolean;
  readonly through: Readiness;
  /** The virtual IP, if this host is a keepalived standby. The API check (`through`) then reaches the active host. */
  readonly standbyFor?: string;
  /** Maps the host names of masters and of haproxy servers to their IP addresses, as resolved on the load balancer. */
  readonly aliases: Readonly<Record<string, readonly string[]>>;
}

/** Parses `balancerProbe`'s output. Pass `api` (`host:port`) only if it is neither configured nor the default. */
export function parseBalancerFacts(stdout: string, path: string, api?: string): BalancerFacts {
  const parts = parseFramedOutput(stdout);
  const [valid, stats] = [parts.get("valid"), parts.get("stats")];
  const service = parseUnitProperties(partText(parts.get("service")));
  const args = partLines(parts.get("words"));
  const [level = "", ...socket] = trimmedText(parts.get("socket")).split(" ");
  const { files, filesOutput } = parseConfigFiles(parts, path);
  const standbyFor = trimmedText(parts.get("standby"));
  return {
    identity: parseIdentity(parts),
    config: new HaproxyConfig(files),
    filesOutput,
    program: trimmedText(parts.get("program")) || "haproxy",
    options: partLines(parts.get("options")),
    valid: valid?.state === 0,
    checkOutput: escapeControls(lastLines(partText(valid), 4).map(maskLine).join(" / ")),
    active: ["active", "reloading"].includes(service.get("ActiveState") ?? ""),
    canReload: service.get("CanReload") === "yes",
    version: escapeControls(/version (\S+)/.exec(partText(parts.get("version")))?.[1] ?? "unknown"),
    isMasterWorker: args.some((word) => word === "-W" || word === "-Ws"),
    needsReload: hasUnloadedEdit(parts),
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

/** Returns the numbers of the configuration files in the probe's output. They count from 1, in command-line order. */
const fileNumbers = (parts: ReadonlyMap<string, OutputPart>): number[] =>
  [...parts.keys()].flatMap((name) => (name.startsWith("config:") ? [Number(name.slice("config:".length))] : []));

/** Returns haproxy's configuration files. Returns none if haproxy does not load `path`, as edits would do nothing. */
function parseConfigFiles(
  parts: ReadonlyMap<string, OutputPart>,
  path: string,
): { files: FileFacts[]; filesOutput: string } {
  const loadedFiles = fileNumbers(parts).map((n) => {
    const written = escapeControls(partText(parts.get(`path:${n}`)));
    return { written, real: trimmedText(parts.get(`real:${n}`)), part: parts.get(`config:${n}`) };
  });
  if (loadedFiles.length === 0) return { files: [], filesOutput: "no answer" };
  const expectedPath = trimmedText(parts.get("configured"));
  const readsExpectedPath =
    expectedPath !== "" && loadedFiles.some(({ real }) => real === expectedPath || real.startsWith(`${expectedPath}/`));
  const unreadable = loadedFiles.find(({ part }) => part?.state !== 0);
  if (unreadable !== undefined)
    return { files: [], filesOutput: `${unreadable.written}: ${String(unreadable.part?.state)}` };
  if (!readsExpectedPath && path !== loadedFiles[0]?.written)
    return {
      files: [],
      filesOutput: `haproxy there reads ${loadedFiles.map(({ written }) => written).join(" and ")} instead`,
    };
  return { files: loadedFiles.flatMap(({ part, written }) => fileFromPart(part, written) ?? []), filesOutput: "" };
}

/** This program copies a file before each edit. A change this close in time to a copy counts as such an edit. */
const editWindowSeconds = 60;

/** Checks whether this program edited a file after haproxy loaded it. Edits by others must not trigger a reload. */
function hasUnloadedEdit(parts: ReadonlyMap<string, OutputPart>): boolean {
  const startedAt = Number(trimmedText(parts.get("born")));
  if (!(startedAt > 0)) return false;
  return fileNumbers(parts).some((n) => {
    const written = Number(trimmedText(parts.get(`written:${n}`)));
    const copiedAt = Number(trimmedText(parts.get(`kept:${n}`)));
    // One second of tolerance is needed, because ps reports whole seconds from a different clock.
    return copiedAt > 0 && Math.abs(copiedAt - written) <= editWindowSeconds && written > startedAt + 1;
  });
}
