/**
 * Determines how to reach a host: address, user, keys and bastions. The order of precedence is the host's own settings,
 * the common settings, the OpenSSH configuration (if `ssh.config` is set), and our defaults.
 */
import { homedir, hostname } from "node:os";
import { dirname, resolve } from "node:path";
import { escapeControls, quote } from "../../formats/text/quote.ts";
import { Refusal } from "../../formats/text/refusal.ts";
import { expandHome } from "../machine/home.ts";
import { parseProxyBastion, parseJumpHost } from "./arguments.ts";
import { OpenSshConfig, type SshConfigOptions, ignoredOptions, hasSupportedOption } from "./client-config.ts";
import type { HostKeyLookup } from "./host-key.ts";
import type { SshKeySettings } from "./private-key.ts";
import { proxyFolder } from "./proxy-command.ts";
import { type Bastion, type SshSettings, type SshTarget, sshSettingsFor } from "./settings.ts";

export interface SshRoute {
  readonly user: string;
  readonly address: string;
  readonly port: number;
  readonly keys: SshKeySettings;
  readonly hostKey: HostKeyLookup;
  /** The last bastion before this host. */
  readonly through?: BastionRoute;
  /** A shell command whose stdin and stdout carry the connection, and the folder in which it runs. */
  readonly proxyCommand?: string;
  readonly cwd?: string;
  /** True if the OpenSSH configuration sets a supported option for this host. */
  readonly usesSshConfig: boolean;
  /** True if the OpenSSH configuration sets the user for this host. */
  readonly hasOwnUser: boolean;
  /** The options in this host's OpenSSH configuration that this program does not support. */
  readonly ignoredOptions: readonly string[];
}

export interface BastionRoute extends SshRoute {
  /** Identifies the bastion and the route to it. Bastion routes with the same id share one connection. */
  readonly id: string;
}

/** Returns the bastions in connection order, followed by the host itself. */
export const hopsOf = (route: SshRoute): SshRoute[] => [...(route.through ? hopsOf(route.through) : []), route];

/** A chain of more bastions than this is treated as a loop in the configuration. */
const maxBastions = 8;
const noOptions: SshConfigOptions = new Map();

/** The input for resolving one hop of a route, which is either a bastion or the target host. */
interface HopInput {
  /** The host's name in known_hosts. */
  readonly name: string;
  /** The host argument that was passed to `ssh -G`. */
  readonly host: string;
  readonly address: string;
  readonly settings: SshSettings;
  readonly options: SshConfigOptions;
  /** The bastions to go through. If undefined, they are taken from the OpenSSH `options`. */
  readonly bastions: readonly Bastion[] | undefined;
  /** The number of hops from this host to the target, which is 0 for the target itself. */
  readonly depth: number;
}

export class SshRoutes {
  readonly #settings: SshSettings;
  readonly #config: OpenSshConfig | undefined;

  constructor(settings: SshSettings) {
    const { config = false } = settings;
    this.#settings = settings;
    this.#config = config === false ? undefined : new OpenSshConfig(config);
  }

