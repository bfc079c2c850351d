import { existsSync } from "node:fs";
import { readFile, stat } from "node:fs/promises";
import { resolve } from "node:path";
import { promisify } from "node:util";
import ssh2, { type BaseAgent, type IdentityCallback, type ParsedKey } from "ssh2";
import { hiddenKey, isPrivateKeyText, keyFileAdvice } from "../../formats/inline-keys.ts";
import { type Explanation, messageOf, verbatim } from "../../formats/text/explained-error.ts";
import { pulumiCli } from "../../formats/text/own-command.ts";
import { quote, truncatedList } from "../../formats/text/quote.ts";
import { Refusal } from "../../formats/text/refusal.ts";
import { errorCode } from "../host/errors.ts";
import { expandHome } from "../machine/home.ts";

export interface SshKeySettings {
  readonly privateKeyPath: string | undefined;
  readonly agent: boolean | undefined;
  /** The additional keys that OpenSSH would try. Only present if the setting `ssh.config` is enabled. */
  readonly openSshKeys?: OpenSshKeys | undefined;
}

interface OpenSshKeys {
  readonly files: readonly string[];
  readonly socket: string | undefined;
  /** The option `IdentitiesOnly`: an agent key is used only if it matches one of `files`. */
  readonly identitiesOnly: boolean;
}

export interface SshIdentity {
  readonly keys: readonly ParsedKey[];
  /** The agent, or the path of its socket. */
  readonly agent?: BaseAgent | string;
  /** One message for each key file that was skipped because it could not be loaded. */
  readonly passedOver?: readonly string[];
  readonly agentKeyCount?: number;
  /** The path of a certificate next to the private key. ssh2 cannot present certificates to a host. */
  readonly certificate?: string;
}

/** Loads and validates the SSH keys before any connection is opened. @throws Refusal if no key can be used */
export async function loadIdentity(settings: SshKeySettings, passphrase: string | undefined): Promise<SshIdentity> {
  if (settings.openSshKeys !== undefined) return loadKeys(settings, settings.openSshKeys, passphrase);
  const socket = process.env["SSH_AUTH_SOCK"] ?? "";
  if (settings.agent === true && socket === "")
    throw new Refusal("private-key", {
      summary: "`ssh.agent` is true, but no ssh-agent is running on this machine.",
      details: "The environment variable SSH_AUTH_SOCK is not set.",
      fix: startAgentAdvice,
    });
  const agent = settings.agent === true ? { agent: socket, agentKeyCount: await countAgentKeys(socket) } : {};
  if (settings.privateKeyPath !== undefined)
    return { ...agent, ...(await loadKey(settings.privateKeyPath, passphrase)) };
  if (agent.agentKeyCount === 0)
    throw new Refusal("private-key", {
      summary: "`ssh.agent` is true, but the ssh-agent has no usable key.",
      details: "SSH certificates and hardware security keys are not supported.",
      fix: "Add your private key to the agent with `ssh-add`.",
    });
  if (settings.agent === true) return { ...agent, keys: [] };
  throw new Refusal("private-key", {
    summary: "No SSH key is configured for logging in to the hosts.",
    fix: "Set `ssh.privateKeyPath` to your private key, or set `ssh.agent` or `ssh.config` to true.",
  });
}

const startAgentAdvice = "Start an ssh-agent, and add your private key with `ssh-add`.";

/** Loads keys as OpenSSH does: a key file that cannot be loaded is skipped, because the agent may hold that key. */
async function loadKeys(
  settings: SshKeySettings,
  openSsh: OpenSshKeys,
  passphrase: string | undefined,
): Promise<SshIdentity> {
  const explicitFiles = settings.privateKeyPath === undefined ? [] : [resolve(expandHome(settings.privateKeyPath))];
  const files = [...new Set([...explicitFiles, ...openSsh.files.filter((file) => existsSync(file))])];
  const identities: SshIdentity[] = [];
  const passedOver: string[] = [];
  for (const file of files)
    await loadKey(file, passphrase, explicitFiles.includes(file) ? undefined : "IdentityFile").then(
      (identity) => identities.push(identity),
      (error: unknown) => passedOver.push(messageOf(error)),
    );
  const socket = settings.agent === false ? "" : expandHome(openSsh.socket ?? "");
  const agentKeyCount = socket === "" ? 0 : await countAgentKeys(socket).catch(() => 0);
  if (identities.length + agentKeyCount === 0) {
    const summary = "No usable SSH key was found in a key file or in an ssh-agent.";
    if (passedOver.length > 0)
      throw new Refusal("private-key", { summary, details: passedOver.map((reason) => `- ${reason}`) });
    throw new Refusal("private-key", {
      summary,
      details: `None of these key files exists: ${truncatedList(openSsh.files, 2)}.`,
      fix: "Set `ssh.privateKeyPath` to your private key, or set IdentityFile in the OpenSSH configuration.",
    });
  }
  const identity = { ...identities[0], keys: identities.flatMap(({ keys }) => keys), passedOver };
  if (agentKeyCount === 0 || (openSsh.identitiesOnly && passedOver.length === 0)) return identity;
  const preferred = await Promise.all(files.map(publicKeyOf));
  const hidesOtherKeys = openSsh.identitiesOnly && !preferred.includes(undefined);
  return { ...identity, agentKeyCount, agent: new FilteringAgent(socket, preferred, hidesOtherKeys) };
}

async function publicKeyOf(file: string): Promise<ParsedKey | undefined> {
  const key = ssh2.utils.parseKey(await readFile(file.replace(/(?:\.pub)?$/, ".pub"), "utf8").catch(() => ""));
  return key instanceof Error ? undefined : key;
}

