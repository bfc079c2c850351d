/** Tells the user which hosts a command is waiting for. A host that is down or hangs sends nothing until a timeout. */
import { groupBy } from "../../formats/collections.ts";
import { escapeAsOneLine, truncatedList } from "../../formats/text/quote.ts";

/** Most queries of a healthy host take less, even if the host is busy. */
const slowAfterMs = 4000;

/** Queries that were sent together are reported together. */
const gatherMs = 200;

/**
 * @param text what is being waited for, or "" if nothing is any more
 * @param isNews false if the text has changed only because queries have finished
 */
export type WaitListener = (text: string, isNews: boolean) => void;

interface Query {
  readonly host: string;
  readonly what: string;
}

const slowQueries = new Set<Query>();
let listener: WaitListener | undefined;
let pendingReport: { isNews: boolean } | undefined;

/** Sets the process's one listener. */
export function reportWaitsTo(newListener: WaitListener | undefined): void {
  listener = newListener;
}

function describeWaits(): string {
  const parts = [...groupBy([...slowQueries], ({ what }) => what)].map(
    ([what, queries]) => `${truncatedList([...new Set(queries.map(({ host }) => host))], 3)} (${what})`,
  );
  return parts.length === 0 ? "" : escapeAsOneLine(`waiting for ${parts.slice(0, 3).join("; ")}`);
}

function scheduleReport(isNews: boolean): void {
  if (pendingReport !== undefined) {
    pendingReport.isNews ||= isNews;
    return;
  }
  const report = (pendingReport = { isNews });
  setTimeout(() => {
    pendingReport = undefined;
    listener?.(describeWaits(), report.isNews && slowQueries.size > 0);
  }, gatherMs).unref();
}

export async function reportIfSlow<T>(host: string, what: string, work: () => Promise<T>): Promise<T> {
  const query = { host, what };
  const timer = setTimeout(() => {
    slowQueries.add(query);
    scheduleReport(true);
  }, slowAfterMs).unref();
  try {
    return await work();
  } finally {
    clearTimeout(timer);
    if (slowQueries.delete(query)) scheduleReport(false);
  }
}
