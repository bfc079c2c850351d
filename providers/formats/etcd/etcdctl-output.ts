/**
 * Parsers for the output of etcdctl v2 and v3, for etcd 3.2 to 3.4 (see etcd's `etcdctl/ctlv2/command` and
 * `ctlv3/command/printer*.go`). The 64-bit ids are kept as unpadded hex strings, as `member remove` takes them, and
 * revisions as decimal strings. Only parsed output is trusted: exit code 0 does not mean that a member is healthy.
 */
import { valueAt } from "../collections.ts";
import { escapeControls } from "../text/quote.ts";
import { Refusal } from "../text/refusal.ts";

/** One line of `member list`. An unstarted member has no name yet, and is identified by its peer URL. */
export interface ListedMember {
  /** The member id in lower-case hex. */
  readonly id: string;
  readonly name: string;
  readonly peerURLs: string[];
  readonly clientURLs: string[];
  readonly started: boolean;
  /** Whether the member is a non-voting learner (etcd 3.4 and later). */
  readonly learner: boolean;
}

/** One element of `endpoint status -w json`. Ids are in hex. `leaderId` is "0" if the member has no leader. */
export interface EndpointStatus {
  readonly endpoint: string;
  readonly clusterId: string;
  readonly memberId: string;
  readonly leaderId: string;
  /** The revision of the member's key-value store. It is a decimal number kept as a string. */
  readonly revision: string;
  readonly version: string;
  /** The size of the member's database in bytes. */
  readonly dbSize: number;
}

/** One element of `endpoint hashkv -w json` (etcd 3.3 and later). */
export interface EndpointHash {
  readonly memberId: string;
  /** The hash of the data between the last compaction and the requested revision, as a decimal number. */
  readonly hash: string;
  /** The revision of the last compaction, or "-1". Two members' hashes are comparable only at the same compaction. */
  readonly compactRevision: string;
}

/** One line of the output of `etcdctl endpoint health` (API v3). */
export interface EndpointHealth {
  readonly endpoint: string;
  readonly healthy: boolean;
  readonly detail: string;
}

/** The output of `etcdctl snapshot status -w json`. */
export interface SnapshotStatus {
  /** The etcd revision at which the snapshot was taken, as a decimal number. */
  readonly revision: string;
  readonly keys: number;
}

/** Formats a member id for etcdctl, as unpadded lower-case hex. @throws Refusal if it is not a 64-bit number */
export function formatMemberId(text: string): string {
  if (!/^\d{1,20}$/.test(text) || BigInt(text) >= 1n << 64n)
    throw new Refusal("output-unparsable", {
      summary: `etcdctl printed the id "${text}", but a decimal number of at most 64 bits was expected.`,
      fix: unparsableFix,
    });
  return BigInt(text).toString(16);
}

/**
 * Parses `member list` of v2, and of v3 in the simple format. Log lines are ignored.
 * @throws Refusal if a line cannot be parsed or no member is listed. A running etcd has at least one member, so empty
 * output (from `master-exec` when the pod is missing) must not be taken to mean that a member was removed.
 */
export function parseMembers(stdout: string): ListedMember[] {
  const members = withoutLogLines(stdout).map(
    (line) => parseV2Member(line) ?? parseV3Member(line) ?? refuseOutput("member list", line),
  );
  if (members.length === 0)
    throw new Refusal("output-unparsable", {
      summary: "`etcdctl member list` printed no members.",
      fix: "Check that etcd is running on the host.",
    });
  const duplicateMember = members.find((member, index) => members.findIndex(({ id }) => id === member.id) !== index);
  if (duplicateMember !== undefined)
    throw new Refusal("output-unparsable", {
      summary: `\`etcdctl member list\` printed member ${duplicateMember.id} twice.`,
      fix: unparsableFix,
    });
  return members;
}

function parseV2Member(line: string): ListedMember | undefined {
  const pattern = /^([0-9a-f]{1,16}): name=(\S+) peerURLs=(\S*) clientURLs=(\S*)(?: isLeader=(?:true|false))?$/i;
  const [, id, name, peers, clients] = pattern.exec(line) ?? [];
  if (id !== undefined) return member(id, name, peers, clients, true);
  const [, unstartedId, peerUrls] = /^([0-9a-f]{1,16})\[unstarted\]: peerURLs=(\S*)$/i.exec(line) ?? [];
  return unstartedId === undefined ? undefined : member(unstartedId, "", peerUrls, "", false);
}

