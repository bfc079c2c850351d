/** What OpenSSH's client configuration, `~/.ssh/config`, says of a host. `ssh -G` reads it, and connects to nothing. */
import { execFile } from "node:child_process";
import { existsSync } from "node:fs";
import { mkdtemp, readFile, rm, writeFile } from "node:fs/promises";
import { homedir, tmpdir, userInfo } from "node:os";
import { join, resolve } from "node:path";
import { groupBy } from "../../formats/collections.ts";
import { escapeControls, lastLines } from "../../formats/text/quote.ts";
import { Refusal } from "../../formats/text/refusal.ts";
import { expandHome } from "../machine/home.ts";
import { administratorsEnvironment } from "../machine/local-host.ts";

/** Option, in small letters → its values. */
export type ClientOptions = ReadonlyMap<string, readonly string[]>;

/** Seconds for one answer: `Match exec` may run anything. */
const answerDeadline = 20;
/** A name that no configuration has. */
const noUser = "openshift-masters-no-user";

/** Each question is asked once, so that a run reaches a host in the same way from its start to its end. */
export class ClientConfig {
  /** Undefined: the files that ssh reads by itself. */
  readonly #file: string | undefined;
  readonly #answers = new Map<string, Promise<ClientOptions>>();

  /** @param config `ssh.config` of the settings */
  constructor(config: true | string) {
    const usual = expandHome("~/.ssh/config");
    if (config !== true) this.#file = resolve(expandHome(config));
    // ssh ignores HOME, which every other `~` of the settings follows
    else if (existsSync(usual) && homedir() !== userInfo().homedir) this.#file = usual;
  }

  /** What ssh does without any configuration. @throws Refusal */
  defaults(): Promise<ClientOptions> {
    return this.#once("", () => askSsh("/dev/null", "localhost", []));
  }

  /**
   * The options that the configuration sets for a host, without ssh's defaults.
   * @param user who logs in, if that is settled: `Match user` depends on it
   * @throws Refusal when ssh is missing or does not take the configuration
   */
  about(host: string, user?: string): Promise<ClientOptions> {
    return this.#once(JSON.stringify([host, user]), async () => {
      const defaults = await this.defaults();
      const all = await askSsh(this.#file, host, user === undefined ? [] : ["-l", user]);
      const isDefault = (name: string, values: readonly string[]): boolean =>
        values.join() === (name === "hostname" ? host.toLowerCase() : defaults.get(name)?.join());
      const set = new Map([...all].filter(([name, values]) => !isDefault(name, values)));
      if (user !== undefined) set.delete("user");
      else if (!set.has("user") && (await this.#namesUser(host))) set.set("user", all.get("user") ?? []);
      return set;
    });
  }

  /** The local user is ssh's default, and may be configured as well: a `User` behind all files shows which. */
  async #namesUser(host: string): Promise<boolean> {
    const files = this.#file === undefined ? [expandHome("~/.ssh/config"), "/etc/ssh/ssh_config"] : [this.#file];
    const texts = await Promise.all(files.map((file) => readFile(file, "utf8").catch(() => "")));
    const folder = await mkdtemp(join(tmpdir(), "openshift-masters-ssh-"));
    try {
      await writeFile(join(folder, "config"), [...texts, `User ${noUser}\n`].join("\nHost *\n"));
      return (await askSsh(join(folder, "config"), host, [])).get("user")?.[0] !== noUser;
    } finally {
      await rm(folder, { recursive: true });
    }
  }

  #once(question: string, ask: () => Promise<ClientOptions>): Promise<ClientOptions> {
    const answer = this.#answers.get(question) ?? ask();
    this.#answers.set(question, answer);
    answer.catch(() => this.#answers.delete(question));
    return answer;
  }
}

function askSsh(file: string | undefined, host: string, more: readonly string[]): Promise<ClientOptions> {
  const refusal = (text: string): Refusal => new Refusal("ssh-config", `ssh.config: ${escapeControls(text)}`);
  // ssh puts the name into shell commands as it stands
  if (!/^[\w:][\w.:-]*$/.test(host)) return Promise.reject(refusal(`${host} is no name that ssh can be asked about`));
  const words = ["-G", "-T", ...(file === undefined ? [] : ["-F", file]), ...more, "--", host];
  return new Promise((resolve, reject) => {
    execFile(
      "ssh",
      words,
      { env: administratorsEnvironment(), timeout: answerDeadline * 1000 },
      (error, stdout, stderr) => {
        if (error === null) resolve(printedOptions(stdout));
        else if (error.code === "ENOENT") reject(refusal("there is no ssh on the PATH: install OpenSSH's client"));
        else if (error.killed === true) reject(refusal(`\`ssh -G ${host}\` gave no answer within ${answerDeadline} s`));
        else reject(refusal(`ssh does not take its configuration (${lastLines(stderr, 3).join("; ")}): mend that`));
      },
    );
  });
}

function printedOptions(stdout: string): ClientOptions {
  const byName = groupBy(stdout.matchAll(/^(\w+) (.*)$/gm), ([, name = ""]) => name);
  return new Map([...byName].map(([name, lines]) => [name, lines.map(([, , value = ""]) => value)]));
}

/** Options that decide how a host is reached, and that are followed. */
const followed = [
  ...["hostname", "user", "port", "proxyjump", "proxycommand"],
  ...["identityfile", "identityagent", "hostkeyalias", "userknownhostsfile", "globalknownhostsfile"],
];

export const isAnyFollowed = (options: ClientOptions): boolean => followed.some((name) => options.has(name));

const notFollowed = [
  ...["CertificateFile", "PKCS11Provider", "HostbasedAuthentication", "BindAddress", "BindInterface"],
  ...["KnownHostsCommand", "RevokedHostKeys", "VerifyHostKeyDNS", "StrictHostKeyChecking", "ProxyUseFdpass"],
];

/** Those of the options that may decide a log-in for ssh, and have no effect here. */
export const ignoredOptions = (options: ClientOptions): string[] =>
  notFollowed.filter((name) => {
    const [value] = options.get(name.toLowerCase()) ?? [];
    return value !== undefined && !(name === "StrictHostKeyChecking" && /^(?:true|yes)$/.test(value));
  });
