import type { Duplex } from "node:stream";
import ssh2, {
  type AnyAuthMethod,
  type AuthHandlerMiddleware,
  type AuthenticationType,
  type ConnectConfig,
} from "ssh2";
import { HostKeyMismatch, NoConnection, errorCode } from "../host/errors.ts";
import { SshConnection } from "./connection.ts";
import type { HostKeyCheck } from "./host-key.ts";
import type { SshIdentity } from "./private-key.ts";

/** The limit up to the end of the key exchange. It is short, because every attempt on a dead host takes this long. */
const connectTimeoutMs = 10_000;
/** The limit for the login that follows. RHEL 7's sshd looks up the client's name, and waits 10 s per silent DNS server. */
const loginTimeoutMs = 60_000;

class LoginTimeout extends Error {}

export interface Endpoint {
  readonly user: string;
  readonly address: string;
  readonly port: number;
  readonly check: HostKeyCheck;
  readonly identity: SshIdentity;
  /** A stream through a bastion or a ProxyCommand, used instead of a direct TCP connection. */
  readonly sock?: Duplex;
}

/** The host offers only Diffie-Hellman group exchange, which is slow. */
export class NeedsGroupExchange extends NoConnection {}

/**
 * Connects within 10 s (60 s with Diffie-Hellman group exchange), and then logs in within 60 s.
 * @param slowKex whether to use group exchange, in which checking the host's prime blocks this process for 1 to 5 s
 * @throws NeedsGroupExchange if the host requires group exchange; otherwise NoConnection
 */
export async function openConnection(endpoint: Endpoint, slowKex = false): Promise<SshConnection> {
  const { check } = endpoint;
  if (check.keyTypes.length > 0 && check.algorithms.length === 0)
    throw new NoConnection(
      `${failurePrefix(endpoint)}: ${check.file} has only unsupported key types for this host (${check.keyTypes.join(", ")})`,
      `Add the host's ssh-ed25519, ecdsa or rsa key to ${check.file}.`,
    );
  const logIn = new LogInAttempt(endpoint);
  return new Promise((resolve, reject) => {
    const client = new ssh2.Client();
    const fail = (cause: Error) => {
      clearTimeout(timer);
      client.destroy();
      reject(connectionFailure(endpoint, logIn, cause, slowKex));
    };
    const timeoutMs = slowKex ? 60_000 : connectTimeoutMs;
    let timer = setTimeout(() => fail(new Error(`timed out after ${timeoutMs / 1000} s`)), timeoutMs);
    client.once("handshake", () => {
      clearTimeout(timer);
      timer = setTimeout(() => fail(new LoginTimeout()), loginTimeoutMs);
    });
    // This listener is never removed, because an `error` event without a listener would crash the process.
    client.on("error", fail);
    client.once("close", () => fail(new Error("the connection was closed during login")));
    client.once("ready", () => {
      clearTimeout(timer);
      client.setNoDelay(true);
      resolve(new SshConnection(client, endpoint.user));
    });
    try {
      client.connect({ ...clientOptions(endpoint, check, logIn, slowKex), readyTimeout: 0 });
    } catch (error) {
      fail(error instanceof Error ? error : new Error(String(error)));
    }
  });
}

/** The reason code in RFC 4254. */
const administrativelyProhibited = 1;
const forwardingRemedy =
  "On the bastion, allow it with `AllowTcpForwarding` and `PermitOpen` in sshd_config, and check the key's options in authorized_keys. Or put `ProxyCommand ssh <bastion> nc %h %p` into ~/.ssh/config, set `ssh.config` to true, and delete `ssh.bastion`.";

/**
 * Opens a tunnel from the bastion to a host, for use as the socket of the next connection.
 * @throws NoConnection after at most 10 s, because the bastion's own connection attempt can take minutes
 */
export function openTunnel(bastion: SshConnection, address: string, port: number): Promise<Duplex> {
  return new Promise((resolve, reject) => {
    let hasFailed = false;
    const failTunnel = (cause: Error) => {
      hasFailed = true;
      clearTimeout(timer);
      const isProhibited = "reason" in cause && cause.reason === administrativelyProhibited;
      const seen = `the bastion ${isProhibited ? "does not allow forwarding to" : "could not reach"} ${address}:${String(port)} (${cause.message})`;
      reject(new NoConnection(seen, isProhibited ? forwardingRemedy : undefined, cause));
    };
    const timer = setTimeout(() => failTunnel(new Error("no response within 10 s")), connectTimeoutMs);
    const unsubscribe = bastion.onLost(failTunnel);
    bastion.client.forwardOut("127.0.0.1", 0, address, port, (error, channel) => {
      unsubscribe();
      clearTimeout(timer);
      if (error) {
        failTunnel(error);
        return;
      }
      channel.on("error", () => undefined);
      if (hasFailed) channel.close();
      else resolve(channel);
    });
  });
}

const groupExchangeName = "diffie-hellman-group-exchange-sha256";

function clientOptions(endpoint: Endpoint, check: HostKeyCheck, logIn: LogInAttempt, slowKex: boolean): ConnectConfig {
  return {
    host: endpoint.address,
    port: endpoint.port,
    username: endpoint.user,
    authHandler: logIn.authHandler(),
    ...(endpoint.sock ? { sock: endpoint.sock } : {}),
    agentForward: false,
    hostVerifier: (key: Buffer) => check.accepts(key),
    algorithms: {
      ...(check.algorithms.length > 0 && { serverHostKey: check.algorithms }),
      // Group exchange uses only 128-bit ciphers: for longer keys ssh2 requests a prime that takes a minute to check.
      ...(slowKex
        ? { kex: [groupExchangeName], cipher: ["aes128-gcm@openssh.com", "aes128-gcm", "aes128-ctr"] }
        : { kex: { append: [], prepend: [], remove: [groupExchangeName] } }),
    },
    // The connection is dropped at the fourth keepalive without a reply, 28 s after the last response.
    keepaliveInterval: 7_000,
    keepaliveCountMax: 3,
  };
}

