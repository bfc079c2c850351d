/**
 * Runs the load balancer scripts in real shells on a fake host, to test faults, recorded answers and timeouts. `sleep`
 * advances a fake clock, so waiting takes no time. `real-balancer.lab.test.ts` runs the same scripts with the real
 * haproxy, ps, ss, ip, curl and socat.
 */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { after, beforeEach, describe, it } from "node:test";
import {
  type BalancerVerification,
  type ExpectedServer,
  type ServerDrain,
  balancerExitCodes,
  drainScript,
  verifyBalancerScript,
  reloadScript,
  runtimeCommandsScript,
} from "../../../providers/cluster/haproxy/scripts.ts";
import { type FakeHostResult, FakeShellHost, shells, syntaxErrorsOf } from "../../support/fake-host.ts";

const fixture = (name: string): string =>
  readFileSync(new URL(`../../fixtures/haproxy/${name}`, import.meta.url), "utf8");
const [api, section] = ["192.168.55.5:8443", "backend atomic-openshift-api"];
const line = (server: string) => ({ section, server });
const [m0, m1, m3] = [line("master0"), line("master1"), line("master3")];

let host: FakeShellHost;
const hosts: FakeShellHost[] = [];
after(() => hosts.forEach((host) => host.remove()));
beforeEach(() => {
  host = new FakeShellHost();
  hosts.push(host);
  host.clock();
});
const sentCommands = (): string[] => host.read("orders").split("\n").filter(Boolean);
const states = (state: string, ...servers: { server: string }[]): string[] =>
  servers.map(({ server }) => `set server atomic-openshift-api/${server} state ${state}`);

/** The header of `show stat` in haproxy 2.6, which defines the columns for `row`. */
const header = fixture("show-stat-2.6.csv").split("\n")[0] ?? "";
const statsColumns = header.slice(2).split(",");
const row = (server: string, values: Readonly<Record<string, string | number>> = {}): string => {
  const all: Record<string, string | number> = {
    pxname: "atomic-openshift-api",
    svname: server,
    scur: 0,
    status: "UP",
    check_status: "L7OK",
    type: 2,
    ...values,
  };
  return statsColumns.map((name) => all[name] ?? "").join(",");
};
const rows = (...lines: readonly string[]): string => [header, ...lines, "", ""].join("\n");

describe("every script", () => {
  const awkwardText = "it's $(x) `y`\n";
  const drain: ServerDrain = {
    socket: awkwardText,
    peers: [awkwardText],
    out: [awkwardText],
    back: [awkwardText],
    then: [awkwardText],
    seconds: 1,
    still: 1,
  };
  const verification: BalancerVerification = {
    service: "haproxy@x",
    api: "[fd00::5]:443",
    address: "fd00::5",
    socket: awkwardText,
    wanted: [{ be: "up", server: line(awkwardText) }],
    seconds: 1,
    first: { script: reloadScript("haproxy", true), reloads: true },
  };
  for (const shell of shells)
    it(`is valid syntax for ${shell}, whatever its arguments contain`, () => {
      const scripts = [
        drainScript(drain),
        runtimeCommandsScript(awkwardText, [awkwardText]),
        verifyBalancerScript(verification),
        reloadScript("h@x", false),
      ];
      for (const script of scripts) assert.equal(syntaxErrorsOf(script, shell), "");
    });
});

