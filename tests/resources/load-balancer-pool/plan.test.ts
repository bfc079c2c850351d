/**
 * Tests `planBalancer` with several files, lost lines, host names, runtime commands, and taking a master out for a
 * restart. The simple removal is tested in plan-removal.test.ts.
 */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { describePoolRemoval } from "../../../providers/actions/pools/plan-out-of-service.ts";
import { planBalancer } from "../../../providers/actions/pools/plan.ts";
import type { BalancerFacts } from "../../../providers/cluster/haproxy/facts.ts";
import {
  configCheckCommand,
  isServerUp,
  serverAddressesOf,
  runtimeCommand,
  serverStateEdits,
  toggleableApiLines,
} from "../../../providers/cluster/haproxy/server-state.ts";
import { withLeaving } from "../../../providers/engine/model/change-edits.ts";
import { identityAtBalancer, isOutOfPool } from "../../../providers/engine/model/pools.ts";
import type { Step } from "../../../providers/engine/model/step.ts";
import type { Change, World } from "../../../providers/engine/model/world.ts";
import { type FileFacts, isReachable } from "../../../providers/formats/facts.ts";
import { HaproxyConfig } from "../../../providers/formats/haproxy/config.ts";
import { apiLines } from "../../../providers/formats/haproxy/edit.ts";
import type { RecordedLines } from "../../../providers/formats/haproxy/recorded-lines.ts";
import { isServing } from "../../../providers/formats/haproxy/stats.ts";
import { asMasters } from "../../../providers/formats/roles.ts";
import {
  serverLinesToStore,
  describeLostServerLines,
} from "../../../providers/resources/load-balancer-pool/remembered-lines.ts";
import { planMasterConfig } from "../../../providers/actions/plan-master-config.ts";
import {
  changeWithout,
  fileFactsOf,
  haproxyText,
  master,
  masterAddress,
  removalPlanOf,
  replaceOrThrow,
  unreachable,
  withBalancer,
  withMaster,
  withHaproxyConfig,
  worldAfter,
} from "../../support/world.ts";

const [lb0, lb1] = ["lb-0.example.com", "lb-1.example.com"];
const section = "backend atomic-openshift-api";
const api = (n: number) => ({ section, server: `master${n}` });
type Balance = Step<"balance">;

/** Returns the plan's only step, or undefined if the plan is empty. */
function stepOf(world: World, change: Change, balancer = lb0, knownLines: RecordedLines = {}): Balance | undefined {
  const [step, ...more] = planBalancer(balancer, knownLines)(world, change);
  assert.deepEqual(more, []);
  if (step === undefined) return undefined;
  assert.ok(step.do === "balance");
  return step;
}
const planned = (...options: Parameters<typeof stepOf>): Balance =>
  stepOf(...options) ?? assert.fail("nothing is planned");
const factsOf = (world: World, balancer = lb0): BalancerFacts => {
  const facts = world.balancers[balancer];
  return isReachable(facts) ? facts : assert.fail();
};
const withFiles = (world: World, ...files: readonly FileFacts[]): World =>
  withBalancer(world, lb0, { config: new HaproxyConfig(files) });
const withText = (world: World, text: string): World => withHaproxyConfig(world, lb0, () => text);
/** Returns the Change with some of the load balancer's settings replaced. */
const declared = (change: Change, more: object): Change => ({
  ...change,
  settings: {
    ...change.settings,
    loadBalancers: Object.fromEntries(
      Object.entries(change.settings.loadBalancers).map(([name, entry]) => [name, { ...entry, ...more }]),
    ),
  },
});
/** Returns the configuration without the server line of master n. */
const withoutServerLine = (n: number, text = haproxyText(4, false)): string =>
  text.replace(new RegExp(` {4}server {6}master${n} .*\n`), "");

