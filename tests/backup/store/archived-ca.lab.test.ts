import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { createHash } from "node:crypto";
import {
  appendFileSync,
  cpSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  readdirSync,
  rmSync,
  utimesSync,
  writeFileSync,
} from "node:fs";
import { join } from "node:path";
import { Readable } from "node:stream";
import { after, before, beforeEach, describe, test } from "node:test";
import { inspect } from "node:util";
import { createGunzip } from "node:zlib";
import { Encrypter, generateX25519Identity, identityToRecipient } from "age-encryption";
import { findCaArchives } from "../../../providers/backup/store/own-backups.ts";
import { openArchive } from "../../../providers/backup/store/open-archive.ts";
import { readEntries } from "../../../providers/backup/store/tar-entries.ts";
import type { ManifestEntry } from "../../../providers/formats/archive-entries.ts";
import type { StepContext } from "../../../providers/engine/lifecycle/session.ts";
import { withLeaving, withStaying } from "../../../providers/engine/model/change-edits.ts";
import type { Step } from "../../../providers/engine/model/step.ts";
import { asMasters } from "../../../providers/formats/roles.ts";
import { Refusal } from "../../../providers/formats/text/refusal.ts";
import { ConnectionPool } from "../../../providers/remote/ssh/connections.ts";
import { handOverCa } from "../../../providers/resources/certificate-authority/apply.ts";
import { type Sshd, startSshd } from "../../remote/sshd.ts";
import {
  ansibleConfiguration,
  createCaIn,
  etcdTree,
  fileDigest,
  treeDigest,
} from "../../resources/certificate-authority/fixtures.ts";
import { folderOfStack } from "../stored-files.ts";

const name = "master-0.example.com";
let sshd: Sshd;
let connections: ConnectionPool;
/** A dead host's /etc, and an unencrypted archive of it. */
let root: string;
let plain: Buffer;
/** The local backup folder and the target's folders for the current test. */
let archives: string;
let to: { etcd: string; openshift: string };
before(async () => {
  sshd = await startSshd();
  connections = new ConnectionPool(sshd.settings());
  root = join(sshd.folder, "root");
  const cluster = join(sshd.folder, "cluster");
  createCaIn(cluster, "etcd-signer");
  const etcd = join(root, "etc/etcd");
  etcdTree(etcd, cluster, "0A\n", ansibleConfiguration);
  // A manifest cannot store a name that is not valid UTF-8.
  for (const file of readdirSync(join(etcd, "generated_certs/etcd-master-1.example.com"), { encoding: "buffer" }))
    if (file.includes(0xff))
      rmSync(Buffer.concat([Buffer.from(join(etcd, "generated_certs/etcd-master-1.example.com/")), file]));
  cpSync(join(cluster, "ca.crt"), join(etcd, "ca.crt"));
  cpSync(cluster, join(root, "etc/origin/master"), { recursive: true });
  writeFileSync(join(root, "etc/origin/master/ca.serial.txt"), "3A7F");
  plain = execFileSync("tar", ["-czf", "-", "-C", root, "etc/origin", "etc/etcd"]);
});
after(async () => {
  await connections.close();
  await sshd.stop();
});
beforeEach(() => {
  const folder = mkdtempSync(join(sshd.folder, "archives "));
  archives = join(folder, "archives");
  to = { etcd: join(folder, "etcd"), openshift: join(folder, "master") };
  for (const path of [join(archives, name), to.etcd, to.openshift]) mkdirSync(path, { recursive: true });
  cpSync(join(root, "etc/etcd/ca.crt"), join(to.etcd, "ca.crt"));
  for (const file of ["ca.crt", "ca.key"]) cpSync(join(root, "etc/origin/master", file), join(to.openshift, file));
});

const sha256 = (bytes: Buffer): string => createHash("sha256").update(bytes).digest("hex");

/** Reads the entries for the manifest from the archive itself. */
async function entriesOf(archive: Buffer): Promise<ManifestEntry[]> {
  const entries: ManifestEntry[] = [];
  await readEntries(Readable.from([archive]).pipe(createGunzip()), { each: (entry) => entries.push(entry) });
  return entries;
}

