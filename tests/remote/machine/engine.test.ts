import assert from "node:assert/strict";
import { once } from "node:events";
import { type AddressInfo, Socket, createServer } from "node:net";
import { test, type TestContext } from "node:test";
import { refusesConnections } from "../../../providers/remote/machine/engine.ts";

async function listening(t: TestContext) {
  const server = createServer((socket) => socket.destroy()).listen(0, "127.0.0.1");
  await once(server, "listening");
  t.after(() => server.close());
  return { server, port: (server.address() as AddressInfo).port };
}

test("the engine is gone once its port refuses connections", async (t) => {
  const { server, port } = await listening(t);
  assert.equal(await refusesConnections("127.0.0.1", port), false);
  await once(server.close(), "close");
  assert.equal(await refusesConnections("127.0.0.1", port), true);
});

test("the engine is not gone because this process has stalled, or could not try its port", async (t) => {
  const { port } = await listening(t);
  const connect = t.mock.method(Socket.prototype, "connect");
  const accidents = [
    // After a stall, Node runs the expired timers before it looks at the sockets.
    (socket: Socket) => socket.emit("timeout"),
    (socket: Socket) => socket.destroy(Object.assign(new Error("too many open files"), { code: "EMFILE" })),
  ];
  for (const happenTo of accidents) {
    const isRefused = refusesConnections("127.0.0.1", port);
    happenTo(connect.mock.calls.at(-1)?.this as Socket);
    assert.equal(await isRefused, false);
  }
});