function connectionFailure(endpoint: Endpoint, logIn: LogInAttempt, cause: Error, slowKex: boolean): NoConnection {
  const { check } = endpoint;
  const prefix = failurePrefix(endpoint);
  if (cause instanceof LoginTimeout)
    return new NoConnection(
      `${prefix}: the host is running and presented its host key, but the login did not finish within ${loginTimeoutMs / 1000} s`,
      "sshd may be waiting for a DNS or LDAP server. Repair that service, or for DNS, set `UseDNS no` in the host's sshd_config. If you use an ssh-agent, check that it is not waiting for a confirmation.",
      cause,
    );
  if (!slowKex && /no matching key exchange/.test(cause.message))
    return new NeedsGroupExchange(prefix, undefined, cause);
  if (slowKex && /no matching .*(key exchange|cipher)/.test(cause.message))
    return new NoConnection(
      `${prefix}: the host offers no usable key exchange algorithm`,
      "Add curve25519-sha256, ecdh-sha2-nistp256 or diffie-hellman-group14-sha256 to KexAlgorithms in the host's sshd_config.",
      cause,
    );
  const keyRejection = check.refused();
  const ErrorClass = keyRejection?.verdict === "unknown" ? NoConnection : HostKeyMismatch;
  if (keyRejection) return new ErrorClass(`${prefix}: ${keyRejection.seen}`, keyRejection.remedy, cause);
  if (/no matching host key/.test(cause.message))
    return new HostKeyMismatch(
      `${prefix}: the host offers none of the host key types that ${check.file} lists for it (${check.keyTypes.join(", ")})`,
      `This may be a different machine. Check the host keys on the host's console before you change ${check.file}.`,
      cause,
    );
  const authFailure = logIn.explainFailure(cause);
  if (authFailure) return new NoConnection(`${prefix}: ${authFailure.seen}`, authFailure.remedy, cause);
  return new NoConnection(`${prefix}: ${cause.message === "" ? errorCode(cause) : cause.message}`, undefined, cause);
}

const failurePrefix = ({ user, address, port }: Endpoint): string => `no SSH connection to ${user}@${address}:${port}`;

class LogInAttempt {
  readonly #endpoint: Endpoint;
  #requiredMethods: readonly AuthenticationType[] = [];

  constructor(endpoint: Endpoint) {
    this.#endpoint = endpoint;
  }

  /** Tries each authentication method in turn. The last one, `none`, makes the host list the methods it requires. */
  authHandler(): AuthHandlerMiddleware {
    const { user: username, identity } = this.#endpoint;
    const { keys, agent } = identity;
    const attempts: AnyAuthMethod[] = [
      ...keys.map((key) => ({ type: "publickey", username, key }) as const),
      ...(agent === undefined ? [] : [{ type: "agent", username, agent } as const]),
      { type: "none", username },
    ];
    return (methodsLeft: readonly AuthenticationType[] | null, _partial, next) => {
      this.#requiredMethods = methodsLeft ?? [];
      next(attempts.shift() ?? (false as unknown as AuthenticationType));
    };
  }

  /** Explains an authentication failure. Returns undefined if the login failed for another reason. */
  explainFailure(cause: Error): { seen: string; remedy: string } | undefined {
    const { user, address, identity } = this.#endpoint;
    const { keys, agentKeyCount = 0, certificate, passedOver = [] } = identity;
    const authorizedKeys = `the authorized_keys file of ${user} on ${address}`;
    if (/too many authentication failures/i.test(cause.message))
      return {
        seen: `the host closed the connection after too many keys were tried (MaxAuthTries), and the ssh-agent has ${agentKeyCount} keys`,
        remedy:
          "Set `ssh.privateKeyPath` to the correct key, or keep only that key in the agent: run `ssh-add -D`, then `ssh-add <key>`.",
      };
    if (!/authentication methods failed/.test(cause.message)) return undefined;
    if (this.#requiredMethods.length > 0 && !this.#requiredMethods.includes("publickey"))
      return {
        seen: `the host requires ${this.#requiredMethods.join(" or ")} authentication for ${user}, so an SSH key is not enough`,
        remedy: `Allow ${user} to log in from this machine with only a key. In sshd_config on ${address}, set \`AuthenticationMethods publickey\` in a \`Match Address\` block.`,
      };
    if (certificate !== undefined)
      return {
        seen: `the host rejected the SSH key for ${user}`,
        remedy: `openshift-masters does not support SSH certificates, such as ${certificate}. Add the public key itself to ${authorizedKeys}.`,
      };
    const publicKey = keys.length > 0 ? "your public key" : "one of the public keys that `ssh-add -L` lists";
    return {
      seen: `the host rejected ${keys.length > 0 ? "the SSH key" : "every key in the ssh-agent"} for ${user}`,
      remedy:
        passedOver.length === 0
          ? `Add ${publicKey} to ${authorizedKeys}.`
          : `Add ${publicKey} to ${authorizedKeys}. Or, if the correct key is in a key file that was skipped, fix that file's problem. Cause of the skip: ${passedOver.join(" ")}`,
    };
  }
}
