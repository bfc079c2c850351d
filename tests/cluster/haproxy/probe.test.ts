/**
 * Runs the load balancer probe in real shells on a fake host, to test how it reads haproxy's command line and files.
 * `real-balancer.lab.test.ts` runs it with the real haproxy, ps, ss, ip, curl and getent.
 */
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { utimesSync } from "node:fs";
import { after, beforeEach, describe, it } from "node:test";
import { type BalancerFacts, parseBalancerFacts } from "../../../providers/cluster/haproxy/facts.ts";
import {
  type BalancerProbeOptions,
  balancerProbe,
  portOfApi,
  startTimeShell,
} from "../../../providers/cluster/haproxy/probe.ts";
import { parseFramedOutput, printedBy } from "../../../providers/cluster/host/sections.ts";
import { withLeaving, withStaying } from "../../../providers/engine/model/change-edits.ts";
import { stayingHosts } from "../../../providers/engine/model/change-hosts.ts";
import { balancerProbeOptions } from "../../../providers/engine/model/pools.ts";
import { asMasters } from "../../../providers/formats/roles.ts";
import { FakeShellHost, shells, syntaxErrorsOf } from "../../support/fake-host.ts";
import { changeWithout, master } from "../../support/world.ts";

const probeOptions: BalancerProbeOptions = {
  config: "/etc/haproxy/haproxy.cfg",
  service: "haproxy",
  api: "192.168.55.5:8443",
  address: "192.168.55.5",
  names: [],
};

let host: FakeShellHost;
const hosts: FakeShellHost[] = [];
after(() => hosts.forEach((host) => host.remove()));
beforeEach(() => createHost());

/** Creates a host whose fake haproxy prints its arguments and environment. The other fake programs print nothing. */
function createHost(more: readonly string[] = ["bash"]): void {
  host = new FakeShellHost(more);
  hosts.push(host);
  unitRunsAs("0");
  for (const name of ["ss", "curl", "getent"]) host.fake(name, ":");
  host.listsProcess();
  const print = `printf '%s\\n' "$@"; env`;
  host.fake("sbin/haproxy", print);
  host.fake("haproxy", print);
}
/** Makes systemd report this PID as the unit's main process. */
const unitRunsAs = (pid: string): void =>
  host.unit({ LoadState: "loaded", ActiveState: pid === "0" ? "inactive" : "active", CanReload: "yes", MainPID: pid });
/** Starts a fake haproxy with these arguments. Its working folder defaults to the host's folder. */
const startHaproxy = (args: readonly string[], options: Parameters<FakeShellHost["process"]>[1] = {}): void =>
  unitRunsAs(
    host.process(["/usr/sbin/haproxy", ...args], { exe: host.at("sbin/haproxy"), cwd: host.folder, ...options }),
  );

interface ProbeResult {
  readonly facts: BalancerFacts;
  /** The paths of the files, in order, relative to the host's folder. */
  readonly paths: readonly string[];
  /** The arguments and environment of haproxy's configuration check. */
  readonly check: readonly string[];
  readonly part: (name: string) => string;
}
async function probeBalancer(overrides: Partial<BalancerProbeOptions> = {}, shell = "dash"): Promise<ProbeResult> {
  const options = { ...probeOptions, config: host.at("haproxy.cfg"), ...overrides };
  const { code, stdout, stderr } = await host.run(balancerProbe(options), shell);
  assert.deepEqual([code, stderr], [0, ""]);
  const parts = parseFramedOutput(stdout);
  const part = (name: string): string => printedBy(parts.get(name));
  const facts = parseBalancerFacts(stdout, options.config);
  const paths = parts.names
    .filter((name) => name.startsWith("path:"))
    .map((name) => part(name).replace(`${host.folder}/`, ""));
  return { facts, paths, check: part("valid").trimEnd().split("\n"), part };
}
const checkArguments = (result: ProbeResult): readonly string[] =>
  result.check
    .slice(
      0,
      result.check.findIndex((line) => line.includes("=")),
    )
    .map((word) => word.replace(`${host.folder}/`, ""));

