/**
 * Clients of the API, all the time, through each load balancer and from several source addresses: new TLS connections,
 * requests on connections that stay open, reads of what is in etcd, and watches that never end by themselves. What
 * failed is counted; a connection that the API itself ended is counted apart, and its client must get on at once.
 */
import { readFileSync } from "node:fs";
import type { IncomingMessage } from "node:http";
import { Agent, request } from "node:https";
import type { Socket } from "node:net";
import { join } from "node:path";
import { createSecureContext } from "node:tls";
import { messageOf } from "../providers/formats/text/refusal.ts";
import { runCommand } from "../tools/command.ts";
import { buildOutputs, labNetwork } from "./cluster.ts";
import { askSteadily } from "./steady-client.ts";

/**
 * Addresses of the lab's network that the machine takes for the time of the load; `balance source` sends them different
 * ways.
 */
const sourceAddresses = ["192.168.55.101", "192.168.55.102", "192.168.55.103", "192.168.55.104", "192.168.55.105"];

export interface LoadResult {
  /** All requests: those of their own connections and those on kept ones. */
  readonly requests: number;
  /** How many of them were the first of a new TLS connection. */
  readonly connections: number;
  readonly perSecond: number;
  readonly failed: readonly string[];
  /**
   * Milliseconds from having a connection to the answer: until then a request waits for its own client, which may be
   * busy on its kept one.
   */
  readonly slowest: number;
  /** Those among them that the API answers from etcd, which may let them wait while its leader changes. */
  readonly reads: { readonly requests: number; readonly slowest: number };
  readonly watches: number;
  /** Kept connections and watches that the API ended: a client sees that, and asks again. */
  readonly ended: { readonly kept: number; readonly watches: number };
}

export interface RunningLoad {
  /** Ends the load and tells what was seen. */
  stop(): Promise<LoadResult>;
}

export interface LoadRates {
  /** Milliseconds between two new connections of one source to one load balancer. */
  readonly fresh?: number;
  /** Milliseconds between two requests on the kept connection of a source to a load balancer; 0: none. */
  readonly kept?: number;
  /**
   * Milliseconds between two reads from etcd of one source through one load balancer, each on a connection of its own;
   * 0: none.
   */
  readonly reads?: number;
  /** A watch of each source through each load balancer. */
  readonly watches?: boolean;
  /** Seconds after which it stops by itself. */
  readonly limit?: number;
}

/**
 * Starts asking `/version` (and reading and watching namespaces) through every address.
 * @param balancers `192.168.55.5`, or `192.168.55.5:9443` for another port than the API's own
 */
export async function startLoad(
  balancers: readonly string[],
  { fresh = 200, kept = 0, reads = 0, watches = false, limit = 1800 }: LoadRates = {},
): Promise<RunningLoad> {
  const bridge = (
    await runCommand("podman", ["network", "inspect", labNetwork.name, "--format", "{{.NetworkInterface}}"])
  ).trim();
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
    milliseconds === 0 ? [] : [askSteadily(milliseconds, ask)];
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
  const bound = setTimeout(() => void end(), limit * 1000);
  return {
    stop: async () => {
      clearTimeout(bound);
      const seconds = (Date.now() - started) / 1000;
      clients.endWatches();
      await end();
      await ip("del");
      return { ...clients.seen, perSecond: clients.seen.requests / seconds };
    },
  };
}

const file = (name: string): Buffer => readFileSync(join(buildOutputs.pki, name));
const addressAndPort = (balancer: string): { host: string; port: number } => {
  const [host = "", port = "8443"] = balancer.split(":");
  return { host, port: Number(port) };
};

