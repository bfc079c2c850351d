/** Tells the user which hosts a command is waiting for. A host that is down or hangs sends nothing until a timeout. */
import { groupBy } from "../../formats/collections.ts";
import { escapeAsOneLine, truncatedList } from "../../formats/text/quote.ts";

/** Most queries of a healthy host take less, even if the host is busy. */
const slowAfterMs = 4000;

/** Queries that were sent together are reported together. */
const gatherMs = 200;

/**
 * @param text what is being waited for, or "" if nothing is any more
 * @param isNews whether the text is worth a line in a log: it has a new query, and does not repeat the last such line
 */
export type WaitListener = (text: string, isNews: boolean) => void;

interface AwaitedQuery {
  readonly host: string;
  readonly what: string;
  readonly timer: NodeJS.Timeout;
  state: "quick" | "slow" | "reported";
}

const awaited = new Set<AwaitedQuery>();
let listener: WaitListener | undefined;
let reportTimer: NodeJS.Timeout | undefined;
let lastNews = "";

/** Sets the process's one listener. */
export function reportWaitsTo(newListener: WaitListener | undefined): void {
  listener = newListener;
  lastNews = "";
}

function reportWaits(): void {
  reportTimer = undefined;
  const slowQueries = [...awaited].filter(({ state }) => state !== "quick");
  const parts = [...groupBy(slowQueries, ({ what }) => what)].map(
    ([what, queries]) => `${truncatedList([...new Set(queries.map(({ host }) => host))], 3)} (${what})`,
  );
  const text = parts.length === 0 ? "" : escapeAsOneLine(`waiting for ${parts.slice(0, 3).join("; ")}`);
  const isNews = text !== lastNews && slowQueries.some(({ state }) => state === "slow");
  if (isNews) lastNews = text;
  for (const query of slowQueries) query.state = "reported";
  listener?.(text, isNews);
}

function scheduleReport(): void {
  reportTimer ??= setTimeout(reportWaits, gatherMs).unref();
}

function stopReporting(query: AwaitedQuery): void {
  clearTimeout(query.timer);
  if (awaited.delete(query) && query.state === "reported") scheduleReport();
}

export async function reportIfSlow<T>(host: string, what: string, work: () => Promise<T>): Promise<T> {
  const timer = setTimeout(() => {
    query.state = "slow";
    scheduleReport();
  }, slowAfterMs).unref();
  const query: AwaitedQuery = { host, what, timer, state: "quick" };
  awaited.add(query);
  try {
    return await work();
  } finally {
    stopReporting(query);
  }
}

/** Says that nothing waits any more for the running queries with this purpose. */
export function abandonQueries(what: string): void {
  for (const query of awaited) if (query.what === what) stopReporting(query);
}
