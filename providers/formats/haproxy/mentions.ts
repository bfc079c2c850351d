/**
 * Finds the lines that refer to a server. `nbsrv(api)` only counts servers, so it is not a reference. Source: haproxy
 * configuration manual, "Proxies", "Server and default-server options", "Using ACLs and fetching samples".
 */
import type { ConfigLine } from "./lines.ts";
import { optionsOf, hasServers, type ServerLine } from "./servers.ts";

/** Keywords that are valid only in a section with servers. Elsewhere, haproxy ignores them or fails to start. */
const SERVER_SECTION_KEYWORDS = /^(?:server|server-template|use-server|stick)$/;

/** Returns the servers that a line refers to, as `backend/server`, or as `?/server` if any backend may be meant. */
export function mentionedServers(line: ConfigLine): string[] {
  const { section, keyword } = line;
  const mayBeAnyBackend = /^(?:frontend|defaults)$/.test(section.kind) && !SERVER_SECTION_KEYWORDS.test(keyword);
  const backend = hasServers(section) ? section.name : mayBeAnyBackend ? "?" : undefined;
  return serverNamesIn(line).flatMap((name) => {
    if (name.includes("/")) return [name];
    return backend === undefined ? [] : [`${backend}/${name}`];
  });
}

function serverNamesIn(line: ConfigLine): string[] {
  const { keyword, body } = line;
  if (/^(?:server|default-server|server-template)$/.test(keyword)) {
    return body.includes("track") ? wordsAfter(line.words, "track") : [];
  }
  if (!body.includes("srv") && !/^(?:bind|use-server|stick)$/.test(keyword)) return [];
  const { words } = line;
  switch (keyword) {
    case "bind":
      return words.slice(1, 2).flatMap((address) => /^(?:rhttp|rev)@(.+)$/.exec(address)?.[1] ?? []);
    case "use-server":
      return [...words.slice(1, 2), ...serversInExpressions(line, words)];
    case "stick":
      return [...words.slice(1), ...serversInExpressions(line, words)];
    default:
      return serversInExpressions(line, words);
  }
}

function serversInExpressions({ body }: ConfigLine, words: readonly string[]): string[] {
  if (!body.includes("srv")) return [];
  return [...serversInCalls(words.join(" ")), ...aclOperands(words, "srv_name"), ...wordsAfter(words, "attach-srv")];
}

const wordsAfter = (words: readonly string[], option: string): string[] =>
  words.filter((_, index) => words[index - 1] === option);

/** Finds the servers in calls such as `srv_is_up(backend/name)` and `str(backend/name),srv_queue`. */
function serversInCalls(text: string): string[] {
  const calls = text.matchAll(/\bsrv_\w+\(\s*["']?([^),\s"']+)|\bstr\(\s*["']?([^),\s"']+)["']?\s*\),srv_queue\b/g);
  return [...calls].map(([, fetchArg, strArg]) => fetchArg ?? strArg ?? "");
}

/** Returns the values that an ACL compares with, e.g. `m1` and `m2` in `acl x srv_name m1 m2`. */
function aclOperands(words: readonly string[], fetchName: string): string[] {
  return words.flatMap((word, index) => {
    if (word !== fetchName && !word.startsWith(`${fetchName},`)) return [];
    const braceIndex = words.indexOf("}", index);
    return words.slice(index + 1, braceIndex < 0 ? undefined : braceIndex);
  });
}

/** Returns the server ids that a line tests, as in `acl x srv_id 3`. For a range or `gt 2`, returns `[undefined]`. */
export function testedServerIds(line: ConfigLine): (number | undefined)[] {
  if (!line.body.includes("srv_id")) return [];
  const operands = aclOperands(line.words, "srv_id");
  const ids = operands.map((pattern) => (/^\d+$/.test(pattern) ? Number(pattern) : undefined));
  return operands.some((pattern) => /^(?:[gl][et]|\d*:\d*)$/.test(pattern))
    ? [undefined]
    : ids.filter((number) => number !== undefined);
}

/** Returns the server ids that will refer to another server, or to none, once the leaving servers are removed. */
export function staleServerIds(servers: readonly ServerLine[], leavingServers: ReadonlySet<ServerLine>): Set<number> {
  const oldIds = assignServerIds(servers);
  const newIds = assignServerIds(servers.filter((server) => !leavingServers.has(server)));
  return new Set([...oldIds].flatMap(([number, server]) => (newIds.get(number) === server ? [] : [number])));
}

/** Numbers servers as haproxy does: each server without an `id` option gets the next unused id, starting at 1. */
function assignServerIds(servers: readonly ServerLine[]): Map<number, ServerLine> {
  const ids = new Map<number, ServerLine>();
  for (const server of servers) {
    const id = wordsAfter(optionsOf(server), "id")[0];
    if (id !== undefined) ids.set(Number(id), server);
  }
  const serversWithId = new Set(ids.values());
  let nextId = 1;
  for (const server of servers) {
    if (serversWithId.has(server)) continue;
    while (ids.has(nextId)) nextId++;
    ids.set(nextId++, server);
  }
  return ids;
}
