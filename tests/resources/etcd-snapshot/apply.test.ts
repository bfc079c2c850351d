import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { Readable } from "node:stream";
import { it } from "node:test";
import { inspectSnapshot } from "../../../providers/resources/etcd-snapshot/apply.ts";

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
