/**
 * Runs the load balancer's scripts against a real haproxy, with the real ps, ss, ip, curl, getent, socat and Python.
 * Only systemctl is a stand-in. `--programs` can supply RHEL 7's haproxy 1.5 and its wrapper.
 */
import assert from "node:assert/strict";
import { type TestContext, describe, it } from "node:test";
import { type BalancerFacts, parseBalancerFacts } from "../../../providers/cluster/haproxy/facts.ts";
import { type BalancerProbeOptions, balancerProbe } from "../../../providers/cluster/haproxy/probe.ts";
import {
  type BalancerVerification,
  type ExpectedServer,
  type ServerDrain,
  balancerExitCodes,
  drainScript,
  reloadScript,
  runtimeCommandsScript,
  verifyBalancerScript,
} from "../../../providers/cluster/haproxy/scripts.ts";
import { type PoolServer, runtimeCommand } from "../../../providers/cluster/haproxy/server-state.ts";
import { sh } from "../../../providers/formats/text/quote.ts";
import { waitUntil } from "../../remote/until.ts";
import { type FakeHostResult, findTool } from "../../support/fake-host.ts";
import { type ApiAnswers, PrivateHost } from "../../support/private-host.ts";
import { machineHaproxy, suppliedHaproxy, suppliedWrapper } from "../../support/real-haproxy.ts";

const haproxy = suppliedHaproxy ?? machineHaproxy;
const config = "/etc/haproxy/haproxy.cfg";
const socket = "/run/haproxy.sock";
const own = { service: "haproxy", api: "192.0.2.5:8443", address: "192.0.2.5" };
const [m1, m2] = [
  { section: "backend api", server: "m1" },
  { section: "backend api", server: "m2" },
] as const;
const up = (server: PoolServer): ExpectedServer => ({ be: "up", server });
const passed: FakeHostResult = { code: 0, stdout: "", stderr: "" };
const unverified = (reason: string): FakeHostResult => ({
  code: balancerExitCodes.unproved,
  stdout: `${reason}\n`,
  stderr: "",
});

/** Health checks use another port, so that a drain does not count them. haproxy 1.5 rejects brackets around IPv6. */
const serverLines = {
  m1: "  server m1 m1.example.com:8443 check port 9000 inter 200 rise 1\n",
  m2: "  server m2 fd00::12:8443 check port 9000 inter 200 rise 1\n",
};
const balancerCfgText = (binds: readonly string[], servers: string = serverLines.m1 + serverLines.m2): string => `global
  maxconn 100
  stats socket ${socket} level admin
defaults
  mode tcp
  timeout connect 30s
  timeout check 30s
  timeout client 5m
  timeout server 5m
frontend api
${binds.map((bind) => `  bind ${bind}\n`).join("")}  default_backend api
backend api
  balance roundrobin
${servers}`;
const everywhere = ["0.0.0.0:8443", ":::8443 v6only"];

/** Starts and reloads haproxy as the units of RHEL 7 and Debian do: both send SIGUSR2 to the main process. */
const systemctl = sh`main=$(cat /run/main 2>/dev/null) && [ -e "/proc/$main/exe" ] && state=active || main=0 state=inactive
case $1 in
  show) for word; do case $word in
    LoadState) echo LoadState=loaded ;; CanReload) echo CanReload=yes ;;
    ActiveState) echo ActiveState=$state ;; MainPID) echo MainPID=$main ;; esac; done ;;
  reload) kill -USR2 "$main" ;;
  restart) ${suppliedWrapper === undefined ? [haproxy, "-Ws"] : [suppliedWrapper]} -f ${config} -p /run/haproxy.pid >/run/haproxy.log 2>&1 &
    echo $! >/run/main ;;
esac`;

async function probe(host: PrivateHost, overrides: Partial<BalancerProbeOptions> = {}): Promise<BalancerFacts> {
  return parseBalancerFacts(await host.output(balancerProbe({ ...own, config, names: [], ...overrides })), config);
}