describe("runtimeCommandsScript", () => {
  const sendCommands = (...lines: readonly string[]): Promise<FakeHostResult> =>
    host.run(runtimeCommandsScript("/run/my haproxy/s", lines));
  for (const [release, answer] of [
    ["1.5", fixture("set-server-1.5.txt")],
    ["2.6", fixture("set-server-2.6.txt")],
  ] as const)
    it(`sends each command to the socket in order; ${release} responds with an empty line`, async () => {
      host.file("ok", answer);
      host.socket("", 'set*) cat "$HERE/ok" ;;');
      assert.deepEqual(await sendCommands("set server a/b state ready", "set server a/c state ready"), {
        code: 0,
        stdout: "",
        stderr: "",
      });
      assert.deepEqual(sentCommands(), ["set server a/b state ready", "set server a/c state ready"]);
      assert.match(host.read("socat"), /^-t 5 stdio UNIX-CONNECT:\/run\/my haproxy\/s$/m);
    });
  for (const refusal of [
    "set-server-2.6-wrong-state.txt",
    "set-server-2.6-unknown.txt",
    "unknown-command-1.5.txt",
    "disable-server-user-level.txt",
    "disable-server-unknown.txt",
    "disable-server-unknown-backend.txt",
  ])
    it(`stops at a rejected command: ${refusal}`, async () => {
      host.file("no", fixture(refusal));
      host.socket("", '*b*) cat "$HERE/no" ;;');
      const { code, stdout } = await sendCommands("order a", "order b", "order c");
      assert.equal(code, balancerExitCodes.refused);
      assert.deepEqual(sentCommands(), ["order a", "order b"]);
      const [first = "", ...more] = stdout.trimEnd().split("\n");
      assert.equal(first, `the haproxy command 'order b' failed: ${fixture(refusal).split("\n")[0] ?? ""}`);
      assert.ok(more.length < 5);
    });
  it("fails if the socket does not respond", async () => {
    host.fake("socat", 'echo "socat: E connect: Connection refused" >&2; exit 1');
    const { code, stdout } = await sendCommands("order a");
    assert.deepEqual(
      [code, stdout],
      [87, "the haproxy command 'order a' failed: socat: E connect: Connection refused\n"],
    );
  });
  it("fails if the client fails without any output", async () => {
    host.fake("socat", "exit 1");
    assert.deepEqual((await sendCommands("order a")).code, 87);
  });
  it("reports that neither socat nor Python is installed", async () =>
    assert.match(
      (await sendCommands("order a")).stdout,
      /failed: cannot use the haproxy socket: neither socat nor python is installed on this host/,
    ));
});