/** Stores an archive as MasterBackup does, and returns its path. */
async function archived(
  day: string,
  over: { bytes?: Buffer; encrypted?: Buffer; manifest?: object } = {},
): Promise<string> {
  const bytes = over.bytes ?? plain;
  const path = join(archives, name, `${name}-${day}-101500-abc123.tar.gz${over.encrypted ? ".age" : ""}`);
  writeFileSync(path, over.encrypted ?? bytes);
  const manifest = {
    host: name,
    machineId: "0".repeat(32),
    run: "101500-abc123",
    path: "/backup/openshift-masters/x.tar.gz",
    sha256: sha256(bytes),
    bytes: bytes.length,
    files: 3,
    takenAt: `${day.slice(0, 4)}-${day.slice(4, 6)}-${day.slice(6)}T10:00:00.000Z`,
    entries: await entriesOf(plain),
    serials: { "etc/etcd/ca/serial": "0A", "etc/origin/master/ca.serial.txt": "3A7F" },
    ...(over.encrypted
      ? { encrypted: { recipient: "age1…" }, stored: { sha256: sha256(over.encrypted), bytes: over.encrypted.length } }
      : {}),
    ...over.manifest,
  };
  writeFileSync(`${path}.json`, JSON.stringify(manifest));
  return path;
}
const found = async (): Promise<string[]> =>
  (await findCaArchives(folderOfStack(archives), name)).map(({ archive }) => archive);

describe("which archive is offered", () => {
  test("offers the newest archive, with the CAs that it contains", async () => {
    await archived("20261120");
    const newest = await archived("20261121");
    const [authority, ...more] = await findCaArchives(folderOfStack(archives), name);
    assert.deepEqual([authority?.archive, more], [newest, []]);
    assert.deepEqual([authority?.takenAt, authority?.sha256], ["2026-11-21T10:00:00.000Z", sha256(plain)]);
    assert.deepEqual(
      authority?.places.map(({ path, serial, key, digest }) => ({ path, serial, key, digest })),
      [
        {
          path: "/etc/origin/master/ca.serial.txt",
          serial: "3A7F",
          key: true,
          digest: fileDigest(join(root, "etc/origin/master/ca.serial.txt")),
        },
        { path: "/etc/etcd/ca/serial", serial: "0A", key: true, digest: treeDigest(join(root, "etc/etcd")) },
      ],
    );
    assert.deepEqual(authority.places[1]?.certificate, [fileDigest(join(root, "etc/etcd/ca.crt"))]);
  });
  test("skips an altered or truncated archive, and offers an older good one", async () => {
    const good = await archived("20261119");
    const [cut, flipped, gone] = [await archived("20261122"), await archived("20261121"), await archived("20261120")];
    writeFileSync(cut, plain.subarray(0, 100));
    const bytes = Buffer.from(plain);
    bytes.writeUInt8(bytes.readUInt8(200) ^ 1, 200);
    writeFileSync(flipped, bytes);
    rmSync(gone);
    assert.deepEqual(await found(), [good]);
    // A later change is also detected, even if the size and modification time are the same.
    const then = new Date(1_700_000_000_000);
    writeFileSync(good, bytes);
    utimesSync(good, then, then);
    assert.deepEqual(await found(), []);
  });
  test("also offers the next archive if the newest lacks one of the two CAs", async () => {
    const entries = await entriesOf(plain);
    const whole = await archived("20261120");
    const half = await archived("20261121", {
      manifest: { entries: entries.filter(({ path }) => !path.includes("ca.serial.txt")) },
    });
    assert.deepEqual(await found(), [half, whole]);
  });
  test("offers nothing if the manifest is missing, invalid or another host's, or the folder does not exist", async () => {
    rmSync(`${await archived("20261120")}.json`);
    writeFileSync(`${await archived("20261121")}.json`, "{");
    await archived("20261122", { manifest: { host: "master-1.example.com" } });
    await archived("20261123", { manifest: { sha256: "x" } });
    assert.deepEqual(await found(), []);
    assert.deepEqual(await findCaArchives(folderOfStack(join(archives, "gone")), name), []);
  });
});