  /** Determines the route to a host. @throws Refusal if the OpenSSH configuration cannot be read or applied */
  async routeTo({ name, address, logIn = {} }: SshTarget): Promise<SshRoute> {
    const settings = sshSettingsFor(this.#settings, logIn);
    const { sshAddress } = logIn;
    const host = sshAddress ?? name;
    const options = await (sshAddress === undefined
      ? this.#mergedOptions(name, address, settings.user)
      : this.#optionsFor(sshAddress, settings.user));
    const bastions = logIn.bastion === false ? [] : settings.bastion && [settings.bastion];
    return this.#resolveHop({ name, host, address: sshAddress ?? address, settings, options, bastions, depth: 0 });
  }

  async #optionsFor(host: string, user: string | undefined): Promise<SshConfigOptions> {
    return (await this.#config?.optionsFor(host, user)) ?? noOptions;
  }

  /**
   * Merges the OpenSSH options for a host's name and for its address. Options set specifically for the name win. If the
   * name has a HostName or a proxy, the options for the address are ignored.
   */
  async #mergedOptions(name: string, address: string, user: string | undefined): Promise<SshConfigOptions> {
    const nameOptions = await this.#optionsFor(name, user);
    if (["hostname", "proxyjump", "proxycommand"].some((option) => nameOptions.has(option))) return nameOptions;
    const addressOptions = await this.#optionsFor(address, user);
    const wildcardOptions = await this.#optionsFor("any-host.invalid", user).catch(() => noOptions);
    const isSpecific = (option: string): boolean =>
      nameOptions.get(option)?.join() !== wildcardOptions.get(option)?.join();
    return new Map([
      ...[...nameOptions].filter(([option]) => isSpecific(option)),
      ...[...addressOptions].filter(([option]) => !isSpecific(option)),
    ]);
  }

  async #resolveHop(input: HopInput): Promise<SshRoute> {
    const { name, host, settings, options, depth } = input;
    if (options.has("knownhostscommand"))
      throw new Refusal("ssh-config", {
        summary: `The OpenSSH configuration sets \`KnownHostsCommand\` for ${host}, which can revoke keys but is not supported.`,
        fix: `Put the keys that it prints into known_hosts, including any \`@revoked\` lines. Then set \`KnownHostsCommand none\` for ${host}, at the top of the configuration.`,
      });
    const defaults = await this.#config?.defaults();
    const option = (key: string): string | undefined => options.get(key)?.[0];
    const localUser = defaults?.get("user")?.[0] ?? "root";
    const user = settings.user ?? option("user") ?? (depth === 0 ? "root" : localUser);
    const address = option("hostname") ?? input.address;
    const port = settings.port ?? Number(option("port") ?? 22);
    const tokens = { h: address, p: String(port), r: user, n: host, u: localUser, d: homedir(), l: hostname() };
    const { config } = this.#settings;
    const cwd = typeof config === "string" ? proxyFolder(option("proxycommand") ?? "", expandHome(config)) : ".";
    const bastions = input.bastions ?? bastionsInOptions(options, tokens, cwd);
    const command = bastions === undefined ? option("proxycommand") : undefined;
    const through = await this.#bastionRoute(bastions ?? [], settings, depth + 1);
    const [alias, revokedKeys] = [option("hostkeyalias"), option("revokedhostkeys")];
    const { privateKeyPath, agent, knownHosts } = settings;
    return {
      user,
      address,
      port,
      keys: {
        privateKeyPath,
        agent,
        ...(defaults && { openSshKeys: keysInOptions(options, defaults, tokens, settings) }),
      },
      hostKey: {
        files: knownHosts === undefined ? knownHostsInOptions(options, defaults) : [knownHosts],
        revokingFiles: knownHostsInOptions(options, defaults),
        ...(revokedKeys !== undefined && { revokedKeys: expandHome(expandPathTokens(revokedKeys, tokens)) }),
        ...(defaults && { triesWithoutPort: true }),
        ...(command !== undefined && { isProvidedLate: true }),
        // ssh looks up a HostKeyAlias without the port.
        ...(alias === undefined ? { names: [...new Set([name, address])], port } : { names: [alias], port: 22 }),
      },
      ...(through && { through }),
      ...(command !== undefined && { proxyCommand: expandTokens(command, tokens, quote), cwd }),
      hasOwnUser: options.has("user"),
      usesSshConfig: hasSupportedOption(options),
      ignoredOptions: ignoredOptions(options),
    };
  }

  /** Returns the route to the last bastion. A bastion without its own private key uses the key of the host behind it. */
  async #bastionRoute(
    chain: readonly Bastion[],
    nextHop: SshSettings,
    depth: number,
  ): Promise<BastionRoute | undefined> {
    const bastion = chain.at(-1);
    if (bastion === undefined) return undefined;
    const { host, user, port, privateKeyPath } = bastion;
    if (depth > maxBastions)
      throw new Refusal("ssh-config", {
        summary: `The SSH jump host settings for the bastion ${host} form a loop.`,
        details:
          "In the OpenSSH configuration (`ssh.config`), a ProxyJump or ProxyCommand also applies to the bastion itself, for example through `Host *`.",
        fix: "Set `ProxyJump none` for the bastion that this machine can reach directly.",
      });
    const settings = { ...sshSettingsFor(nextHop, { privateKeyPath }), user, port };
    const options = await this.#optionsFor(host, user);
    const bastions = chain.length > 1 ? chain.slice(0, -1) : undefined;
    const route = await this.#resolveHop({ name: host, host, address: host, settings, options, bastions, depth });
    return { ...route, id: `${route.through?.id ?? ""}${JSON.stringify(bastion)}` };
  }
}

