/** Which scripts copy a CA, and what they are fed. The hosts only record them. */
import assert from "node:assert/strict";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import fileSystem from "node:fs/promises";
import { syncBuiltinESMExports } from "node:module";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { Readable } from "node:stream";
import { buffer } from "node:stream/consumers";
import { test, type TestContext } from "node:test";
import { Encrypter, generateIdentity, identityToRecipient } from "age-encryption";
import { extract } from "tar-stream";
import { hashFile } from "../../../providers/backup/store/local-archive.ts";
import type { ArchivedCa, CaName } from "../../../providers/cluster/archive/archived-ca.ts";
import {
  installEtcdCaShell,
  installFolderShell,
  installSerialShell,
  packCaShell,
} from "../../../providers/cluster/master/ca-transfer.ts";
import type { StepContext } from "../../../providers/engine/lifecycle/session.ts";
import type { Step } from "../../../providers/engine/model/step.ts";
import type { CommandOptions } from "../../../providers/remote/host/host.ts";
import { copyAdditionalCa, handOverCa } from "../../../providers/resources/certificate-authority/apply.ts";
import { archivedCaOf, caFactsAt, changeWithout, master, sha256OfText } from "../../support/world.ts";

const [source, target, run, digest] = [master(0), master(1), "abc123", sha256OfText("the CA")];
const [serialFile, etcdSerial] = ["/etc/origin/master/ca.serial.txt", "/etc/etcd/ca/serial"];
const misplacedSerial = `/etc/origin/master${etcdSerial}`;
const plain = { members: [], root: ".", gzip: false, run };

function recordingHosts({ answer = `digest ${digest}\n`, identity }: { answer?: string; identity?: string } = {}) {
  const sent: [host: string, script: string, stdin: string][] = [];
  const deadlines: number[] = [];
  const host = (name: string) => ({
    async run(script: string, { stdin = "", deadline }: CommandOptions) {
      sent.push([name, script, String(typeof stdin === "function" ? await buffer(stdin()) : stdin)]);
      deadlines.push(deadline);
      return { stdout: answer, bytes: Buffer.from(`tar of ${name}`) };
    },
  });
  const change = changeWithout(4, [0]);
  const settings = { ...change.settings, backup: { ...change.settings.backup, identity } };
  const context = { change: { ...change, settings }, session: { run, host }, log: () => undefined };
  return { sent, deadlines, context: context as unknown as StepContext };
}

const handOver = (authority: CaName, place: string, from: Step<"hand-over">["from"]): Step<"hand-over"> => ({
  do: "hand-over",
  host: target,
  title: "",
  authority,
  place,
  from,
  serial: "0A",
  digest,
});

const takeSigner = (from: Step<"take-signer">["from"]): Step<"take-signer"> => ({
  do: "take-signer",
  host: target,
  title: "",
  folder: "/etc/origin/logging",
  from,
});

async function storedArchive(
  t: TestContext,
  name = "m0.tar.gz",
  content: string | Uint8Array = "backup",
): Promise<ArchivedCa> {
  const folder = mkdtempSync(join(tmpdir(), "archived-ca-"));
  t.after(() => rmSync(folder, { recursive: true }));
  const archive = join(folder, name);
  writeFileSync(archive, content);
  const places = [serialFile, etcdSerial, misplacedSerial].map((path) => caFactsAt(path, "0A"));
  return { ...archivedCaOf(places), archive, sha256: await hashFile(archive), bytes: content.length };
}

const installers = {
  openshift: (options: object) => installSerialShell({ ...plain, ...options, digest, folder: "/etc/origin/master" }),
  etcd: (options: object) => installEtcdCaShell({ ...plain, ...options, digest, folder: "/etc/etcd" }),
};

for (const [authority, place, folder, names] of [
  ["openshift", serialFile, "/etc/origin/master", ["ca.serial.txt"]],
  ["etcd", etcdSerial, "/etc/etcd", ["ca", "generated_certs"]],
  ["etcd", misplacedSerial, "/etc/origin/master/etc/etcd", ["ca", "generated_certs"]],
] as const) {
  test(`${place} goes from the source to the usual folder of the target`, async () => {
    const { sent, deadlines, context } = recordingHosts();
    await handOverCa(context, handOver(authority, place, { host: source }));
    assert.deepEqual(sent, [
      [source, packCaShell(folder, names), ""],
      [target, installers[authority]({}), `tar of ${source}`],
    ]);
    assert.deepEqual(deadlines, [120, 301]);
  });

  test(`${place} is extracted from an archive on the target`, async (t) => {
    const { sent, context } = recordingHosts();
    await handOverCa(context, handOver(authority, place, { archive: await storedArchive(t) }));
    const script = installers[authority]({ members: [place.slice(1)], root: folder.slice(1), gzip: true });
    assert.deepEqual(sent, [[target, script, "backup"]]);
  });
}