describe("drainScript", () => {
  const peers = ["192.168.55.21:8443"];
  const drain = (
    overrides: Partial<ServerDrain> & { servers?: { section: string; server: string }[] } = {},
    shell?: string,
  ) => {
    const { servers = [m3], ...more } = overrides;
    const all = { socket: "/run/s", peers, out: states("drain", ...servers), back: states("ready", ...servers) };
    return host.run(drainScript({ ...all, then: [], seconds: 60, still: 60, ...more }), shell);
  };
  const lines = ({ stdout }: FakeHostResult): string[] => stdout.split("\n").filter(Boolean);
  /** Sets the number of connections that the fake ss reports at each second. */
  const fakeConnections = (...counts: readonly number[]): void => {
    const list = (n: number) => `Recv-Q Send-Q Local Peer\n${"0 0 192.168.55.5:40000 192.168.55.21:8443\n".repeat(n)}`;
    counts.forEach((count, at) => host.file(`open.${at}`, list(count)));
    host.file("open", list(counts[0] ?? 0));
    host.clock('[ ! -f "$HERE/open.$now" ] || mv "$HERE/open.$now" "$HERE/open"');
    host.fake("ss", 'printf "%s\\n" "$*" >>"$HERE/asked"; cat "$HERE/open"');
    host.socket(rows(row("master3")));
  };

  for (const shell of shells)
    it(`prints the number of connections when it changes, and stops at zero (${shell})`, async () => {
      fakeConnections(3, 3, 1, 0);
      const answer = await drain({}, shell);
      assert.deepEqual(
        [answer.code, lines(answer), answer.stderr],
        [0, ["sessions 3 0", "sessions 1 2", "sessions 0 3"], ""],
      );
      assert.deepEqual(sentCommands(), states("drain", m3));
    });
  it("finishes at once if there are no connections", async () => {
    fakeConnections(0);
    assert.deepEqual(lines(await drain({ then: states("maint", m3) })), ["sessions 0 0"]);
    assert.deepEqual(sentCommands(), [...states("drain", m3), ...states("maint", m3)]);
  });
  it("stops waiting when no session has closed for a while", async () => {
    fakeConnections(5, 4, 4, 2);
    assert.deepEqual(lines(await drain({ still: 6 })), ["sessions 5 0", "sessions 4 1", "sessions 2 3"]);
    assert.equal(host.read("asked").trimEnd().split("\n").length, 10);
  });
  it("prints a line every ten seconds, and continues with the next commands after the timeout", async () => {
    fakeConnections(2);
    const answer = await drain({ seconds: 25, then: states("maint", m3) });
    assert.deepEqual([answer.code, lines(answer)], [0, ["sessions 2 0", "sessions 2 10", "sessions 2 20"]]);
    assert.deepEqual(sentCommands(), [...states("drain", m3), ...states("maint", m3)]);
    assert.equal(host.read("asked").trimEnd().split("\n").length, 26);
  });
  it("checks once if the timeout is zero", async () => {
    fakeConnections(2);
    assert.deepEqual(lines(await drain({ seconds: 0 })), ["sessions 2 0"]);
  });
  it("exits with 87 at a rejected command, undoes the earlier ones, and does not wait", async () => {
    fakeConnections(2);
    host.file("no", fixture("disable-server-unknown.txt"));
    host.socket(rows(row("master3")), '*master3*drain) cat "$HERE/no" ;;');
    const { code, stdout } = await drain({ servers: [m1, m3] });
    assert.equal(code, balancerExitCodes.refused);
    assert.match(
      stdout,
      /^the haproxy command 'set server atomic-openshift-api\/master3 state drain' failed: No such server\./,
    );
    assert.deepEqual(sentCommands(), [...states("drain", m1, m3), ...states("ready", m1, m3)]);
  });
  it("undoes nothing if a command after the wait is rejected", async () => {
    fakeConnections(0);
    host.socket(rows(row("master3")), "*maint) echo no ;;");
    const { code, stdout } = await drain({ then: states("maint", m3) });
    assert.deepEqual(
      [code, stdout.split("\n")[1]],
      [87, "the haproxy command 'set server atomic-openshift-api/master3 state maint' failed: no"],
    );
    assert.deepEqual(sentCommands(), states("drain", m3).concat(states("maint", m3)));
  });
  it("reports an unknown number and waits until the timeout if ss fails", async () => {
    fakeConnections(3);
    host.clock('[ "$now" != 2 ] || printf "#!/bin/sh\\nexit 1\\n" >"$HERE/bin/ss"');
    const answer = await drain({ seconds: 14 });
    assert.deepEqual([answer.code, lines(answer)], [0, ["sessions 3 0", "sessions unknown 2", "sessions unknown 12"]]);
  });
  it("fails before waiting if the socket does not respond", async () => {
    fakeConnections(3);
    host.fake("socat", "exit 1");
    const { code, stdout } = await drain();
    assert.deepEqual(
      [code, stdout.split(":")[0]],
      [balancerExitCodes.refused, `the haproxy command '${states("drain", m3).join()}' failed`],
    );
    assert.equal(host.read("asked"), "");
  });
});

