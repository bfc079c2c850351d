/** Tests how `parseBalancerFacts` parses a probe's output: haproxy's files, its process, and edits that are not loaded yet. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { type BalancerFacts, parseBalancerFacts } from "../../../providers/cluster/haproxy/facts.ts";
import { allWithRole } from "../../../providers/engine/model/change-hosts.ts";
import { preflightTexts as judge } from "../../support/preflight.ts";
import {
  type FakePart,
  balancerParts,
  mastersOf,
  probeOutput,
  probedAt,
  removalPlanOf,
  startedAt,
} from "../../support/world.ts";

const declared = "/etc/haproxy/haproxy.cfg";
/** Returns the facts of a healthy haproxy, with the given parts overridden. */
const factsWith = (parts: Record<string, FakePart> = {}, path = declared): BalancerFacts =>
  parseBalancerFacts(probeOutput({ ...balancerParts("lb-0.example.com", 4), ...parts }), path);
/** Returns the output parts for the nth file that haproxy reads. */
const file = (n: number, path: string, given: FakePart = `# ${path}\n`, real = path): Record<string, FakePart> => ({
  [`path:${n}`]: path,
  [`real:${n}`]: `${real}\n`,
  [`config:${n}`]: given,
  [`written:${n}`]: "0",
  [`kept:${n}`]: "",
  count: String(n),
});
const pathsOf = ({ config }: BalancerFacts): string[] => config.files.map(({ path }) => path);

describe("the configuration files", () => {
  it("are listed in command-line order", () => {
    const facts = factsWith({ ...file(1, "/etc/haproxy/global.cfg"), ...file(2, declared) });
    assert.deepEqual(pathsOf(facts), ["/etc/haproxy/global.cfg", declared]);
    assert.deepEqual(
      facts.config.files.map(({ text }) => text),
      ["# /etc/haproxy/global.cfg\n", `# ${declared}\n`],
    );
    assert.equal(facts.filesOutput, "");
  });
  it("keep their order if there are more than nine", () => {
    const many = Array.from({ length: 12 }, (_, n) => `/etc/haproxy/conf.d/${String(n).padStart(2, "0")}.cfg`);
    const facts = factsWith(
      {
        configured: "/etc/haproxy/conf.d\n",
        ...Object.fromEntries(many.flatMap((path, n) => Object.entries(file(n + 1, path)))),
      },
      "/etc/haproxy/conf.d",
    );
    assert.deepEqual(pathsOf(facts), many);
  });
  it("may be inside a declared folder", () => {
    const parts = { configured: "/etc/haproxy/conf.d\n", ...file(1, "/etc/haproxy/conf.d/10-api.cfg") };
    assert.deepEqual(pathsOf(factsWith(parts, "/etc/haproxy/conf.d")), ["/etc/haproxy/conf.d/10-api.cfg"]);
  });
  it("are not inside a declared folder whose name is only a prefix", () => {
    const parts = { configured: "/etc/haproxy/conf\n", ...file(1, "/etc/haproxy/conf.d/10-api.cfg") };
    const { config, filesOutput } = factsWith(parts, "/etc/haproxy/conf");
    assert.deepEqual(
      [config.files, filesOutput],
      [[], "the running haproxy loads /etc/haproxy/conf.d/10-api.cfg, not /etc/haproxy/conf"],
    );
  });
  it("may be the target of a declared link, and are shown by haproxy's path", () => {
    const facts = factsWith({ configured: "/srv/lb.cfg\n", ...file(1, "/run/lb.cfg", "a\n", "/srv/lb.cfg") });
    assert.deepEqual(pathsOf(facts), ["/run/lb.cfg"]);
  });
  it("are reported if they are not the declared file", () => {
    const { config, filesOutput } = factsWith({ ...file(1, "/opt/a.cfg"), ...file(2, "/opt/b\x1b.cfg") });
    assert.deepEqual(
      [config.files, filesOutput],
      [[], `the running haproxy loads /opt/a.cfg and /opt/b\\x1b.cfg, not ${declared}`],
    );
  });
  it("do not match a declared path that does not exist", () => {
    const { config, filesOutput } = factsWith({ configured: "", ...file(1, "/opt/a.cfg") }, "/nowhere/haproxy.cfg");
    assert.deepEqual(
      [config.files, filesOutput],
      [[], "the running haproxy loads /opt/a.cfg, not /nowhere/haproxy.cfg"],
    );
  });
  for (const [state, problem] of [
    ["absent", "does not exist"],
    ["large", "is larger than 4 MiB, which is the most that openshift-masters can read"],
    ["unreadable", "is not a readable file"],
  ] as const)
    it(`are not edited if one of them is ${state}, which is reported`, () => {
      const { config, filesOutput } = factsWith({ ...file(1, declared), ...file(2, "/etc/haproxy/b.cfg", { state }) });
      assert.deepEqual([config.files, filesOutput], [[], `/etc/haproxy/b.cfg ${problem}`]);
    });
  it("are listed by Preflight if they are not the declared file", () => {
    const { world, change } = removalPlanOf(4, [3]);
    const balancers = { ...world.balancers, "lb-0.example.com": factsWith(file(1, "/opt/a.cfg")) };
    assert.deepEqual(judge({ ...world, balancers }, change, mastersOf(4)).refusals, [
      [
        "Could not use the haproxy configuration on the load balancer lb-0.example.com. " +
          `Cause: the running haproxy loads /opt/a.cfg, not ${declared}. Check the following, then try again:`,
        `- \`config\` in \`openshift-masters:loadBalancers.lb-0.example.com\` must be a file that haproxy loads. It is now ${declared}.`,
        "- Every file that haproxy loads must be readable.",
        "- haproxy must load at most 64 files, of at most 4 MiB each.",
      ].join("\n"),
    ]);
  });
});