describe("the script", () => {
  for (const shell of shells)
    it(`is valid syntax for ${shell}, whatever the settings contain`, () => {
      const odd = {
        ...probeOptions,
        config: "/a b/$(x)'.cfg",
        service: "haproxy@x",
        api: "[fd00::5]:443",
        names: ["a.example.com"],
      };
      for (const options of [probeOptions, odd, { ...probeOptions, api: "api.example.com:443" }])
        assert.equal(syntaxErrorsOf(balancerProbe(options), shell), "");
    });
  it("extracts the port from host:port", () => {
    for (const [api, port] of [
      ["192.168.55.5:8443", "8443"],
      ["[fd00::5]:443", "443"],
      ["api.example.com:1", "1"],
    ] as const)
      assert.equal(portOfApi(api), port);
  });
  it("resolves masters that are declared by name, including those being retired", () => {
    const change = changeWithout(4, [3]);
    const entry = change.settings.loadBalancers["lb-0.example.com"];
    assert.ok(entry?.kind === "haproxy");
    const { names, ...rest } = balancerProbeOptions(
      entry,
      withLeaving(
        withStaying(change, {
          ...stayingHosts(change),
          ...asMasters({ [master(0)]: "m0.example.com", [master(1)]: "fd00::1" }),
        }),
        asMasters({ [master(3)]: "m3.example.com" }),
      ),
    );
    assert.deepEqual([...names].sort(), ["m0.example.com", "m3.example.com"]);
    assert.deepEqual({ ...rest, names: [] }, probeOptions);
  });
});

for (const shell of shells)
  describe(`parsing haproxy's command line (${shell})`, () => {
    const cases: [what: string, words: readonly string[], paths: readonly string[], options: readonly string[]][] = [
      ["-f", ["-Ws", "-f", "a.cfg", "-p", "/run/haproxy.pid"], ["a.cfg"], []],
      ["-f a -f b -- c d", ["-f", "a.cfg", "-f", "b.cfg", "--", "c.cfg", "-f"], ["a.cfg", "b.cfg", "c.cfg", "-f"], []],
      [
        "-L, -m, -n, -N are kept",
        ["-L", "x", "-m", "9", "-n", "5", "-N", "7", "-f", "a.cfg"],
        ["a.cfg"],
        ["-L", "x", "-m", "9", "-n", "5", "-N", "7"],
      ],
      [
        "-dr and -dV are kept, -db and -D are not",
        ["-dr", "-db", "-D", "-dV", "-q", "-f", "a.cfg"],
        ["a.cfg"],
        ["-dr", "-dV"],
      ],
      ["-sf 1 2 -x sock -Ws", ["-sf", "1", "2", "-x", "/run/s.sock", "-f", "a.cfg", "-Ws"], ["a.cfg"], []],
      ["-f after process ids", ["-st", "17", "-f", "a.cfg"], ["a.cfg"], []],
      ["-S with its options", ["-Ws", "-S", "/run/master.sock,level,admin", "-f", "a.cfg"], ["a.cfg"], []],
      [
        "an option's value is not parsed as an option",
        ["-p", "-f", "-x", "-f", "-S", "--", "-L", "--", "-f", "a.cfg"],
        ["a.cfg"],
        ["-L", "--"],
      ],
      ["a path with spaces and quotes", ["-f", "my haproxy/it's $HOME \\n.cfg"], ["my haproxy/it's $HOME \\n.cfg"], []],
      ["a path with leading and trailing spaces", ["-f", " a b.cfg "], [" a b.cfg "], []],
      ["an absolute path", ["-f", "/dev/null"], ["/dev/null"], []],
    ];
    for (const [what, args, paths, options] of cases)
      it(what, async () => {
        for (const path of paths.filter((path) => !path.startsWith("/"))) host.file(path, `# ${path}\n`);
        startHaproxy(args);
        const result = await probeBalancer({ config: host.at(paths[0] ?? "") }, shell);
        assert.deepEqual([result.paths, result.facts.options], [paths, options]);
        assert.deepEqual(checkArguments(result), ["-c", ...options, ...paths.flatMap((path) => ["-f", path])]);
        assert.equal(result.facts.program, host.at("sbin/haproxy"));
        assert.equal(result.facts.isMasterWorker, args.includes("-Ws"));
      });
    it("expands a folder to its *.cfg files in byte order, without hidden files and subfolders", async () => {
      for (const path of [
        "conf.d/b.cfg",
        "conf.d/B.cfg",
        "conf.d/10 a.cfg",
        "conf.d/.x.cfg",
        "conf.d/c.cfg.old",
        "conf.d/d.cfg/e",
        "z.cfg",
      ])
        host.file(path, "#\n");
      startHaproxy(["-f", "conf.d/", "-f", "z.cfg"]);
      const result = await probeBalancer({ config: host.at("conf.d") }, shell);
      assert.deepEqual(result.paths, ["conf.d/10 a.cfg", "conf.d/B.cfg", "conf.d/b.cfg", "z.cfg"]);
      assert.equal(result.facts.config.files.length, 4);
    });
    it("resolves relative files against -C, and passes -C to the check", async () => {
      host.file("etc/a.cfg", "#\n");
      startHaproxy(["-C", "etc", "-f", "a.cfg"]);
      const result = await probeBalancer({ config: host.at("etc/a.cfg") }, shell);
      assert.deepEqual([result.paths, result.facts.options], [["etc/a.cfg"], ["-C", "etc"]]);
      startHaproxy(["-C", host.at("etc"), "-f", "a.cfg"], { cwd: "/" });
      assert.deepEqual((await probeBalancer({ config: host.at("etc/a.cfg") }, shell)).paths, ["etc/a.cfg"]);
    });
    it("uses the declared file and the haproxy on PATH if no process is running", async () => {
      host.file("haproxy.cfg", "#\n");
      const result = await probeBalancer({}, shell);
      assert.deepEqual([result.paths, result.facts.program, result.facts.options], [["haproxy.cfg"], "haproxy", []]);
      assert.deepEqual(checkArguments(result), ["-c", "-f", "haproxy.cfg"]);
    });
  });

