/** Tests over a real sshd that a drain stops when its connection is lost or its caller cancels it. */
import assert from "node:assert/strict";
import { chmodSync, existsSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { PassThrough } from "node:stream";
import { after, afterEach, before, beforeEach, describe, it } from "node:test";
import { evictScript } from "../../../providers/cluster/api/change-scripts.ts";
import { RemoteError } from "../../../providers/remote/host/errors.ts";
import { ConnectionPool } from "../../../providers/remote/ssh/connections.ts";
import { type Sshd, startSshd } from "../../remote/sshd.ts";

let sshd: Sshd;
let connections: ConnectionPool;
let pidFile: string;
before(async () => {
  sshd = await startSshd();
  pidFile = join(sshd.folder, "pid");
  const oc = join(sshd.folder, "oc");
  writeFileSync(
    oc,
    `#!/bin/sh\necho $$ >${pidFile}.new; mv ${pidFile}.new ${pidFile}\nexec sleep "$(cat ${sshd.folder}/seconds)"\n`,
  );
  chmodSync(oc, 0o755);
});
after(() => sshd.stop());
beforeEach(() => {
  connections = new ConnectionPool(sshd.settings());
});
afterEach(() => connections.close());

const until = async (holds: () => boolean): Promise<void> => {
  for (let tries = 0; !holds(); tries++) {
    assert.ok(tries < 500, "it did not come to that");
    await new Promise((resolve) => setTimeout(resolve, 20));
  }
};
const processExists = (pid: number): boolean => existsSync(`/proc/${pid}`);

/** Starts a drain that takes the given number of seconds, and returns its remote process. */
async function beginDrain(seconds: number) {
  writeFileSync(join(sshd.folder, "seconds"), String(seconds));
  writeFileSync(pidFile, "");
  const alive = new PassThrough();
  const host = connections.host({ name: "master-0.example.com", address: "127.0.0.1" });
  const ended = host
    .run(`PATH=${sshd.folder}:$PATH\n${evictScript("master-3.example.com", [], 300)}`, {
      what: "draining master-3.example.com",
      deadline: 60,
      stdin: () => alive,
      ok: "any",
    })
    .catch((error: unknown) => error);
  await until(() => readFileSync(pidFile, "utf8") !== "");
  return { alive, ended, pid: Number(readFileSync(pidFile, "utf8")) };
}

describe("a drain over ssh", () => {
  it("finishes while its standard input is still open", async () => {
    const { ended, pid } = await beginDrain(0.3);
    assert.equal(((await ended) as { code: number }).code, 0);
    assert.equal(processExists(pid), false);
  });
  it("stops when the caller closes its standard input", async () => {
    const { alive, ended, pid } = await beginDrain(60);
    alive.end();
    assert.equal(((await ended) as { code: number }).code, 143);
    assert.equal(processExists(pid), false);
  });
  it("stops on the host if the connection is lost, and its outcome is reported as unknown", async () => {
    const { ended, pid } = await beginDrain(60);
    assert.equal(processExists(pid), true);
    sshd.cutConnections();
    const error = await ended;
    assert.ok(error instanceof RemoteError && error.outcome === "unknown", String(error));
    await until(() => !processExists(pid));
  });
});