/** How one request is sent. */
interface SendOptions {
  /** The agent of a kept connection, on which the request waits its turn; without one it gets a new connection. */
  readonly agent?: Agent;
  /** From etcd. */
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
  readonly #tls = { secureContext: createSecureContext({ ca: file("ca.crt") }), servername: "kubernetes" };
  readonly #admin = {
    secureContext: createSecureContext({ ca: file("ca.crt"), cert: file("admin.crt"), key: file("admin.key") }),
  };
  /**
   * Connections on which a request was answered. An agent's own `reusedSocket` does not tell of requests that waited in
   * its queue.
   */
  readonly #kept = new WeakSet<Socket>();
  readonly #watching = new Set<() => void>();
  #ending = false;

  ask(balancer: string, source: string, way: SendOptions = {}): Promise<void> {
    this.seen.requests += 1;
    if (way.reads === true) this.seen.reads.requests += 1;
    const kind = way.reads === true ? " (read)" : way.agent === undefined ? "" : " (kept)";
    return this.#once(balancer, source, way).catch((error: unknown) =>
      this.#fail(`${source} → ${balancer}${kind}`, error),
    );
  }

  /** As every HTTP client does, a request that finds its kept connection closed is sent again on a new one: once. */
  async #once(balancer: string, source: string, way: SendOptions): Promise<void> {
    try {
      await this.#send(balancer, source, way);
    } catch (error) {
      if (!(error instanceof ConnectionEnded)) throw error;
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
      const asked = request(
        { ...this.#tls, ...what, ...addressAndPort(balancer), localAddress, agent: agent ?? false },
        (answer: IncomingMessage) => {
          if (!isKept) this.seen.connections += 1;
          this.#kept.add(answer.socket);
          answer.on("error", reject);
          answer.on("end", () => {
            slow.slowest = Math.max(slow.slowest, Date.now() - sent);
            if (answer.statusCode === 200) resolve();
            else
              reject(
                isKept && isShuttingDown(answer) ? new ConnectionEnded() : new Error(`HTTP ${answer.statusCode ?? 0}`),
              );
          });
          answer.resume();
        },
      );
      asked.on("socket", (socket) => {
        isKept = this.#kept.has(socket);
        sent = Date.now();
      });
      asked.on("timeout", () => asked.destroy(new Error(`no answer within ${what.timeout / 1000} s`)));
      asked.on("error", (error: NodeJS.ErrnoException) =>
        reject(isKept && /^(ECONNRESET|EPIPE)$/.test(error.code ?? "") ? new ConnectionEnded() : error),
      );
      asked.end();
    });
  }

  /** A watch without an end; when the API ends it, the client opens the next one, which must be answered. */
  watch(host: string, localAddress: string): void {
    if (this.#ending) return;
    this.seen.watches += 1;
    let answered = false;
    const over = (error?: Error) => {
      this.#watching.delete(stop);
      if (this.#ending) return;
      if (!answered) this.#fail(`${localAddress} → ${host} (watch)`, error ?? new Error("closed before an answer"));
      else this.seen.ended.watches += 1;
      setTimeout(() => this.watch(host, localAddress), 100);
    };
    let reported = false;
    const once = (error?: Error) => {
      if (reported) return;
      reported = true;
      over(error);
    };
    const asked = request(
      {
        ...this.#tls,
        ...this.#admin,
        ...addressAndPort(host),
        localAddress,
        agent: false,
        path: "/api/v1/namespaces?watch=true&timeoutSeconds=3600",
      },
      (answer) => {
        answered = answer.statusCode === 200;
        answer.on("error", once).on("close", () => once(new Error(`HTTP ${answer.statusCode ?? 0}`)));
        answer.resume();
      },
    );
    const stop = () => asked.destroy();
    this.#watching.add(stop);
    asked.on("error", once);
    asked.end();
  }

  #fail(where: string, error: unknown): void {
    this.seen.failed.push(`${new Date().toISOString()} ${where}: ${messageOf(error)}`);
  }

  endWatches(): void {
    this.#ending = true;
    for (const stop of this.#watching) stop();
  }
}

/** The kept connection was closed before anything of an answer came, or with the word that the API is ending. */
class ConnectionEnded extends Error {}

/**
 * An API that ends answers what still comes on open connections with 503 and Retry-After; every client of Kubernetes
 * asks again then.
 */
const isShuttingDown = (answer: IncomingMessage): boolean =>
  answer.statusCode === 503 && answer.headers["retry-after"] !== undefined;

/** One line for people. */
export const loadInWords = (seen: LoadResult): string =>
  `${seen.requests} requests (${seen.perSecond.toFixed(0)}/s, ${seen.connections} new TLS connections), ${seen.failed.length} failed, slowest ${seen.slowest} ms; ` +
  `${seen.reads.requests} of them read from etcd, slowest ${seen.reads.slowest} ms; ` +
  `${seen.watches} watches; ended by the API: ${seen.ended.kept} kept connections, ${seen.ended.watches} watches`;
