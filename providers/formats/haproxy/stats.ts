import { Refusal } from "../text/refusal.ts";

/** A server's row in `show stat`. `status` is `UP`, `DOWN`, `UP 1/3`, `MAINT`, `DRAIN` or `no check`. */
export interface ServerStats {
  readonly backend: string;
  readonly server: string;
  readonly status: string;
  /** The number of open connections to the server (column `scur`). */
  readonly sessions: number;
  /** The result of the last health check, e.g. `L4OK`. It is `INI` before the first result, and "" without checks. */
  readonly check: string;
}

/** Checks that a server is UP and was health-checked, because haproxy also reports UP before the first check. */
export const isServing = ({ status, check }: ServerStats): boolean =>
  status === "no check" || (/^UP(?: \(via .*)?$/.test(status) && !check.endsWith("INI"));

const SUMMARY_ROWS = new Set(["FRONTEND", "BACKEND"]);
const SERVER_ROW_TYPE = "2";

/**
 * Parses the CSV of `show stat` (haproxy 1.5 to 2.x). Columns are found by name, since every release adds some. Source:
 * haproxy management guide, "CSV format".
 * @throws Refusal if the header or a server's value is missing, because truncated output cannot be trusted
 */
export function parseServerStats(csv: string): ServerStats[] {
  const rows = csv.split(/\r?\n/).map((text, index) => ({ text, line: index + 1 }));
  const header = rows.find(({ text }) => text.startsWith("# pxname,svname"));
  if (!header) refuseStats(`The header "# pxname,svname" is missing. The first line is "${rows[0]?.text ?? ""}".`);
  const columns = header.text.slice("# ".length).split(",");
  return rows
    .filter(({ text, line }) => line > header.line && text.trim() !== "")
    .map(({ text, line }) => ({ line, row: new Map(splitCsvRow(text).map((field, at) => [columns[at] ?? "", field])) }))
    .filter(({ row }) => !SUMMARY_ROWS.has(row.get("svname") ?? ""))
    .filter(({ row }) => (row.get("type") ?? SERVER_ROW_TYPE) === SERVER_ROW_TYPE)
    .map(({ row, line }) => parseStatsRow(row, line));
}

function parseStatsRow(row: ReadonlyMap<string, string>, line: number): ServerStats {
  const backend = row.get("pxname") ?? "";
  const server = row.get("svname") ?? "";
  const status = row.get("status") ?? "";
  const sessions = row.get("scur") ?? "";
  if (server === "" || status === "" || !/^\d+$/.test(sessions))
    refuseStats(`Line ${line} ("${backend},${server},…") is truncated, or does not describe a server.`);
  return { backend, server, status, sessions: Number(sessions), check: row.get("check_status") ?? "" };
}

/** Splits a CSV row. `last_chk` and `check_desc` may be quoted and contain commas. */
function splitCsvRow(row: string): string[] {
  return [...row.matchAll(/(?:^|,)(?:"((?:[^"]|"")*)"|([^,]*))/g)].map(([, quoted, plain]) => quoted ?? plain ?? "");
}

function refuseStats(details: string): never {
  const summary = "Could not parse the output of haproxy's `show stat` command.";
  throw new Refusal("output-unparsable", { summary, details });
}
