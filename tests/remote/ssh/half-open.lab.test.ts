/** Tests a half-open connection, which carries no data but is never closed, with a proxy that stops forwarding. */
import assert from "node:assert/strict";
import { type AddressInfo, type Server, type Socket, connect, createServer } from "node:net";
import { after, before, test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { RemoteError } from "../../../providers/remote/host/errors.ts";
import { ConnectionPool } from "../../../providers/remote/ssh/connections.ts";
import { type Sshd, startSshd } from "../sshd.ts";

let sshd: Sshd;
let proxy: Server;
let connections: ConnectionPool;
const sockets = new Set<Socket>();
/** When true, the proxy forwards nothing in either direction. */
let cut = false;

before(async () => {
  sshd = await startSshd();
  proxy = createServer((near) => {
    const far = connect(sshd.port, "127.0.0.1");
    for (const [from, to] of [
      [near, far],
      [far, near],
    ] as const) {
      sockets.add(from);
      from.on("error", () => undefined);
      from.on("data", (part) => cut || to.write(part));
      from.on("close", () => cut || to.destroy());
    }
  });
  await new Promise<void>((resolve) => proxy.listen(0, "127.0.0.1", resolve));
  const { port } = proxy.address() as AddressInfo;
  const knownHosts = sshd.knownHosts(`[127.0.0.1]:${port} ${sshd.hostKey("ed25519")}`);
  connections = new ConnectionPool(sshd.settings({ port, knownHosts }));
});
after(async () => {
  for (const socket of sockets) socket.destroy();
  proxy.close();
  await connections.close();
  await sshd.stop();
});

test("a running command and a held lock detect it within 30 s, and the error has the host, action and elapsed time", async () => {
  const host = connections.host({ name: "master-0.example.com", address: "127.0.0.1" });
  const held = await host.hold("echo locked; cat >/dev/null", { what: "taking the lock", deadline: 60 });
  // After this check of the login shell, commands are sent in the order in which they were issued.
  await host.ask("true", { what: "asking", deadline: 60 });
  const running = host.run("sleep 120", { what: "restarting api", deadline: 120 }).catch((error: unknown) => error);
  await host.ask("true", { what: "asking", deadline: 60 });
  cut = true;
  const since = Date.now();
  // The limit is a timer in this process, so a busy machine delays it as much as the keepalives.
  const late = sleep(30_000, "after 30 s" as const, { ref: false });
  const noticed = await Promise.race([Promise.all([running, held.lost]), late]);
  assert.notEqual(noticed, "after 30 s");
  const [error, lost] = await Promise.all([running, held.lost]);
  const took = (Date.now() - since) / 1000;
  console.log(`noticed after ${took.toFixed(1)} s`);
  assert.ok(took > 10, "three beats must be missed: a busy host is not a dead one");
  assert.ok(error instanceof RemoteError);
  assert.equal(error.outcome, "unknown");
  assert.match(
    error.message,
    /^Restarting api on master-0\.example\.com failed after \d+ s: the connection was lost \(Keepalive timeout\)\. The command may have run completely, partly or not at all\.$/,
  );
  assert.match(
    lost.message,
    /^Taking the lock on master-0\.example\.com failed after \d+ s: the connection was lost \(Keepalive/,
  );
});
