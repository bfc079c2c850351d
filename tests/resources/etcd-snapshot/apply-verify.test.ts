import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { Readable } from "node:stream";
import { it } from "node:test";
import { backupLocation } from "../../../providers/formats/backup-names.ts";
import type { RemoteHost } from "../../../providers/remote/host/host.ts";
import { inspectSnapshot, verifyAndRestore } from "../../../providers/resources/etcd-snapshot/apply-verify.ts";

const hashOf = (bytes: Buffer): Buffer => createHash("sha256").update(bytes).digest();
const pages = Buffer.from(Array.from({ length: 4096 }, (_, at) => at % 251));
const intact = Buffer.concat([pages, hashOf(pages)]);

const inChunksOf = (size: number, bytes: Buffer): Readable =>
  Readable.from(
    Array.from({ length: Math.ceil(bytes.length / size) }, (_, n) => bytes.subarray(n * size, (n + 1) * size)),
  );

it("one pass hashes a snapshot and checks its trailer, wherever the chunks end", async () => {
  const damaged = Buffer.from(intact).fill(0, 100, 101);
  for (const size of [1, 7, 31, 32, 33, 4095, 4096, 4097, 4127, 5000]) {
    assert.deepEqual(await inspectSnapshot(inChunksOf(size, intact)), { sha256: hashOf(intact).toString("hex") });
    const { sha256, problem = "" } = await inspectSnapshot(inChunksOf(size, damaged));
    assert.equal(sha256, hashOf(damaged).toString("hex"));
    assert.match(problem, /the SHA-256 of its content is/);
  }
});

it("a file that is shorter than a trailer has its own hash, and a problem", async () => {
  for (const bytes of [Buffer.alloc(0), pages.subarray(0, 5)])
    assert.deepEqual(await inspectSnapshot(inChunksOf(2, bytes)), {
      sha256: hashOf(bytes).toString("hex"),
      problem: `The file has ${bytes.length} bytes, which is not a possible size for a complete snapshot.`,
    });
});

it("a copy that differs from the host's is reported before a damaged file, and that before a failed restore", async () => {
  const host = { name: "master-0" } as RemoteHost;
  const location = backupLocation("etcd-snapshot", host.name, { directory: "/backup", date: "20261124", run: "a" });
  const fail = () => Promise.reject(new Error("the restore failed"));
  const on = { name: "tester", ask: fail, run: fail };
  const clusterEtcd = { archive: "", hosts: { master: [], etcd: [] }, log: () => undefined };
  const verify = (bytes: Buffer, hostCopy: Buffer) =>
    verifyAndRestore(
      host,
      location,
      { bytes: bytes.length, open: () => Promise.resolve(inChunksOf(1000, bytes)) },
      async (hashLocalCopy) => {
        const hash = (await hashLocalCopy?.()) ?? "";
        return hash === hashOf(hostCopy).toString("hex") ? hash : Promise.reject(new Error("the copies differ"));
      },
      { on, clusterEtcd, revision: "1", keys: 0, clusterVersion: "3.2.32", log: () => undefined },
    );
  await assert.rejects(verify(pages, intact), /the copies differ/);
  await assert.rejects(verify(pages, pages), /the file on that host is damaged/);
  await assert.rejects(verify(intact, intact), /the restore failed/);
});
