/** Parses OpenSSH `ssh` command lines, as found in Ansible variables and in a `ProxyCommand`. */
import { parseArgs } from "node:util";
import { splitHostLine } from "../../formats/inventory/ini/tokens.ts";
import type { Bastion } from "./settings.ts";

export interface SshArguments {
  /** The value of each option, keyed by its lowercase ssh_config name, or else its flag (`-F`). The first value wins. */
  readonly options: ReadonlyMap<string, string>;
  /** The arguments that are not options: the destination host and the remote command. */
  readonly operands: readonly string[];
}

const flagsWithValue = Object.fromEntries(
  "B b c D E e F I i J L l m O o p Q R S W w".split(" ").map((short) => [short, { type: "string", short } as const]),
);
const optionOfFlag: Readonly<Record<string, string>> = { i: "identityfile", J: "proxyjump", l: "user", p: "port" };

/** Parses the text that follows `ssh`. Returns undefined if a quote is not closed. */
export function parseSshArguments(text: string): SshArguments | undefined {
  let args: string[];
  try {
    args = splitHostLine(text.replace(/[\r\n]/g, " ")).map(({ value }) => value);
  } catch (error) {
    if (error instanceof SyntaxError) return undefined;
    throw error;
  }
  const { tokens, positionals } = parseArgs({ args, options: flagsWithValue, strict: false, tokens: true });
  const pairs = tokens.flatMap((token): [string, string][] => {
    if (token.kind !== "option") return [];
    const { name, value = "" } = token;
    if (name !== "o") return [[optionOfFlag[name] ?? `-${name}`, value]];
    const [, option = "", setting = ""] = /^\s*(\w*)[\s=]*(.*)$/.exec(value) ?? [];
    return [[option.toLowerCase(), setting.trim().replace(/^"([^"]*)"$/, "$1")]];
  });
  return { options: new Map(pairs.toReversed()), operands: positionals };
}

const harmlessOptionPattern =
  /^(?:-[46AaCqTtvXx]|control\w+|serveralive\w+|connecti?\w+|forward\w+|compression|loglevel|batchmode|tcpkeepalive|identitiesonly|\w+authentications?|stricthostkeychecking|checkhostip)$/;

/** Returns the options, other than those in `handled`, that can affect the destination or the login. */
export const unhandledSshOptions = ({ options }: SshArguments, handled: readonly string[]): string[] =>
  [...options]
    .filter(([name, value]) => !handled.includes(name) && !harmlessOptionPattern.test(name) && value !== "/dev/null")
    .map(([name]) => name);

export const isPortNumber = (text: string): boolean =>
  /^\d{1,5}$/.test(text) && Number(text) > 0 && Number(text) < 65536;

/** Parses `[ssh://][user@]host[:port]`. Returns undefined for any other text. */
export function parseJumpHost(text: string): Bastion | undefined {
  const [, user, plainHost, ipv6Host, port] =
    /^(?:ssh:\/\/)?(?:(\w[\w.@-]*)@)?(?:(\w[\w.-]*)|\[([\w:.]+)\])(?::(\d{1,5}))?$/.exec(text) ?? [];
  const host = plainHost ?? ipv6Host;
  if (host === undefined || !isPortNumber(port ?? "22")) return undefined;
  return { host, ...(user !== undefined && { user }), ...(port !== undefined && { port: Number(port) }) };
}

/** Extracts the bastion from `ssh -W %h:%p bastion`. Returns undefined for any other command. */
export function parseProxyBastion(command: string): Bastion | undefined {
  const argumentText = /^\s*(?:exec\s+)?(?:\/usr\/bin\/|\/bin\/)?ssh\s([^$`;&|<>()]*)$/.exec(command)?.[1];
  const sshArgs = argumentText === undefined ? undefined : parseSshArguments(argumentText);
  if (sshArgs?.operands.length !== 1 || !/^(?:%h|\[%h\]):%p$/.test(sshArgs.options.get("-W") ?? "")) return undefined;
  const bastion = parseJumpHost(sshArgs.operands.join());
  if (bastion === undefined || unhandledSshOptions(sshArgs, ["-W", "user", "port", "identityfile"]).length > 0)
    return undefined;
  const [user, port, privateKeyPath] = ["user", "port", "identityfile"].map((name) => sshArgs.options.get(name));
  if ([user, privateKeyPath].join().includes("%") || !isPortNumber(port ?? "22")) return undefined;
  return {
    ...bastion,
    ...(user !== undefined && { user }),
    ...(port !== undefined && { port: Number(port) }),
    ...(privateKeyPath !== undefined && { privateKeyPath }),
  };
}
