/**
 * Clients of the API inside the cluster: new connections to the addresses of the `kubernetes` service, one as likely as
 * another, as a node's proxy sends its pods there. Such a client is refused while the service names an API that does
 * not answer.
 */
import { readFileSync } from "node:fs";
import type { IncomingMessage } from "node:http";
import { type RequestOptions, request } from "node:https";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { buildOutputs } from "./cluster.ts";

export interface ServiceLoadResult {
  readonly requests: number;
  readonly failed: readonly string[];
}

const file = (name: string): Buffer => readFileSync(join(buildOutputs.pki, name));

/**
 * @param through where the service's addresses are watched
 * @param every milliseconds between two connections
 */
export async function startServiceLoad(through: string, every = 100): Promise<{ stop(): Promise<ServiceLoadResult> }> {
  const common: RequestOptions = { ca: file("ca.crt"), servername: "kubernetes", port: 8443, agent: false };
  const admin: RequestOptions = { cert: file("admin.crt"), key: file("admin.key") };
  const seen = { requests: 0, failed: [] as string[] };
  const pending = new Set<Promise<void>>();
  let addresses: readonly string[] = [];
  let known: () => void = () => undefined;
  const first = new Promise<void>((resolve) => (known = resolve));
  let isOver = false;
  let end: () => void = () => undefined;

  const watch = (): void => {
    if (isOver) return;
    const path = "/api/v1/namespaces/default/endpoints?watch=true&fieldSelector=metadata.name%3Dkubernetes";
    const asked = request({ ...common, ...admin, host: through, path }, (answer: IncomingMessage) => {
      const lines = createInterface({ input: answer });
      // it tells the errors of its stream once more
      lines.on("error", () => undefined);
      lines.on("line", (line) => {
        const found = addressesIn(line);
        if (found === undefined) return;
        addresses = found;
        known();
      });
      answer.on("error", () => undefined);
    });
    asked.on("error", () => undefined).on("close", () => setTimeout(watch, 50));
    asked.end();
    end = () => asked.destroy();
  };
  const ask = (host: string): Promise<void> =>
    new Promise((resolve) => {
      const fail = (why: string) => {
        seen.failed.push(`${new Date().toISOString()} ${host}: ${why}`);
        resolve();
      };
      const asked = request({ ...common, host, path: "/version", timeout: 10_000 }, (answer) => {
        answer.on("error", (error) => fail(error.message));
        answer.on("end", () => (answer.statusCode === 200 ? resolve() : fail(`HTTP ${answer.statusCode ?? 0}`)));
        answer.resume();
      });
      asked.on("timeout", () => asked.destroy(new Error("no answer within 10 s")));
      asked.on("error", (error) => fail(error.message));
      asked.end();
    });

  watch();
  await first;
  const timer = setInterval(() => {
    const address = addresses[Math.floor(Math.random() * addresses.length)];
    if (address === undefined || pending.size > 50) return;
    seen.requests += 1;
    const request = ask(address).finally(() => pending.delete(request));
    pending.add(request);
  }, every);
  return {
    stop: async () => {
      clearInterval(timer);
      isOver = true;
      end();
      await Promise.all(pending);
      return seen;
    },
  };
}

/** Undefined for a line that was cut off, as an API that ends leaves it, and for its word that the watch is over. */
function addressesIn(event: string): string[] | undefined {
  try {
    const { type, object } = JSON.parse(event) as {
      type: string;
      object: { subsets?: { addresses?: { ip: string }[] }[] };
    };
    if (type === "ERROR") return undefined;
    return (object.subsets ?? []).flatMap((subset) => (subset.addresses ?? []).map(({ ip }) => ip));
  } catch {
    return undefined;
  }
}