describe("reloadScript", () => {
  const load = (
    restart: boolean,
    shows: Readonly<Record<string, string>>,
    does?: string,
    shell?: string,
  ): Promise<FakeHostResult> => {
    host.unit({ ActiveState: "active", CanReload: "yes", ...shows }, does);
    host.fake("journalctl", 'echo "journal of $*"');
    return host.run(reloadScript("haproxy", restart), shell);
  };
  const cases: [what: string, restart: boolean, shows: Readonly<Record<string, string>>, told: string][] = [
    ["it runs", false, {}, "reload haproxy.service"],
    ["it is being reloaded", false, { ActiveState: "reloading" }, "reload haproxy.service"],
    ["it has failed", false, { ActiveState: "failed" }, "restart haproxy.service"],
    ["it was stopped", false, { ActiveState: "inactive" }, "restart haproxy.service"],
    ["it cannot reload", false, { CanReload: "no" }, "restart haproxy.service"],
    ["it is configured to restart", true, {}, "restart haproxy.service"],
  ];
  for (const shell of shells)
    for (const [what, restart, shows, message] of cases)
      it(`${what}: ${message} (${shell})`, async () => {
        assert.deepEqual(await load(restart, shows, undefined, shell), { code: 0, stdout: "", stderr: "" });
        const first = message.startsWith("restart") ? "reset-failed haproxy.service\n" : "";
        assert.equal(host.read("told"), `${first}${message}\n`);
      });
  for (const property of ["ActiveState", "CanReload"])
    it(`neither reloads nor restarts if systemctl does not report ${property}`, async () => {
      const { code, stdout } = await load(false, { [property]: "" });
      assert.deepEqual([code, host.read("told")], [balancerExitCodes.reload, ""]);
      assert.equal(stdout, "systemctl did not report the state of haproxy.service\n");
    });
  it("exits with 88 on failure, and prints systemctl's error and the end of the journal", async () => {
    const { code, stdout } = await load(false, {}, 'echo "Job for haproxy.service failed." >&2; exit 1');
    assert.equal(code, balancerExitCodes.reload);
    assert.equal(
      stdout,
      "systemctl reload haproxy failed: Job for haproxy.service failed.\njournal of -u haproxy.service -n 5 --no-pager -o cat\n",
    );
  });
});

