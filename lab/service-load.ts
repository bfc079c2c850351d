/**
 * Simulates API clients inside the cluster. Each opens a new connection to a random address of the `kubernetes`
 * Service, as a node's proxy does for pods. The connection is refused if the Service lists an API server that is down.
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
  /** The failures that were not caused by a stopped API server that was still listed. */
  readonly unexplained: readonly string[];
}

/** One uninterrupted period in which the service lists an address. */
interface Listing {
  readonly address: string;
}

interface Failure {
  /** The listing from which the request took its address. */
  readonly listing: Listing;
  readonly isApiDown: boolean;
  readonly text: string;
}

/**
 * On a busy machine, the new API server may start before its address is withdrawn for the second time. It opens its
 * port long before it serves, so connections time out, and it responds with 403 until it has loaded its roles.
 */
const apiDownCodes = ["ECONNREFUSED", "ECONNRESET", "EPIPE", "ETIMEDOUT", "403"];

/** Long enough that a running API on a busy machine does not look stopped. */
const timeoutSeconds = 60;

/**
 * A running API server lists itself again every 10 s, so it may still be listed after it stops, until the second
 * withdrawal. Each API server stops once. A failure is therefore expected only if it indicates a server that is down,
 * all failures of that address fall within one listing, and that listing has ended.
 */
function findUnexplained(failures: readonly Failure[], current: readonly Listing[]): Failure[] {
  return failures.filter(({ listing, isApiDown }) => {
    const first = failures.find((other) => other.listing.address === listing.address);
    return !isApiDown || listing !== first?.listing || current.includes(listing);
  });
}

const pkiFile = (name: string): Buffer => readFileSync(join(buildOutputs.pki, name));

/**
 * @param through the address of the API through which the Service's endpoints are watched. With several addresses, the
 * next one is used whenever the watch ends.
 * @param every milliseconds between two connections
 */
export async function startServiceLoad(
  through: string | readonly string[],
  every = 100,
): Promise<{ stop(): Promise<ServiceLoadResult> }> {
  const common: RequestOptions = { ca: pkiFile("ca.crt"), servername: "kubernetes", port: 8443, agent: false };
  const admin: RequestOptions = { cert: pkiFile("admin.crt"), key: pkiFile("admin.key") };
  let requests = 0;
  const failures: Failure[] = [];
  const pending = new Set<Promise<void>>();
  let listings: readonly Listing[] = [];
  let onListed: () => void = () => undefined;
  const first = new Promise<void>((resolve) => (onListed = resolve));
  let isOver = false;
  let end: () => void = () => undefined;

  const apis = [through].flat();
  let watches = 0;

  const watch = (): void => {
    if (isOver) return;
    const host = apis[watches++ % apis.length];
    const path = "/api/v1/namespaces/default/endpoints?watch=true&fieldSelector=metadata.name%3Dkubernetes";
    const outgoing = request({ ...common, ...admin, host, path }, (response: IncomingMessage) => {
      const lines = createInterface({ input: response });
      // readline re-emits the errors of its input stream.
      lines.on("error", () => undefined);
      lines.on("line", (line) => {
        const found = addressesIn(line);
        if (found === undefined) return;
        listings = found.map((address) => listings.find((listing) => listing.address === address) ?? { address });
        onListed();
      });
      response.on("error", () => undefined);
    });
    outgoing.on("error", () => undefined).on("close", () => setTimeout(watch, 50));
    outgoing.end();
    end = () => outgoing.destroy();
  };
  const send = (listing: Listing): Promise<void> =>
    new Promise((resolve) => {
      const host = listing.address;
      const fail = ({ message, code = "" }: { message: string; code?: string }) => {
        const text = `${new Date().toISOString()} ${host}: ${message}`;
        failures.push({ listing, isApiDown: apiDownCodes.includes(code), text });
        resolve();
      };
      const outgoing = request({ ...common, host, path: "/version", timeout: timeoutSeconds * 1000 }, (response) => {
        response.on("error", fail);
        response.on("end", () =>
          response.statusCode === 200
            ? resolve()
            : fail({ message: `HTTP ${response.statusCode ?? 0}`, code: String(response.statusCode) }),
        );
        response.resume();
      });
      outgoing.on("timeout", () =>
        outgoing.destroy(Object.assign(new Error(`no answer within ${timeoutSeconds} s`), { code: "ETIMEDOUT" })),
      );
      outgoing.on("error", fail);
      outgoing.end();
    });

  watch();
  await first;
  const timer = setInterval(() => {
    const listing = listings[Math.floor(Math.random() * listings.length)];
    if (listing === undefined || pending.size > 50) return;
    requests += 1;
    const request = send(listing).finally(() => pending.delete(request));
    pending.add(request);
  }, every);
  return {
    stop: async () => {
      clearInterval(timer);
      isOver = true;
      end();
      await Promise.all(pending);
      const unexplained = findUnexplained(failures, listings);
      return { requests, failed: failures.map(({ text }) => text), unexplained: unexplained.map(({ text }) => text) };
    },
  };
}

/** Returns undefined for a line that a stopping API server cut off, and for the ERROR event that ends a watch. */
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
