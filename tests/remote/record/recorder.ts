/** Test helpers: a real sshd whose PATH starts with a fake `logger` that writes to a file, and a run that records to it. */
import { existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { RecordEntry } from "../../../providers/remote/record/entries.ts";
import { RunRecord } from "../../../providers/remote/record/run-record.ts";
import { transcriptPathIn } from "../../../providers/remote/record/transcript.ts";
import { ConnectionPool } from "../../../providers/remote/ssh/connections.ts";
import type { SshSettings } from "../../../providers/remote/ssh/settings.ts";
import { type Sshd, startSshd } from "../sshd.ts";

export interface Recorder {
  readonly sshd: Sshd;
  /** The file that `logger` writes into. */
  readonly told: string;
  /** Replaces the fake `logger` with `script`. Without an argument, restores the one that writes to the file. */
  logger(script?: string): void;
  /** Returns the logged lines, and empties the file. */
  journal(): string[];
  stop(): Promise<void>;
}

export async function startRecorder(): Promise<Recorder> {
  const bin = mkdtempSync(join(tmpdir(), "logger-"));
  const message = join(bin, "journal");
  const logger: Recorder["logger"] = (script = `[ "$*" = "-t openshift-masters" ] || exit 9; cat >>${message}`) =>
    writeFileSync(join(bin, "logger"), `#!/bin/sh\n${script}\n`, { mode: 0o755 });
  logger();
  const sshd = await startSshd([`SetEnv PATH=${bin}:/usr/sbin:/usr/bin:/sbin:/bin`]);
  const journal = () => {
    const lines = existsSync(message) ? readFileSync(message, "utf8").split("\n").slice(0, -1) : [];
    writeFileSync(message, "");
    return lines;
  };
  const stop = async () => {
    await sshd.stop();
    rmSync(bin, { recursive: true, force: true });
  };
  return { sshd, told: message, logger, journal, stop };
}

export const parseEntries = (lines: readonly string[]): RecordEntry[] =>
  lines.map((line) => JSON.parse(line) as RecordEntry);

/** A run with its own backup folder. */
export class RecordingRun {
  readonly archive: string;
  readonly record: RunRecord;
  readonly connections: ConnectionPool;
  readonly told: string[] = [];

  constructor(archive: string, settings: SshSettings, run = "095129-a1b2c3") {
    this.archive = archive;
    this.record = new RunRecord(archive, run, (text) => this.told.push(text));
    this.connections = new ConnectionPool(settings);
  }
  get path(): string {
    return transcriptPathIn(this.archive);
  }
  host(name: string) {
    return this.connections.host({ name, address: "127.0.0.1" });
  }
  async begin(): Promise<void> {
    this.record.prepare();
    await this.record.begin({ leaves: ["master-3"], stays: ["master-0", "master-1"] });
  }
  step<T>(host: string, title: string, work: () => Promise<T>, apart?: true): Promise<T> {
    const place = { resource: "FlannelNetwork", number: 1, of: 2 };
    return this.record.step(place, { do: "edit", host, title, ...(apart === undefined ? {} : { apart }) }, work);
  }
  text(): string {
    return readFileSync(this.path, "utf8");
  }
  entries(): RecordEntry[] {
    return parseEntries(this.text().split("\n").slice(0, -1));
  }
  /** Returns the kind, state and subject of each line. */
  lines(): string[] {
    return this.entries().map((entry) => entrySummary(entry));
  }
}

export function entrySummary(entry: RecordEntry): string {
  const { kind, state } = entry;
  const about = "title" in entry ? entry.title : "what" in entry ? `${entry.host} ${entry.what}` : "";
  const end = "result" in entry ? entry.result : "outcome" in entry ? `${entry.outcome} ${entry.exit ?? "-"}` : "";
  return [kind, state, about, end].filter((word) => word !== "").join(" ");
}