describe("verifyBalancerScript", () => {
  const up: ExpectedServer[] = [
    { be: "up", server: m0 },
    { be: "up", server: m1 },
  ];
  const good = [row("master0"), row("master1")];
  const healthy = (): void => {
    host.unit({ ActiveState: "active", MainPID: "77", CanReload: "yes" });
    host.fake("ss", "echo State; echo LISTEN");
    host.fake("curl", "printf 'ok\\n200'");
    host.fake("ps", 'echo "1 0 90000"; echo "77 1 5000"; echo "78 77 0"');
    host.socket(rows(...good));
  };
  beforeEach(healthy);
  const verify = (overrides: Partial<BalancerVerification> = {}, shell?: string): Promise<FakeHostResult> =>
    host.run(
      verifyBalancerScript({
        service: "haproxy",
        api,
        address: "192.0.2.5",
        socket: "/run/s",
        wanted: up,
        seconds: 3,
        first: { script: "", reloads: false },
        ...overrides,
      }),
      shell,
    );
  const waited = (): number => Number(host.read("clock"));

  for (const shell of shells)
    it(`prints nothing and does not wait if the state is already correct (${shell})`, async () => {
      assert.deepEqual(await verify({}, shell), { code: 0, stdout: "", stderr: "" });
      assert.deepEqual([sentCommands(), waited()], [["show stat"], 0]);
    });
  it("still checks the servers of a keepalived standby", async () => {
    host.socket(rows(row("master0"), row("master1", { status: "DOWN" })));
    assert.match((await verify({ api: "192.168.55.7:8443", standbyFor: "192.168.55.7" })).stdout, /master1 is DOWN/);
  });
  it("polls until the state is correct", async () => {
    host.file("better", rows(...good));
    host.socket(rows(row("master0", { status: "DOWN" }), row("master1")));
    host.clock('[ "$now" != 2 ] || mv "$HERE/better" "$HERE/stat"');
    assert.deepEqual([(await verify()).code, waited()], [0, 2]);
  });

  const stats =
    (...lines: readonly string[]) =>
    (): void =>
      host.socket(rows(...lines));
  const fake = (name: string, script: string) => (): void => void host.fake(name, script);
  const cases: [reason: string, make: () => void, over?: Partial<BalancerVerification>][] = [
    ["the haproxy service is failed", () => host.unit({ ActiveState: "failed", MainPID: "0" })],
    ["the haproxy service is activating", () => host.unit({ ActiveState: "activating", MainPID: "77" })],
    ["the haproxy stats socket does not respond", () => host.fake("socat", "exit 1")],
    ["the haproxy stats socket returned no statistics", () => host.socket("Unknown command\n")],
    ["the haproxy stats socket returned no statistics", () => host.socket("")],
    [
      "server atomic-openshift-api/master1 is DOWN, but should be UP",
      stats(row("master0"), row("master1", { status: "DOWN", check_status: "L4CON" })),
    ],
    [
      "server atomic-openshift-api/master1 is UP 1/3, but should be UP",
      stats(row("master0"), row("master1", { status: "UP 1/3" })),
    ],
    [
      "server atomic-openshift-api/master1 is NOLB, but should be UP",
      stats(row("master0"), row("master1", { status: "NOLB" })),
    ],
    [
      "server atomic-openshift-api/master1 is DRAIN, but should be UP",
      stats(row("master0"), row("master1", { status: "DRAIN" })),
    ],
    [
      "server atomic-openshift-api/master1 is MAINT (resolution), but should be UP",
      stats(row("master0"), row("master1", { status: "MAINT (resolution)" })),
    ],
    [
      "server atomic-openshift-api/master1 is missing from haproxy, but should be UP",
      stats(row("master0"), row("master1", { pxname: "other" })),
    ],
    [
      "server atomic-openshift-api/master1 has not had its first health check yet",
      stats(row("master0"), row("master1", { check_status: "INI" })),
    ],
    [
      "server atomic-openshift-api/master1 has not had its first health check yet",
      stats(row("master0"), row("master1", { check_status: "* INI" })),
    ],
    [
      "server atomic-openshift-api/master3 is still in haproxy",
      stats(...good, row("master3", { status: "MAINT" })),
      { wanted: [...up, { be: "gone", server: m3 }] },
    ],
    [
      "server atomic-openshift-api/master1 is UP, but should be in MAINT or DRAIN",
      stats(...good),
      { wanted: [{ be: "out", server: m1 }] },
    ],
    [
      "server atomic-openshift-api/master1 is missing from haproxy, but should be in MAINT or DRAIN",
      stats(row("master0")),
      { wanted: [{ be: "out", server: m1 }] },
    ],
    ["ps does not list haproxy's main process 77", fake("ps", "echo 1 0 9"), { first: { script: ":", reloads: true } }],
    [
      "ps printed a line that is not three numbers: ,ppid=,etimes=",
      fake("ps", "echo ,ppid=,etimes=; echo 1; echo 77"),
      { first: { script: ":", reloads: true } },
    ],
  ];
  for (const shell of shells)
    for (const [reason, make, overrides] of cases)
      it(`${reason} (${shell})`, async () => {
        make();
        assert.deepEqual(await verify({ seconds: 1, ...overrides }, shell), {
          code: balancerExitCodes.unproved,
          stdout: `${reason}\n`,
          stderr: "",
        });
        assert.equal(waited(), 1);
      });

  it("reports every server that is in the wrong state", async () => {
    host.socket(rows(row("master0", { status: "DOWN" }), row("master3")));
    const { stdout } = await verify({ wanted: [...up, { be: "gone", server: m3 }] });
    assert.equal(
      stdout,
      [
        "/master0 is DOWN, but should be UP",
        "/master1 is missing from haproxy, but should be UP",
        "/master3 is still in haproxy",
      ]
        .map((message) => `server atomic-openshift-api${message}\n`)
        .join(""),
    );
  });
  it("accepts a draining server or one in maintenance as out", async () => {
    host.socket(rows(row("master0", { status: "DRAIN" }), row("master1", { status: "MAINT" })));
    assert.equal((await verify({ wanted: [m0, m1].map((server) => ({ be: "out", server })) })).code, 0);
  });
  it("accepts a server without a health check, or one that tracks another, as up", async () => {
    host.socket(
      rows(
        row("master0", { status: "no check", check_status: "" }),
        row("master1", { status: "UP (via other/m1)", check_status: "" }),
      ),
    );
    assert.equal((await verify()).code, 0);
  });
  it("checks only the API if there is no stats socket", async () => {
    host.fake("socat", "exit 1");
    assert.equal((await verify({ socket: "" })).code, 0);
    host.fake("curl", "printf 'no\\n503'");
    assert.equal((await verify({ socket: "" })).code, balancerExitCodes.unproved);
  });
  it("applies the change first, and stops if that fails", async () => {
    host.unit({ ActiveState: "active", MainPID: "77", CanReload: "yes" }, "echo no; exit 1");
    const { code, stdout } = await verify({ first: { script: reloadScript("haproxy", false), reloads: true } });
    assert.deepEqual(
      [code, stdout, sentCommands()],
      [balancerExitCodes.reload, "systemctl reload haproxy failed: no\n", []],
    );
    host.socket(rows(...good), "*ready) echo Permission denied ;;");
    const refused = await verify({
      first: { script: runtimeCommandsScript("/run/s", states("ready", m1)), reloads: false },
    });
    assert.deepEqual([refused.code, sentCommands()], [balancerExitCodes.refused, states("ready", m1)]);
  });
  it("sends commands, reloads and verifies in one script", async () => {
    const script = `${runtimeCommandsScript("/run/s", states("ready", m1))}\n${reloadScript("haproxy", false)}`;
    assert.equal((await verify({ first: { script, reloads: true } })).code, 0);
    assert.deepEqual(
      [sentCommands(), host.read("told")],
      [[...states("ready", m1), "show stat"], "reload haproxy.service\n"],
    );
  });

  const notUp = (state: string): string => `is ${state}, but should be UP`;
  const unchecked = "has not had its first health check yet";
  /** For each recorded statistics file: the expected message for each server that should be up. */
  const recorded: Record<string, Record<string, string>> = {
    "show-stat-2.6.csv": { master0: "", master1: notUp("DOWN 1/2"), master2: notUp("MAINT") },
    "show-stat-1.5.csv": { master0: "", master1: notUp("DOWN 1/2"), master2: notUp("MAINT") },
    "show-stat-2.6-first-checks.csv": {
      master0: notUp("UP 1/3"),
      master2: unchecked,
      master3: "",
      master4: notUp("MAINT"),
      master5: notUp("MAINT (resolution)"),
    },
    "show-stat-2.6-in-check.csv": { master0: "", master1: notUp("NOLB"), master2: "" },
    "show-stat-2.6-falling.csv": { master0: "", master1: notUp("UP 1/3") },
    "show-stat-2.6-down.csv": { master1: notUp("DOWN") },
    "show-stat-2.6-rising.csv": { master1: notUp("DOWN 2/3") },
    "show-stat-2.6-ready-at-once.csv": { master0: notUp("UP 1/3"), master2: "" },
    "show-stat-1.5-states.csv": {
      master0: "",
      master1: notUp("UP 1/3"),
      master5: notUp("DRAIN"),
      master7: "",
      master8: notUp("NOLB"),
    },
    "show-stat-1.5-first-checks.csv": { master0: "", master1: notUp("UP 1/3"), master4: unchecked },
  };
  for (const [file, servers] of Object.entries(recorded))
    it(`reads ${file}`, async () => {
      host.socket(fixture(file));
      const wanted = Object.keys(servers).map((server): ExpectedServer => ({ be: "up", server: line(server) }));
      const { stdout } = await verify({ wanted, seconds: 0 });
      assert.equal(
        stdout,
        Object.entries(servers)
          .filter(([, output]) => output !== "")
          .map(([server, output]) => `server atomic-openshift-api/${server} ${output}\n`)
          .join(""),
      );
    });
});
