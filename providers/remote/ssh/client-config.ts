/** Reads a host's options from the OpenSSH client configuration (`~/.ssh/config`) with `ssh -G`, without connecting. */
import { type ExecFileException, execFile } from "node:child_process";
import { existsSync } from "node:fs";
import { mkdtemp, readFile, rm, writeFile } from "node:fs/promises";
import { homedir, tmpdir, userInfo } from "node:os";
import { join, resolve } from "node:path";
import { promisify } from "node:util";
import { groupBy } from "../../formats/collections.ts";
import type { Explanation } from "../../formats/text/explained-error.ts";
import { escapeControls, lastLines, quote } from "../../formats/text/quote.ts";
import { Refusal } from "../../formats/text/refusal.ts";
import { expandHome } from "../machine/home.ts";
import { envWithoutSecrets } from "../machine/local-host.ts";

/** Maps the lowercase name of an ssh_config option to its values. */
export type SshConfigOptions = ReadonlyMap<string, readonly string[]>;

/** Timeout for `ssh -G` in seconds. It is needed because `Match exec` can run any command. */
const timeoutSeconds = 20;
const placeholderUser = "openshift-masters-no-user";

/** Queries the OpenSSH configuration. Results are cached, so a host is reached in the same way throughout a run. */
export class OpenSshConfig {
  /** The file to pass to `ssh -F`. Undefined if ssh should read its default configuration files. */
  readonly #file: string | undefined;
  readonly #cache = new Map<string, Promise<SshConfigOptions>>();

  /** @param config the setting `ssh.config`: the path of a configuration file, or true for the default files */
  constructor(config: true | string) {
    const defaultFile = expandHome("~/.ssh/config");
    if (config !== true) this.#file = resolve(expandHome(config));
    // ssh ignores $HOME, but every other `~` in our settings expands to $HOME, so pass the file explicitly.
    else if (existsSync(defaultFile) && homedir() !== userInfo().homedir) this.#file = defaultFile;
  }

  /** Returns ssh's built-in default options. @throws Refusal if ssh cannot be run */
  defaults(): Promise<SshConfigOptions> {
    return this.#cached("", () => querySsh("/dev/null", "localhost", []));
  }

  /**
   * Returns the options that the configuration sets for a host, without ssh's defaults.
   * @param user the login user, if already known, because `Match user` depends on it
   * @throws Refusal if ssh is not installed or rejects the configuration
   */
  optionsFor(host: string, user?: string): Promise<SshConfigOptions> {
    return this.#cached(JSON.stringify([host, user]), async () => {
      const defaults = await this.defaults();
      const allOptions = await querySsh(this.#file, host, user === undefined ? [] : ["-l", user]);
      const isDefault = (name: string, values: readonly string[]): boolean =>
        values.join() === (name === "hostname" ? host.toLowerCase() : defaults.get(name)?.join());
      const hostOptions = new Map([...allOptions].filter(([name, values]) => !isDefault(name, values)));
      if (user !== undefined) hostOptions.delete("user");
      else if (!hostOptions.has("user") && (await this.#hasExplicitUser(host)))
        hostOptions.set("user", allOptions.get("user") ?? []);
      return hostOptions;
    });
  }

  /** Checks whether the configuration sets `User` for the host. If it does not, ssh uses a dummy user that we append. */
  async #hasExplicitUser(host: string): Promise<boolean> {
    const files = this.#file === undefined ? [expandHome("~/.ssh/config"), "/etc/ssh/ssh_config"] : [this.#file];
    const texts = await Promise.all(files.map((file) => readFile(file, "utf8").catch(() => "")));
    const folder = await mkdtemp(join(tmpdir(), "openshift-masters-ssh-"));
    try {
      await writeFile(join(folder, "config"), [...texts, `User ${placeholderUser}\n`].join("\nHost *\n"));
      return (await querySsh(join(folder, "config"), host, [])).get("user")?.[0] !== placeholderUser;
    } finally {
      await rm(folder, { recursive: true });
    }
  }

  #cached(key: string, load: () => Promise<SshConfigOptions>): Promise<SshConfigOptions> {
    const result = this.#cache.get(key) ?? load();
    this.#cache.set(key, result);
    result.catch(() => this.#cache.delete(key));
    return result;
  }
}

async function querySsh(
  file: string | undefined,
  host: string,
  extraArgs: readonly string[],
): Promise<SshConfigOptions> {
  // Refuse unusual host names, because ssh inserts the name into shell commands without quoting it.
  if (!/^[\w:][\w.:-]*$/.test(host))
    throw new Refusal("ssh-config", {
      summary: `The host name "${escapeControls(host)}" cannot be passed to ssh.`,
      details:
        "`ssh.config` is set, so each host name is passed to `ssh -G`. ssh could run the special characters in this name as shell code.",
      fix: "Use a host name that has only letters, digits, dots, colons, hyphens and underscores.",
    });
  const args = ["-G", "-T", ...(file === undefined ? [] : ["-F", file]), ...extraArgs, "--", host];
  const options = { env: envWithoutSecrets(), timeout: timeoutSeconds * 1000 };
  const { stdout } = await promisify(execFile)("ssh", args, options).catch((error: unknown) => {
    throw new Refusal("ssh-config", explainSshFailure(error as ExecFileException, host));
  });
  return parseOptions(stdout);
}

function explainSshFailure(error: ExecFileException, host: string): Explanation {
  if (error.code === "ENOENT")
    return {
      summary: "The ssh command was not found on PATH.",
      details: "`ssh.config` is set, so the ssh command is needed to read your OpenSSH configuration.",
      fix: "Install the OpenSSH client on this machine.",
    };
  const purpose = `\`ssh.config\` is set, so the SSH options of ${host} are read with \`ssh -G ${quote(host)}\`.`;
  if (error.killed === true)
    return {
      summary: `Reading the OpenSSH configuration timed out after ${timeoutSeconds} s.`,
      details: purpose,
      fix: `Run \`ssh -G ${quote(host)}\` manually to see why it hangs.`,
    };
  return {
    summary: "The ssh command rejects the OpenSSH configuration on this machine.",
    details: [purpose, `That command failed: ${escapeControls(lastLines(error.stderr ?? "", 3).join("; "))}`],
    fix: "Fix the OpenSSH configuration file.",
  };
}

function parseOptions(stdout: string): SshConfigOptions {
  const linesByOption = groupBy(stdout.matchAll(/^(\w+) (.*)$/gm), ([, name = ""]) => name);
  return new Map([...linesByOption].map(([name, lines]) => [name, lines.map(([, , value = ""]) => value)]));
}

const supportedOptions = [
  ...["hostname", "user", "port", "proxyjump", "proxycommand"],
  ...["identityfile", "identityagent", "hostkeyalias", "userknownhostsfile", "globalknownhostsfile", "revokedhostkeys"],
];

export const hasSupportedOption = (options: SshConfigOptions): boolean =>
  supportedOptions.some((name) => options.has(name));

const unsupportedOptions = [
  ...["CertificateFile", "PKCS11Provider", "HostbasedAuthentication", "BindAddress", "BindInterface"],
  ...["VerifyHostKeyDNS", "StrictHostKeyChecking", "ProxyUseFdpass"],
];

/** Returns the configured options that can affect an OpenSSH login, but that this program does not support. */
export const ignoredOptions = (options: SshConfigOptions): string[] =>
  unsupportedOptions.filter((name) => {
    const [value] = options.get(name.toLowerCase()) ?? [];
    return value !== undefined && !(name === "StrictHostKeyChecking" && /^(?:true|yes)$/.test(value));
  });