test("a new serial is sent as root's ca.serial.txt, and the dead host is not asked", async () => {
  const { sent, context } = recordingHosts();
  await handOverCa(context, handOver("openshift", serialFile, { made: "04F1A00000" }));
  assert.deepEqual(
    sent.map(([host, script]) => [host, script]),
    [[target, installers.openshift({})]],
  );
  const tar = extract();
  tar.end(Buffer.from(sent[0]?.[2] ?? ""));
  const entries = [];
  for await (const entry of tar) {
    const { name, mode, uid, gid } = entry.header;
    entries.push([name, mode, uid, gid, String(await buffer(entry))]);
  }
  assert.deepEqual(entries, [["ca.serial.txt", 0o644, 0, 0, "04F1A00000\n"]]);
});

test("an encrypted archive is decrypted on this machine", async (t) => {
  const [key, encrypter] = [await generateIdentity(), new Encrypter()];
  encrypter.addRecipient(await identityToRecipient(key));
  const archive = await storedArchive(t, "m0.tar.age", await encrypter.encrypt("backup"));
  const identity = `${archive.archive}.key`;
  writeFileSync(identity, key);
  const { sent, context } = recordingHosts({ identity });
  await handOverCa(context, handOver("etcd", etcdSerial, { archive }));
  assert.deepEqual(sent, [[target, installers.etcd({ members: [etcdSerial.slice(1)], root: "etc/etcd" }), "backup"]]);
});

test("nothing is sent from an archive that was altered, or that does not list the CA", async (t) => {
  const { sent, context } = recordingHosts();
  const intact = await storedArchive(t);
  const altered = { ...intact, sha256: sha256OfText("before") };
  const error = /no longer matches its manifest.* not copied to master-1\./;
  for (const archive of [altered, { ...intact, places: [] }])
    await assert.rejects(handOverCa(context, handOver("etcd", etcdSerial, { archive })), error);
  await assert.rejects(copyAdditionalCa(context, takeSigner({ archive: altered })), error);
  assert.deepEqual(sent, []);
});

test("an archive is hashed again for each step, because a disk can damage it without changing its time", async (t) => {
  const [archive, damaged] = [await storedArchive(t), await storedArchive(t, "m0.tar.gz", "backuq")];
  const copy = () => copyAdditionalCa(recordingHosts().context, takeSigner({ archive }));
  await copy();
  const { open } = fileSystem;
  const mocked = t.mock.method(fileSystem, "open", () => open(damaged.archive));
  syncBuiltinESMExports();
  t.after(() => {
    mocked.mock.restore();
    syncBuiltinESMExports();
  });
  await assert.rejects(copy(), /no longer matches its manifest/);
});

test("an archive that cannot be opened while the host connects fails the step, and not the process", async (t) => {
  const archive = await storedArchive(t);
  const run = async (_script: string, { stdin }: { stdin: () => Readable }) => {
    await new Promise((resolve) => stdin().once("close", resolve));
    await buffer(stdin());
  };
  const overrides = { session: { run: "", host: () => ({ run }) }, log: () => rmSync(archive.archive) };
  const context = { ...recordingHosts().context, ...overrides } as unknown as StepContext;
  await assert.rejects(copyAdditionalCa(context, takeSigner({ archive })), { code: "ENOENT" });
});

test("the step fails unless the target reports the planned digest", async () => {
  for (const answer of ["", `digest ${sha256OfText("other")}\n`])
    await assert.rejects(
      handOverCa(recordingHosts({ answer }).context, handOver("etcd", etcdSerial, { host: source })),
      /the installed CA files differ from the original files/,
    );
});

test("an additional CA goes to the same folder of the target, from a host or from an archive", async (t) => {
  const { sent, deadlines, context } = recordingHosts();
  await copyAdditionalCa(context, takeSigner({ host: source }));
  await copyAdditionalCa(context, takeSigner({ archive: await storedArchive(t) }));
  const place = { ...plain, folder: "/etc/origin", name: "logging" };
  assert.deepEqual(sent, [
    [source, packCaShell("/etc/origin", ["logging"]), ""],
    [target, installFolderShell(place), `tar of ${source}`],
    [
      target,
      installFolderShell({ ...place, members: ["etc/origin/logging"], root: "etc/origin", gzip: true }),
      "backup",
    ],
  ]);
  assert.deepEqual(deadlines, [120, 301, 301]);
});