describe("the binary", () => {
  it("is the haproxy next to the wrapper in version 1.5", async () => {
    host.file("a.cfg", "#\n");
    host.fake("sbin/haproxy-systemd-wrapper", "exit 9");
    startHaproxy(["-f", "a.cfg", "-p", "/run/haproxy.pid"], { exe: host.at("sbin/haproxy-systemd-wrapper") });
    const result = await probeBalancer({ config: host.at("a.cfg") });
    assert.deepEqual([result.facts.program, result.facts.valid], [host.at("sbin/haproxy"), true]);
  });
  it("is found after an update has replaced it", async () => {
    host.file("a.cfg", "#\n");
    startHaproxy(["-f", "a.cfg"], { exe: `${host.at("sbin/haproxy")} (deleted)` });
    assert.equal((await probeBalancer({ config: host.at("a.cfg") })).facts.program, host.at("sbin/haproxy"));
  });
  it("decides by its exit code and output whether the configuration is valid", async () => {
    host.file("a.cfg", "#\n");
    host.fake(
      "sbin/haproxy",
      'echo "HA-Proxy version 1.5.18 2016/05/10"; [ "$1" != -v ] || exit 0; echo "[ALERT] bad" >&2; exit 1',
    );
    startHaproxy(["-f", "a.cfg"]);
    const { facts } = await probeBalancer({ config: host.at("a.cfg") });
    assert.deepEqual([facts.valid, facts.version], [false, "1.5.18"]);
    assert.match(facts.checkOutput, /\[ALERT\] bad$/);
  });
});

describe("the environment of the configuration check", () => {
  const environ = {
    MASTER0: `192.168.55.8 "and" it's $HOME\\`,
    LINES: "a\nb",
    "not a name": "x",
    HAPROXY_MWORKER: "1",
    HAPROXY_MWORKER_WAIT_ONLY: "1",
    HAPROXY_CFGFILES: "/x",
    HAPROXY_PROCESSES: "p",
    HAPROXY_OWN: "kept",
    NOTIFY_SOCKET: "/run/systemd/notify",
    WATCHDOG_USEC: "1",
    LISTEN_FDS: "2",
    LC_ALL: "de_DE.UTF-8",
  };
  it("has the unit's variables with any content, except those that signal a reload", async () => {
    host.file("a.cfg", "#\n");
    startHaproxy(["-f", "a.cfg"], { environ });
    const { check } = await probeBalancer({ config: host.at("a.cfg") });
    for (const line of [`MASTER0=${environ.MASTER0}`, "LINES=a", "b", "HAPROXY_OWN=kept", "LC_ALL=C"])
      assert.ok(check.includes(line), line);
    assert.doesNotMatch(check.join("\n"), /MWORKER|CFGFILES|PROCESSES|NOTIFY|WATCHDOG|LISTEN_|de_DE|not a name/);
  });
  it("is the script's own environment if bash is missing", async () => {
    createHost([]);
    host.file("a.cfg", "#\n");
    startHaproxy(["-f", "a.cfg"], { environ });
    const { check } = await probeBalancer({ config: host.at("a.cfg") });
    assert.doesNotMatch(check.join("\n"), /MASTER0/);
    assert.deepEqual(check.slice(0, 3), ["-c", "-f", host.at("a.cfg")]);
  });
});

