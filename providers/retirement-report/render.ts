/** The final report of a retired host, as it is printed. */
import { groupBy } from "../collections.ts";
import { firstOfList } from "../text/quote.ts";
import { rotationAdvice } from "./credentials.ts";
import type { KeptCredential, RetirementRecord } from "./record.ts";

/** As it is printed at the end of the run; one line each. */
export function renderReport(name: string, record: RetirementRecord): string[] {
  const { credentials: kept } = record;
  const loud = record.notMended.map((place) => `STILL THERE: ${place}`);
  const still = [...loud, ...record.stillNamed];
  const lines = [
    `${name} is retired. ${still.length === 0 ? `Nothing that was looked at names it any more.` : "It is still named in:"}`,
    ...indented(still),
    ...(record.notSwept.length === 0 ? [] : ["Not looked at:", ...indented(record.notSwept)]),
  ];
  if (record.reachable) lines.push(`${headOf(record)}${record.seen === undefined ? "" : ` (${record.seen})`}:`);
  else
    lines.push(
      `It could not be looked at (${record.seen ?? "no answer"}): whoever has its disks has to be taken for the owner of all of these:`,
    );
  if (kept.length === 0) return [...lines, "  none of those that are known"];
  lines.push(...grouped(kept));
  if (record.destroy.length > 0)
    lines.push(
      `They cannot be revoked, only destroyed${record.reachable ? "" : ", once it is under your hands again"}, on ${name} as root (backups and etcd's data last, and only when nobody needs the way back):`,
      ...indented(record.destroy.map((command) => `$ ${command}`)),
    );
  return [
    ...lines,
    record.reachable
      ? "If anybody may have copied them, or the disk leaves your hands unwiped (docs/retired-host.md):"
      : "To make them worthless (docs/retired-host.md):",
    ...indented(
      [...new Set(kept.map(({ rotation }) => rotation))].map((rotation) => `${rotation}: ${rotationAdvice[rotation]}`),
    ),
  ];
}

const headOf = ({ destroyed }: RetirementRecord): string =>
  destroyed === true
    ? "The credentials on it were destroyed; left are backups and etcd's data, ssh keys, and what no archive of it holds"
    : "Retiring ended none of the credentials on it; these are there now";

const indented = (lines: readonly string[]): string[] => lines.map((line) => `  ${line}`);

/** One line for each kind, with the latest end of its certificates. */
function grouped(kept: readonly KeptCredential[]): string[] {
  return [...groupBy(kept, ({ what }) => what)].map(([what, some]) => {
    const ends = some.flatMap(({ notAfter }) => notAfter ?? []).toSorted();
    const subjects = [...new Set(some.flatMap(({ subject }) => subject ?? []))];
    const paths = some.map(({ path, files }) => (files === undefined ? path : `${path} (${files} files)`));
    const until = ends.length === 0 ? "" : `, valid until ${ends.at(-1)?.slice(0, 10) ?? ""}`;
    const who = subjects.length === 0 ? "" : ` (${subjects.slice(0, 3).join("; ")}${subjects.length > 3 ? "; …" : ""})`;
    return `  ${what}${until}${who}: ${firstOfList(paths, 12)}`;
  });
}
