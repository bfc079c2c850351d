/**
 * How a host is reached: where, as whom, with which keys and through what. Its own settings count first, then the
 * common ones, then ssh's configuration if `ssh.config` is set, then our defaults.
 */
import { homedir, hostname } from "node:os";
import { dirname, resolve } from "node:path";
import { escapeControls, quote } from "../../formats/text/quote.ts";
import { Refusal } from "../../formats/text/refusal.ts";
import { expandHome } from "../machine/home.ts";
import { bastionOfProxyCommand, readJumpHost } from "./arguments.ts";
import { ClientConfig, type ClientOptions, ignoredOptions, isAnyFollowed } from "./client-config.ts";
import type { HostKeyLookup } from "./host-key.ts";
import type { KeyChoice } from "./private-key.ts";
import { type Bastion, type SshSettings, type SshTarget, sshSettingsFor } from "./settings.ts";

export interface SshRoute {
  readonly user: string;
  readonly address: string;
  readonly port: number;
  readonly keys: KeyChoice;
  readonly hostKey: HostKeyLookup;
  /** The last bastion on the way. */
  readonly through?: BastionRoute;
  /** A shell command whose input and output are the connection. */
  readonly proxyCommand?: string;
  /** ssh's configuration says something of this host. */
  readonly isConfigured: boolean;
  /** Options of that configuration that have no effect here. */
  readonly ignored: readonly string[];
}

export interface BastionRoute extends SshRoute {
  /** The same for all hosts that share one connection to it. */
  readonly id: string;
}

/** The bastions in their order, then the host. */
export const hopsOf = (route: SshRoute): SshRoute[] => [...(route.through ? hopsOf(route.through) : []), route];

/** Bastions one behind the other; more are taken for a circle. */
const mostBastions = 8;
const noOptions: ClientOptions = new Map();

/** One host on the way. */
interface HopQuestion {
  /** Its name in known_hosts. */
  readonly name: string;
  /** The word that ssh was asked about. */
  readonly word: string;
  readonly address: string;
  readonly settings: SshSettings;
  readonly options: ClientOptions;
  /** Undefined: as the options say. */
  readonly bastions: readonly Bastion[] | undefined;
  /** How many hosts lie behind it. */
  readonly depth: number;
}

export class SshRoutes {
  readonly #settings: SshSettings;
  readonly #config: ClientConfig | undefined;

  constructor(settings: SshSettings) {
    const { config = false } = settings;
    this.#settings = settings;
    this.#config = config === false ? undefined : new ClientConfig(config);
  }

  /** @throws Refusal when ssh's configuration cannot be read or followed */
  async to({ name, address, logIn = {} }: SshTarget): Promise<SshRoute> {
    const settings = sshSettingsFor(this.#settings, logIn);
    const { sshAddress } = logIn;
    const word = sshAddress ?? name;
    const options = await (sshAddress === undefined
      ? this.#aboutBoth(name, address, settings.user)
      : this.#about(sshAddress, settings.user));
    const bastions = logIn.bastion === false ? [] : settings.bastion && [settings.bastion];
    return this.#hop({ name, word, address: sshAddress ?? address, settings, options, bastions, depth: 0 });
  }

  async #about(host: string, user: string | undefined): Promise<ClientOptions> {
    return (await this.#config?.about(host, user)) ?? noOptions;
  }

  /** Where the name shows no way, the address fills in what is not said of this name in particular. */
  async #aboutBoth(name: string, address: string, user: string | undefined): Promise<ClientOptions> {
    const ofName = await this.#about(name, user);
    if (["hostname", "proxyjump", "proxycommand"].some((option) => ofName.has(option))) return ofName;
    const ofAddress = await this.#about(address, user);
    const ofAnyHost = await this.#about("any-host.invalid", user).catch(() => noOptions);
    const isParticular = (option: string): boolean => ofName.get(option)?.join() !== ofAnyHost.get(option)?.join();
    return new Map([
      ...[...ofName].filter(([option]) => isParticular(option)),
      ...[...ofAddress].filter(([option]) => !isParticular(option)),
    ]);
  }

  async #hop(question: HopQuestion): Promise<SshRoute> {
    const { name, word, settings, options, depth } = question;
    const defaults = await this.#config?.defaults();
    const option = (key: string): string | undefined => options.get(key)?.[0];
    const localUser = defaults?.get("user")?.[0] ?? "root";
    const user = settings.user ?? option("user") ?? (depth === 0 ? "root" : localUser);
    const address = option("hostname") ?? question.address;
    const port = settings.port ?? Number(option("port") ?? 22);
    const tokens = { h: address, p: String(port), r: user, n: word, u: localUser, d: homedir(), l: hostname() };
    const bastions = question.bastions ?? bastionsInOptions(options, tokens);
    const command = bastions === undefined ? option("proxycommand") : undefined;
    const through = await this.#bastion(bastions ?? [], settings, depth + 1);
    const alias = option("hostkeyalias");
    const { privateKeyPath, agent, knownHosts } = settings;
    return {
      user,
      address,
      port,
      keys: { privateKeyPath, agent, ...(defaults && { ofSsh: keysInOptions(options, defaults, tokens, settings) }) },
      hostKey: {
        files: knownHosts === undefined ? knownHostsInOptions(options, defaults) : [knownHosts],
        ...(defaults && { orWithoutPort: true }),
        // ssh looks an alias up without the port
        ...(alias === undefined ? { names: [...new Set([name, address])], port } : { names: [alias], port: 22 }),
      },
      ...(through && { through }),
      ...(command !== undefined && { proxyCommand: expandTokens(command, tokens, quote) }),
      isConfigured: isAnyFollowed(options),
      ignored: ignoredOptions(options),
    };
  }