/** Waits for a state. To see a failure without waiting, pass `seconds: 0`. */
const verify = (host: PrivateHost, overrides: Partial<BalancerVerification> = {}): Promise<FakeHostResult> =>
  host.run(
    verifyBalancerScript({
      ...own,
      socket,
      wanted: [up(m1), up(m2)],
      seconds: 30,
      first: { script: "", reloads: false },
      ...overrides,
    }),
  );
const reload = { script: reloadScript("haproxy", false), reloads: true };

/** Starts two masters, a keepalived partner at 192.0.2.7 and fd00::7, and haproxy. */
async function startBalancer(t: TestContext, binds = everywhere, client = "socat"): Promise<PrivateHost> {
  const host = await PrivateHost.start(t, [client]);
  host.fake("systemctl", systemctl);
  await Promise.all([
    host.startApi("elsewhere", "[::]:8443", "[::]:9000"),
    host.write(config, balancerCfgText(binds)),
    host.write(
      "/etc/hosts",
      "192.0.2.11 m1.example.com\n192.0.2.12 m2.example.com\nfd00::12 m2.example.com\n192.0.2.7 vip.example.com\nfd00::7 vip6.example.com\n",
    ),
  ]);
  assert.deepEqual(await verify(host, { first: reload, onlyListens: true }), passed);
  return host;
}

const statusOf = ({ stats }: BalancerFacts): string[] | undefined =>
  stats?.map(({ server, status, sessions }) => `${server} ${status} ${sessions}`);

