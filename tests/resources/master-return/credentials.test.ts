/** Tests which credentials are restored from which archive. The archives are created by the real tar. */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { appendFileSync, mkdirSync, mkdtempSync, renameSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, test } from "node:test";
import { collectCredentials } from "../../../providers/backup/collect-credentials.ts";
import { hashFile, manifestPath } from "../../../providers/backup/store/local-archive.ts";
import { readArchivedFiles } from "../../../providers/backup/store/master-archives.ts";
import { openTar } from "../../../providers/backup/store/open-archive.ts";
import { readEntries } from "../../../providers/backup/store/tar-entries.ts";
import type { FactSource } from "../../../providers/engine/lifecycle/fact-access.ts";
import type { ArchiveEntry } from "../../../providers/formats/archive-entries.ts";
import { changeWithout, master } from "../../support/world.ts";
import { CredentialTree } from "../retirement-report/credential-tree.ts";
import { machineTool } from "../../support/machine-tool.ts";

const folder = mkdtempSync(join(tmpdir(), "return-credentials-"));
after(() => rmSync(folder, { recursive: true }));
const { settings } = changeWithout(3, []);
const [config, key] = ["/etc/origin/master/master-config.yaml", "/etc/origin/master/master.server.key"];

async function archived(name: string, year: number, machineId = "ab"): Promise<string> {
  const archive = join(folder, name, `${year}.tar`);
  mkdirSync(join(folder, name), { recursive: true });
  const script = `cd "$(mktemp -d -p .)" && mkdir -p etc/origin/master && cd etc/origin/master
echo ${year} >master-config.yaml && echo secret >a.key && ln a.key master.server.key && echo public >ca.crt
cd ../../.. && ${machineTool("tar")} --sort=name -cf "$1" etc/origin`;
  execFileSync("sh", ["-c", script, "sh", archive], { cwd: folder });
  const entries: ArchiveEntry[] = [];
  await readEntries(await openTar(archive), { each: (entry) => entries.push(entry) });
  const about = { host: name, machineId, takenAt: `${year}-01-01T00:00:00.000Z`, paths: ["/etc/origin"] };
  writeFileSync(manifestPath(archive), JSON.stringify({ ...about, sha256: await hashFile(archive), entries }));
  return archive;
}

/** Finds the missing credentials of a host that has only a.key left. */
async function missingOn(name: string, isLinked = false): ReturnType<typeof collectCredentials> {
  const tree = new CredentialTree({ "/etc/origin/master/a.key": "secret\n" });
  if (isLinked) {
    renameSync(tree.path("/etc/origin/master"), tree.path("/etc/origin/moved"));
    symlinkSync("moved", tree.path("/etc/origin/master"));
  }
  const session = { settings, archive: folder, host: () => tree.remote() };
  const returning = {
    address: "10.0.0.1",
    roles: ["master"],
    left: "1",
    wasOut: true,
    machine: { machineId: "ab" },
  } as const;
  try {
    return await collectCredentials(session as unknown as FactSource, name, returning, tree.root);
  } finally {
    tree.remove();
  }
}

test("missing files come from the machine's newest intact archive, and a hard link is restored as a file", async () => {
  const name = master(3);
  await archived(name, 2023);
  const archive = await archived(name, 2024);
  appendFileSync(await archived(name, 2025), "altered");
  await archived(name, 2026, "cd");
  const missing = await missingOn(name);
  assert.ok(missing !== undefined && "paths" in missing);
  assert.deepEqual([missing.archive, missing.paths, missing.masterConfig?.text], [archive, [config, key], "2024\n"]);
  const { files } = await readArchivedFiles(archive, [key], settings);
  assert.deepEqual(
    files.map(({ entry, bytes }) => [entry.path, entry.type, String(bytes)]),
    [[key.slice(1), "file", "secret\n"]],
  );
});

test("reports the reason if the archive is missing or altered", async () => {
  const name = master(4);
  assert.match(
    JSON.stringify(await missingOn(name)),
    /is missing \S+master-config\.yaml.* No usable backup archive in \S+ contains the missing files\. Archives from an earlier installation of master-4\S+ are not usable/,
  );
  appendFileSync(await archived(name, 2025), "altered");
  assert.match(JSON.stringify(await missingOn(name)), /2025\.tar is damaged or was modified/);
});

test("a standard key is required only if the configuration refers to it", async (t) => {
  const tree = new CredentialTree({ [config]: "present", "/srv/key": "secret" });
  t.after(() => tree.remove());
  const session = { settings, archive: folder, host: () => tree.remote() } as unknown as FactSource;
  const returning = {
    address: "10.0.0.1",
    roles: ["master"],
    left: "1",
    wasOut: true,
    machine: { machineId: "ab" },
  } as const;
  const missingWith = (keyFile: string) => {
    const facts = { files: { masterConfig: { text: `servingInfo: { keyFile: ${keyFile} }` } }, manifests: [] };
    return collectCredentials(session, master(6), { ...returning, facts }, tree.root);
  };
  assert.equal(await missingWith("/srv/key"), undefined);
  assert.match(JSON.stringify(await missingWith("master.server.key")), /is missing \S+master\.server\.key\. /);
});

test("a file that cannot be restored in its place is refused in the preview", async () => {
  await archived(master(5), 2025);
  assert.match(
    JSON.stringify(await missingOn(master(5), true)),
    /"unknown":.* has a parent folder that is a symbolic link/,
  );
});
