/** The last section of the demo's log: the cluster before and after the retirement, and the files that the run created. */
import { readdirSync, statSync } from "node:fs";
import { join } from "node:path";
import { createTwoFilesPatch } from "diff";
import { escapeControls } from "../providers/formats/text/quote.ts";
import type { MasterMentions } from "./demo/comparison.ts";

export interface DemoResult {
  before: MasterMentions;
  after: MasterMentions;
  /** The local backup folder. It has one folder for each host, and some files that belong to no host. */
  archive: string;
  /** The stack's state file. */
  state: string;
  /** The duration of each command. */
  took: Readonly<Record<string, string>>;
}

export function demoSummary({ before, after, archive, state, took }: DemoResult): string {
  const afterTexts = mentionTexts(after);
  const parts: [string, readonly string[]][] = [
    ...Object.entries(mentionTexts(before)).flatMap(([label, text]): [string, string[]][] => [
      [`${label} before`, printableLines(text)],
      [`${label} after`, printableLines(afterTexts[label] ?? "")],
    ]),
    ["the inventory", [patchBetween("hosts", before.inventory, after.inventory)]],
    [`backups, off the hosts, in ${archive}`, listBackups(archive)],
    ["what it took", [...Object.entries(took).map(([label, time]) => `${label}: ${time}`), ...stateSizeLines(state)]],
  ];
  return parts.map(([title, lines]) => `\n== ${title}\n${lines.length > 0 ? lines.join("\n") : "none"}\n`).join("");
}

const mentionTexts = ({ members, servers, endpoints }: MasterMentions): Record<string, string> => ({
  "etcd members": members,
  ...Object.fromEntries(Object.entries(servers).map(([balancer, lines]) => [`servers of ${balancer}`, lines])),
  "addresses of the kubernetes service": endpoints,
});
const printableLines = (text: string): string[] =>
  escapeControls(text, true)
    .split("\n")
    .filter((line) => line !== "");

/** Returns a unified diff with one line of context. */
export const patchBetween = (name: string, before: string, after: string): string =>
  createTwoFilesPatch(name, name, before, after, "before", "after", { context: 1 });

function listBackups(archive: string): string[] {
  const entries = statSync(archive, { throwIfNoEntry: false }) && readdirSync(archive, { withFileTypes: true });
  return (entries ?? [])
    .sort(
      (entry, other) => Number(other.isDirectory()) - Number(entry.isDirectory()) || (entry.name < other.name ? -1 : 1),
    )
    .map((entry) => {
      const path = join(archive, entry.name);
      return `${entry.name}: ${entry.isDirectory() ? `${readdirSync(path).length} files` : formatKiB(path)}`;
    });
}

const stateSizeLines = (state: string): string[] =>
  statSync(state, { throwIfNoEntry: false }) === undefined ? [] : [`state: ${formatKiB(state)}`];

const formatKiB = (path: string): string => `${Math.ceil(statSync(path).size / 1024)} KiB`;