describe("a real haproxy", { concurrency: true }, () => {
  it("is probed, drained, edited, reloaded and verified, as in a retirement and a restore", async (t) => {
    const host = await startBalancer(t);
    const facts = await probe(host, { names: ["M2.example.com", "gone.example.com"] });
    const { program, valid, active, canReload, needsReload, admin, listening, isMasterWorker, notChecked } = facts;
    assert.deepEqual(
      { program, valid, active, canReload, needsReload, admin, listening, isMasterWorker, notChecked },
      {
        ...{ program: haproxy, valid: true, active: true, canReload: true, needsReload: false, admin: true },
        ...{ listening: true, isMasterWorker: suppliedWrapper === undefined, notChecked: undefined },
      },
    );
    assert.match(facts.version, /^\d\.\d+\.\d+/);
    assert.deepEqual(
      [facts.socket, facts.config.files.map(({ text }) => text)],
      [socket, [balancerCfgText(everywhere)]],
    );
    assert.deepEqual(statusOf(facts), ["m1 UP 0", "m2 UP 0"]);
    assert.deepEqual(facts.through, { ready: true, asked: "/healthz/ready", seen: "HTTP 200" });
    assert.deepEqual(facts.aliases, {
      "gone.example.com": [],
      "m1.example.com": ["192.0.2.11"],
      "m2.example.com": ["192.0.2.12", "fd00::12"],
    });

    // Round robin gives each server two of these connections.
    const connect = [3, 4, 5, 6].map((fd) => `${fd}<>/dev/tcp/192.0.2.5/8443`).join(" ");
    const client = await host.background(sh`bash -c ${`exec ${connect}; echo listening; exec sleep 600`}`);
    const drain = (overrides: Partial<ServerDrain>): string =>
      drainScript({ socket, peers: [], out: [], back: [], then: [], seconds: 0, still: 50, ...overrides });
    const sessionsTo = async (...peers: string[]): Promise<string | undefined> =>
      (await host.output(drain({ peers }))).split(" ")[1];
    const [peer1, peer2] = ["192.0.2.11:8443", "[fd00::12]:8443"];
    await waitUntil(async () => statusOf(await probe(host))?.join() === "m1 UP 2,m2 UP 2");
    assert.deepEqual(
      await Promise.all([[peer1], [peer2], [peer1, peer2], ["192.0.2.11:443"]].map((peers) => sessionsTo(...peers))),
      ["2", "2", "4", "0"],
    );

    const out = [runtimeCommand(facts, m2, "drain")];
    const unknown = runtimeCommand(facts, { ...m2, server: "m9" }, "drain");
    const refused = await host.run(drain({ out: [...out, unknown], back: [runtimeCommand(facts, m2, "ready")] }));
    assert.deepEqual(
      [refused.code, refused.stdout.trim()],
      [balancerExitCodes.refused, `the haproxy command '${unknown}' failed: No such server.`],
    );
    assert.deepEqual(await verify(host), passed);
    assert.match(await host.output(drain({ peers: [peer2], out })), /^sessions 2 \d+\n$/);
    assert.deepEqual(await verify(host, { seconds: 0 }), unverified("server api/m2 is DRAIN, but should be UP"));
    const then = [runtimeCommand(facts, m2, "maint")];
    assert.match(await host.output(drain({ peers: [peer2], then })), /^sessions 2 \d+\n$/);
    assert.deepEqual(await verify(host, { wanted: [up(m1), { be: "out", server: m2 }] }), passed);

    // The scripts tolerate a second in each start time, so a younger haproxy would pass for a reloaded one.
    await waitUntil(async () => Number(await host.output('sleep 0.2; ps -o etimes= -p "$(pgrep -nx haproxy)"')) >= 4);
    await host.write(`${config}.before-120000-abcdef`, balancerCfgText(everywhere));
    await host.write(config, balancerCfgText(everywhere, serverLines.m1));
    assert.equal((await probe(host)).needsReload, true);
    const wanted: ExpectedServer[] = [up(m1), { be: "gone", server: m2 }];
    assert.deepEqual(await verify(host, { wanted, seconds: 0 }), unverified("server api/m2 is still in haproxy"));
    assert.deepEqual(
      await verify(host, { wanted, seconds: 0, first: { script: "", reloads: true } }),
      unverified("the reload did not start a new haproxy process"),
    );
    assert.deepEqual(await verify(host, { wanted, first: reload }), passed);
    const reloaded = await probe(host);
    assert.deepEqual([reloaded.needsReload, statusOf(reloaded)], [false, ["m1 UP 0"]]);

    // The old process still has its sessions. The client exits when the drain first waits.
    const closeOnWait = `sleep() { kill ${client} 2>/dev/null; command sleep 0.1; }\n`;
    assert.match(
      await host.output(closeOnWait + drain({ socket: "", peers: [peer2], seconds: 50 })),
      /^sessions 2 \d+\n(?:sessions [12] \d+\n)*sessions 0 \d+\n$/,
    );

    await host.write(config, balancerCfgText(everywhere));
    assert.deepEqual(await verify(host, { first: reload }), passed);
    await host.write(config, `${balancerCfgText(everywhere)}  nonsense\n`);
    const broken = await probe(host);
    assert.equal(broken.valid, false);
    assert.match(broken.checkOutput, /unknown keyword '\[masked\]'/);
  });

  // `python` is RHEL 7's Python 2, which comes with `--tools`.
  for (const client of ["python3", ...(findTool("python") === undefined ? [] : ["python"])])
    it(`takes commands from ${client} if socat is missing`, async (t) => {
      const host = await startBalancer(t, everywhere, client);
      const facts = await probe(host);
      assert.deepEqual(statusOf(facts), ["m1 UP 0", "m2 UP 0"]);
      const set = (state: "maint" | "ready"): BalancerVerification["first"] => ({
        script: runtimeCommandsScript(socket, [runtimeCommand(facts, m1, state)]),
        reloads: false,
      });
      assert.deepEqual(await verify(host, { first: set("maint"), wanted: [{ be: "out", server: m1 }] }), passed);
      assert.deepEqual(await verify(host, { first: set("ready") }), passed);
      const { code, stdout } = await host.run(runtimeCommandsScript("/run/none", ["show stat"]));
      assert.deepEqual([code, stdout.split(":")[0]], [87, "the haproxy command 'show stat' failed"]);
    });

  it("is queried for the API by address or by name, over IPv4 or IPv6", async (t) => {
    const host = await startBalancer(t, ["192.0.2.5:8443", "fd00::5:8443", "fd00::5:443"]);
    for (const [api, address] of [
      ["192.0.2.5:8443", "192.0.2.5"],
      ["[fd00::5]:443", "fd00::5"],
      // This name does not resolve, so only the host's own address can answer.
      ["api.example.com:8443", "192.0.2.5"],
      ["api.example.com:443", "fd00::5"],
      // haproxy does not listen on this address of the host, so the name is resolved.
      ["vip.example.com:8443", "192.0.2.6"],
    ] as const) {
      const { listening, through, standbyFor, notChecked } = await probe(host, { api, address });
      assert.deepEqual(
        { api, listening, ready: through.ready, standbyFor, notChecked },
        { api, listening: true, ready: true, standbyFor: undefined, notChecked: undefined },
      );
      assert.deepEqual(await verify(host, { api, address }), passed);
    }

    const closed = await probe(host, { api: "192.0.2.5:6443" });
    assert.deepEqual([closed.listening, closed.through.seen], [false, "no HTTP response"]);
    const once = (api: string): Promise<FakeHostResult> => verify(host, { api, seconds: 0 });
    const notReady = (api: string, answer: string): FakeHostResult =>
      unverified(`the API is not ready through the load balancer at ${api}: ${answer}`);
    assert.deepEqual(await once("[fd00::5]:6443"), unverified("nothing listens on port 6443"));
    assert.deepEqual(await once("192.0.2.6:8443"), notReady("192.0.2.6:8443", "/healthz/ready returned HTTP 000"));
    const failures: [ApiAnswers, string][] = [
      [{ "/healthz/ready": [503, "no"] }, "/healthz/ready returned HTTP 503"],
      [{ "/healthz/ready": [200, "not ok"] }, "/healthz/ready returned HTTP 200"],
      [{ "/healthz/ready": [403, "no"], "/readyz": [500, "no"] }, "/readyz returned HTTP 500"],
    ];
    for (const [answers, reason] of failures) {
      host.apiAnswers(answers);
      assert.deepEqual(await once(own.api), notReady(own.api, reason));
    }
    host.apiAnswers({ "/readyz": [200, "ok"] });
    assert.deepEqual((await probe(host)).through, { ready: true, asked: "/readyz", seen: "HTTP 200" });
  });

  for (const [vip, api, name] of [
    ["192.0.2.7", "192.0.2.7:8443", "vip.example.com:8443"],
    ["fd00::7", "[fd00::7]:8443", "vip6.example.com:8443"],
  ] as const)
    it(`is a standby until it holds the virtual IP ${vip}`, async (t) => {
      const host = await startBalancer(t, [`${vip}:8443 transparent`]);
      for (const each of [api, name]) {
        const { standbyFor, through } = await probe(host, { api: each });
        assert.deepEqual([each, standbyFor, through.ready], [each, vip, true]);
      }
      host.apiAnswers({ "/healthz/ready": [503, "no"] });
      assert.deepEqual(await verify(host, { api, standbyFor: vip }), passed);
      const other = vip.replace(/7$/, "8");
      assert.deepEqual(
        await verify(host, { api, standbyFor: other, seconds: 0 }),
        unverified(`nothing listens on the virtual IP ${other}, port 8443`),
      );

      await host.output(`ip address add ${vip} dev lo`);
      await waitUntil(async () => (await host.output(`ip route get ${vip}`)).startsWith("local"));
      assert.equal((await probe(host, { api })).standbyFor, undefined);
      assert.match((await verify(host, { api, standbyFor: vip, seconds: 0 })).stdout, /returned HTTP 503/);
    });

  it("is not a standby if it listens on every address", async (t) => {
    const host = await startBalancer(t);
    for (const api of ["192.0.2.7:8443", "[fd00::7]:8443"])
      assert.deepEqual([api, (await probe(host, { api })).standbyFor], [api, undefined]);
  });
});
