/** Parses the output of `balancerProbe`. */
import { isIpLiteral } from "../../formats/addresses.ts";
import type { FileFacts, PartlyKnown } from "../../formats/facts.ts";
import { HaproxyConfig } from "../../formats/haproxy/config.ts";
import { type ServerStats, parseServerStats } from "../../formats/haproxy/stats.ts";
import { maskHaproxyOutput } from "../../formats/masked-file.ts";
import { escapeControls, lastLines, truncatedList } from "../../formats/text/quote.ts";
import { undefinedIfRefused } from "../../formats/text/refusal.ts";
import { type IdentityFacts, type Readiness, parseIdentity, parseReadiness, parseUnitSection } from "../host/facts.ts";
import { type Section, type Sections, parseFramedOutput, printedBy } from "../host/sections.ts";
import { maxConfigFiles, maxResolvedNames, noDnsAnswer } from "./probe.ts";

export interface BalancerFacts extends PartlyKnown {
  readonly identity: IdentityFacts;
  /** The parsed configuration files. Empty if they cannot be read or edited; `filesOutput` then has the reason. */
  readonly config: HaproxyConfig<FileFacts>;
  readonly filesOutput: string;
  /** What to do if the files exceed a limit of this program. */
  readonly filesFix?: string;
  /** The path of the running haproxy binary. `options` has its arguments, which `haproxy -c` also needs. */
  readonly program: string;
  readonly options: readonly string[];
  readonly valid: boolean;
  readonly checkOutput: string;
  readonly active: boolean;
  readonly unitFault?: string;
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
  const [configCheck, stats] = [sections.get("valid"), sections.optional("stats", "the status of its servers")];
  const unitProperties = parseUnitSection(sections, "service");
  const active = ["active", "reloading"].includes(unitProperties.get("ActiveState") ?? "");
  const unitFault = { "not-found": "does not exist", masked: "is masked" }[unitProperties.get("LoadState") ?? ""];
  const args = sections.lines("words");
  const [socketLevel = "", ...socketWords] = sections.trimmed("socket").split(" ");
  const { files, ...problem } = parseConfigFiles(sections, path);
  const standbyFor = sections.optional("standby", "whether it is a keepalived standby")?.trim() ?? "";
  return {
    identity: parseIdentity(sections),
    config: new HaproxyConfig(files),
    ...problem,
    program: sections.trimmed("program") || "haproxy",
    options: sections.lines("options"),
    valid: configCheck.state === "present",
    checkOutput:
      escapeControls(lastLines(maskHaproxyOutput(printedBy(configCheck)), 4).join(" / ")) ||
      ("unknown" in configCheck ? configCheck.unknown : ""),
    active,
    ...(unitFault !== undefined && { unitFault }),
    canReload: unitProperties.get("CanReload") === "yes",
    version: escapeControls(
      /version (\S+)/.exec(sections.optional("version", "the version of haproxy") ?? "")?.[1] ?? "unknown",
    ),
    isMasterWorker: args.some((word) => word === "-W" || word === "-Ws"),
    needsReload: files.length > 0 && active && hasUnloadedEdit(sections),
    stats: stats ? undefinedIfRefused(() => parseServerStats(stats)) : undefined,
    socket: socketWords.join(" "),
    admin: socketLevel === "0",
    ...(api !== undefined && { api }),
    listening: sections.lines("listening").some((line) => line.startsWith("LISTEN")),
    through: parseReadiness(sections.text("through")),
    ...(isIpLiteral(standbyFor) && { standbyFor }),
    aliases: parseAliases(sections),
    ...sections.notChecked,
  };
}

function parseAliases(sections: Sections): BalancerFacts["aliases"] {
  const lines = sections.lines("aliases");
  if (lines.length > maxResolvedNames)
    sections.addNotChecked(
      "whether haproxy has a host under another DNS name",
      `its servers have more than ${maxResolvedNames} names, and only the first were resolved`,
    );
  const rows = lines.map((line) => line.split(" "));
  const unanswered = rows.flatMap(([name = "", ...addresses]) => (addresses.includes(noDnsAnswer) ? name : []));
  if (unanswered.length > 0)
    sections.addNotChecked(
      `whether ${truncatedList(unanswered.sort(), 4)} is one of the cluster's hosts`,
      "DNS did not answer within 3 s",
    );
  return Object.fromEntries(
    rows.map(([name = "", ...addresses]) => [name.toLowerCase(), addresses.filter((each) => each !== noDnsAnswer)]),
  );
}

/** Returns the numbers of the configuration files in the probe's output. They count from 1, in command-line order. */
const configFileNumbers = (sections: Sections): number[] =>
  Array.from({ length: Math.min(sections.number("count"), maxConfigFiles + 1) }, (_, index) => index + 1);

const unusableFileReasons: Partial<Record<Section["state"], string>> = {
  absent: "does not exist",
  large: "is larger than 4 MiB, which is the most that openshift-masters can read",
  unreadable: "is not a readable file",
};

/** Returns haproxy's configuration files. Returns none if haproxy does not load `path`, as edits would do nothing. */
function parseConfigFiles(sections: Sections, path: string) {
  const loadedFiles = configFileNumbers(sections).map((n) => {
    const written = escapeControls(sections.text(`path:${n}`));
    return { n, written, problem: unusableFileReasons[sections.get(`config:${n}`).state] };
  });
  if (loadedFiles.length === 0) return { files: [], filesOutput: "the host did not report which files haproxy loads" };
  const unreadableFile = loadedFiles.find(({ problem }) => problem !== undefined);
  if (unreadableFile !== undefined) {
    const { n, written, problem = "" } = unreadableFile;
    const tooMany = `haproxy loads more than ${maxConfigFiles} configuration files, which is the most that openshift-masters can read`;
    if (loadedFiles.length > maxConfigFiles)
      return { files: [], filesOutput: tooMany, filesFix: "Merge some of the configuration files." };
    const isLarge = sections.get(`config:${n}`).state === "large";
    return { files: [], filesOutput: `${written} ${problem}`, ...(isLarge && { filesFix: "Make that file smaller." }) };
  }
  const expectedPath = sections.trimmed("configured");
  const isConfiguredPathLoaded =
    expectedPath !== "" &&
    loadedFiles.some(({ n }) => `${sections.trimmed(`real:${n}`)}/`.startsWith(`${expectedPath}/`));
  if (!isConfiguredPathLoaded && path !== loadedFiles[0]?.written)
    return {
      files: [],
      filesOutput: `the running haproxy loads ${loadedFiles.map(({ written }) => written).join(" and ")}, not ${path}`,
    };
  return {
    files: loadedFiles.flatMap(({ n, written }) => sections.file(`config:${n}`, written) ?? []),
    filesOutput: "",
  };
}

/** This program saves a copy before each edit. A file modified within this time of such a copy counts as edited by it. */
const maxCopyToEditSeconds = 60;

/** Checks whether this program edited a file after haproxy loaded it. Edits by others must not trigger a reload. */
function hasUnloadedEdit(sections: Sections): boolean {
  const startedAt = sections.number("born");
  // Every reload is verified by this time, so a change must not begin without it.
  if (startedAt <= 0)
    sections.reject("born", "haproxy is running, but systemd knows no main process. Set PIDFile in its unit");
  return configFileNumbers(sections).some((n) => {
    const written = sections.number(`written:${n}`);
    const copiedAt = sections.number(`kept:${n}`);
    // One second of tolerance is needed, because ps reports whole seconds from a different clock.
    return copiedAt > 0 && Math.abs(copiedAt - written) <= maxCopyToEditSeconds && written > startedAt + 1;
  });
}
