/** Tests that an error tells a host that is alive but unusable from one that cannot be reached. */
import assert from "node:assert/strict";
import { once } from "node:events";
import { writeFileSync } from "node:fs";
import { type AddressInfo, type Socket, connect, createServer } from "node:net";
import { join } from "node:path";
import { after, afterEach, test } from "node:test";
import { RemoteError } from "../../../providers/remote/host/errors.ts";
import type { RemoteHost } from "../../../providers/remote/host/host.ts";
import { runWithProgress } from "../../../providers/remote/host/run-with-progress.ts";
import { ConnectionPool } from "../../../providers/remote/ssh/connections.ts";
import type { SshSettings } from "../../../providers/remote/ssh/settings.ts";
import { startSshd, testUser } from "../sshd.ts";
import { shortDeadline } from "../until.ts";

const sshd = await startSshd();
const cleanups: (() => unknown)[] = [];
afterEach(async () => {
  for (const cleanup of cleanups.splice(0).reverse()) await cleanup();
});
after(() => sshd.stop());

const quick = { what: "testing", deadline: 60, idle: 60 };

function openHost(settings: SshSettings): RemoteHost {
  const connections = new ConnectionPool(settings);
  cleanups.push(() => connections.close());
  return connections.host({ name: "master-0.example.com", address: "127.0.0.1" });
}

async function hostWith(option: string, settings: Partial<SshSettings> = {}): Promise<RemoteHost> {
  const other = await startSshd([option], sshd);
  cleanups.push(() => other.stop());
  return openHost(other.settings(settings));
}

const assertFails = (command: Promise<unknown>, hostAnswered: boolean, message: RegExp): Promise<void> =>
  assert.rejects(command, (error) => {
    assert.ok(error instanceof RemoteError, String(error));
    assert.match(error.message, message);
    assert.equal(error.hostAnswered, hostAnswered, error.message);
    return true;
  });

async function assertEveryCommandFails(host: RemoteHost, message: RegExp): Promise<void> {
  await assertFails(host.ask(":", { ...quick, ok: "any" }), true, message);
  await assertFails(host.run(":", { ...quick, ok: [0, 1] }), true, message);
  await assertFails(
    runWithProgress(host, ":", quick, () => undefined),
    true,
    message,
  );
  await assertFails(host.hold(":", quick), true, message);
}

for (const become of [false, true])
  test(`an expired password is quoted, even if the caller accepts the exit code (become: ${String(become)})`, async () => {
    for (const greeting of [":", "echo Change it now."]) {
      const login = `ForceCommand echo Your password has expired. >&2; ${greeting}; exit 1`;
      await assertEveryCommandFails(await hostWith(login, { become }), /\| Your password has expired/);
    }
  });

test("a host whose sudo refuses has answered", async () => {
  const host = await hostWith(`SetEnv PATH=${sshd.folder}:/usr/bin:/bin`, { become: true });
  for (const message of ["sudo: a password is required", "sudo: Account or password is expired"]) {
    writeFileSync(join(sshd.folder, "sudo"), `#!/bin/sh\necho ${message} >&2; exit 1\n`, { mode: 0o755 });
    await assertEveryCommandFails(host, new RegExp(message));
  }
});

test("a host that refuses every channel has answered", async () =>
  assertFails((await hostWith("MaxSessions 0")).ask(":", quick), true, /Channel open failure/));

test("a host whose command fails, prints too much or hangs has answered", async () => {
  const host = openHost(sshd.settings());
  assert.equal((await host.ask("exit 3", { ...quick, ok: "any" })).code, 3);
  await assertFails(host.ask("exit 3", quick), true, /exit code 3/);
  await assertFails(host.ask("seq 1000", { ...quick, limit: 10 }), true, /more than 10 bytes/);
  await assertFails(
    runWithProgress(host, "yes", quick, () => undefined),
    true,
    /printed more than/,
  );
  const deadline = await shortDeadline(host);
  await assertFails(host.ask("trap '' TERM; sleep 60", { ...quick, deadline }), true, /timed out/);
});

test("a host that rejects the login has not answered, even if its bastion has", async () => {
  const bastion = { host: "127.0.0.1", user: testUser, port: sshd.port };
  for (const route of [{}, { bastion }]) {
    const host = openHost(sshd.settings({ user: "no-such-user", ...route }));
    await assertFails(host.ask(":", quick), false, /rejected the SSH key for no-such-user/);
  }
});

test("a lost connection is no answer", async () => {
  const { done } = await openHost(sshd.settings()).stream("sleep 60", quick);
  sshd.cutConnections();
  await assertFails(done, false, /connection was lost/);
});

test("a timeout on a dead connection is no answer, although the keepalives have not noticed yet", async () => {
  const sockets: Socket[] = [];
  const proxy = createServer((near) => {
    const far = connect(sshd.port, "127.0.0.1");
    sockets.push(near, far);
    near.pipe(far).pipe(near);
  }).listen(0, "127.0.0.1");
  await once(proxy, "listening");
  const { port } = proxy.address() as AddressInfo;
  const knownHosts = sshd.knownHosts(`[127.0.0.1]:${port} ${sshd.hostKey("ed25519")}`);
  const host = openHost(sshd.settings({ port, knownHosts }));
  cleanups.push(() => {
    for (const socket of sockets) socket.destroy();
    proxy.close();
  });
  const short = { ...quick, deadline: await shortDeadline(host) };
  const { done } = await host.stream("sleep 60", short);
  for (const socket of sockets) socket.unpipe();
  await assertFails(done, false, /timed out/);
  await assertFails(host.ask(":", short), false, /did not confirm in time/);
});
