/** Adds server lines for a master that is not in any pool yet, modeled on the lines of the other masters. */
import { type HostIdentity, bracketIpv6, canonicalAddress, hostApiPort, isIpLiteral } from "../addresses.ts";
import { groupBy } from "../collections.ts";
import { joinLines } from "../text/lines.ts";
import { Refusal } from "../text/refusal.ts";
import type { HaproxyConfig } from "./config.ts";
import { apiLines, withoutDisabledMark } from "./edit.ts";
import { addMissingLineEnds } from "./former-positions.ts";
import { type ServerLine, groupBySection, lineRefusal, sectionKey, serversOfHost } from "./servers.ts";
import { haproxyWordValues, haproxyWords } from "./tokens.ts";

/** Options that cannot be copied, because their value is specific to one server or they disable the server. */
const serverSpecificOption = /^(?:id|cookie|addr|agent-addr|track|redir|verifyhost|disabled)$/;

/**
 * Adds a server line for the host to each API pool that contains all the other masters, after their last line. Each
 * host's first address must be its declared address. @throws Refusal if no existing line is safe to copy
 */
export function addHostServers(
  config: HaproxyConfig,
  host: HostIdentity,
  peers: readonly HostIdentity[],
): HaproxyConfig {
  const sections = groupBySection(config.servers);
  const models = peers.flatMap((other) => apiServersOf(config, other).map((server) => ({ server, of: other })));
  const newLines = new Map(
    [...groupBy(models, ({ server }) => sectionKey(server.section))]
      .filter(([, poolModels]) => new Set(poolModels.map(({ of }) => of)).size === peers.length)
      .map(([key, poolModels]) => {
        const lastModel = poolModels.reduce((a, b) => (b.server.line.number > a.server.line.number ? b : a));
        requireUsableModel(poolModels, lastModel, host);
        return [lastModel.server.line, buildServerLine(lastModel, host, sections.get(key) ?? [])];
      }),
  );
  if (newLines.size === 0)
    throw new Refusal("server-line-missing", {
      summary: `Could not find the haproxy backend to add ${host.name} to.`,
      details:
        "A server line is added automatically only to an API backend that lists all the other masters. No backend lists all of them.",
      fix: `Manually add a server line for ${host.name} to each backend that serves the API. Then reload haproxy.`,
    });
  return config.withTexts((file) => {
    const lines = config.lines.filter((line) => line.file === file);
    if (!lines.some((line) => newLines.has(line))) return file.text;
    const editedLines = lines.flatMap((line) => {
      const body = newLines.get(line);
      return body === undefined ? [line] : [line, { body, eol: line.eol }];
    });
    return joinLines(addMissingLineEnds(editedLines));
  });
}

/** Another master's server line, copied to create the new master's line. `of` is the other master. */
interface ModelLine {
  readonly server: ServerLine;
  readonly of: HostIdentity;
}

function apiServersOf(config: HaproxyConfig, host: HostIdentity): ServerLine[] {
  const entries = apiLines(config, host);
  return serversOfHost(config.servers, host).filter(({ line }) =>
    entries.some((entry) => entry.file === line.file.path && entry.line === line.number),
  );
}

const serverOptions = ({ line }: ServerLine): string[] => haproxyWordValues(withoutDisabledMark(line.body)).slice(3);

function requireUsableModel(poolModels: readonly ModelLine[], { server, of }: ModelLine, host: HostIdentity): void {
  const refusal = (reason: string): Refusal =>
    lineRefusal("server-line-missing", server.line, {
      summary: `Cannot generate a haproxy server line for ${host.name}.`,
      details: `A new server line is normally copied from an existing line. Line ${server.line.number}, for ${of.name}, cannot be copied. ${reason}`,
      fix: `Manually add a server line for ${host.name} to \`${server.section.title}\`. Then reload haproxy.`,
    });
  const options = serverOptions(server);
  const other = poolModels.find((model) => serverOptions(model.server).join("\n") !== options.join("\n"));
  if (other !== undefined)
    throw refusal(
      `Line ${other.server.line.number}, for ${other.of.name}, has different options. openshift-masters cannot tell which options ${host.name} needs.`,
    );
  if (
    options.some(
      (word) => serverSpecificOption.test(word) || [of.name, ...of.addresses].some((name) => word.includes(name)),
    )
  )
    throw refusal(
      `Line ${server.line.number} has an option that is only valid for one server, such as \`id\`, \`cookie\` or the host's own name.`,
    );
  if (server.line.isConditional)
    throw refusal(
      `Line ${server.line.number} is between \`.if\` and \`.endif\`. Conditional blocks are not edited automatically.`,
    );
  if (hostApiPort(host) !== hostApiPort(of))
    throw refusal(`${of.name} uses API port ${hostApiPort(of)}, but ${host.name} uses port ${hostApiPort(host)}.`);
  if (isIpLiteral(server.bareHost) && canonicalAddress(server.bareHost) !== canonicalAddress(of.addresses[0] ?? ""))
    throw refusal(
      `Line ${server.line.number} does not use the address that ${of.name} has in the stack configuration.`,
    );
}

/** Builds the host's server line by copying another line's spacing, port and options. It uses an address, not DNS. */
function buildServerLine({ server, of }: ModelLine, host: HostIdentity, pool: readonly ServerLine[]): string {
  const body = withoutDisabledMark(server.line.body);
  const { words } = haproxyWords(body);
  const [, name, address] = words;
  const port = /:[^:\]]*$/.exec(server.address)?.[0] ?? "";
  return [
    body.slice(0, name?.start),
    unusedServerName(server.name, of, host, new Set(pool.map((other) => other.name))),
    body.slice(name?.end, address?.start),
    `${bracketIpv6(host.addresses[0] ?? host.name)}${port}`,
    body.slice(address?.end, words.at(-1)?.end),
  ].join("");
}

/** Picks an unused server name in the style of another server's name: the host's name, or the next free number. */
export function unusedServerName(
  model: string,
  of: HostIdentity,
  host: HostIdentity,
  usedNames: ReadonlySet<string>,
): string {
  const shortName = ({ name }: HostIdentity): string => name.split(".")[0] ?? name;
  const [, prefix = "", digits = ""] = /^([\w.-]{0,99}?)(\d{1,6})$/.exec(model) ?? [];
  const hostLabel = model === of.name ? host.name : shortName(host);
  const isNumbered = digits !== "" && model !== of.name && model !== shortName(of);
  if (!isNumbered && !usedNames.has(hostLabel)) return hostLabel;
  for (let n = Number(digits) + 1; ; n += 1) {
    const name = isNumbered ? prefix + String(n).padStart(digits.length, "0") : `${hostLabel}-${n}`;
    if (!usedNames.has(name)) return name;
  }
}
