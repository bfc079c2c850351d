/** An abandoned command must not keep the process alive until its deadline. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { ConnectionPool } from "../../../providers/remote/ssh/connections.ts";
import { startSshd } from "../sshd.ts";

test("closing the connections while a command waits for its login leaves no timer", async (context) => {
  const sshd = await startSshd();
  context.after(() => sshd.stop());
  const timers = (): number => process.getActiveResourcesInfo().filter((kind) => kind === "Timeout").length;
  const before = timers();
  const connections = new ConnectionPool(sshd.settings());
  const host = connections.host({ name: "master-0.example.com", address: "127.0.0.1" });
  const failed = assert.rejects(host.ask("sleep 5", { what: "waiting", deadline: 20 }), /Waiting on master-0/);
  await connections.close();
  await failed;
  assert.ok(timers() <= before, `${timers()} timers, and ${before} before`);
});