describe("the configuration files", () => {
  it("reports the file that haproxy reads instead of the declared one", async () => {
    host.file("haproxy.cfg", "# declared\n");
    host.file("other.cfg", "# read\n");
    startHaproxy(["-f", "other.cfg"]);
    const { facts } = await probeBalancer();
    assert.deepEqual(
      [facts.config.files, facts.filesOutput],
      [[], `the running haproxy loads ${host.at("other.cfg")}, not ${host.at("haproxy.cfg")}`],
    );
  });
  it("does not accept a declared path that does not exist", async () => {
    host.file("other.cfg", "# read\n");
    startHaproxy(["-f", "other.cfg"]);
    const { facts } = await probeBalancer({ config: "/nowhere/at/all/haproxy.cfg" });
    assert.deepEqual(
      [facts.config.files, facts.filesOutput],
      [[], `the running haproxy loads ${host.at("other.cfg")}, not /nowhere/at/all/haproxy.cfg`],
    );
  });
  it("reports a missing file", async () => {
    host.file("haproxy.cfg", "#\n");
    startHaproxy(["-f", "haproxy.cfg", "-f", "gone.cfg"]);
    assert.equal((await probeBalancer()).facts.filesOutput, `${host.at("gone.cfg")} does not exist`);
  });
  it("reports a file that is larger than 4 MiB", async () => {
    host.file("haproxy.cfg", "#".repeat(4 * 2 ** 20 + 1));
    startHaproxy(["-f", "haproxy.cfg"]);
    assert.equal(
      (await probeBalancer()).facts.filesOutput,
      `${host.at("haproxy.cfg")} is larger than 4 MiB, which is the most that openshift-masters can read`,
    );
  });
  it("[slow] reads at most 64 files of a folder, and does not treat them as the complete list", async () => {
    for (let n = 0; n < 66; n += 1) host.file(`conf.d/${String(n).padStart(3, "0")}.cfg`, "#\n");
    startHaproxy(["-f", "conf.d"]);
    const { facts } = await probeBalancer({ config: host.at("conf.d") });
    assert.deepEqual(
      [facts.config.files, facts.filesOutput],
      [[], "haproxy loads more than 64 configuration files, which is the most that openshift-masters can read"],
    );
    assert.equal(facts.filesFix, "Merge some of the configuration files.");
  });
  it("reports each file's modification time and the time of its newest copy", async () => {
    const path = host.file("haproxy.cfg", "#\n");
    utimesSync(path, 1_700_000_000, 1_700_000_000);
    startHaproxy(["-f", "haproxy.cfg"]);
    const none = await probeBalancer();
    assert.deepEqual([none.part("written:1"), none.part("kept:1")], ["1700000000\n", ""]);
    const kept = host.file("haproxy.cfg.before-120000-abcdef", "#\n");
    utimesSync(kept, 5, 5);
    const at = Number((await probeBalancer()).part("kept:1"));
    assert.ok(Math.abs(at - Date.now() / 1000) < 60, `the time of its inode, not of its text: ${at}`);
  });
});

describe("the start time of the unit's newest process", () => {
  const processAge = async (table: (main: string) => readonly string[]): Promise<number> => {
    host.file("haproxy.cfg", "#\n");
    startHaproxy(["-f", "haproxy.cfg"]);
    const main = host.process(["haproxy", "-f", "haproxy.cfg"], { exe: host.at("sbin/haproxy"), cwd: host.folder });
    host.fake("ps", `cat <<'END'\n${table(main).join("\n")}\nEND`);
    return Math.round(Date.now() / 1000 - Number((await probeBalancer()).part("born")));
  };
  it("is that of the main process if it has no workers, with the real ps", async (t) => {
    const before = Date.now() / 1000;
    const main = spawn("sleep", ["600"]);
    t.after(() => main.kill());
    const real = new FakeShellHost(["ps"]);
    hosts.push(real);
    const { stdout, stderr } = await real.run(`main=${main.pid}${startTimeShell}born`);
    // The clock and ps are read at different moments, and both round to seconds.
    const tolerance = Date.now() / 1000 - before + 2;
    assert.ok(Math.abs(Number(stdout) - before) <= tolerance, `${stdout}${stderr} is not ${before}`);
  });
  it("is unknown if ps does not list the main process", () =>
    assert.rejects(
      processAge(() => ["1 0 9000", "90 1 3"]),
      /could not read "born": ps does not list haproxy's main process/,
    ));
  it("is unknown if ps prints one column, as RHEL 7's does for a list of untitled columns", () =>
    assert.rejects(
      processAge((main) => [",ppid=,etimes=", "1", main]),
      /could not read "born": ps printed a line that is not three numbers: ,ppid=,etimes=/,
    ));
});

