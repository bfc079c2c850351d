import { existsSync } from "node:fs";
import { readFile, stat } from "node:fs/promises";
import { resolve } from "node:path";
import ssh2, { type BaseAgent, type IdentityCallback, type ParsedKey } from "ssh2";
import { messageOf } from "../../formats/text/explained-error.ts";
import { truncatedList } from "../../formats/text/quote.ts";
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
    throw new Refusal(
      "private-key",
      "ssh.agent is true, but no agent is running here (SSH_AUTH_SOCK is not set); start one and ssh-add the key",
    );
  const agent = settings.agent === true ? { agent: socket, agentKeyCount: await countAgentKeys(socket) } : {};
  if (settings.privateKeyPath !== undefined)
    return { ...agent, ...(await loadKey(settings.privateKeyPath, passphrase)) };
  if (agent.agentKeyCount === 0)
    throw new Refusal(
      "private-key",
      "ssh.agent is true, but the agent holds no key that can be used here: ssh-add the private key (certificates and security keys do not count)",
    );
  if (settings.agent === true) return { ...agent, keys: [] };
  throw new Refusal(
    "private-key",
    "no way to log in is configured: set ssh.privateKeyPath, or ssh.agent or ssh.config to true",
  );
}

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
    const reason =
      passedOver.join("; ") ||
      `there is no ${truncatedList(openSsh.files, 2)}; name one as IdentityFile or in ssh.privateKeyPath`;
    throw new Refusal("private-key", `no key to log in with, and none in an agent: ${reason}`);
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
function countAgentKeys(socket: string): Promise<number> {
  return new Promise((resolve, reject) => {
    ssh2.createAgent(socket).getIdentities((cause, keys) => {
      if (cause)
        reject(
          new Refusal(
            "private-key",
            `ssh.agent is true, but no agent answers at ${socket} (SSH_AUTH_SOCK); start one and ssh-add the key`,
            { cause },
          ),
        );
      else resolve(keys?.length ?? 0);
    });
  });
}

/** Loads a private key file. `setting` is the name of the setting that holds its path, for error messages. */
async function loadKey(
  configuredPath: string,
  passphrase: string | undefined,
  setting = "ssh.privateKeyPath",
): Promise<SshIdentity> {
  const path = expandHome(configuredPath);
  const privateKey = await readKeyFile(path, setting);
  const key = ssh2.utils.parseKey(privateKey, passphrase);
  if (key instanceof Error) {
    const reason = pkcs8Header.test(privateKey.toString("latin1")) ? "PKCS#8" : key.message;
    throw new Refusal("private-key", `${setting}: ${keyProblem(path, reason, passphrase !== undefined)}`, {
      cause: key,
    });
  }
  if (!key.isPrivateKey())
    throw new Refusal("private-key", `${setting}: ${path} holds a public key; name the private one (without .pub)`);
  const certificate = `${path}-cert.pub`;
  return { keys: [key], ...(existsSync(certificate) && { certificate }) };
}

async function readKeyFile(path: string, setting: string): Promise<Buffer> {
  try {
    const { mode } = await stat(path);
    if ((mode & 0o077) !== 0)
      throw new Refusal(
        "private-key",
        `${setting}: others may read or write ${path} (mode ${(mode & 0o777).toString(8).padStart(4, "0")}); chmod 600 it`,
      );
    return await readFile(path);
  } catch (cause) {
    if (cause instanceof Refusal) throw cause;
    throw new Refusal("private-key", `${setting}: ${path} cannot be read (${errorCode(cause)})`, { cause });
  }
}

const pkcs8Header = /-----BEGIN (ENCRYPTED )?PRIVATE KEY-----/;

function keyProblem(path: string, message: string, hasPassphrase: boolean): string {
  if (message === "PKCS#8")
    return `${path} is in the form PKCS#8, which cannot be used here; \`ssh-keygen -p -f ${path}\` writes the same key in OpenSSH's own form`;
  if (/no passphrase/i.test(message))
    return `${path} is encrypted and no passphrase is configured; pulumi config set --secret --path openshift-masters:ssh.sshPassphrase, or use the agent`;
  if (hasPassphrase && /integrity check|bad passphrase|bad decrypt|decrypt|malformed openssh/i.test(message))
    return `${path} cannot be decrypted: sshPassphrase is wrong`;
  return `${path} is not a usable private key (${message})`;
}