describe("the haproxy process", () => {
  it("has the options that a configuration check needs, one per line", () =>
    assert.deepEqual(factsWith({ options: "-C\n/etc/my haproxy\n-dr" }).options, ["-C", "/etc/my haproxy", "-dr"]));
  for (const [words, workers] of [
    ["/usr/sbin/haproxy\n-Ws\n-f\n/a", true],
    ["/usr/sbin/haproxy\n-W\n-f\n/a", true],
    ["/usr/sbin/haproxy\n-D\n-f\n/a", false],
    ["/usr/sbin/haproxy\n-f\n/etc/-Ws\n-p\n-Wsx", false],
    ["", false],
  ] as const)
    it(`detects master-worker mode from: ${words.replaceAll("\n", " ") || "no process"}`, () =>
      assert.equal(factsWith({ words: `${words}\n` }).isMasterWorker, workers));
  for (const [socket, path, admin] of [
    ["0 /run/haproxy/admin.sock", "/run/haproxy/admin.sock", true],
    ["1 /run/haproxy/stats", "/run/haproxy/stats", false],
    ["0 /run/my haproxy/s", "/run/my haproxy/s", true],
    ["", "", false],
  ] as const)
    it(`parses the socket "${socket}"`, () => {
      const facts = factsWith({ socket: `${socket}\n` });
      assert.deepEqual([facts.socket, facts.admin], [path, admin]);
    });
  it("reports the running binary, whatever its name", () => {
    assert.equal(factsWith().program, "/usr/sbin/haproxy");
    assert.equal(factsWith({ program: "/usr/bin/docker" }).program, "/usr/bin/docker");
    assert.equal(factsWith({ program: "" }).program, "haproxy");
  });
  it("is not listening if ss prints only its header", () => {
    assert.equal(factsWith().listening, true);
    assert.equal(
      factsWith({ listening: "State  Recv-Q Send-Q Local Address:Port Peer Address:Port\n" }).listening,
      false,
    );
    assert.equal(factsWith({ listening: "sh: ss: not found\n" }).listening, false);
  });
  it("says so if there are too many names to resolve", () => {
    const withNames = (length: number) => factsWith({ aliases: Array.from({ length }, (_, n) => `a${n}\n`).join("") });
    assert.equal(withNames(100).notChecked, undefined);
    assert.match(withNames(101).notChecked?.join() ?? "", /more than 100 names/);
  });
  it("has the addresses that the host resolves, and none for an unknown name", () =>
    assert.deepEqual(
      factsWith({ aliases: "Master-1.example.com 192.168.55.12 fd00::12\nother.example.com\n" }).aliases,
      {
        "master-1.example.com": ["192.168.55.12", "fd00::12"],
        "other.example.com": [],
      },
    ));
});