/** Parses `id, started, name, peers, clients[, isLearner]`. URLs within a field are separated by "," with no space. */
function parseV3Member(line: string): ListedMember | undefined {
  const [id = "", status = "", name, peers, clients, learner, ...extra] = line.split(/, |,$/);
  const isValid =
    /^[0-9a-f]{1,16}$/i.test(id) && /^(un)?started$/.test(status) && /^(true|false)?$/.test(learner ?? "");
  if (!isValid || clients === undefined || extra.length > 0 || /\s/.test(`${name}${peers}${clients}`)) return undefined;
  if ((status === "started") === (name === "")) return undefined;
  return member(id, name, peers, clients, status === "started", learner === "true");
}

function member(id: string, name = "", peers = "", clients = "", started: boolean, learner = false): ListedMember {
  const splitUrls = (list: string): string[] => list.split(",").filter((url) => url !== "");
  return { id: id.toLowerCase(), name, peerURLs: splitUrls(peers), clientURLs: splitUrls(clients), started, learner };
}

/**
 * Parses `endpoint status -w json`, ignoring any stderr lines mixed into it. etcdctl prints an empty list as `null`. It
 * leaves out endpoints that did not respond, so callers must compare the result with the endpoints they queried.
 * @throws Refusal if the text is not the expected JSON, or an element lacks its member id
 */
export function parseEndpointStatus(json: string): EndpointStatus[] {
  const outputText = trimmedLines(json).find((line) => line.startsWith("[") || line === "null") ?? json;
  return parseEndpointList(outputText, "endpoint status").map((entry) => {
    const status = (...path: string[]): string => textAt(entry, "Status", ...path);
    if (textAt(entry, "Endpoint") === "") return refuseOutput("endpoint status", json.trim());
    return {
      endpoint: textAt(entry, "Endpoint"),
      clusterId: formatMemberId(status("header", "cluster_id") || "0"),
      memberId: formatMemberId(status("header", "member_id")),
      leaderId: formatMemberId(status("leader") || "0"),
      revision: status("header", "revision") || "0",
      version: status("version"),
      dbSize: Number(status("dbSize") || "0"),
    };
  });
}

/**
 * Parses `endpoint hashkv -w json`. Endpoints that returned no hash are missing from the result.
 * @throws Refusal if the text is not the expected JSON, or an element lacks its member id or hash
 */
export function parseHashKv(json: string): EndpointHash[] {
  return parseEndpointList(json, "endpoint hashkv").map((entry) => {
    const [hash, compactRevision] = [
      textAt(entry, "HashKV", "hash"),
      textAt(entry, "HashKV", "compact_revision") || "0",
    ];
    if (textAt(entry, "Endpoint") === "" || !/^\d{1,10}$/.test(hash) || !/^-?\d{1,19}$/.test(compactRevision))
      return refuseOutput("endpoint hashkv", json.trim());
    return { memberId: formatMemberId(textAt(entry, "HashKV", "header", "member_id")), hash, compactRevision };
  });
}

/** Parses v3 `endpoint health`, which etcdctl prints on stderr. Treat an endpoint without a line as unhealthy. */
export function parseHealth(output: string): EndpointHealth[] {
  return trimmedLines(output).flatMap((line) => {
    const [, endpoint, state, detail = ""] = /^(\S+) is (healthy|unhealthy): ?(.*)$/.exec(line) ?? [];
    return endpoint === undefined ? [] : [{ endpoint, healthy: state === "healthy", detail }];
  });
}

/** Parses `alarm list`, ignoring log lines. @throws Refusal if another line cannot be parsed */
export function parseAlarms(stdout: string): { memberId: string; alarm: string }[] {
  return withoutLogLines(stdout).map((line) => {
    const [, id, alarm] = /^memberID:(\d+) alarm:(\w+)$/.exec(line) ?? [];
    if (id === undefined || alarm === undefined) return refuseOutput("alarm list", line);
    return { memberId: formatMemberId(id), alarm };
  });
}

