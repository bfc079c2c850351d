/** Simulates nightly backups in real folders. A host is a folder too. */
import assert from "node:assert/strict";
import { existsSync, mkdtempSync, readdirSync, rmSync, statSync } from "node:fs";
import { tmpdir } from "node:os";
import { basename, join } from "node:path";
import { pruneBackups } from "../../providers/backup/apply-prune.ts";
import { backupSetTime } from "../../providers/backup/sets.ts";
import { listBackupsScript, removeBackupsScript } from "../../providers/cluster/archive/shell.ts";
import type { BackupKind } from "../../providers/formats/backup-names.ts";
import { sumOf } from "../../providers/formats/collections.ts";
import { quote } from "../../providers/formats/text/quote.ts";
import type { CommandResult, RemoteHost } from "../../providers/remote/host/host.ts";
import { localRunner } from "../../providers/remote/machine/local-host.ts";
import { folderOfStack, saveDrillIn, setOfDay, storeBackup, type StoredWhere } from "./stored-files.ts";

const top = mkdtempSync(join(tmpdir(), "retention-"));
process.once("exit", () => rmSync(top, { recursive: true }));

interface Night {
  /** The hosts that are reachable. */
  readonly hosts?: readonly string[];
  /** The member that takes the snapshot. The default is the first host. */
  readonly member?: string;
  readonly missing?: BackupKind | undefined;
  /** The result of a drill, if there is one. */
  readonly boots?: boolean | undefined;
}

export interface TakenFile {
  readonly kind: BackupKind;
  readonly host: string;
  readonly set: string;
  readonly archive: string;
  readonly path: string;
  damaged: boolean;
}

const printing = (stdout: string): CommandResult => ({
  code: 0,
  stdout,
  bytes: Buffer.from(stdout),
  stderr: "",
  took: 0,
});

export class BackupSite {
  readonly archive = mkdtempSync(join(top, "here-"));
  readonly directory = mkdtempSync(join(top, "it's there-"));
  readonly files: TakenFile[] = [];
  readonly warnings: string[] = [];
  /** Hosts that become unreachable once their backups are taken. */
  readonly broken = new Set<string>();
  /** Hosts on which nothing can be deleted. */
  readonly readOnly = new Set<string>();
  readonly folder = folderOfStack(this.archive, "m0", "m1");
  clusterId = "c1";
  keys: readonly [string, string] = ["accounts", "etcd"];
  /** The other files of each host's next master archive, with their contents. */
  readonly keyFiles: Record<string, Record<string, string>> = {};
  /** How many files of 1 KiB a host can store before its reserve is used. Without it, there is plenty of room. */
  room = 1000;
  /** If true, the hosts' scripts run in the local shell. Otherwise they are imitated, which is much cheaper. */
  usesShell = false;
  keep: number;
  readonly drill: boolean;

  constructor(keep: number, drill = false) {
    this.keep = keep;
    this.drill = drill;
  }

  get where(): StoredWhere {
    const { archive, directory, clusterId, keys } = this;
    return { archive, directory, clusterId, keys };
  }

  async take(set: string, { hosts = ["m0", "m1"], member = hosts[0] ?? "", missing, boots }: Night): Promise<void> {
    const kinds = (host: string): BackupKind[] =>
      host === member ? ["master", "etcd-config", "etcd-v2", "etcd-snapshot"] : ["master", "etcd-config"];
    for (const host of hosts)
      for (const kind of kinds(host).filter((each) => each !== missing)) {
        const { archive, path } = storeBackup(
          { ...this.where, address: host, files: this.keyFiles[host], bytes: 1024 },
          kind,
          host,
          set,
        );
        this.files.push({ kind, host, set, archive, path, damaged: false });
      }
    if (boots === undefined || missing !== undefined) return;
    await saveDrillIn(this.folder, {
      at: new Date().toISOString(),
      set,
      result: boots ? "passed" : "failed",
      says: "",
    });
  }

  /** Accepts only scripts for the host's own folder. The real df would make the tests depend on this machine's disk. */
  host(name: string): RemoteHost {
    const folder = join(this.directory, name);
    const ask: RemoteHost["ask"] = async (script, options) => {
      if (this.broken.has(name)) throw new Error("no connection");
      assert.equal(script, listBackupsScript(folder));
      const files = readdirSync(folder).map((file) => ({ file, size: statSync(join(folder, file)).size }));
      const free = Math.floor(1500 + this.room - sumOf(files, ({ size }) => size / 1024));
      if (this.usesShell)
        return localRunner.ask(`df() { printf 'x\\nx 10000 1 ${free} 1%% /\\n'; }\n${script}`, options);
      return printing(`disk 10000 ${free}\0${files.map(({ file, size }) => `${size} ${file}\0`).join("")}`);
    };
    const run: RemoteHost["run"] = async (script, options) => {
      if (this.readOnly.has(name)) throw new Error("Read-only file system");
      const position = (path: string): number => script.indexOf(quote(path));
      const paths = readdirSync(folder)
        .map((file) => join(folder, file))
        .filter((path) => position(path) >= 0)
        .sort((a, b) => position(a) - position(b));
      assert.equal(script, removeBackupsScript(paths));
      if (this.usesShell) return localRunner.run(script, options);
      for (const path of paths) rmSync(path);
      return printing("");
    };
    return { name, ask, run } as RemoteHost;
  }

  prune(current: string, host = (name: string) => this.host(name)): Promise<void> {
    const { folder, directory, keep, drill } = this;
    const [log, warn] = [() => undefined, (text: string) => void this.warnings.push(text)];
    return pruneBackups({ ...folder, directory, keep, drill, current, now: backupSetTime(current), host, log, warn });
  }

  /** Takes a set on each of the days. Nothing is pruned, because that costs many times as much. */
  async store(days: readonly number[], night: Night = {}): Promise<void> {
    for (const day of days) await this.take(setOfDay(day), night);
  }

  /** Takes a set, and prunes. */
  async night(day: number, night: Night = {}): Promise<void> {
    await this.store([day], night);
    await this.prune(setOfDay(day));
  }

  file(kind: BackupKind, host: string, day: number): TakenFile {
    const isIt = (file: TakenFile) => file.kind === kind && file.host === host && file.set === setOfDay(day);
    return this.files.find(isIt) ?? assert.fail(`no ${kind} of ${host} on day ${day}`);
  }

  /** Checks whether a run has found the file's damage. A deleted file has no mark, so its damage counts as found. */
  isKnownDamaged({ archive, damaged }: TakenFile): boolean {
    return existsSync(archive) ? existsSync(join(this.archive, "_checks", `${basename(archive)}.damaged`)) : damaged;
  }

  /** Returns the days for which backups of a kind still exist, locally and on the hosts. */
  days(kind: BackupKind, host?: string): { here: number[]; there: number[] } {
    const some = this.files.filter((file) => file.kind === kind && (host ?? file.host) === file.host);
    const dayOf = ({ set }: TakenFile): number => 1 + (backupSetTime(set) - backupSetTime(setOfDay(1))) / 86_400_000;
    const left = (side: "archive" | "path") => some.filter((file) => existsSync(file[side])).map(dayOf);
    return { here: left("archive"), there: left("path") };
  }
}

export const onBothSides = (...days: number[]) => ({ here: days, there: days });