describe("detecting an edit that haproxy has not loaded", () => {
  const parts = (written: number, kept: number | "", born: number | "" = startedAt): Record<string, FakePart> => ({
    born: `${born}\n`,
    "written:1": `${written}\n`,
    "kept:1": `${kept}\n`,
  });
  const cases: [what: string, parts: Record<string, FakePart>, unloaded: boolean][] = [
    ["written after the newest process started, with a backup copy", parts(probedAt, probedAt - 1), true],
    ["the copy was kept a minute before", parts(probedAt, probedAt - 60), true],
    [
      "the copy is more than a minute older, so someone else has edited the file since",
      parts(probedAt, probedAt - 61),
      false,
    ],
    ["the copy was modified much later", parts(probedAt, probedAt + 61), false],
    ["there is no copy, so an administrator made the edit", parts(probedAt, ""), false],
    ["written before the process started", parts(startedAt - 1, startedAt - 1), false],
    ["written in the second in which the process started", parts(startedAt, startedAt), false],
    ["written one second later, which may be a rounding error of ps", parts(startedAt + 1, startedAt), false],
    ["written two seconds after the process started", parts(startedAt + 2, startedAt), true],
    ["no process", { ...parts(probedAt, probedAt, 0), service: "LoadState=loaded\nActiveState=failed\n" }, false],
  ];
  for (const [what, given, unloaded] of cases) it(what, () => assert.equal(factsWith(given).needsReload, unloaded));
  for (const born of [0, ""] as const)
    it(`refuses the start time "${born}" for a haproxy that is running`, () =>
      assert.throws(
        () => factsWith(parts(probedAt, probedAt, born)),
        /haproxy is running, but systemd knows no main process/,
      ));
  it("checks every configuration file", () => {
    const second = { ...file(2, "/etc/haproxy/b.cfg"), "written:2": `${probedAt}\n`, "kept:2": `${probedAt}\n` };
    assert.equal(factsWith(second).needsReload, true);
    assert.equal(factsWith({ ...second, "written:2": `${startedAt - 9}\n` }).needsReload, false);
  });
});

describe("a unit that systemd cannot start", () => {
  const refusalsWith = (load: string, active = "inactive"): string => {
    const { world, change } = removalPlanOf(4, [3]);
    const facts = factsWith({ service: `LoadState=${load}\nActiveState=${active}\nCanReload=yes\nMainPID=0\n` });
    const balancers = { ...world.balancers, "lb-0.example.com": facts };
    return judge({ ...world, balancers }, change, allWithRole(change, "master")).refusals.join("\n");
  };

  it("is not reported as stopped", () => {
    assert.match(
      refusalsWith("not-found"),
      /^The systemd unit haproxy\.service does not exist .* `service` and `config`/s,
    );
    assert.match(refusalsWith("masked"), /^The systemd unit haproxy\.service is masked .* unmask/s);
    assert.match(refusalsWith("loaded"), /^haproxy is not running/);
  });

  it("is accepted while it runs", () => assert.equal(refusalsWith("masked", "active"), ""));
});