describe("a configuration in several files", () => {
  const { world, change } = removalPlanOf(4, [3]);
  const console_ = "backend console\n    server master0 192.168.55.8:8443\n    server master3 192.168.55.21:8443\n";
  const pools = fileFactsOf("/etc/haproxy/conf.d/20 pools.cfg", haproxyText(4, false));
  const more = fileFactsOf("/etc/haproxy/conf.d/30-console.cfg", console_);
  const global = fileFactsOf("/etc/haproxy/haproxy.cfg", "global\n    maxconn 20000\n");
  const state = withFiles(world, global, pools, more);

  it("one step edits only the files that list the host", () => {
    const step = planned(state, change);
    assert.deepEqual(
      step.edits.map(({ before, after: text }) => [before, text]),
      [
        [pools, haproxyText(3, false)],
        [more, "backend console\n    server master0 192.168.55.8:8443\n"],
      ],
    );
    assert.deepEqual(step.gone, [api(3), { section: "backend console", server: "master3" }]);
    assert.deepEqual(step.up, [api(0), { section: "backend console", server: "master0" }, api(1), api(2)]);
    assert.equal(step.on, factsOf(state));
  });
  it("the configuration check uses the systemd unit's own files and arguments", () => {
    const facts = factsOf(withBalancer(state, lb0, { program: "/opt/h/haproxy", options: ["-C", "/etc/my haproxy"] }));
    assert.equal(
      configCheckCommand(facts),
      "/opt/h/haproxy -c -C '/etc/my haproxy' -f /etc/haproxy/haproxy.cfg -f '/etc/haproxy/conf.d/20 pools.cfg' -f /etc/haproxy/conf.d/30-console.cfg",
    );
    assert.equal(
      configCheckCommand(facts, { [pools.path]: "/etc/haproxy/conf.d/.new" }),
      "/opt/h/haproxy -c -C '/etc/my haproxy' -f /etc/haproxy/haproxy.cfg -f /etc/haproxy/conf.d/.new -f /etc/haproxy/conf.d/30-console.cfg",
    );
    assert.ok(
      planned(state, change).commands?.some((command) => command.includes("'/etc/haproxy/conf.d/20 pools.cfg'")),
    );
  });
  it("the plan is empty after the step", () =>
    assert.equal(stepOf(worldAfter(state, planned(state, change)), change), undefined));
  it("a section that would be empty is refused with its file and line", () => {
    const alone = fileFactsOf(more.path, "backend console\n    server master3 192.168.55.21:8443\n");
    assert.throws(() => stepOf(withFiles(world, pools, alone), change), {
      name: "Refusal",
      message:
        /^lb-0\.example\.com: master-3\.example\.com is the last active server .* \/etc\/haproxy\/conf\.d\/30-console\.cfg line 2 \(backend console\)\. That backend would then have no active server/,
    });
  });
});