/** The values of ssh's `%` tokens, such as `%h`. */
type PercentTokens = Readonly<Record<string, string>>;

const expandTokens = (text: string, tokens: PercentTokens, escape = (value: string): string => value): string =>
  text.replace(/%(.)/g, (match, letter: string) => escape(letter === "%" ? "%" : (tokens[letter] ?? match)));

const expandPathTokens = (text: string, tokens: PercentTokens): string =>
  expandTokens(text, tokens).replace(/\$\{(\w+)\}/g, (match, name: string) => process.env[name] ?? match);

/** Returns the bastions in ProxyJump or in a plain `ssh -W` ProxyCommand, or undefined if there are none. */
function bastionsInOptions(options: SshConfigOptions, tokens: PercentTokens, cwd: string): Bastion[] | undefined {
  const [jumps] = options.get("proxyjump") ?? [];
  if (jumps === undefined) {
    const bastion = parseProxyBastion(options.get("proxycommand")?.[0] ?? "");
    const key = bastion?.privateKeyPath;
    return bastion && [{ ...bastion, ...(key && cwd !== "." && { privateKeyPath: resolve(cwd, expandHome(key)) }) }];
  }
  return expandTokens(jumps, tokens)
    .split(",")
    .map((jump) => {
      const bastion = parseJumpHost(jump);
      if (bastion !== undefined) return bastion;
      throw new Refusal("ssh-config", {
        summary: `Could not parse \`ProxyJump ${escapeControls(jump)}\` in the OpenSSH configuration.`,
        fix: "Write each jump host as `[user@]host[:port]`. The ProxyJump line is usually in ~/.ssh/config. If `ssh.config` is set to a path, look in that file instead.",
      });
    });
}

function keysInOptions(
  options: SshConfigOptions,
  defaults: SshConfigOptions,
  tokens: PercentTokens,
  { config }: SshSettings,
): SshKeySettings["openSshKeys"] {
  const [agent = "SSH_AUTH_SOCK"] = options.get("identityagent") ?? [];
  const envVar = /^(?:\$\w+|SSH_AUTH_SOCK)$/.test(agent) ? agent.replace("$", "") : undefined;
  const socket = envVar === undefined ? expandPathTokens(agent, tokens) : process.env[envVar];
  const files = options.get("identityfile") ?? defaults.get("identityfile") ?? [];
  // Relative key paths are also tried in the config file's folder, because `ssh -F` is usually run from there.
  const folders = typeof config === "string" ? [".", dirname(expandHome(config))] : ["."];
  const paths = files.map((file) => expandHome(expandPathTokens(file, tokens)));
  return {
    files: [...new Set(paths.flatMap((path) => folders.map((folder) => resolve(folder, path))))],
    socket: socket === "none" || socket === "" ? undefined : socket,
    identitiesOnly: options.has("identitiesonly"),
  };
}

/** Lists the known_hosts files to use. `/dev/null` is skipped, because host key checking may not be disabled. */
function knownHostsInOptions(options: SshConfigOptions, defaults = noOptions): string[] {
  const filesOf = (lines: readonly string[] = []): string[] =>
    lines.flatMap((line) => line.split(/ (?=[/~.])/)).filter((file) => file !== "/dev/null" && file !== "none");
  const userFiles = filesOf(options.get("userknownhostsfile"));
  const systemFiles = filesOf(options.get("globalknownhostsfile") ?? defaults.get("globalknownhostsfile"));
  return [...(userFiles.length === 0 ? ["~/.ssh/known_hosts"] : userFiles), ...systemFiles];
}
