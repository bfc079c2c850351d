/** Runs the neighbour probe, the test listeners and the handshakes on a host with a network of its own. */
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { text } from "node:stream/consumers";
import { type TestContext, it } from "node:test";
import {
  type Handshake,
  type NeighbourQuery,
  handshakesScript,
  neighbourProbe,
  parseNeighbourFacts,
  testListenersScript,
} from "../../../providers/cluster/new-master/network.ts";
import { PrivateHost, fixtureTool } from "../../support/private-host.ts";
import { probeOutput } from "../../support/world.ts";
import { createPair } from "./authorities.ts";

const name = "master-3.example.com";

async function startHost(t: TestContext) {
  const host = await PrivateHost.start(t, ["openssl"]);
  // As a site's own CA often is, this one is an intermediate one.
  const ca = createPair(host.at("own/ca"), { issuer: createPair(host.at("root/ca")) });
  const stem = createPair(host.at("own/peer"), { issuer: ca, names: `DNS:${name},IP:127.0.0.1` });
  /** Returns a function that closes the script's input, and waits for its end. */
  const listen = (stems: Record<number, string>) => {
    const child = spawn("sh", ["-c", host.command(testListenersScript(stems, `${ca}.crt`))]);
    const ended = Promise.all([text(child.stderr), once(child, "close")]);
    t.after(() => void child.stdin.end());
    return async () => {
      child.stdin.end();
      return [(await ended)[0], child.exitCode];
    };
  };
  const handshake: Handshake = { from: "", host: "127.0.0.1", port: 2380, expects: name, ca: `${ca}.crt`, stem };
  const connect = (...changes: Partial<Handshake>[]) =>
    host.output(handshakesScript(changes.map((change) => ({ ...handshake, ...change }))));
  const untilListening = (port: number) => host.output(`until ss -lnt | grep -q ':${port} '; do sleep 0.05; done`);
  return { host, stem, listen, connect, untilListening };
}

it("only the right name, CA and client pass, and the listeners exit with their input", async (t) => {
  const { host, stem, listen, connect, untilListening } = await startHost(t);
  const other = createPair(host.at("other/ca"));
  const stranger = createPair(host.at("other/peer"), { issuer: other, names: `DNS:${name}` });
  const stop = listen({ 2379: stem, 2380: stem });
  await Promise.all([2379, 2380].map(untilListening));
  assert.equal(await connect({}, { port: 2379, expects: "127.0.0.1" }), "verified\n");
  for (const [change, failure] of [
    [{ expects: "master-30.example.com" }, /hostname mismatch/i],
    [{ expects: "127.0.0.12" }, /IP address mismatch/],
    [{ ca: `${other}.crt` }, /verify error.*(?:issuer|self.signed)/],
    [{ stem: stranger }, /unknown ca|errno=(?:32|104)/],
    [{ port: 8443 }, /Connection refused/],
  ] as const) {
    const output = await connect({}, change, {});
    assert.match(output, /^127\.0\.0\.1:\d+ as \S+: .*\n$/);
    assert.match(output, failure);
  }
  assert.deepEqual(await stop(), ["", 0]);
  assert.doesNotMatch(await host.output("ss -lnt"), /:23/);
});

it("the listeners exit even if their input closes as they start", { timeout: 60_000 }, async (t) => {
  const { host, stem, listen } = await startHost(t);
  for (let round = 0; round < 5; round++) await listen({ 2379: stem, 2380: stem, 8443: stem })();
  assert.doesNotMatch(await host.output("ps -e -o args"), /s_server/);
});

it("a port that is in use is reported, because etcd could not use it either", async (t) => {
  const { host, stem, listen, untilListening } = await startHost(t);
  listen({ 2380: stem });
  await untilListening(2380);
  const stop = listen({ 2380: stem, 8443: stem });
  await untilListening(8443);
  await host.output("until [ $(pgrep -x openssl | grep -c .) = 2 ]; do sleep 0.05; done");
  const [errors, code] = await stop();
  assert.match(`${code} ${errors}`, /^1 .*port 2380/);
  assert.doesNotMatch(await host.output("ss -lnt"), /:8443/);
});

it("the neighbour probe reports names, the route, and the CAs that cannot sign", async (t) => {
  const { host } = await startHost(t);
  await host.write("/etc/hosts", `192.0.2.7 ${name}\n192.0.2.11 twice\n192.0.2.12 twice\n`);
  await host.output(`${fixtureTool("mount")} -t sysfs none /sys; ip link set eth0 mtu 1400`);
  for (const folder of ["swapped", "encrypted"]) host.file(`${folder}/ca.crt`, host.read("own/ca.crt"));
  host.file("swapped/ca.key", host.read("root/ca.key"));
  await host.output('openssl pkey -in "$HERE/own/ca.key" -aes128 -passout pass:secret -out "$HERE/encrypted/ca.key"');
  const caFolders = ["own", "swapped", "encrypted"].map((folder) => host.at(folder));
  const query = { names: [name, "twice", "unknown"], peer: "192.0.2.7", caFolders };
  const probe = async (asked: NeighbourQuery) => parseNeighbourFacts(await host.output(neighbourProbe(asked)), asked);
  assert.deepEqual(await probe(query), {
    resolved: { [name]: ["192.0.2.7"], twice: ["192.0.2.11", "192.0.2.12"], unknown: [] },
    route: { source: "192.0.2.5", device: "eth0", mtu: "1400" },
    unusableCas: caFolders.slice(1),
  });
  await assert.rejects(probe({ ...query, peer: "198.51.100.1" }), /unreachable/);
  // Root can read any file, but not a folder.
  host.file("unreadable/ca.crt", host.read("own/ca.crt"));
  await host.output('mkdir "$HERE/unreadable/ca.key"');
  await assert.rejects(probe({ ...query, caFolders: [host.at("unreadable")] }), /unreadable\/ca\.key: Is a directory/);
  for (const silent of ["exit 1", "exit 0"]) {
    host.fake("openssl", silent);
    await assert.rejects(probe(query), /could not read the public key of \S+own\/ca\.crt/);
  }
  host.fake("openssl", "echo 'openssl: not found' >&2; exit 127");
  await assert.rejects(probe(query), /openssl: not found/);
  assert.throws(() => parseNeighbourFacts(probeOutput({ route: "", unusable: "" }), { ...query, names: [] }), /route/);
});
