import assert from "node:assert/strict";
import { once } from "node:events";
import { existsSync } from "node:fs";
import { dirname } from "node:path";
import { test } from "node:test";
import { Worker } from "node:worker_threads";
import { sharedFile } from "../../commands/shared-file.ts";

/** Appends to each file that it is given, until the file's folder is gone. */
const provider = `
  const { parentPort } = require("node:worker_threads");
  const { appendFileSync } = require("node:fs");
  parentPort.on("message", (path) => {
    appendFileSync(path, "first");
    parentPort.postMessage("writing");
    try {
      for (let count = 0; count < 500; count++) appendFileSync(path, "more");
    } catch {}
  });`;

test("the folder is deleted while a provider that outlives Pulumi still writes to the file", async (t) => {
  const worker = new Worker(provider, { eval: true, execArgv: [] });
  t.after(() => worker.terminate());
  for (let round = 0; round < 100; round++) {
    const { path, remove } = sharedFile("progress.jsonl");
    worker.postMessage(path);
    await once(worker, "message");
    remove();
    assert.equal(existsSync(dirname(path)), false);
  }
});