describe("a lost server line of a remaining master", () => {
  const { world, change } = removalPlanOf(4, []);
  const leaves = removalPlanOf(4, [3]).change;
  const knownLines = serverLinesToStore(world, change, lb0, {});
  const lost = withText(world, withoutServerLine(2));

  it("is restored byte for byte by an edit and a reload", () => {
    const step = planned(lost, change, lb0, knownLines);
    assert.deepEqual(
      step.edits.map(({ after: text }) => text),
      [haproxyText(4, false)],
    );
    assert.equal(
      step.title,
      `restore the missing server lines of ${master(2)}, reload haproxy, verify that the masters' servers are UP`,
    );
    assert.deepEqual([step.gone, step.drain, step.peers, step.up], [[], [], [], [api(0), api(1), api(2), api(3)]]);
    assert.deepEqual(step.commands, [configCheckCommand(factsOf(lost)), "systemctl reload haproxy"]);
    assert.equal(stepOf(worldAfter(lost, step), change, lb0, knownLines), undefined);
  });
  it("is restored with its custom options and a neighbouring comment", () => {
    const withLine = (text: string) =>
      replaceOrThrow(
        text,
        "    server      master2 192.168.55.13:8443 check\n",
        "    # the one in the other room\n\tserver master2 192.168.55.13:8443  check weight 7\n",
      );
    const before = withHaproxyConfig(world, lb0, withLine);
    const remembered = serverLinesToStore(before, change, lb0, {});
    const gone = withHaproxyConfig(before, lb0, (text) => text.replace(/\tserver master2.*\n/, ""));
    assert.equal(planned(gone, change, lb0, remembered).edits[0]?.after, withLine(haproxyText(4, false)));
  });
  it("is not restored while the master is unreachable or its API is not ready", () => {
    const off = { readiness: { ready: false, asked: "/healthz/ready", seen: "HTTP 500" } };
    assert.equal(stepOf(withMaster(lost, master(2), off), change, lb0, knownLines), undefined);
    assert.equal(
      stepOf({ ...lost, hosts: { ...lost.hosts, [master(2)]: { unreachable: "x" } } }, change, lb0, knownLines),
      undefined,
    );
  });
  it("is not restored if no lines were stored", () => {
    assert.equal(stepOf(lost, change), undefined);
    assert.equal(stepOf(lost, change, lb0, serverLinesToStore(lost, change, lb0, {})), undefined);
  });
  it("is restored by the same edit and reload that remove a leaving master", () => {
    const step = planned(lost, leaves, lb0, serverLinesToStore(world, leaves, lb0, {}));
    assert.deepEqual(
      step.edits.map(({ after: text }) => text),
      [haproxyText(3, false)],
    );
    assert.equal(
      step.title,
      `remove ${master(3)} from the pools, restore the missing server lines of ${master(2)}, reload haproxy, verify that the remaining servers are UP`,
    );
    assert.deepEqual([step.gone, step.up], [[api(3)], [api(0), api(1), api(2)]]);
    assert.equal(step.commands?.filter((command) => command.startsWith("systemctl")).length, 1);
  });
  it("does not count as the section's other server, so removing the last listed server is refused", () => {
    // The removal is checked before lost lines are restored.
    const two = withText(world, haproxyText(4, false).replace(/ {4}server {6}master[0-2] .*\n/g, ""));
    assert.throws(() => stepOf(two, leaves, lb0, knownLines), /no active server to receive traffic/);
  });
  it("is not restored for a leaving master", () => {
    const gone = withText(world, haproxyText(3, false));
    const quiet = withBalancer(gone, lb0, ({ stats }) => ({
      stats: (stats ?? []).filter(({ server }) => server !== "master3"),
    }));
    assert.equal(stepOf(quiet, leaves, lb0, knownLines), undefined);
  });

  describe("whose section is gone", () => {
    const renamed = withHaproxyConfig(world, lb0, (text) =>
      withoutServerLine(2, text).replaceAll("atomic-openshift-api", "mgmt8443"),
    );
    it("does not block the run", () => {
      assert.equal(stepOf(renamed, change, lb0, knownLines), undefined);
      assert.deepEqual(planned(renamed, leaves, lb0, knownLines).gone, [
        { section: "backend mgmt8443", server: "master3" },
      ]);
    });
    it("is reported, except for hosts that have lines in other sections", () =>
      assert.deepEqual(describeLostServerLines(renamed, change, lb0, knownLines), [
        `${lb0}: The former haproxy backend of ${master(2)} no longer exists. The section \`backend atomic-openshift-api\` is no longer in /etc/haproxy/haproxy.cfg. Manually add this line to the backend that should send traffic to ${master(2)}. A \`.before-*\` copy has any masked words:\n  server      master2 ${masterAddress(2)}:8443 check`,
      ]));
    it("is not reported if the load balancer is unreachable", () =>
      assert.deepEqual(
        describeLostServerLines({ ...world, balancers: { [lb0]: { unreachable: "x" } } }, change, lb0, knownLines),
        [],
      ));
    it("is not reported if the load balancer has all its lines", () =>
      assert.deepEqual(describeLostServerLines(world, change, lb0, knownLines), []));
  });
  it("is restored under a free name and verified UP if its name now belongs to another host", () => {
    const taken = withHaproxyConfig(world, lb0, (text) =>
      replaceOrThrow(text, "192.168.55.13:8443", "192.168.55.99:8443"),
    );
    const { edits, up } = planned(taken, change, lb0, knownLines);
    assert.match(edits[0]?.after ?? "", /server +master4 192\.168\.55\.13:8443 check/);
    assert.deepEqual(up.map(({ server }) => server).sort(), ["master0", "master1", "master3", "master4"]);
    assert.deepEqual(describeLostServerLines(taken, change, lb0, knownLines), []);
  });

  describe("the lines that are stored in the state", () => {
    it("stores server lines as text, neighbouring lines as hashes, and no other lines", () => {
      const [first, ...others] = Object.entries(knownLines);
      const [of, text] = first ?? assert.fail();
      assert.deepEqual([of, others], ["/etc/haproxy/haproxy.cfg backend atomic-openshift-api", []]);
      assert.match(text, /^(?:~[0-9a-f]{4}\n){3} {4}server {6}master0 192\.168\.55\.8:8443 check\n/);
      const far = withHaproxyConfig(world, lb0, (whole) => `${whole}\n    # 1\n    # 2\n    # 3\n    # 4\n`);
      const [lines = ""] = Object.values(serverLinesToStore(far, change, lb0, {}));
      assert.match(lines, /master3 192\.168\.55\.21:8443 check(?:\n~[0-9a-f]{4}){3}$/);
    });
    it("keeps the position of a lost line", () =>
      assert.equal(serverLinesToStore(lost, change, lb0, knownLines), knownLines));
    it("keeps the previous lines if the file cannot be read or parsed", () => {
      assert.equal(serverLinesToStore(withFiles(world), change, lb0, knownLines), knownLines);
      const odd = withHaproxyConfig(world, lb0, (text) => replaceOrThrow(text, "192.168.55.8:8443", "$MASTER0"));
      assert.equal(serverLinesToStore(odd, change, lb0, knownLines), knownLines);
      assert.equal(serverLinesToStore({ ...world, balancers: {} }, change, lb0, knownLines), knownLines);
    });
    it("stores a new line once no line is missing", () => {
      const more = withHaproxyConfig(world, lb0, (text) => `${text}backend b\n    server m0 192.168.55.8:8443\n`);
      assert.deepEqual(Object.keys(serverLinesToStore(more, change, lb0, knownLines)), [
        "/etc/haproxy/haproxy.cfg backend atomic-openshift-api",
        "/etc/haproxy/haproxy.cfg backend b",
      ]);
    });
    it("keeps a leaving host's lines until its retirement has finished, so that a blocked drain can restore them", () => {
      const quiet = withText(world, haproxyText(3, false));
      assert.equal(serverLinesToStore(quiet, leaves, lb0, knownLines), knownLines);
      const retired = withLeaving(leaves, {});
      assert.doesNotMatch(JSON.stringify(serverLinesToStore(quiet, retired, lb0, knownLines)), /master3/);
    });
    it("keeps a leaving host's lines in sections that list no other master", () => {
      const changedWorld = withHaproxyConfig(
        world,
        lb0,
        (text) => `${text}backend b\n    server m3 192.168.55.21:80\n`,
      );
      assert.match(JSON.stringify(serverLinesToStore(changedWorld, leaves, lb0, knownLines)), /backend b/);
    });
  });
});

