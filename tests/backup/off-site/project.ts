/** A project with small fake backups, which it uploads with the real rclone. Commands reach none of its hosts. */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { readFileSync, readdirSync, rmSync, writeFileSync } from "node:fs";
import { join, relative } from "node:path";
import { generateIdentity, identityToRecipient } from "age-encryption";
import { readStackConfig } from "../../../commands/stack-file.ts";
import { settingsFromConfig } from "../../../commands/stack-settings.ts";
import { uploadBackups, type UploadResult } from "../../../providers/backup/off-site/apply-upload.ts";
import { collectSigningKey, OffSiteStore } from "../../../providers/backup/off-site/collect.ts";
import { isUsableOffSite } from "../../../providers/backup/off-site/objects.ts";
import { masterPaths } from "../../../providers/cluster/paths.ts";
import type { ProbeContext } from "../../../providers/engine/lifecycle/probes.ts";
import type { Settings } from "../../../providers/formats/settings.ts";
import type { RemoteHost } from "../../../providers/remote/host/host.ts";
import { runCli, stackText, writeProject, type CliResult } from "../../commands/cli.ts";
import { setOfDay, storeBackup } from "../stored-files.ts";

const identity = await generateIdentity();
const recipient = await identityToRecipient(identity);
/** Has another key first, and stray spaces. */
const identityFile = `${await generateIdentity()}\r\n ${identity} \r\n`;

export const filesBelow = (folder: string): string[] =>
  readdirSync(folder, { recursive: true, withFileTypes: true })
    .filter((entry) => entry.isFile())
    .map((entry) => join(entry.parentPath, entry.name))
    .sort();

export class OffSiteProject {
  readonly folder = writeProject({ key: identityFile, "key.pub": recipient });
  readonly archive = join(this.folder, "backups");
  readonly key = join(this.folder, "key");
  readonly stackFile = join(this.folder, "Pulumi.prod.yaml");
  readonly warnings: string[] = [];
  /** Each project has its own cluster. */
  keys: readonly [string, string] = [this.folder, this.key];
  /** Stands in for the master's folder in `context`. Undefined while the master is dead. */
  master: string | undefined = writeProject({ "serviceaccounts.private.key": this.folder });
  /** More files of the next master archives. */
  files: Record<string, string> = {};
  #backup: object = { archive: this.archive, encrypt: `${this.key}.pub`, remoteId: "own" };

  constructor(backup: Partial<Settings["backup"]>) {
    this.configure(backup);
  }

  configure(backup: Partial<Settings["backup"]>): this {
    this.#backup = { ...this.#backup, ...backup };
    writeFileSync(this.stackFile, stackText().replace(/\{ archive: .*/, JSON.stringify(this.#backup)));
    return this;
  }

  get context(): ProbeContext {
    const settings = settingsFromConfig(readStackConfig(this.stackFile), {});
    const ask = (script: string) => {
      const here = script.replace(masterPaths.masterFolder, this.master ?? assert.fail("no answer"));
      return Promise.resolve({ stdout: execFileSync("sh", ["-c", here], { encoding: "utf8", stdio: "pipe" }) });
    };
    const [host, encryption] = [() => ({ ask }) as unknown as RemoteHost, () => assert.fail("unused")];
    return { settings, archive: this.archive, host, encryption, once: (_name, work) => work() };
  }

  /** Stores a complete set. */
  store(set: string, masters = ["m0"]): string {
    for (const host of masters) storeBackup(this, "master", host, set);
    for (const kind of ["etcd-config", "etcd-snapshot"] as const) storeBackup(this, kind, "m0", set);
    return set;
  }

  async upload(current: string): Promise<UploadResult> {
    const request = {
      ...this.context,
      current,
      signingKey: await collectSigningKey(this.context),
      log: () => undefined,
      warn: (text: string) => this.warnings.push(text),
    };
    return (await uploadBackups(request)) ?? assert.fail("no remote");
  }

  night(day: number, masters?: string[]): Promise<UploadResult> {
    return this.upload(this.store(setOfDay(day), masters));
  }

  /** Returns the names of the usable off-site sets, oldest first. */
  async offSite(): Promise<string[]> {
    const { sets = [] } = (await OffSiteStore.open(this.context)) ?? {};
    return sets
      .filter(isUsableOffSite)
      .map(({ name }) => name)
      .reverse();
  }

  contents(): Record<string, string> {
    const paths = filesBelow(join(this.archive, "m0"));
    return Object.fromEntries(paths.map((path) => [relative(this.archive, path), readFileSync(path, "latin1")]));
  }

  loseLocalFolder(): void {
    rmSync(this.archive, { recursive: true });
  }

  cli(...args: readonly string[]): CliResult {
    return runCli([...args, "--cwd", this.folder]);
  }
}
