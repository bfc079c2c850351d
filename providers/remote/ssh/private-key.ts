/** How we log in: with a private key, an agent, or both. */
import { access, readFile, stat } from "node:fs/promises";
import ssh2 from "ssh2";
import { Refusal } from "../../text/refusal.ts";
import { errorCode } from "../host/errors.ts";
import { expandHome } from "../machine/home.ts";
import type { SshSettings } from "./settings.ts";

/** The part of ssh2's configuration that logs in. */
export interface SshIdentity {
  readonly privateKey?: Buffer;
  readonly passphrase?: string;
  /** Path of the agent's socket. */
  readonly agent?: string;
  /** Keys that the agent offers. */
  readonly agentKeys?: number;
  /** A certificate that lies beside the private key. ssh2 cannot show it to a host. */
  readonly certificate?: string;
}

/**
 * Reads and checks the key, so that a wrong one is reported before any host is connected to.
 * @throws Refusal naming the file, or the variable, and the remedy
 */
export async function loadIdentity(settings: SshSettings): Promise<SshIdentity> {
  const socket = process.env["SSH_AUTH_SOCK"] ?? "";
  if (settings.agent === true && socket === "")
    throw new Refusal(
      "private-key",
      "ssh.agent is true, but no agent is running here (SSH_AUTH_SOCK is not set); start one and ssh-add the key",
    );
  const agent = settings.agent === true ? { agent: socket, agentKeys: await keysIn(socket) } : {};
  if (settings.privateKeyPath !== undefined)
    return { ...agent, ...(await loadKey(settings.privateKeyPath, settings.sshPassphrase)) };
  if (agent.agentKeys === 0)
    throw new Refusal(
      "private-key",
      "ssh.agent is true, but the agent holds no key that can be used here: ssh-add the private key (certificates and security keys do not count)",
    );
  if (settings.agent === true) return agent;
  throw new Refusal("private-key", "no way to log in is configured: set ssh.privateKeyPath, or ssh.agent to true");
}

/** @throws Refusal when no agent answers */
function keysIn(socket: string): Promise<number> {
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

async function loadKey(configured: string, passphrase: string | undefined): Promise<SshIdentity> {
  const path = expandHome(configured);
  const privateKey = await readPrivate(path);
  const key = ssh2.utils.parseKey(privateKey, passphrase);
  if (key instanceof Error) {
    const why = pkcs8.test(privateKey.toString("latin1")) ? "PKCS#8" : key.message;
    throw new Refusal("private-key", unusable(path, why, passphrase !== undefined), { cause: key });
  }
  if (!key.isPrivateKey())
    throw new Refusal(
      "private-key",
      `ssh.privateKeyPath: ${path} holds a public key; name the private one (without .pub)`,
    );
  const certificate = `${path}-cert.pub`;
  const isThere = await access(certificate).then(
    () => true,
    () => false,
  );
  return { privateKey, ...(passphrase !== undefined && { passphrase }), ...(isThere && { certificate }) };
}

async function readPrivate(path: string): Promise<Buffer> {
  try {
    const { mode } = await stat(path);
    if ((mode & 0o077) !== 0)
      throw new Refusal(
        "private-key",
        `ssh.privateKeyPath: others may read or write ${path} (mode ${(mode & 0o777).toString(8).padStart(4, "0")}); chmod 600 it`,
      );
    return await readFile(path);
  } catch (cause) {
    if (cause instanceof Refusal) throw cause;
    throw new Refusal("private-key", `ssh.privateKeyPath: ${path} cannot be read (${errorCode(cause)})`, { cause });
  }
}

const pkcs8 = /-----BEGIN (ENCRYPTED )?PRIVATE KEY-----/;

function unusable(path: string, message: string, tried: boolean): string {
  const where = `ssh.privateKeyPath: ${path}`;
  if (message === "PKCS#8")
    return `${where} is in the form PKCS#8, which cannot be used here; \`ssh-keygen -p -f ${path}\` writes the same key in OpenSSH's own form`;
  if (/no passphrase/i.test(message))
    return `${where} is encrypted and no passphrase is configured; pulumi config set --secret --path openshift-masters:ssh.sshPassphrase, or use the agent`;
  if (tried && /integrity check|bad passphrase|bad decrypt|decrypt|malformed openssh/i.test(message))
    return `${where} cannot be decrypted: sshPassphrase is wrong`;
  return `${where} is not a usable private key (${message})`;
}