describe("the runtime commands for haproxy", () => {
  const { world, change } = removalPlanOf(4, [3]);
  const line = api(3);
  const plannedFor = (version: string) => {
    const facts = factsOf(withBalancer(world, lb1, { version }), lb1);
    return (["drain", "maint", "ready"] as const).map((state) => runtimeCommand(facts, line, state));
  };
  for (const version of ["1.5-dev22-1a34d57", "1.5-dev19", "1.4.27", "1.3.26"])
    it(`${version}: uses disable and enable`, () =>
      assert.deepEqual(plannedFor(version), [
        "disable server atomic-openshift-api/master3",
        "disable server atomic-openshift-api/master3",
        "enable server atomic-openshift-api/master3",
      ]));
  for (const version of ["1.5.18", "1.5.0", "1.8.4", "1.40.1", "2.6.12-1+deb12u1", "3.0-dev5", "unknown"])
    it(`${version}: sets the server's state`, () =>
      assert.deepEqual(
        plannedFor(version),
        ["drain", "maint", "ready"].map((state) => `set server atomic-openshift-api/master3 state ${state}`),
      ));
  it("the plan shows the runtime command", () => {
    const old = withBalancer(world, lb1, { version: "1.5-dev22-1a34d57" });
    assert.equal(planned(old, change, lb1).commands?.[0], "disable server atomic-openshift-api/master3");
  });
  it("the wait for open sessions uses the configured number of seconds", () =>
    assert.match(planned(world, declared(change, { drain: 7 }), lb1).commands?.[1] ?? "", /wait up to 7 s for/));
  it("without runtime commands, the wait for open sessions comes after the reload", () => {
    const kinds = (step: Balance): string[] => (step.commands ?? []).map((command) => command.replace(/ .*/, ""));
    assert.deepEqual(kinds(planned(world, change, lb1)), ["set", "#", "/usr/sbin/haproxy", "systemctl"]);
    assert.deepEqual(kinds(planned(world, change, lb0)), ["/usr/sbin/haproxy", "systemctl", "#"]);
  });
  it("waits for the connections to every address and port of the removed lines", () => {
    const more = withHaproxyConfig(
      world,
      lb0,
      (text) =>
        `${text}backend e\n    server e3 192.168.55.21:2379\n    server e0 192.168.55.8:2379\nbackend s\n    server s3 192.168.55.21\n    server s0 192.168.55.8\n`,
    );
    const peers = ["192.168.55.21:8443", "192.168.55.21:2379"];
    assert.deepEqual(planned(more, change).peers, peers);
    assert.match(
      planned(more, change).commands?.at(-1) ?? "",
      new RegExp(`60 s for the connections to ${peers.join(", ")} to close`),
    );
    assert.deepEqual(
      serverAddressesOf([{ port: undefined }], { name: "m", addresses: ["m.example.com", "fd00::1", "10.0.0.1"] }),
      ["[fd00::1]:8443", "10.0.0.1:8443"],
    );
  });
  it("sends no runtime commands with nbproc 2, because each process has its own state", () => {
    const two = withHaproxyConfig(world, lb1, (text) =>
      replaceOrThrow(text, "    daemon\n", "    daemon\n    nbproc 2\n"),
    );
    const step = planned(two, change, lb1);
    assert.deepEqual(step.drain, []);
    assert.deepEqual(step.commands?.slice(0, 2), [configCheckCommand(factsOf(two, lb1)), "systemctl reload haproxy"]);
    assert.deepEqual(step.gone, [line]);
  });
  it("`restart: true` restarts haproxy, and the plan shows that", () => {
    const step = planned(world, declared(change, { restart: true, service: "rh-haproxy18" }));
    assert.equal(step.commands?.[1], "systemctl restart rh-haproxy18");
    assert.match(step.title, /, restart rh-haproxy18, verify that the remaining servers are UP$/);
  });
});

