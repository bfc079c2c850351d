/**
 * Runs clients that write to etcd continuously. A failed write is retried through the next member until one
 * acknowledges it. At the end, all acknowledged writes are read back.
 */
import type { ClientHttp2Session } from "node:http2";
import { connectToEtcd, putKey, readKeys } from "./etcd-grpc.ts";

export interface WriteResult {
  readonly acknowledged: number;
  /** Keys whose write was acknowledged, but which are now missing or have another value. */
  readonly lost: readonly string[];
  /** When each of those writes was acknowledged, in milliseconds since the epoch. */
  readonly lostAt: readonly number[];
  /** The number of failed attempts. Each was retried through the next member. */
  readonly failed: number;
  readonly perSecond: number;
  /** The longest time, in milliseconds, from the first attempt to write a key to its acknowledgement. */
  readonly slowest: number;
}

export interface EtcdWriter {
  /** Stops writing, and reads the acknowledged keys back from the member at `address`. */
  stop(address: string): Promise<WriteResult>;
}

const prefix = "/openshift-masters-lab/written/";

/**
 * @param addresses the members' addresses, including those of the leaving members
 * @param clients the number of concurrent writers
 * @param pause the milliseconds that each client waits between writes
 */
export function startWriter(addresses: readonly string[], clients = 4, pause = 30): EtcdWriter {
  const acknowledged = new Map<string, { value: string; at: number }>();
  const seen = { failed: 0, slowest: 0 };
  const started = Date.now();
  let next = 0;
  let ended = false;

  const client = async (first: number): Promise<void> => {
    let turn = first;
    let session: ClientHttp2Session | undefined;
    const write = async (key: string, value: string): Promise<void> => {
      const begun = Date.now();
      while (!ended) {
        try {
          session ??= connectToEtcd(addresses[turn % addresses.length] ?? "");
          await putKey(session, prefix + key, value);
          acknowledged.set(key, { value, at: Date.now() });
          seen.slowest = Math.max(seen.slowest, Date.now() - begun);
          return;
        } catch {
          seen.failed += 1;
          session?.destroy();
          session = undefined;
          turn += 1;
          await delay(50);
        }
      }
    };
    while (!ended) {
      next += 1;
      await write(String(next).padStart(8, "0"), `value ${next}`);
      await delay(pause);
    }
    session?.destroy();
  };
  const running = Promise.all(Array.from({ length: clients }, (_, n) => client(n)));

  return {
    stop: async (address) => {
      ended = true;
      const seconds = (Date.now() - started) / 1000;
      await running;
      const stored = await readWrittenKeys(address);
      const lost = [...acknowledged].flatMap(([key, { value }]) => (stored.get(key) === value ? [] : [key]));
      const lostAt = lost.map((key) => acknowledged.get(key)?.at ?? 0);
      return { acknowledged: acknowledged.size, lost, lostAt, ...seen, perSecond: acknowledged.size / seconds };
    },
  };
}

const delay = (milliseconds: number): Promise<void> => new Promise((resolve) => setTimeout(resolve, milliseconds));

/** Reads all written keys page by page, because the size of a response is limited. */
async function readWrittenKeys(address: string): Promise<Map<string, string>> {
  const session = connectToEtcd(address);
  const page = 2000;
  const stored = new Map<string, string>();
  try {
    for (let from = prefix; ;) {
      const rows = await readKeys(session, from, prefix.replace(/\/$/, "0"), page);
      for (const [key, value] of rows) stored.set(key.slice(prefix.length), value);
      if (rows.length < page) return stored;
      from = `${rows.at(-1)?.[0] ?? ""}\0`;
    }
  } finally {
    session.destroy();
  }
}

export const describeWrites = (written: WriteResult): string =>
  `${written.acknowledged} writes acknowledged (${written.perSecond.toFixed(0)}/s), ${written.lost.length} lost, ` +
  `${written.failed} tries failed and were made again, slowest ${written.slowest} ms`;
