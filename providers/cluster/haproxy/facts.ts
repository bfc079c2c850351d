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
  parseIdentity,
  parseReadiness,
  partLines,
  partText,
  trimmedText,
} from "../host/facts.ts";
import { type OutputPart, parseFramedOutput } from "../host/framed-output.ts";
import { maxConfigFiles } from "./probe.ts";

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
  const sections = parseFramedOutput(stdout);
  const [configCheck, stats] = [sections.get("valid"), sections.get("stats")];
  const unitProperties = parseUnitProperties(partText(sections.get("service")));
  const args = partLines(sections.get("words"));
  const [socketLevel = "", ...socketWords] = trimmedText(sections.get("socket")).split(" ");
  const { files, filesOutput } = parseConfigFiles(sections, path);
  const standbyFor = trimmedText(sections.get("standby"));
  return {
    identity: parseIdentity(sections),
    config: new HaproxyConfig(files),
    filesOutput,
    program: trimmedText(sections.get("program")) || "haproxy",
    options: partLines(sections.get("options")),
    valid: configCheck?.state === 0,
    checkOutput: escapeControls(lastLines(partText(configCheck), 4).map(maskLine).join(" / ")),
    active: ["active", "reloading"].includes(unitProperties.get("ActiveState") ?? ""),
    canReload: unitProperties.get("CanReload") === "yes",
    version: escapeControls(/version (\S+)/.exec(partText(sections.get("version")))?.[1] ?? "unknown"),
    isMasterWorker: args.some((word) => word === "-W" || word === "-Ws"),
    needsReload: hasUnloadedEdit(sections),
    stats: stats?.state === 0 ? undefinedIfRefused(() => parseServerStats(partText(stats))) : undefined,
    socket: socketWords.join(" "),
    admin: socketLevel === "0",
    ...(api !== undefined && { api }),
    listening: partLines(sections.get("listening")).some((line) => line.startsWith("LISTEN")),
    through: parseReadiness(sections.get("through")),
    ...(isIpLiteral(standbyFor) && { standbyFor }),
    aliases: Object.fromEntries(
      partLines(sections.get("aliases")).map((line) => {
        const [name = "", ...addresses] = line.split(" ");
        return [name.toLowerCase(), addresses];
      }),
    ),
  };
}

/** Returns the numbers of the configuration files in the probe's output. They count from 1, in command-line order. */
const configFileNumbers = (sections: ReadonlyMap<string, OutputPart>): number[] =>
  [...sections.keys()].flatMap((name) => (name.startsWith("config:") ? [Number(name.slice("config:".length))] : []));

function describeUnreadableFile(state: OutputPart["state"] | undefined): string {
  if (state === "absent") return "does not exist";
  return state === "large"
    ? "is larger than 4 MiB, which is the most that openshift-masters can read"
    : "is not a readable file";
}

/** Returns haproxy's configuration files. Returns none if haproxy does not load `path`, as edits would do nothing. */
function parseConfigFiles(
  sections: ReadonlyMap<string, OutputPart>,
  path: string,
): { files: FileFacts[]; filesOutput: string } {
  const loadedFiles = configFileNumbers(sections).map((n) => {
    const written = escapeControls(partText(sections.get(`path:${n}`)));
    return { written, real: trimmedText(sections.get(`real:${n}`)), part: sections.get(`config:${n}`) };
  });
  if (loadedFiles.length === 0) return { files: [], filesOutput: "the host did not report which files haproxy loads" };
  const expectedPath = trimmedText(sections.get("configured"));
  const isConfiguredPathLoaded =
    expectedPath !== "" && loadedFiles.some(({ real }) => real === expectedPath || real.startsWith(`${expectedPath}/`));
  const unreadableFile = loadedFiles.find(({ part }) => part?.state !== 0);
  if (unreadableFile !== undefined)
    return {
      files: [],
      filesOutput:
        loadedFiles.length > maxConfigFiles
          ? `haproxy loads more than ${maxConfigFiles} configuration files, which is the most that openshift-masters can read`
          : `${unreadableFile.written} ${describeUnreadableFile(unreadableFile.part?.state)}`,
    };
  if (!isConfiguredPathLoaded && path !== loadedFiles[0]?.written)
    return {
      files: [],
      filesOutput: `the running haproxy loads ${loadedFiles.map(({ written }) => written).join(" and ")}, not ${path}`,
    };
  return { files: loadedFiles.flatMap(({ part, written }) => fileFromPart(part, written) ?? []), filesOutput: "" };
}

/** This program saves a copy before each edit. A file modified within this time of such a copy counts as edited by it. */
const maxCopyToEditSeconds = 60;

/** Checks whether this program edited a file after haproxy loaded it. Edits by others must not trigger a reload. */
function hasUnloadedEdit(sections: ReadonlyMap<string, OutputPart>): boolean {
  const startedAt = Number(trimmedText(sections.get("born")));
  if (!(startedAt > 0)) return false;
  return configFileNumbers(sections).some((n) => {
    const written = Number(trimmedText(sections.get(`written:${n}`)));
    const copiedAt = Number(trimmedText(sections.get(`kept:${n}`)));
    // One second of tolerance is needed, because ps reports whole seconds from a different clock.
    return copiedAt > 0 && Math.abs(copiedAt - written) <= maxCopyToEditSeconds && written > startedAt + 1;
  });
}