describe("an earlier edit that haproxy has not loaded", () => {
  const { world, change } = removalPlanOf(4, [3]);
  const edited = withBalancer(withText(world, haproxyText(3, false)), lb0, { stats: undefined });
  it("is loaded and verified, even without statistics", () => {
    const step = planned(withBalancer(edited, lb0, { needsReload: true }), change);
    assert.deepEqual([step.edits, step.drain, step.gone], [[], [], []]);
    assert.equal(step.title, "reload haproxy, because it is still running with an older version of its configuration");
    assert.deepEqual(step.up, [api(0), api(1), api(2)]);
  });
  it("needs no step once it is loaded", () => assert.equal(stepOf(edited, change), undefined));
  it("is loaded even if no host leaves, as after restoring a lost line", () => {
    const step = planned(withBalancer(world, lb0, { needsReload: true }), changeWithout(4, []));
    assert.deepEqual([step.edits, step.gone, step.peers], [[], [], []]);
    assert.match(step.title, /is still running with an older version of its configuration$/);
    assert.equal(stepOf(world, changeWithout(4, [])), undefined);
  });
  it("needs no step if the load balancer is unreachable and no host leaves", () =>
    assert.deepEqual(planBalancer(lb0)(unreachable(world, lb0), changeWithout(4, [])), []));
  it("is loaded by a restart if that is configured", () =>
    assert.match(
      planned(withBalancer(edited, lb0, { needsReload: true }), declared(change, { restart: true })).title,
      /^restart haproxy, because it is still running with an older version/,
    ));
});

