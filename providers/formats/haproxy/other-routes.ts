/** Finds lines, other than a host's server lines, that send traffic to the host. */
import { type HostIdentity, addressMatcher, withoutReusedAddresses } from "../addresses.ts";
import type { Bind } from "./binds.ts";
import type { HaproxyConfig } from "./config.ts";
import type { ConfigLine } from "./lines.ts";
import { type ServerLine, addressPart, lineRefusal, quotedLine } from "./servers.ts";

/** Refuses if a `server-template`, `dispatch`, `set-dst` or another server's health check still uses the host. */
export function refuseRoutesToHost(
  lines: readonly ConfigLine[],
  leavingServers: readonly ServerLine[],
  host: HostIdentity,
): void {
  const isHost = addressMatcher(withoutReusedAddresses(host));
  const removedLines = new Set(leavingServers.map(({ line }) => line));
  for (const line of lines) {
    const route = removedLines.has(line) ? undefined : routeOf(line);
    if (!route || !isHost(addressPart(route.to))) continue;
    throw lineRefusal("other-route", line, {
      summary: `haproxy would still connect to ${host.name} after that host's server lines are removed.`,
      details: [`This line ${route.describe(host.name)}:`, quotedLine(line)],
      fix: `Change or remove that line, so that it no longer uses ${host.name}.`,
    });
  }
}

interface Route {
  readonly to: string;
  /** Returns the part of a refusal message that says how the line contacts the host, e.g. "sends traffic to X". */
  readonly describe: (name: string) => string;
}

function routeOf(line: ConfigLine): Route | undefined {
  const { keyword, body } = line;
  const trafficRoute = (to = ""): Route => ({ to, describe: (name) => `sends traffic to ${name}` });
  switch (keyword) {
    case "server-template":
      return { to: line.words[3] ?? "", describe: (name) => `is a template for servers that point to ${name}` };
    case "dispatch":
      return trafficRoute(line.words[1]);
    case "tcp-request":
    case "http-request":
      return body.includes("set-dst") ? trafficRoute(/\bset-dst\s+\w+\(([^)]*)\)/.exec(body)?.[1]) : undefined;
    case "server":
    case "default-server":
    case "tcp-check":
    case "http-check":
      return body.includes("addr") ? healthCheckRoute(line.words) : undefined;
    default:
      return undefined;
  }
}

function healthCheckRoute(words: readonly string[]): Route {
  const at = words.findIndex((word, index) => index > 0 && /^(?:agent-)?addr$/.test(word));
  return { to: words[at + 1] ?? "", describe: (name) => `sends the health checks of another server to ${name}` };
}

/** Returns the location of every `server-template`, and the address from which its servers are created. */
export const findServerTemplates = (config: HaproxyConfig): Omit<Bind, "port">[] =>
  config.lines
    .filter(({ keyword }) => keyword === "server-template")
    .map(({ file, number, section, words }) => ({
      file: file.path,
      line: number,
      section: section.title,
      address: words[3] ?? "",
    }));