  /** The route to the last of them. @param behind the settings of the host behind it, whose key it shares by default */
  async #bastion(all: readonly Bastion[], behind: SshSettings, depth: number): Promise<BastionRoute | undefined> {
    const last = all.at(-1);
    if (last === undefined) return undefined;
    const { host, user, port, privateKeyPath } = last;
    if (depth > mostBastions)
      throw new Refusal(
        "ssh-config",
        `ssh.config: the way to the bastion ${host} goes round in a circle: give the first bastion \`ProxyJump none\``,
      );
    const settings = { ...sshSettingsFor(behind, { privateKeyPath }), user, port };
    const options = await this.#about(host, user);
    const bastions = all.length > 1 ? all.slice(0, -1) : undefined;
    const route = await this.#hop({ name: host, word: host, address: host, settings, options, bastions, depth });
    return { ...route, id: `${route.through?.id ?? ""}${JSON.stringify(last)}` };
  }
}

/** What `%h` and the like stand for. */
type PercentTokens = Readonly<Record<string, string>>;

const expandTokens = (text: string, tokens: PercentTokens, spell = (value: string): string => value): string =>
  text.replace(/%(.)/g, (whole, letter: string) => spell(letter === "%" ? "%" : (tokens[letter] ?? whole)));

const expandPathTokens = (text: string, tokens: PercentTokens): string =>
  expandTokens(text, tokens).replace(/\$\{(\w+)\}/g, (whole, name: string) => process.env[name] ?? whole);

/** Undefined: none, or a command that has to be run. */
function bastionsInOptions(options: ClientOptions, tokens: PercentTokens): Bastion[] | undefined {
  const [jumps] = options.get("proxyjump") ?? [];
  if (jumps === undefined) {
    const bastion = bastionOfProxyCommand(options.get("proxycommand")?.[0] ?? "");
    return bastion && [bastion];
  }
  return expandTokens(jumps, tokens)
    .split(",")
    .map((jump) => {
      const bastion = readJumpHost(jump);
      if (bastion !== undefined) return bastion;
      throw new Refusal(
        "ssh-config",
        `ssh.config: ProxyJump ${escapeControls(jump)} is not understood: write [user@]host[:port]`,
      );
    });
}

function keysInOptions(
  options: ClientOptions,
  defaults: ClientOptions,
  tokens: PercentTokens,
  { config }: SshSettings,
): KeyChoice["ofSsh"] {
  const [agent = "SSH_AUTH_SOCK"] = options.get("identityagent") ?? [];
  const variable = /^(?:\$\w+|SSH_AUTH_SOCK)$/.test(agent) ? agent.replace("$", "") : undefined;
  const socket = variable === undefined ? expandPathTokens(agent, tokens) : process.env[variable];
  const files = options.get("identityfile") ?? defaults.get("identityfile") ?? [];
  // a file for `ssh -F` is mostly used from its own folder
  const folders = typeof config === "string" ? [".", dirname(expandHome(config))] : ["."];
  const paths = files.map((file) => expandHome(expandPathTokens(file, tokens)));
  return {
    files: [...new Set(paths.flatMap((path) => folders.map((folder) => resolve(folder, path))))],
    socket: socket === "none" || socket === "" ? undefined : socket,
    onlyFiles: options.has("identitiesonly"),
  };
}

/** `/dev/null` is there to switch the check off, which cannot be done here. */
function knownHostsInOptions(options: ClientOptions, defaults = noOptions): string[] {
  const filesOf = (lines: readonly string[] = []): string[] =>
    lines.flatMap((line) => line.split(/ (?=[/~.])/)).filter((file) => file !== "/dev/null" && file !== "none");
  const ofUser = filesOf(options.get("userknownhostsfile"));
  const ofSystem = filesOf(options.get("globalknownhostsfile") ?? defaults.get("globalknownhostsfile"));
  return [...(ofUser.length === 0 ? ["~/.ssh/known_hosts"] : ofUser), ...ofSystem];
}
