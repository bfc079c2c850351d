/** Generates load on the application, through both load balancers and the routers, on ports 80 and 443. */
import { type IncomingMessage, get as getPlain } from "node:http";
import { get as getSecure } from "node:https";
import { text } from "node:stream/consumers";
import { labPkiFile } from "./cluster-api.ts";
import { domain, everyHost } from "./cluster.ts";
import { sendAtFixedRate } from "./steady-client.ts";

export interface RouteLoadResult {
  readonly requests: number;
  /** One line for each failed request, with its time, load balancer, port and cause. */
  readonly failed: readonly string[];
  /** The number of responses per Node, counting both the router's Node and the application pod's Node. */
  readonly answeredBy: Readonly<Record<string, number>>;
}

export interface RunningRouteLoad {
  /** Waits for the requests in flight, and returns the results. */
  stop(): Promise<RouteLoadResult>;
}

/** Every combination of a load balancer and a router port. */
export const routeEndpoints: readonly { readonly balancer: string; readonly port: 80 | 443 }[] = [
  "lb-0",
  "lb-1",
].flatMap((balancer) => ([80, 443] as const).map((port) => ({ balancer, port })));

const routeName = `shop.apps.${domain}`;

/**
 * Sends one request on a new connection, and never repeats it.
 * @returns the Nodes of the router and of the application's pod that answered
 */
export async function requestRoute(balancer: string, port: 80 | 443): Promise<string[]> {
  const signal = AbortSignal.timeout(15_000);
  const options = { host: everyHost[balancer], port, headers: { host: routeName }, agent: false, signal };
  const response = await new Promise<IncomingMessage>((resolve, reject) => {
    const outgoing =
      port === 80
        ? getPlain(options, resolve)
        : getSecure({ ...options, ca: labPkiFile("ca.crt"), servername: routeName }, resolve);
    outgoing.on("error", reject);
  });
  const body = await text(response);
  if (response.statusCode !== 200) throw new Error(`HTTP ${response.statusCode ?? 0}`);
  return [String(response.headers["x-router"]), body];
}

/** @param every milliseconds between two requests to one port of one load balancer */
export function startRouteLoad(every = 200): RunningRouteLoad {
  const result = { requests: 0, failed: [] as string[], answeredBy: {} as Record<string, number> };
  const send = async (balancer: string, port: 80 | 443): Promise<void> => {
    result.requests += 1;
    try {
      for (const node of await requestRoute(balancer, port))
        result.answeredBy[node] = (result.answeredBy[node] ?? 0) + 1;
    } catch (error) {
      result.failed.push(`${new Date().toISOString()} ${balancer}:${port}: ${String(error)}`);
    }
  };
  const stops = routeEndpoints.map(({ balancer, port }) => sendAtFixedRate(every, () => send(balancer, port)));
  return {
    stop: async (): Promise<RouteLoadResult> => {
      await Promise.all(stops.map((stop) => stop()));
      return result;
    },
  };
}