/** Parses `snapshot status -w json`. @throws Refusal for any other format */
export function parseSnapshotStatus(stdout: string): SnapshotStatus {
  const outputText = stdout.trim();
  const status = parseExactJson(outputText, "snapshot status");
  const [hash, revision, keys, size] = ["hash", "revision", "totalKey", "totalSize"].map((key) => textAt(status, key));
  if (!hash || !revision || !keys || !size) return refuseOutput("snapshot status", outputText);
  return { revision, keys: Number(keys) };
}

/**
 * Parses the revision and `count` of `get … -w json`. `count` covers the whole key range, even if fewer keys are
 * listed, and etcd omits it when it is 0. Other lines, such as warnings of etcdctl or `master-exec`, are ignored.
 * @throws Refusal if the expected JSON is missing
 */
export function parseKeyCount(stdout: string): { revision: string; count: number } {
  const json = trimmedLines(stdout).find((line) => line.startsWith("{")) ?? "";
  const response = parseExactJson(json, "get");
  const revision = textAt(response, "header", "revision");
  const count = textAt(response, "count") || "0";
  if (revision === "" || !/^\d{1,15}$/.test(count))
    throw unparsableOutput("get", `The output has no ${revision === "" ? "revision" : "valid key count"}.`);
  return { revision, count: Number(count) };
}

/** Finds the line with a JSON list in output that may also contain warnings. Returns "[]" if there is none. */
export const findJsonList = (output: string): string => output.split("\n").find((line) => line.startsWith("[")) ?? "[]";

/** Checks whether the output shows that etcdctl or etcd lacks a command. etcdctl 3.2 prints its help then. */
export const isUnsupportedCommand = (output: string): boolean =>
  /unknown (?:command|flag)|Endpoint related commands|code = Unimplemented|unknown (?:method|service)/i.test(output);

/** Extracts the reason why etcdctl failed: its last `Error` line, or else its last line that is not JSON. */
export function findEtcdctlError(output: string): string {
  const lines = output.split("\n").filter((line) => line.trim() !== "" && !/^(?:[[{]|null$)/.test(line));
  const reason = lines.findLast((line) => line.startsWith("Error")) ?? lines.at(-1) ?? "no response";
  return escapeControls(reason.replace(/^Error:\s*/, "").trim()).slice(0, 200);
}

/** Parses JSON but keeps integers as strings, because `JSON.parse` would round ids and revisions above 2^53. */
function parseExactJson(json: string, command: string): unknown {
  const jsonToken = /"(?:\\.|[^"\\])*"|-?\d+(?:\.\d+)?(?:[eE][+-]?\d+)?/g;
  const quotedJson = json.replace(jsonToken, (match) => (/^-?\d+$/.test(match) ? `"${match}"` : match));
  try {
    return JSON.parse(quotedJson);
  } catch {
    return refuseOutput(command, json.trim());
  }
}

function parseEndpointList(json: string, command: string): unknown[] {
  const list = parseExactJson(json, command) ?? [];
  if (!Array.isArray(list)) throw unparsableOutput(command, "The output is not a list of endpoints.");
  return list;
}

function textAt(root: unknown, ...path: string[]): string {
  const value = valueAt(root, path);
  return typeof value === "string" ? value : "";
}

function trimmedLines(output: string): string[] {
  return output
    .split("\n")
    .map((line) => line.trim())
    .filter((line) => line !== "");
}

/** The log line formats of etcdctl 3.2 to 3.4. Error lines must not match: ignoring them would hide a failure. */
const logLinePatterns = [
  /^\d{4}-\d\d-\d\d \d\d:\d\d:\d\d\.\d+ [DINTW] \| /,
  /^\{"level":"(?:debug|info|warn)",/,
  /^(?:INFO|WARNING): \d{4}\/\d\d\/\d\d \d\d:\d\d:\d\d /,
];
const withoutLogLines = (output: string): string[] =>
  trimmedLines(output).filter((line) => !logLinePatterns.some((pattern) => pattern.test(line)));

const unparsableFix = "If this happens again, report it as a bug in openshift-masters.";

const unparsableOutput = (command: string, details: string): Refusal =>
  new Refusal("output-unparsable", {
    summary: `Could not parse the output of \`etcdctl ${command}\`.`,
    details,
    fix: unparsableFix,
  });

function refuseOutput(command: string, line: string): never {
  throw unparsableOutput(command, `The unexpected output is "${line.slice(0, 200)}".`);
}
