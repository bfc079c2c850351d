import assert from "node:assert/strict";
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { createRequire } from "node:module";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Duplex } from "node:stream";
import { type TestContext, test } from "node:test";
import * as pulumi from "@pulumi/pulumi";
import { Client } from "ssh2";
import { applyEvenIfUnknown, destroySshSocket, onCancelRequest } from "../../providers/remote/library-internals.ts";

/** Returns the path of a script that has its own copy of gRPC. */
function scriptWithGrpc(t: TestContext, source: string): string {
  const folder = mkdtempSync(join(tmpdir(), "sdk-"));
  t.after(() => rmSync(folder, { recursive: true }));
  mkdirSync(join(folder, "node_modules/@grpc"), { recursive: true });
  writeFileSync(join(folder, "node_modules/@grpc/grpc-js.js"), source);
  return join(folder, "index.js");
}

function stderrDuring(t: TestContext, work: () => void): string {
  const { mock } = t.mock.method(console, "error", () => undefined);
  work();
  return mock.calls.map((call) => String(call.arguments[0])).join("\n");
}

test("the copy of gRPC that the SDK loads is patched, not the one next to this package", (t) => {
  const script = scriptWithGrpc(
    t,
    `exports.Server = class { _retrieveHandler() { return "handler"; } };
    exports.receive = (name) => new exports.Server()._retrieveHandler("/pulumirpc.ResourceProvider/" + name);`,
  );
  const { receive } = createRequire(script)("@grpc/grpc-js") as { receive: (name: string) => string };
  let cancels = 0;
  onCancelRequest(() => (cancels += 1), script);
  assert.deepEqual([receive("Check"), cancels, receive("Cancel"), cancels], ["handler", 0, "handler", 1]);
});

for (const source of ["exports.Server = class {};", "exports.Other = class {};"])
  test(`a gRPC that cannot be patched causes a warning: ${source}`, (t) =>
    assert.match(
      stderrDuring(t, () => onCancelRequest(() => undefined, scriptWithGrpc(t, source))),
      /version of @grpc\/grpc-js\. Ctrl-C/,
    ));

test("the socket to a host that hangs is destroyed after `end`, which ssh2 itself does not do", () => {
  const sock = new Duplex({ read: () => undefined, write: (_chunk, _encoding, done) => done() });
  const client = new Client().on("error", () => undefined);
  client.connect({ sock, username: "root", readyTimeout: 0 }).end().destroy();
  assert.equal(sock.destroyed, false);
  destroySshSocket(client);
  assert.equal(sock.destroyed, true);
});

test("an ssh2 client without the private socket causes a warning", (t) => {
  const client = new Client();
  Reflect.deleteProperty(client, "_sock");
  assert.match(
    stderrDuring(t, () => destroySshSocket(client)),
    /version of ssh2/,
  );
});

test("an ssh2 client that never connected causes none", (t) =>
  assert.equal(
    stderrDuring(t, () => destroySshSocket(new Client())),
    "",
  ));

test("a function is applied to a value that Pulumi's SDK does not know", async () => {
  const converted = applyEvenIfUnknown(pulumi.output(pulumi.unknown), pulumi.isUnknown);
  const { promise, isKnown } = converted as unknown as { promise: () => Promise<unknown>; isKnown: Promise<boolean> };
  assert.deepEqual([await isKnown, await promise()], [true, true]);
});
