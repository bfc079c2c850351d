import assert from "node:assert/strict";
import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { after, test } from "node:test";

const cache = mkdtempSync(join(tmpdir(), "lab-user-"));
const users: ChildProcess[] = [];
after(() => {
  for (const user of users) user.kill("SIGKILL");
  rmSync(cache, { recursive: true, force: true });
});

/** Starts a process that locks the lab and keeps it. The process prints `mine` once it has the lock. */
function startLabUser(): { process: ChildProcess; lines: AsyncIterator<string> } {
  const script = `import { takeLab } from ${JSON.stringify(join(import.meta.dirname, "../../lab/lab-lock.ts"))};
    await takeLab(); await takeLab(); console.error("mine"); setInterval(() => {}, 1000);`;
  const child = spawn(process.execPath, ["--input-type=module", "--eval", script], {
    env: { ...process.env, XDG_CACHE_HOME: cache },
    stdio: ["ignore", "ignore", "pipe"],
  });
  users.push(child);
  return { process: child, lines: createInterface(child.stderr)[Symbol.asyncIterator]() };
}

test("a second user of the lab waits, and gets the lab once the first is killed", async () => {
  const first = startLabUser();
  assert.equal((await first.lines.next()).value, "mine");
  const second = startLabUser();
  assert.match((await second.lines.next()).value as string, /waiting for another process that is using the lab/);
  first.process.kill("SIGKILL");
  await once(first.process, "exit");
  for (let line = ""; line !== "mine";) {
    const next = await second.lines.next();
    assert.equal(next.done, false, "it ended without the lab");
    line = next.value;
  }
  second.process.kill("SIGKILL");
  await once(second.process, "exit");
  assert.equal(
    (await startLabUser().lines.next()).value,
    "mine",
    "what an ended one has left behind is not waited for",
  );
});
