import type { Duplex } from "node:stream";
import ssh2, {
  type AnyAuthMethod,
  type AuthHandlerMiddleware,
  type AuthenticationType,
  type ConnectConfig,
} from "ssh2";
import { errorCode } from "../host/errors.ts";
import { SshConnection } from "./connection.ts";
import type { HostKeyCheck } from "./host-key.ts";
import type { SshIdentity } from "./private-key.ts";

const connectTimeoutMs = 10_000;

export interface Endpoint {
  readonly user: string;
  readonly address: string;
  readonly port: number;
  readonly check: HostKeyCheck;
  readonly identity: SshIdentity;
  /** A stream through a bastion or a ProxyCommand, used instead of a direct TCP connection. */
  readonly sock?: Duplex;
}

/** The connection could not be opened. Each command that was waiting for it converts this to a RemoteError. */
export class NoConnection extends Error {
  override readonly name = "NoConnection";
  readonly remedy: string | undefined;

  constructor(message: string, remedy?: string, cause?: unknown) {
    super(message, cause === undefined ? {} : { cause });
    this.remedy = remedy;
  }
}

/** The host's key differs from its key in known_hosts, or is revoked. */
export class HostKeyMismatch extends NoConnection {}

/** The host offers only Diffie-Hellman group exchange, which is slow. */
export class NeedsGroupExchange extends NoConnection {}

/**
 * Connects and logs in, with a timeout of 10 s (60 s with Diffie-Hellman group exchange).
 * @param slowKex whether to use group exchange, in which checking the host's prime blocks this process for 1 to 5 s
 * @throws NeedsGroupExchange if the host requires group exchange; otherwise NoConnection
 */
export async function openConnection(endpoint: Endpoint, slowKex = false): Promise<SshConnection> {
  const { check } = endpoint;
  if (check.keyTypes.length > 0 && check.algorithms.length === 0)
    throw new NoConnection(
      `${failurePrefix(endpoint)}: ${check.file} has only keys of a type that is not supported (${check.keyTypes.join(", ")})`,
      "add the host's ssh-ed25519, ecdsa or rsa key",
    );
  const logIn = new LogInAttempt(endpoint.user, endpoint.identity);
  return new Promise((resolve, reject) => {
    const client = new ssh2.Client();
    const fail = (cause: Error) => {
      clearTimeout(timer);
      client.destroy();
      reject(connectionFailure(endpoint, logIn, cause, slowKex));
    };
    const timeoutMs = slowKex ? 60_000 : connectTimeoutMs;
    const timer = setTimeout(() => fail(new Error(`no log-in within ${timeoutMs / 1000} s`)), timeoutMs);
    // This listener is never removed, because an `error` event without a listener would crash the process.
    client.on("error", fail);
    client.once("close", () => fail(new Error("the connection was closed during log-in")));
    client.once("ready", () => {
      clearTimeout(timer);
      client.setNoDelay(true);
      resolve(new SshConnection(client, endpoint.user));
    });
    try {
      client.connect({ ...clientOptions(endpoint, check, logIn, slowKex), readyTimeout: timeoutMs });
    } catch (error) {
      fail(error instanceof Error ? error : new Error(String(error)));
    }
  });
}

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
      reject(
        new NoConnection(`the bastion could not reach ${address}:${String(port)} (${cause.message})`, undefined, cause),
      );
    };
    const timer = setTimeout(() => failTunnel(new Error("no answer within 10 s")), connectTimeoutMs);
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
  if (!slowKex && /no matching key exchange/.test(cause.message))
    return new NeedsGroupExchange(prefix, undefined, cause);
  if (slowKex && /no matching .*(key exchange|cipher)/.test(cause.message))
    return new NoConnection(
      `${prefix}: the ways to agree on a key that it offers are unknown here, or would take minutes (group exchange with a cipher of 256 bits)`,
      "allow one of curve25519-sha256, ecdh-sha2-nistp256 and diffie-hellman-group14-sha256 in KexAlgorithms of its sshd_config",
      cause,
    );
  const keyRejection = check.refused();
  const ErrorClass = keyRejection?.verdict === "unknown" ? NoConnection : HostKeyMismatch;
  if (keyRejection) return new ErrorClass(`${prefix}: ${keyRejection.seen}`, keyRejection.remedy, cause);
  if (/no matching host key/.test(cause.message))
    return new HostKeyMismatch(
      `${prefix}: it has no host key of the types ${check.file} knows it by (${check.keyTypes.join(", ")})`,
      "this may be another machine; compare its keys on the host's own console before changing the file",
      cause,
    );
  const authFailure = logIn.explainFailure(cause);
  if (authFailure) return new NoConnection(`${prefix}: ${authFailure.seen}`, authFailure.remedy, cause);
  return new NoConnection(`${prefix}: ${cause.message === "" ? errorCode(cause) : cause.message}`, undefined, cause);
}

const failurePrefix = ({ user, address, port }: Endpoint): string => `no SSH connection to ${user}@${address}:${port}`;

class LogInAttempt {
  readonly #user: string;
  readonly #identity: SshIdentity;
  #requiredMethods: readonly AuthenticationType[] = [];

  constructor(user: string, identity: SshIdentity) {
    this.#user = user;
    this.#identity = identity;
  }

  /** Tries each authentication method in turn. The last one, `none`, makes the host list the methods it requires. */
  authHandler(): AuthHandlerMiddleware {
    const { keys, agent } = this.#identity;
    const username = this.#user;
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
    const { keys, agentKeyCount = 0, certificate, passedOver = [] } = this.#identity;
    const user = this.#user;
    if (/too many authentication failures/i.test(cause.message))
      return {
        seen: `it ended the log-in after too many keys (MaxAuthTries): the agent offers ${agentKeyCount}, one after the other`,
        remedy:
          "name the right one in ssh.privateKeyPath, or leave only that in the agent (ssh-add -D, then ssh-add it)",
      };
    if (!/authentication methods failed/.test(cause.message)) return undefined;
    if (this.#requiredMethods.length > 0 && !this.#requiredMethods.includes("publickey"))
      return {
        seen: `a key is not enough there for ${user}: it also asks for ${this.#requiredMethods.join(" or ")}`,
        remedy: `let ${user} log in from here by a key alone (in its sshd_config: Match Address …, AuthenticationMethods publickey)`,
      };
    if (certificate !== undefined)
      return {
        seen: `it does not accept our key for ${user} without its certificate, and ${certificate} cannot be shown to it: certificates are not supported here`,
        remedy: `put the public key itself into ${user}'s authorized_keys there`,
      };
    return {
      seen: keys.length > 0 ? `it does not accept our key for ${user}` : `it accepts no key of the agent for ${user}`,
      remedy: [`put the public key into ${user}'s authorized_keys there`, ...passedOver].join("; "),
    };
  }
}