describe("the stats socket", () => {
  const cases: [what: string, lines: readonly string[], socket: string][] = [
    ["level admin", ["stats socket /run/a mode 600 level admin expose-fd listeners"], "0 /run/a"],
    ["no level is set", ["stats socket /run/a"], "1 /run/a"],
    ["level operator", ["stats socket /run/a level operator"], "1 /run/a"],
    ["level admin in a comment", ["stats socket /run/a # level admin"], "1 /run/a"],
    [
      "the admin-level socket among several",
      ["stats socket /run/a level user", "stats socket unix@/run/b level admin", "stats socket /run/c level admin"],
      "0 /run/b",
    ],
    [
      "the first socket, if none has level admin",
      ["stats socket /run/b", "stats socket /run/a level operator"],
      "1 /run/b",
    ],
    ["in quotes, with tabs and CRLF", ['stats\tsocket\t"/run/a"\tlevel\tadmin\r'], "0 /run/a"],
    ["a commented-out line is ignored", ["# stats socket /run/a level admin", "#stats socket /run/b level admin"], ""],
    [
      "a TCP socket is not queried",
      ["stats socket ipv4@127.0.0.1:9999 level admin", "stats socket /run/a"],
      "1 /run/a",
    ],
    ["none", ["stats timeout 2m"], ""],
  ];
  for (const [what, lines, socket] of cases)
    it(what, async () => {
      host.file("a.cfg", "global\n");
      host.file("haproxy.cfg", `global\n${lines.map((line) => `    ${line}`).join("\n")}`);
      startHaproxy(["-f", "a.cfg", "-f", "haproxy.cfg"]);
      const result = await probeBalancer();
      assert.equal(result.part("socket").trim(), socket);
    });

  it("gives no statistics without socat or Python, and reports why", async () => {
    host.file("haproxy.cfg", `global\n    stats socket ${host.at("s")} level admin\n`);
    startHaproxy(["-f", "haproxy.cfg"]);
    const result = await probeBalancer();
    assert.deepEqual([result.facts.stats, result.facts.admin], [undefined, true]);
    assert.equal(
      result.part("stats"),
      "cannot use the haproxy socket: neither socat nor python is installed on this host\n",
    );
  });
});

describe("names", () => {
  it("resolves each name on a server line and each declared master once, however it is written", async () => {
    host.file(
      "haproxy.cfg",
      "backend b\n  server a C.example.com:8443\n  server b ipv4@d.example.com:8443\r\n  server c 10.0.0.1:8443\n  server d [fd00::1]:8443\n  server e unix@/run/x\n  server f lone\n  server g -x.example.com:1\n  server-template h 3 t.example.com:8443\n",
    );
    startHaproxy(["-f", "haproxy.cfg"]);
    const { facts, part } = await probeBalancer({ names: ["c.example.com", "m0.example.com"] });
    assert.deepEqual(Object.keys(facts.aliases).sort(), [
      "c.example.com",
      "d.example.com",
      "lone",
      "m0.example.com",
      "t.example.com",
    ]);
    assert.equal(part("aliases").trim().split("\n").length, 5);
  });
  it("[slow] does not hang on names that DNS does not answer", async () => {
    host.fake("getent", 'case $2 in dead-*) exec sleep 60 ;; *) echo "10.0.0.1 STREAM" ;; esac');
    const names = Array.from({ length: 8 }, (_, n) => `dead-${n}.example.com`);
    host.file("haproxy.cfg", `listen a\n${names.map((name) => `  server ${name} ${name}:80\n`).join("")}`);
    startHaproxy(["-f", "haproxy.cfg"]);
    const { facts } = await probeBalancer({ names: ["m0.example.com"] });
    assert.deepEqual(facts.aliases["m0.example.com"], ["10.0.0.1"]);
    assert.deepEqual(
      names.map((name) => facts.aliases[name]),
      names.map(() => []),
    );
    assert.match(facts.notChecked?.join() ?? "", /whether dead-0\S+, .* is one of the cluster's hosts \(DNS did not/);
  });
});
