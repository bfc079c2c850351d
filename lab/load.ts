/**
 * Generates continuous API load through each load balancer and from several source addresses: new TLS connections,
 * requests on keep-alive connections, reads from etcd, and endless watches. Failures are counted. Connections that the
 * API server itself closed are counted separately, and the client's immediate retry must succeed.
 */
import { readFileSync } from "node:fs";
import type { IncomingMessage } from "node:http";
import { Agent, request } from "node:https";
import type { Socket } from "node:net";
import { join } from "node:path";
import { createSecureContext } from "node:tls";
import { messageOf } from "../providers/formats/text/explained-error.ts";
import { runCommand } from "../tools/command.ts";
import { buildOutputs, labNetwork } from "./cluster.ts";
import { bridgeOf } from "./hosts.ts";
import { withoutOldHaproxyReloads } from "./reloads.ts";
import { sendAtFixedRate } from "./steady-client.ts";

/** This machine adds these addresses while the load runs, so that `balance source` picks different servers. */
const sourceAddresses = ["192.168.55.101", "192.168.55.102", "192.168.55.103", "192.168.55.104", "192.168.55.105"];

export interface LoadResult {
  /** The total number of requests, on both new and keep-alive connections. */
  readonly requests: number;
  /** The number of requests that opened a new TLS connection. */
  readonly connections: number;
  readonly perSecond: number;
  readonly failed: readonly string[];
  /** The connections that a reload of haproxy 1.5 dropped. They are not in `failed`. */
  readonly droppedAtReloads: number;
  /** The longest response time in ms. It excludes the time that a request was queued for a keep-alive connection. */
  readonly slowest: number;
  /** The requests that the API server answers from etcd. They may be delayed while etcd changes its leader. */
  readonly reads: { readonly requests: number; readonly slowest: number };
  readonly watches: number;
  /** The keep-alive connections and watches that the API server closed. Clients detect that and retry. */
  readonly ended: { readonly kept: number; readonly watches: number };
}

export interface RunningLoad {
  /** Stops the load and returns the results. */
  stop(): Promise<LoadResult>;
}

export interface LoadRates {
  /** Milliseconds between new connections from one source to one load balancer. */
  readonly fresh?: number;
  /** Milliseconds between requests on each keep-alive connection. 0 disables these requests. */
  readonly kept?: number;
  /** Milliseconds between reads from etcd, for each source and load balancer. 0 disables these reads. */
  readonly reads?: number;
  /** Whether each source keeps a watch open through each load balancer. */
  readonly watches?: boolean;
  /** Seconds after which the load stops automatically. */
  readonly limit?: number;
}

/**
 * Starts requesting `/version` (and optionally reading and watching namespaces) through every load balancer.
 * @param balancers addresses such as `192.168.55.5`, or `192.168.55.5:9443` for a port other than 8443
 */
export async function startLoad(
  balancers: readonly string[],
  { fresh = 200, kept = 0, reads = 0, watches = false, limit = 1800 }: LoadRates = {},
): Promise<RunningLoad> {
  const bridge = await bridgeOf(labNetwork.name);
  const ip = (verb: string) =>
    Promise.all(
      sourceAddresses.map((source) =>
        runCommand("bash", ["-c", 'ip address "$1" "$2/24" dev "$3" 2>/dev/null || true', "ip", verb, source, bridge]),
      ),
    );
  await ip("add");
  const clients = new LoadClients();
  const pairs = balancers.flatMap((balancer) => sourceAddresses.map((source) => ({ balancer, source })));
  const every = (milliseconds: number, ask: () => Promise<void>) =>
    milliseconds === 0 ? [] : [sendAtFixedRate(milliseconds, ask)];
  const stops = pairs.flatMap(({ balancer, source }) => {
    const agent = new Agent({ keepAlive: true, maxSockets: 1 });
    return [
      ...every(fresh, () => clients.ask(balancer, source)),
      ...every(kept, () => clients.ask(balancer, source, { agent })),
      ...every(reads, () => clients.ask(balancer, source, { reads: true })),
    ];
  });
  const started = Date.now();
  if (watches) for (const { balancer, source } of pairs) clients.watch(balancer, source);
  const end = () => Promise.all(stops.map((stop) => stop()));
  const limitTimer = setTimeout(() => void end(), limit * 1000);
  return {
    stop: async () => {
      clearTimeout(limitTimer);
      const seconds = (Date.now() - started) / 1000;
      clients.endWatches();
      await end();
      await ip("del");
      const failed = await withoutOldHaproxyReloads(clients.seen.failed);
      const droppedAtReloads = clients.seen.failed.length - failed.length;
      return { ...clients.seen, failed, droppedAtReloads, perSecond: clients.seen.requests / seconds };
    },
  };
}

const pkiFile = (name: string): Buffer => readFileSync(join(buildOutputs.pki, name));
const addressAndPort = (balancer: string): { host: string; port: number } => {
  const [host = "", port = "8443"] = balancer.split(":");
  return { host, port: Number(port) };
};

interface SendOptions {
  /** The agent of a keep-alive connection to queue the request on. Without it, a new connection is opened. */
  readonly agent?: Agent;
  /** Whether to send a request that the API server answers from etcd. */
  readonly reads?: boolean;
}