/** An ssh-agent client that offers the configured keys first, or only those, because sshd allows only six attempts. */
class FilteringAgent extends ssh2.OpenSSHAgent {
  readonly #preferredKeys: readonly (ParsedKey | undefined)[];
  readonly #hidesOtherKeys: boolean;

  constructor(socket: string, preferred: readonly (ParsedKey | undefined)[], hidesOtherKeys: boolean) {
    super(socket);
    this.#preferredKeys = preferred;
    this.#hidesOtherKeys = hidesOtherKeys;
  }

  override getIdentities(callback: IdentityCallback<ParsedKey>): void {
    super.getIdentities((error, agentKeys = []) => {
      const matchingKeys = agentKeys.filter(
        (key) =>
          "getPublicSSH" in key &&
          this.#preferredKeys.some((preferred) => preferred?.getPublicSSH().equals(key.getPublicSSH())),
      );
      callback(error, this.#hidesOtherKeys ? matchingKeys : [...new Set([...matchingKeys, ...agentKeys])]);
    });
  }
}

/** Counts the keys in the ssh-agent at `socket`. @throws Refusal if the agent does not respond */
async function countAgentKeys(socket: string): Promise<number> {
  const agent = ssh2.createAgent(socket);
  const keys = await promisify(agent.getIdentities.bind(agent))().catch((cause: unknown) => {
    const explanation = {
      summary: "`ssh.agent` is true, but the ssh-agent does not respond.",
      details: `SSH_AUTH_SOCK points to ${socket}, but no agent responds on that socket.`,
      fix: startAgentAdvice,
    };
    throw new Refusal("private-key", explanation, { cause });
  });
  return keys?.length ?? 0;
}

/** Loads a private key file. `setting` is the name of the setting that holds its path, for error messages. */
async function loadKey(
  configuredPath: string,
  passphrase: string | undefined,
  setting = "ssh.privateKeyPath",
): Promise<SshIdentity> {
  // A host's login settings may also come from the state of an earlier release, where a key is not hidden.
  if (configuredPath.endsWith(hiddenKey) || isPrivateKeyText(configuredPath))
    throw new Refusal("private-key", {
      summary: `\`${setting}\` looks like a private key, not a path.`,
      fix: keyFileAdvice,
    });
  const path = expandHome(configuredPath);
  const privateKey = await readKeyFile(path, setting);
  const key = ssh2.utils.parseKey(privateKey, passphrase);
  if (key instanceof Error) {
    const reason = pkcs8Header.test(privateKey.toString("latin1")) ? "PKCS#8" : key.message;
    throw new Refusal("private-key", explainUnusableKey(path, setting, reason, passphrase !== undefined), {
      cause: key,
    });
  }
  if (!key.isPrivateKey())
    throw new Refusal("private-key", {
      summary: `\`${setting}\` points to a public key, not a private key.`,
      details: `The configured file is ${path}.`,
      fix: `Set \`${setting}\` to the private key, which is the file without .pub.`,
    });
  const certificate = `${path}-cert.pub`;
  return { keys: [key], ...(existsSync(certificate) && { certificate }) };
}

async function readKeyFile(path: string, setting: string): Promise<Buffer> {
  try {
    const { mode } = await stat(path);
    if ((mode & 0o077) !== 0)
      throw new Refusal("private-key", {
        summary: `The SSH key in \`${setting}\` is accessible to other users.`,
        details: `${path} has mode ${(mode & 0o777).toString(8).padStart(4, "0")}.`,
        fix: `Run \`chmod 600 ${quote(resolve(path))}\`.`,
      });
    return await readFile(path);
  } catch (cause) {
    if (cause instanceof Refusal) throw cause;
    throw new Refusal(
      "private-key",
      {
        summary: `Could not read the SSH key in \`${setting}\`.`,
        details: `Reading ${path} failed with ${errorCode(cause)}.`,
        fix: "Check the path and the file's permissions.",
      },
      { cause },
    );
  }
}

const pkcs8Header = /-----BEGIN (ENCRYPTED )?PRIVATE KEY-----/;

function explainUnusableKey(path: string, setting: string, message: string, hasPassphrase: boolean): Explanation {
  const subject = `The SSH key in \`${setting}\``;
  const setPassphrase = pulumiCli("config", "set", "--secret", "--path", "openshift-masters:ssh.sshPassphrase");
  if (message === "PKCS#8")
    return {
      summary: `${subject} is in PKCS#8 format, which is not supported.`,
      fix: `Convert the key to the OpenSSH format with \`ssh-keygen -p -f ${quote(resolve(path))}\`.`,
    };
  if (/no passphrase/i.test(message))
    return {
      summary: `${subject} needs a passphrase.`,
      details: `${path} is encrypted, and no passphrase is configured.`,
      fix: ["Use an ssh-agent, or set the passphrase with:", verbatim(setPassphrase)],
    };
  if (hasPassphrase && /integrity check|bad passphrase|bad decrypt|decrypt|malformed openssh/i.test(message))
    return {
      summary: `${subject} could not be decrypted.`,
      details: `\`ssh.sshPassphrase\` is not the passphrase of ${path}.`,
      fix: ["Set the correct passphrase with:", verbatim(setPassphrase)],
    };
  return {
    summary: `\`${setting}\` does not point to a usable private key.`,
    details: `Parsing ${path} failed: ${message}`,
    fix: `Set \`${setting}\` to a private key in OpenSSH format.`,
  };
}