describe("host names on server lines", () => {
  const { world, change } = removalPlanOf(4, [3]);
  const named = (address: string, aliases: Readonly<Record<string, readonly string[]>>) =>
    withBalancer(
      withHaproxyConfig(world, lb0, (text) => replaceOrThrow(text, "192.168.55.21:8443", `${address}:8443`)),
      lb0,
      { aliases },
    );
  it("removes a line whose name resolves only to the leaving host", () => {
    const state = named("Console.example.com", { "console.example.com": ["192.168.55.21"] });
    const step = planned(state, change);
    assert.deepEqual(step.gone, [api(3)]);
    assert.equal(step.edits[0]?.after, haproxyText(3, false));
  });
  it("keeps a line whose name resolves to another host", () =>
    assert.equal(
      stepOf(withBalancer(named("c.example.com", { "c.example.com": ["192.168.55.99"] }), lb0, { stats: [] }), change),
      undefined,
    ));
  it("refuses a name that does not resolve, because the line's host is unknown", () => {
    for (const aliases of [{}, { "c.example.com": [] }])
      assert.throws(
        () => stepOf(named("c.example.com", aliases), change),
        /c\.example\.com:8443 does not resolve on the load balancer\. Line 26 of \S+haproxy\.cfg uses this address in backend atomic-openshift-api\. This run must remove the server lines of master-3/,
      );
  });
  it("accepts an unresolved name if the leaving host's line is known, or it belongs to another master or service", () => {
    const more = (line: string) => withHaproxyConfig(world, lb0, (text) => `${text}    server x ${line}\n`);
    for (const line of ["c.example.com:8443", "master-1.example.com:8443", "c.example.com:443"])
      assert.deepEqual(stepOf(more(line), change)?.gone, [api(3)], line);
    const alone = withHaproxyConfig(world, lb0, (text) => `${text}\nbackend b\n    server x c.example.com:443\n`);
    assert.deepEqual(stepOf(alone, change)?.gone, [api(3)]);
  });
  it("refuses a name that also resolves to other hosts, and reports the file and line", () =>
    assert.throws(
      () => stepOf(named("all.example.com", { "all.example.com": ["192.168.55.8", "192.168.55.21"] }), change),
      {
        name: "Refusal",
        message:
          "lb-0.example.com: The haproxy server address all.example.com:8443 refers to master-3.example.com and to other hosts. " +
          "Line 26 of /etc/haproxy/haproxy.cfg uses this address in backend atomic-openshift-api. The address resolves to 192.168.55.8 and 192.168.55.21. " +
          "This run must remove master-3.example.com from the pool. Removing the line would remove the other hosts too. " +
          "Replace the line with one server line for each IP address. Or remove the IP address of master-3.example.com from the DNS record of all.example.com.",
      },
    ));
  it("ignores a name that resolves to several remaining hosts", () => {
    const state = withBalancer(
      withHaproxyConfig(world, lb0, (text) => `${text}\nbackend all\n    server a all.example.com:8443\n`),
      lb0,
      { aliases: { "all.example.com": ["192.168.55.8", "192.168.55.12"] } },
    );
    const step = planned(state, change);
    assert.deepEqual([step.gone, step.up], [[api(3)], [api(0), api(1), api(2)]]);
  });
  it("finds a host that is declared by name through its addresses on the load balancer and their other names", () => {
    const byName: Change = withLeaving(change, asMasters({ [master(3)]: "m3.example.com" }));
    const aliases = { "m3.example.com": ["192.168.55.21", "FD00::21"], "c.example.com": ["fd00:0::21"] };
    const state = withBalancer(
      withHaproxyConfig(
        world,
        lb0,
        (text) => `${text}\nbackend all\n    server a c.example.com:8443\n    server b 192.168.55.8:8443\n`,
      ),
      lb0,
      { aliases },
    );
    assert.deepEqual(planned(state, byName).gone, [api(3), { section: "backend all", server: "a" }]);
    assert.deepEqual(
      new Set(identityAtBalancer(factsOf(state), master(3), byName).addresses),
      new Set(["m3.example.com", "192.168.55.21", "fd00:0:0:0:0:0:0:21", "c.example.com"]),
    );
    assert.equal(
      stepOf(withBalancer(state, lb0, { aliases: {}, config: factsOf(world).config, stats: [] }), byName),
      undefined,
      "without them nothing tells that it is that host",
    );
  });
});