describe("an encrypted archive", () => {
  let identity: string;
  let encrypted: Buffer;
  const file = (text: string) => {
    const path = join(mkdtempSync(join(sshd.folder, "key ")), "age.key");
    writeFileSync(path, text, { mode: 0o600 });
    return path;
  };
  before(async () => {
    identity = await generateX25519Identity();
    const encrypter = new Encrypter();
    encrypter.addRecipient(await identityToRecipient(identity));
    encrypted = Buffer.from(await encrypter.encrypt(plain));
  });
  test("is used for a CA handover if its identity is given", async () => {
    await archived("20261120", { encrypted });
    const [authority] = await findCaArchives(folderOfStack(archives), name);
    assert.deepEqual(authority?.stored, { sha256: sha256(encrypted), bytes: encrypted.length });
    await handOverCa(context(file(`# public key: age1…\n${identity}\n`)), await step("etcd"), to);
    assert.equal(treeDigest(to.etcd), treeDigest(join(root, "etc/etcd")));
  });
  test("changes nothing if the identity is missing or wrong", async () => {
    await archived("20261120", { encrypted });
    const other = file(await generateX25519Identity());
    for (const key of [undefined, other])
      await assert.rejects(async () => handOverCa(context(key), await step("etcd"), to), Refusal);
    assert.deepEqual(readdirSync(to.etcd), ["ca.crt"]);
  });
  test("is refused if the identity is mistyped, and the identity is not shown", async () => {
    const path = await archived("20261120", { encrypted });
    const mistyped = identity.replace(/.$/, (last) => (last === "Q" ? "P" : "Q"));
    for (const opening of [{ identity: mistyped }, { identityFile: file(mistyped) }])
      await assert.rejects(openArchive(path, opening), (error) => {
        assert.ok(error instanceof Refusal);
        assert.match(error.message, /identity \(private key\) is malformed/);
        assert.doesNotMatch(inspect(error), /AGE-SECRET-KEY/i);
        return true;
      });
  });
  test("installs nothing if it was truncated or altered when it was stored", async () => {
    const changed = Buffer.from(encrypted);
    changed.writeUInt8(changed.readUInt8(encrypted.length - 5) ^ 1, encrypted.length - 5);
    for (const bytes of [encrypted.subarray(0, -20), changed]) {
      await archived("20261120", { encrypted: bytes });
      await assert.rejects(
        async () => handOverCa(context(file(identity)), await step("etcd"), to),
        /input could not be read on this machine/,
      );
      assert.deepEqual(
        readdirSync(to.etcd).filter((name) => !name.startsWith(".")),
        ["ca.crt"],
      );
    }
  });
  test("is not offered if its manifest does not describe the encrypted file", async () => {
    await archived("20261120", { encrypted, manifest: { stored: undefined } });
    assert.deepEqual(await found(), []);
  });
});

const lines: string[] = [];
/** The minimal context for a CA handover. Every host is the test's sshd. */
const context = (identity?: string): StepContext =>
  ({
    session: {
      run: "101500-abc123",
      host: (host: string) => connections.host({ name: host, address: "127.0.0.1" }),
    },
    change: {
      ...withLeaving(
        withStaying({ hosts: {} }, asMasters({ "master-1.example.com": "127.0.0.1" })),
        asMasters({ [name]: "127.0.0.1" }),
      ),
      settings: { backup: { identity }, loadBalancers: {}, nodes: {}, inventory: {} },
    },
    log: (text: string) => lines.push(text),
  }) as unknown as StepContext;

/** Builds a handover step from the newest archive, or from a host's own folder if `from` is given. */
async function step(
  authority: "etcd" | "openshift",
  from?: { host: string; place: string },
): Promise<Step<"hand-over">> {
  const ending = authority === "etcd" ? "/etcd/ca/serial" : "/ca.serial.txt";
  const [archive] = await findCaArchives(folderOfStack(archives), name);
  const place = archive?.places.find(({ path }) => path.endsWith(ending));
  return {
    do: "hand-over",
    host: "master-1.example.com",
    title: "",
    authority,
    serial: "0A",
    digest: place?.digest ?? treeDigest(join(root, "etc/etcd")),
    ...(from === undefined
      ? { from: { archive: archive ?? assert.fail("no archive") }, place: place?.path ?? "" }
      : { from: { host: from.host }, place: from.place }),
  };
}

describe("the handover step", () => {
  test("copies a CA from a host", async () => {
    await handOverCa(context(), await step("etcd", { host: name, place: join(root, "etc/etcd/ca/serial") }), to);
    assert.equal(treeDigest(to.etcd), treeDigest(join(root, "etc/etcd")));
  });
  test("copies both CAs from an archive, and is safe to run twice", async () => {
    await archived("20261120");
    for (const time of ["once", "twice"]) {
      await handOverCa(context(), await step("etcd"), to);
      await handOverCa(context(), await step("openshift"), to);
      assert.equal(treeDigest(to.etcd), treeDigest(join(root, "etc/etcd")));
      assert.equal(readFileSync(join(to.openshift, "ca.serial.txt"), "utf8"), "3A7F", time);
    }
    assert.match(lines.at(-1) ?? "", /installed the CA, signed a test certificate, and verified that certificate/);
  });
  test("an archive that was altered since it was offered is not used", async () => {
    const path = await archived("20261120");
    const planned = await step("etcd");
    appendFileSync(path, "x");
    await assert.rejects(handOverCa(context(), planned, to), /no longer matches its manifest/);
    assert.equal(existsSync(join(to.etcd, "ca")), false);
  });
});
