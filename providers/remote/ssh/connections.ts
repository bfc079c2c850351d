/**
 * The SSH connection pool. Each host has one shared connection, which is opened on first use and reopened if it is
 * lost. Host keys are always verified, the agent is never forwarded, and commands time out both here and on the host.
 */
import type { Duplex } from "node:stream";
import pLimit from "p-limit";
import { getOrCreate } from "../../formats/collections.ts";
import { messageOf } from "../../formats/text/explained-error.ts";
import { faultAfterSend } from "../fault-injection/inject.ts";
import { HostKeyMismatch, NoConnection } from "../host/errors.ts";
import type { RemoteHost } from "../host/host.ts";
import { runConcurrently } from "../machine/concurrently.ts";
import { Journal } from "../record/journal.ts";
import { NeedsGroupExchange, openConnection, openTunnel } from "./connect.ts";
import type { SshConnection } from "./connection.ts";
import { type HostKeyCheck, loadHostKeyCheck } from "./host-key.ts";
import { type SshIdentity, loadIdentity } from "./private-key.ts";
import { startProxyCommand } from "./proxy-command.ts";
import { type BastionRoute, type SshRoute, SshRoutes } from "./route.ts";
import type { HostContext } from "./send-command.ts";
import { type SshSettings, type SshTarget, sshSettingsFor } from "./settings.ts";
import { SshHost } from "./ssh-host.ts";

export class ConnectionPool {
  /** The number of connections opened (including those to bastions) and of commands sent so far. */
  readonly stats = { connections: 0, commands: 0 };
  /** The number of commands sent so far, by host name. */
  readonly sentTo = new Map<string, number>();
  readonly #settings: SshSettings;
  readonly #routes: SshRoutes;
  readonly #hosts = new Map<string, RemoteHost>();
  readonly #journals = new Map<RemoteHost, Journal>();
  /** Connections that are open or being opened, by host. Failed and lost connections are removed. */
  readonly #connections = new Map<string, Promise<SshConnection>>();
  readonly #identities = new Map<string, Promise<SshIdentity>>();
  /** Runs slow key exchanges one at a time. Each blocks this process for seconds, which stalls other connections. */
  readonly #slowKexQueue = pLimit(1);
  /** Limits concurrent ProxyCommand logins. They may share a bastion, whose sshd allows only 10 (MaxStartups). */
  readonly #proxyQueue = pLimit(5);
  #isClosed = false;
  #journalErrorCount = 0;
  #guard: HostContext["guard"] | undefined;
  readonly #log: (text: string) => void;

  /** @param log prints a warning when a host's journal cannot be written */
  constructor(settings: SshSettings, log = (text: string): void => console.log(text)) {
    this.#settings = settings;
    this.#routes = new SshRoutes(settings);
    this.#log = log;
  }

  /** Sets the check that runs before each command is sent, and blocks the command if the lock was lost. */
  setGuard(guard: HostContext["guard"]): void {
    this.#guard = guard;
  }

  /** Returns the RemoteHost for a target. It does not connect until the first command. */
  host(target: SshTarget): RemoteHost {
    const settings = sshSettingsFor(this.#settings, target.logIn);
    const key = `${target.name} ${target.address} ${JSON.stringify(target.logIn ?? {})}`;
    const cachedHost = this.#hosts.get(key);
    if (cachedHost) return cachedHost;
    const journal = new Journal((reason) => this.#warnJournal(target.name, reason));
    const logIn = async () => this.#logIn(await this.#routes.routeTo(target));
    const host = new SshHost(target, {
      name: target.name,
      open: () => this.#connection(key, logIn),
      openForLock: () => this.#connection(`${key} aside`, logIn),
      guard: (issuedAt) => this.#guard?.(issuedAt),
      settings,
      onSent: (isChange) => {
        this.stats.commands += 1;
        this.sentTo.set(target.name, (this.sentTo.get(target.name) ?? 0) + 1);
        return isChange ? faultAfterSend(target.name) : undefined;
      },
      journal,
    });
    this.#journals.set(host, journal);
    this.#hosts.set(key, host);
    return host;
  }

  /** Fetches a host's key without logging in. `check` selects the key type. @throws NoConnection or Refusal */
  async fetchHostKey(route: SshRoute, check: HostKeyCheck): Promise<Buffer> {
    const presentedKeys: Buffer[] = [];
    const accepts = (key: Buffer): boolean => {
      presentedKeys.push(key);
      return false;
    };
    const failure: unknown = await this.#open(route, { ...check, accepts }, { keys: [] }).catch(
      (error: unknown) => error,
    );
    if (presentedKeys[0] === undefined) throw failure;
    return presentedKeys[0];
  }

  #warnJournal(host: string, reason: string): void {
    this.#journalErrorCount += 1;
    const lastWarningNote =
      this.#journalErrorCount === maxJournalWarnings ? " This warning is not repeated for further hosts." : "";
    if (this.#journalErrorCount <= maxJournalWarnings)
      this.#log(
        `Warning: Could not write the audit record to the journal of ${host}. The run continues without that copy. The audit record on this machine is not affected.${lastWarningNote} Cause: ${reason}`,
      );
  }

