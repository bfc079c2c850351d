/** Two stacks share a backup folder, night after night. The first two nights' sets are those of an earlier release. */
import assert from "node:assert/strict";
import { existsSync, statSync } from "node:fs";
import { join } from "node:path";
import { pruneBackups } from "../../providers/backup/apply-prune.ts";
import { backupProblemsOf, checkBackupSets, listBackupSets } from "../../providers/backup/collect-status.ts";
import { uploadBackups } from "../../providers/backup/off-site/apply-upload.ts";
import { signingKeyFrom } from "../../providers/backup/off-site/signatures.ts";
import { shortHash } from "../../providers/backup/off-site/objects.ts";
import { stackMarkOf } from "../../providers/backup/owner.ts";
import { backupSetTime } from "../../providers/backup/sets.ts";
import { Catalogue } from "../../providers/backup/store/catalogue.ts";
import type { BackupFolder } from "../../providers/engine/lifecycle/probes.ts";
import { checkSettings } from "../../providers/formats/check-settings.ts";
import type { Settings } from "../../providers/formats/settings.ts";
import { sha256Hex } from "../../providers/formats/text/sha256.ts";
import type { RemoteHost } from "../../providers/remote/host/host.ts";
import { writeProject } from "../commands/cli.ts";
import { filesBelow } from "./off-site/project.ts";
import { damageFile, saveDrillIn, setOfDay, storeBackup } from "./stored-files.ts";

const [keep, remoteKeep, oldNights] = [2, 3, 2];
const emptyHost = (name: string) => ({ name, ask: () => Promise.resolve({ stdout: "" }) }) as unknown as RemoteHost;

class NightlyStack implements BackupFolder {
  readonly archive: string;
  readonly settings: Settings;
  readonly warnings: string[] = [];
  /** It ends the names of this stack's sets. */
  readonly id: string;
  readonly #master: readonly [name: string, address: string];
  #etcdCa = "first";

  constructor(
    id: string,
    master: readonly [string, string],
    backup: Partial<Settings["backup"]> & { archive: string },
  ) {
    [this.id, this.#master, this.archive] = [id, master, backup.archive];
    const masters = { [master[0]]: { address: master[1] } };
    this.settings = checkSettings({ masters, inventory: {}, backup: { ...backup, keep } });
  }

  setsOf(...days: readonly number[]): string[] {
    return days.map((day) => setOfDay(day, this.id));
  }

  renewCa(): void {
    this.#etcdCa = "renewed";
  }

  store(day: number): string[] {
    const [host, address] = this.#master;
    const owner =
      day > oldNights ? { id: shortHash(sha256Hex(this.id)), stack: stackMarkOf(this.settings) } : undefined;
    const where = { archive: this.archive, keys: [this.id, this.id + this.#etcdCa], address, owner } as const;
    const kinds = ["master", "etcd-config", "etcd-snapshot"] as const;
    return kinds.map((kind) => storeBackup(where, kind, host, setOfDay(day, this.id)).archive);
  }

  async night(day: number): Promise<void> {
    this.store(day);
    const [current, warn] = [setOfDay(day, this.id), (text: string) => void this.warnings.push(text)];
    const run = { archive: this.archive, settings: this.settings, current, log: () => undefined, warn };
    await pruneBackups({ ...run, directory: "/backup", keep, drill: false, now: Date.now(), host: emptyHost });
    await uploadBackups({ ...run, signingKey: signingKeyFrom(sha256Hex(this.id)) });
  }

  async check(day: number): Promise<string[]> {
    const now = backupSetTime(setOfDay(day));
    return backupProblemsOf(await checkBackupSets(this, { now, maxAgeSeconds: 3600, quick: true }));
  }
}

export interface SharedFolder {
  readonly nights: number;
  readonly hasEqualNames: boolean;
  /** The settings of the remote, which is a folder. If both stacks have the same `remoteId`, the file was copied. */
  readonly remote?: { readonly encrypt: string; readonly hasCopiedId: boolean };
}

export async function assertStacksKeepApart({ nights, hasEqualNames, remote }: SharedFolder): Promise<void> {
  const top = writeProject({});
  const [archive, bucket] = [join(top, "backups"), join(top, "bucket")];
  const offSite = (remoteId: string) =>
    remote && { encrypt: remote.encrypt, remote: `disk:${bucket}`, remoteId, remoteKeep };
  const prod = new NightlyStack("aaaaaa", ["m0", "192.0.2.1"], { archive, ...offSite("prod") });
  const staging = new NightlyStack("bbbbbb", [hasEqualNames ? "m0" : "s0", "198.51.100.1"], {
    archive,
    ...offSite(remote?.hasCopiedId ? "prod" : "staging"),
  });
  const filesOf = ({ id }: NightlyStack): string[] =>
    filesBelow(top).flatMap((path) => (path.includes(`-021500-${id}`) ? `${path} ${statSync(path).mtimeMs}` : []));
  const pairs = [
    [prod, staging],
    [staging, prod],
  ] as const;

  for (let day = 1; day <= nights; day += 1) {
    if (day === oldNights + 2) prod.renewCa();
    for (const [stack, other] of pairs) {
      const before = filesOf(other);
      if (day <= oldNights) stack.store(day);
      else await stack.night(day);
      assert.deepEqual(filesOf(other), before, `night ${day}`);
      // Each stack's first set passes a drill, so retention keeps it.
      const [set = ""] = stack.setsOf(1);
      if (day === 1) await saveDrillIn(stack, { at: new Date().toISOString(), set, result: "passed", says: "" });
    }
  }

  for (const [stack, other] of pairs) {
    const { sets } = await listBackupSets(stack, Date.now());
    const namesOf = (test: (set: (typeof sets)[number]) => boolean) => sets.filter(test).map(({ name }) => name);
    assert.deepEqual(
      namesOf(({ owner, local }) => owner === "own" && local === "whole"),
      stack.setsOf(nights, nights - 1, 1),
    );
    assert.deepEqual(
      namesOf(({ owner, local }) => owner === "foreign" && local === "whole"),
      other.setsOf(nights, nights - 1, 1),
    );
    const uploaded = namesOf(
      ({ owner, offSite: copy }) => copy === "whole" && (owner === "own" || !remote?.hasCopiedId),
    );
    assert.deepEqual(uploaded, remote ? stack.setsOf(nights, nights - 1, nights - 2, 1) : []);
    assert.equal((await Catalogue.open(stack)).drills.last.passed?.set, stack.setsOf(1)[0]);
    assert.deepEqual(await stack.check(nights), []);
    for (const text of stack.warnings) assert.match(text, /has backup sets of another cluster: /);
    assert.equal(stack.warnings.length > 0, remote?.hasCopiedId === true);
  }

  for (const path of prod.store(nights).filter(existsSync)) damageFile(path);
  await staging.night(nights + 1);
  assert.match((await prod.check(nights)).join(), /^Backup set \S+-aaaaaa is damaged on this machine/);
  assert.match((await prod.check(nights + 1)).join(), /The last usable backup on this machine is 48 h old/);
}