describe("a restart disables only the API lines, but a retirement removes all of the host's lines", () => {
  const { world, change } = removalPlanOf(4, [3]);
  const more = [
    "backend etcd",
    ...[0, 1, 3].map((n) => `    server e${n} ${masterAddress(n)}:2379 check`),
    "backend any",
    ...[0, 1, 3].map((n) => `    server a${n} ${masterAddress(n)} check`),
    "",
  ].join("\n");
  const state = withHaproxyConfig(
    withHaproxyConfig(world, lb0, (text) => text + more),
    lb1,
    (text) => text + more,
  );
  it("a retirement removes the lines for every port", () =>
    assert.deepEqual(planned(state, change).gone, [
      api(3),
      { section: "backend etcd", server: "e3" },
      { section: "backend any", server: "a3" },
    ]));
  it("only API lines are verified as UP", () =>
    assert.deepEqual(
      planned(state, change).up.map(({ server }) => server),
      ["master0", "a0", "master1", "a1", "master2"],
    ));
  it("a restart drains the lines with port 8443 and the lines without a port", () => {
    assert.equal(
      describePoolRemoval(state, lb1, master(0), change),
      "set server atomic-openshift-api/master0 state drain; set server any/a0 state drain",
    );
    const facts = factsOf(state, lb1);
    assert.deepEqual(
      apiLines(facts.config, identityAtBalancer(facts, master(0), change)).map(({ server }) => server),
      ["master0", "a0"],
    );
  });
  it("without the socket, a restart checks only the API lines for a last enabled server", () => {
    const alone = `backend etcd\n    server e0 ${masterAddress(0)}:2379 check\n`;
    assert.equal(
      describePoolRemoval(
        withHaproxyConfig(world, lb0, (text) => text + alone),
        lb0,
        master(0),
        change,
      ),
      " # add `disabled` to the master's server lines, then reload haproxy",
    );
    const refused = `backend other\n    server e0 ${masterAddress(0)}:8443 check\n`;
    assert.throws(
      () =>
        describePoolRemoval(
          withHaproxyConfig(world, lb0, (text) => text + refused),
          lb0,
          master(0),
          change,
        ),
      /^Refusal: lb-0\.example\.com: master-0\.example\.com is the last enabled server .* \/etc\/haproxy\/haproxy\.cfg line \d+ \(backend other\)/,
    );
  });
});