  /** Flushes the audit lines that are still queued for the hosts' journals. Never throws. */
  async flushJournals(): Promise<void> {
    const pendingJournals = [...this.#journals].filter(([, journal]) => journal.hasQueuedLines);
    await runConcurrently(pendingJournals, journalConcurrency, async ([host, journal]) => {
      while (journal.hasQueuedLines)
        await host
          .ask(":", { what: "running the logger command", deadline: 20 })
          .catch((error: unknown) => journal.fail(messageOf(error)));
    });
  }

  /** Closes the connections that have been idle for `seconds`, except to bastions. The next command reconnects. */
  closeIdle(seconds: number): void {
    for (const [key, connection] of this.#connections)
      if (!isBastion(key))
        connection.then(
          (opened) => opened.closeIfIdle(seconds),
          () => undefined,
        );
  }

  /** Drops the connection to a host abruptly. Tests use this to mimic a network failure. */
  async dropConnection(name: string): Promise<void> {
    for (const [key, connection] of this.#connections)
      if (key.startsWith(`${name} `)) await connection.then((opened) => opened.drop()).catch(() => undefined);
  }

  /** Closes all connections (within 2 s each) and refuses new ones. Running commands fail as on a lost connection. */
  async close(): Promise<void> {
    this.#isClosed = true;
    const entries = [...this.#connections];
    // Bastions are closed last, because the other connections go through them.
    for (const isBastionPass of [false, true])
      await Promise.all(
        entries.filter(([key]) => isBastion(key) === isBastionPass).map(([, connection]) => disconnect(connection)),
      );
  }

  #connection(key: string, open: () => Promise<SshConnection>): Promise<SshConnection> {
    if (this.#isClosed)
      return Promise.reject(
        new NoConnection(
          "this run is ending, and has already closed its SSH connections",
          "Look for an earlier error or interruption that ended the run. If there is none, report this as a bug in openshift-masters.",
        ),
      );
    const pooledConnection = this.#connections.get(key);
    if (pooledConnection) return pooledConnection;
    const connection = open().then((opened) => {
      this.stats.connections += 1;
      return opened;
    });
    const removeFromPool = () => {
      if (this.#connections.get(key) === connection) this.#connections.delete(key);
    };
    connection.then((opened) => opened.onLost(removeFromPool), removeFromPool);
    this.#connections.set(key, connection);
    return connection;
  }

  async #logIn(route: SshRoute): Promise<SshConnection> {
    const load = () => loadIdentity(route.keys, this.#settings.sshPassphrase);
    const identity = await getOrCreate(this.#identities, JSON.stringify(route.keys), load);
    return this.#open(route, loadHostKeyCheck(route.hostKey), identity).catch((error: unknown) => {
      if (!(error instanceof NoConnection) || route.ignoredOptions.length === 0) throw error;
      const ignoredNote = `unsupported ssh_config options were ignored: ${route.ignoredOptions.join(", ")}`;
      const ErrorClass = error instanceof HostKeyMismatch ? HostKeyMismatch : NoConnection;
      throw new ErrorClass(`${error.message} (${ignoredNote})`, error.remedy, error);
    });
  }

  #open(route: SshRoute, check: HostKeyCheck, identity: SshIdentity): Promise<SshConnection> {
    const attempt = async (slowKex: boolean): Promise<SshConnection> => {
      const sock = await this.#socketFor(route);
      return openConnection({ ...route, check, identity, ...(sock && { sock }) }, slowKex).catch((error: unknown) => {
        sock?.destroy();
        throw error;
      });
    };
    const firstAttempt = route.proxyCommand === undefined ? attempt(false) : this.#proxyQueue(() => attempt(false));
    return firstAttempt.catch((error: unknown) => {
      if (!(error instanceof NeedsGroupExchange)) throw error;
      return this.#slowKexQueue(() => attempt(true));
    });
  }

  /** Opens a stream through the bastion or ProxyCommand, if any. Bastions may forbid commands, so we only tunnel. */
  async #socketFor({ through, proxyCommand, cwd, address, port }: SshRoute): Promise<Duplex | undefined> {
    if (through === undefined) return proxyCommand === undefined ? undefined : startProxyCommand(proxyCommand, cwd);
    const bastion = await this.#connection(bastionKey(through), () => this.#logIn(through)).catch((error: unknown) => {
      if (!(error instanceof NoConnection)) throw error;
      throw new NoConnection(`could not log in to the bastion: ${error.message}`, error.remedy, error);
    });
    return openTunnel(bastion, address, port);
  }
}

const journalConcurrency = 20;

const maxJournalWarnings = 5;

/** A bastion's key in the connection map. The leading space distinguishes it from the keys of ordinary hosts. */
const bastionKey = ({ id }: BastionRoute): string => ` bastion ${id}`;
const isBastion = (key: string): boolean => key.startsWith(" ");

async function disconnect(connection: Promise<SshConnection>): Promise<void> {
  const opened = await connection.catch(() => undefined);
  await opened?.close();
}
