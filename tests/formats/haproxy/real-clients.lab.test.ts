/** Runs the load balancer scripts with the real python3, socat and ss, against sockets that the test opens. */
import assert from "node:assert/strict";
import { once } from "node:events";
import { type AddressInfo, type Server, type Socket, connect, createServer } from "node:net";
import { test } from "node:test";
import { parseBalancerFacts } from "../../../providers/cluster/haproxy/facts.ts";
import { balancerProbe } from "../../../providers/cluster/haproxy/probe.ts";
import { drainScript } from "../../../providers/cluster/haproxy/scripts.ts";
import { waitUntil } from "../../remote/until.ts";
import { FakeShellHost, findTool } from "../../support/fake-host.ts";

for (const client of ["python3", "socat"])
  test(`the stats socket is queried with ${client}`, async (t) => {
    const host = new FakeShellHost(["bash", client]);
    t.after(() => host.remove());
    for (const name of ["ss", "curl", "getent", "haproxy"]) host.fake(name, ":");
    host.listsProcess();
    const config = host.file("haproxy.cfg", `global\n    stats socket ${host.at("s")} level admin\n`);
    const pid = host.process(["/usr/sbin/haproxy", "-f", config], { exe: host.at("bin/haproxy") });
    host.unit({ LoadState: "loaded", ActiveState: "active", CanReload: "yes", MainPID: pid });
    let received = "";
    const server = createServer({ allowHalfOpen: true }, (socket) =>
      socket.setEncoding("utf8").on("data", (text: string) => {
        received += text;
        if (received.includes("\n"))
          socket.end("# pxname,svname,scur,status,type,check_status,\napi,m0,3,UP,2,L7OK,\n\n");
      }),
    );
    t.after(() => server.close());
    await once(server.listen(host.at("s")), "listening");
    const probe = balancerProbe({ config, service: "haproxy", api: "192.0.2.5:8443", address: "192.0.2.5", names: [] });
    const { stats } = parseBalancerFacts((await host.run(probe)).stdout, config);
    assert.deepEqual(stats, [{ backend: "api", server: "m0", status: "UP", sessions: 3, check: "L7OK" }]);
    assert.equal(received, "show stat\n");
  });

async function listen(server: Server): Promise<number> {
  await once(server.listen(0, "127.0.0.1"), "listening");
  return (server.address() as AddressInfo).port;
}

async function connectTo(port: number): Promise<Socket> {
  const socket = connect(port, "127.0.0.1");
  await once(socket, "connect");
  return socket;
}

test("a drain counts real connections with ss", async (t) => {
  const host = new FakeShellHost();
  host.fake("ss", `${findTool("ss") ?? "ss"} "$@"; code=$?; echo >>"$HERE/counted"; exit $code`);
  const servers = [createServer(), createServer()];
  const [port = 0, other = 0] = await Promise.all(servers.map(listen));
  const ours = await Promise.all([port, port, port].map(connectTo));
  const theirs = await connectTo(other);
  t.after(() => {
    for (const socket of [...ours, theirs]) socket.destroy();
    for (const server of servers) server.close();
    host.remove();
  });
  const peers = [`127.0.0.1:${port}`, "[::1]:1"];
  const drain = (seconds: number) =>
    host.run(drainScript({ socket: "", peers, out: [], back: [], then: [], seconds, still: 60 }));
  assert.match((await drain(0)).stdout, /^sessions 3 \d+\n$/);
  const draining = drain(55);
  await waitUntil(() => host.read("counted").length >= 2);
  for (const socket of ours) socket.destroy();
  assert.match((await draining).stdout, /^sessions 3 \d+\n(sessions [1-3] \d+\n)*sessions 0 [1-9]\d*\n$/);
});