describe("detecting that a master is out of service", () => {
  const { world, change } = removalPlanOf(4, [3]);
  const status = (text: string, check = "L4OK") =>
    withBalancer(world, lb0, ({ stats }) => ({
      stats: (stats ?? []).map((row) => (row.server === "master1" ? { ...row, status: text, check } : row)),
    }));
  const cases: [status: string, out: boolean][] = [
    ["MAINT", true],
    ["MAINT (via atomic-openshift-api/master0)", true],
    ["DRAIN", true],
    ["MAINT (resolution)", false],
    ["UP", false],
    ["DOWN", false],
    ["NOLB", false],
    ["no check", false],
  ];
  for (const [text, out] of cases) it(text, () => assert.equal(isOutOfPool(status(text), change, lb0, master(1)), out));
  it("recognizes a line that this program disabled in the file", () => {
    const off = withHaproxyConfig(world, lb0, (text) =>
      replaceOrThrow(text, "192.168.55.12:8443 check", "192.168.55.12:8443 check disabled #openshift-masters"),
    );
    assert.equal(isOutOfPool(off, change, lb0, master(1)), true);
    assert.equal(isOutOfPool(off, change, lb0, master(0)), false);
  });
  it("neither disables nor re-enables a line that someone else disabled", () => {
    const off = withHaproxyConfig(status("MAINT"), lb0, (text) =>
      replaceOrThrow(text, "192.168.55.12:8443 check", "192.168.55.12:8443 check disabled"),
    );
    assert.equal(isOutOfPool(off, change, lb0, master(1)), false);
    const facts = factsOf(off);
    const node = identityAtBalancer(facts, master(1), change);
    assert.deepEqual([serverStateEdits(lb0, facts, node, true), serverStateEdits(lb0, facts, node, false)], [[], []]);
    assert.deepEqual(toggleableApiLines(facts.config, node), []);
  });
  it("ignores a line with weight 0, and a line for a port other than the API's", () => {
    const light = withHaproxyConfig(world, lb0, (text) =>
      replaceOrThrow(text, "192.168.55.12:8443 check", "192.168.55.12:8443 check weight 0"),
    );
    // haproxy reports a server with weight 0 as DRAIN.
    const drained = withBalancer(light, lb0, ({ stats }) => ({
      stats: (stats ?? []).map((row) => (row.server === "master1" ? { ...row, status: "DRAIN" } : row)),
    }));
    assert.equal(isOutOfPool(drained, change, lb0, master(1)), false);
    assert.deepEqual(planned(drained, change).up, [api(0), api(2)]);
    const etcd = withHaproxyConfig(
      world,
      lb0,
      (text) => `${text}backend e\n    server e1 192.168.55.12:2379 disabled\n`,
    );
    assert.equal(isOutOfPool(etcd, change, lb0, master(1)), false);
  });
  it("re-enables a master that a killed run left disabled before any other step", () => {
    const settled = [0, 1, 2].reduce(
      (state, n) =>
        withMaster(state, master(n), ({ files }) => ({
          files: {
            ...(files.masterConfig && {
              masterConfig: fileFactsOf(
                files.masterConfig.path,
                files.masterConfig.text
                  .replace("  - https://master-3.example.com:2379\n", "")
                  .replace("masterCount: 4", "masterCount: 3"),
              ),
            }),
          },
        })),
      status("DRAIN"),
    );
    assert.deepEqual(
      planMasterConfig(settled, change).map((step) => `${step.do} ${step.host} ${step.title}`),
      [`put-back ${lb0} put ${master(1)} back into the load balancer pools`],
    );
  });
});

describe("detecting that a server is UP", () => {
  const row = (status: string, check = "L7OK") => ({ backend: "b", server: "s", status, check, sessions: 0 });
  const cases: [status: string, check: string, serving: boolean][] = [
    ["UP", "L7OK", true],
    ["UP", "* L7OK", true],
    ["UP (via a/b)", "", true],
    ["no check", "", true],
    ["UP", "", true],
    ["UP", "INI", false],
    ["UP", "* INI", false],
    ["UP (via a/b)", "INI", false],
    ["UP 1/3", "L7OK", false],
    ["DOWN", "L4CON", false],
    ["DOWN 2/3", "L4CON", false],
    ["NOLB", "L7OKC", false],
    ["MAINT", "", false],
    ["DRAIN", "L7OK", false],
  ];
  for (const [status, check, serving] of cases)
    it(`${status}, checked ${check || "never"}`, () => assert.equal(isServing(row(status, check)), serving));
  it("uses only the row with the same backend and server name", () => {
    const line = { section: "listen b", server: "s" };
    assert.equal(isServerUp([row("UP")], line), true);
    assert.equal(isServerUp([row("UP")], { ...line, server: "t" }), false);
    assert.equal(isServerUp([row("UP")], { ...line, section: "listen c" }), false);
    assert.equal(isServerUp([], line), false);
  });
});
