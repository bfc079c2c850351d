/** Tests the time limits of the connection and of the login, with a mock clock and servers in this process. */
import assert from "node:assert/strict";
import { generateKeyPairSync } from "node:crypto";
import { once } from "node:events";
import { type AddressInfo, type Socket, createServer } from "node:net";
import { type TestContext, test } from "node:test";
import ssh2, { type AuthContext } from "ssh2";
import { openConnection } from "../../../providers/remote/ssh/connect.ts";
import type { HostKeyCheck } from "../../../providers/remote/ssh/host-key.ts";

const { privateKey } = generateKeyPairSync("ec", { namedCurve: "prime256v1" });
const hostKeys = [privateKey.export({ type: "sec1", format: "pem" })];
const check: HostKeyCheck = {
  file: "known_hosts",
  keyTypes: [],
  knownKeys: [],
  algorithms: [],
  accepts: () => true,
  refused: () => undefined,
};

async function startConnecting(context: TestContext) {
  const server = createServer().listen(0, "127.0.0.1");
  await once(server, "listening");
  context.mock.timers.enable({ apis: ["setTimeout"] });
  const { port } = server.address() as AddressInfo;
  const connection = openConnection({ user: "root", address: "127.0.0.1", port, check, identity: { keys: [] } });
  const [socket] = (await once(server, "connection")) as [Socket];
  context.after(() => {
    socket.destroy();
    server.close();
  });
  return { connection, socket };
}

const loginRequestOn = (socket: Socket): Promise<AuthContext> =>
  new Promise((resolve) => {
    new ssh2.Server({ hostKeys }, (client) =>
      client.on("error", () => undefined).on("authentication", resolve),
    ).injectSocket(socket);
  });

test("a silent host fails after 10 s, even if its port accepts the connection", async (context) => {
  const { connection } = await startConnecting(context);
  context.mock.timers.tick(10_000);
  await assert.rejects(connection, /timed out after 10 s/);
});

test("a login may take almost a minute", async (context) => {
  const { connection, socket } = await startConnecting(context);
  const login = await loginRequestOn(socket);
  context.mock.timers.tick(59_000);
  login.accept();
  const opened = await connection;
  assert.equal(opened.lost, undefined);
  await opened.drop();
});

test("after a minute, the error says that the host is running, and suggests UseDNS", async (context) => {
  const { connection, socket } = await startConnecting(context);
  await loginRequestOn(socket);
  context.mock.timers.tick(60_000);
  await assert.rejects(connection, { message: /is running .* did not finish within 60 s/, remedy: /`UseDNS no`/ });
});
