/** Downloads files from a host that gives fixed answers. apply-archive.lab.test.ts runs the real scripts. */
import assert from "node:assert/strict";
import { mkdtempSync, readFileSync, readdirSync, rmSync, statSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Readable } from "node:stream";
import { type TestContext, test } from "node:test";
import { type BackupOptions, takeArchive } from "../../../providers/backup/apply-archive.ts";
import { findPrograms } from "../../../providers/backup/drill/apply-programs.ts";
import { fetchBackup } from "../../../providers/backup/store/fetch.ts";
import { archiveState, manifestPath } from "../../../providers/backup/store/local-archive.ts";
import { packAsTar } from "../../../providers/backup/store/master-archives.ts";
import { etcdConfigContent } from "../../../providers/cluster/archive/script.ts";
import { backupLocation } from "../../../providers/formats/backup-names.ts";
import { sha256Hex } from "../../../providers/formats/text/sha256.ts";
import type { CommandOptions, RemoteHost } from "../../../providers/remote/host/host.ts";

// The file is larger than the buffer of the tar parser, so the download has to wait for it.
const content = Buffer.alloc(300_000);
const entry = { path: "etc/file", type: "file", mode: "0600", uid: 0, gid: 0, size: content.length } as const;
const sent = await packAsTar([{ entry, bytes: content }]);
const [sha256, bytes] = [sha256Hex(sent), sent.length];

/** @param hash what the host reports as the hash of the file that it sends */
function downloadSite(t: TestContext, hash = sha256) {
  const archive = mkdtempSync(join(tmpdir(), "receive-"));
  t.after(() => rmSync(archive, { recursive: true }));
  const actions: string[] = [];
  const output = `announced ${bytes}\ncount 1\nending tar\npackages 0\nentries 1\nfiles 1\nbytes ${bytes}\nsha256 ${hash}\n`;
  const run = (_script: string, { what }: CommandOptions) => {
    actions.push(what.replace(/ .*/, ""));
    return Promise.resolve({ code: 0, stdout: output });
  };
  const stream = () =>
    Promise.resolve({ stdout: Readable.from([sent]), done: Promise.resolve({ code: 0, stderr: output }) });
  const host = { name: "m0", run, ask: run, stream } as unknown as RemoteHost;
  const options: BackupOptions = { directory: "/backup", archive, run: "r1", date: "20260101", log: () => undefined };
  const archiveOptions = { ...options, kind: "master", content: etcdConfigContent } as const;
  return { host, actions, options, archiveOptions };
}

const manifestOf = (archive: string) =>
  JSON.parse(readFileSync(manifestPath(archive), "utf8")) as Record<string, unknown>;

for (const noHostCopy of [undefined, "the disk is full"])
  test(`an archive ${noHostCopy ? "without" : "with"} a copy on the host has the record that its manifest lists`, async (t) => {
    const { host, actions, archiveOptions } = downloadSite(t);
    const record = await takeArchive(host, { ...archiveOptions, ...(noHostCopy && { noHostCopy }) });
    const { path, file } = backupLocation("master", "m0", archiveOptions, "tar");
    const archive = join(archiveOptions.archive, "m0", file);
    const copy = noHostCopy ? { path: "", noHostCopy } : { path };
    assert.deepEqual(record, { ...copy, archive, sha256, bytes, files: 1, takenAt: record.takenAt });
    assert.deepEqual(actions, noHostCopy ? ["preparing"] : ["preparing", "verifying", "renaming"]);
    const manifest = manifestOf(archive);
    assert.deepEqual(manifest, { ...manifest, ...record, entries: [{ ...entry, sha256: sha256Hex(content) }] });
    assert.equal(statSync(manifestPath(archive)).mode & 0o777, 0o600);
    assert.equal(await archiveState(record), "there");
    assert.equal(await archiveState({ ...record, archive: `${archive}/below-a-file` }), "gone");
  });

test("an archive that differs from the host's copy is kept on neither side", async (t) => {
  const { host, actions, archiveOptions } = downloadSite(t, "0".repeat(64));
  await assert.rejects(takeArchive(host, archiveOptions), /differs from the file on the host/);
  assert.deepEqual(actions, ["preparing", "verifying", "removing"]);
  assert.deepEqual(readdirSync(join(archiveOptions.archive, "m0")), []);
});

for (const comparesEarly of [false, true])
  test(`a snapshot is compared once, ${comparesEarly ? "during" : "after"} its own checks`, async (t) => {
    const { host, actions, options } = downloadSite(t);
    const location = backupLocation("etcd-snapshot", "m0", options);
    const copy = await fetchBackup(host, options, {
      kind: "etcd-snapshot",
      location,
      bytes,
      verify: async (_download, compare) => ({ checked: comparesEarly ? await compare() : sha256 }),
    });
    assert.deepEqual(copy, { path: location.path, archive: join(options.archive, "m0", location.file), sha256, bytes });
    assert.deepEqual(actions, ["verifying", "renaming"]);
    const { takenAt, ...manifest } = manifestOf(copy.archive);
    assert.equal(typeof takenAt, "string");
    assert.deepEqual(manifest, { format: 1, kind: "etcd-snapshot", host: "m0", run: "r1", ...copy, checked: sha256 });
  });

test("a downloaded binary is cached, for a drill that reaches no host", async (t) => {
  const { host, options } = downloadSite(t);
  const find = (master: readonly RemoteHost[]) => findPrograms({ ...options, hosts: { master, etcd: [] } }, ["oc"]);
  const downloaded = await find([host]);
  assert.deepEqual(downloaded.files, { oc: join(options.archive, "_programs/oc", sha256) });
  assert.deepEqual(await find([]), downloaded);
});