class LoadClients {
  readonly seen = {
    requests: 0,
    connections: 0,
    failed: [] as string[],
    slowest: 0,
    reads: { requests: 0, slowest: 0 },
    watches: 0,
    ended: { kept: 0, watches: 0 },
  };
  // The certificates are parsed once. Parsing them for each connection takes processor time from the lab's hosts.
  readonly #tls = { secureContext: createSecureContext({ ca: pkiFile("ca.crt") }), servername: "kubernetes" };
  readonly #admin = {
    secureContext: createSecureContext({
      ca: pkiFile("ca.crt"),
      cert: pkiFile("admin.crt"),
      key: pkiFile("admin.key"),
    }),
  };
  /** Connections that have served a response. The agent's `reusedSocket` is not set for requests that were queued. */
  readonly #kept = new WeakSet<Socket>();
  readonly #watching = new Set<() => void>();
  #stopping = false;

  ask(balancer: string, source: string, options: SendOptions = {}): Promise<void> {
    this.seen.requests += 1;
    if (options.reads === true) this.seen.reads.requests += 1;
    const kind = options.reads === true ? " (read)" : options.agent === undefined ? "" : " (kept)";
    return this.#sendWithRetry(balancer, source, options).catch((error: unknown) =>
      this.#fail(`${source} → ${balancer}${kind}`, error),
    );
  }

  /** Like any HTTP client, retries once on a new connection if the keep-alive connection turns out to be closed. */
  async #sendWithRetry(balancer: string, source: string, options: SendOptions): Promise<void> {
    try {
      await this.#send(balancer, source, options);
    } catch (error) {
      if (!(error instanceof ConnectionClosed)) throw error;
      this.seen.ended.kept += 1;
      await this.#send(balancer, source, {});
    }
  }

  #send(balancer: string, localAddress: string, { agent, reads = false }: SendOptions): Promise<void> {
    const what = reads
      ? { ...this.#admin, path: "/api/v1/namespaces/default", timeout: 30_000 }
      : { path: "/version", timeout: 10_000 };
    const slow = reads ? this.seen.reads : this.seen;
    return new Promise((resolve, reject) => {
      let isKept = false;
      let sent = Date.now();
      const outgoing = request(
        { ...this.#tls, ...what, ...addressAndPort(balancer), localAddress, agent: agent ?? false },
        (response: IncomingMessage) => {
          if (!isKept) this.seen.connections += 1;
          this.#kept.add(response.socket);
          response.on("error", reject);
          response.on("end", () => {
            slow.slowest = Math.max(slow.slowest, Date.now() - sent);
            if (response.statusCode === 200) resolve();
            else
              reject(
                isKept && isShuttingDown(response)
                  ? new ConnectionClosed()
                  : new Error(`HTTP ${response.statusCode ?? 0}`),
              );
          });
          response.resume();
        },
      );
      outgoing.on("socket", (socket) => {
        isKept = this.#kept.has(socket);
        sent = Date.now();
      });
      outgoing.on("timeout", () => outgoing.destroy(new Error(`no answer within ${what.timeout / 1000} s`)));
      outgoing.on("error", (error: NodeJS.ErrnoException) =>
        reject(isKept && /^(ECONNRESET|EPIPE)$/.test(error.code ?? "") ? new ConnectionClosed() : error),
      );
      outgoing.end();
    });
  }

  /** Keeps a watch open. When the API server closes it, the client opens another one, which must succeed. */
  watch(host: string, localAddress: string): void {
    if (this.#stopping) return;
    this.seen.watches += 1;
    let answered = false;
    const onClose = (error?: Error) => {
      this.#watching.delete(stop);
      if (this.#stopping) return;
      if (!answered) this.#fail(`${localAddress} → ${host} (watch)`, error ?? new Error("closed before an answer"));
      else this.seen.ended.watches += 1;
      setTimeout(() => this.watch(host, localAddress), 100);
    };
    let reported = false;
    const once = (error?: Error) => {
      if (reported) return;
      reported = true;
      onClose(error);
    };
    const outgoing = request(
      {
        ...this.#tls,
        ...this.#admin,
        ...addressAndPort(host),
        localAddress,
        agent: false,
        path: "/api/v1/namespaces?watch=true&timeoutSeconds=3600",
      },
      (response) => {
        answered = response.statusCode === 200;
        response.on("error", once).on("close", () => once(new Error(`HTTP ${response.statusCode ?? 0}`)));
        response.resume();
      },
    );
    const stop = () => outgoing.destroy();
    this.#watching.add(stop);
    outgoing.on("error", once);
    outgoing.end();
  }

  #fail(where: string, error: unknown): void {
    this.seen.failed.push(`${new Date().toISOString()} ${where}: ${messageOf(error)}`);
  }

  endWatches(): void {
    this.#stopping = true;
    for (const stop of this.#watching) stop();
  }
}

/** The keep-alive connection was closed before any response, or the API server replied that it is shutting down. */
class ConnectionClosed extends Error {}

/** A stopping API server answers requests on open connections with 503 and Retry-After. Kubernetes clients retry. */
const isShuttingDown = (response: IncomingMessage): boolean =>
  response.statusCode === 503 && response.headers["retry-after"] !== undefined;

export const describeLoad = (seen: LoadResult): string =>
  `${seen.requests} requests (${seen.perSecond.toFixed(0)}/s, ${seen.connections} new TLS connections), ${seen.failed.length} failed, ${seen.droppedAtReloads} dropped at reloads of haproxy 1.5, slowest ${seen.slowest} ms; ` +
  `${seen.reads.requests} of them read from etcd, slowest ${seen.reads.slowest} ms; ` +
  `${seen.watches} watches; ended by the API: ${seen.ended.kept} kept connections, ${seen.ended.watches} watches`;
