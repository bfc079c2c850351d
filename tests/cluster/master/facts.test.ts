import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { readFileSync } from "node:fs";
import { describe, it } from "node:test";
import { parseClusterFacts } from "../../../providers/cluster/api/facts.ts";
import { parseBalancerFacts } from "../../../providers/cluster/haproxy/facts.ts";
import { parseMasterFacts, parseNodeFacts } from "../../../providers/cluster/master/facts.ts";
import { QueryFailed, isReachable } from "../../../providers/formats/facts.ts";
import { fc } from "../../support/fast-check.ts";
import { jsonPart, leasesPart, podRowOf, readyNodeRow, rowOf, rowsPart } from "../../support/oc-output.ts";
import {
  type FakePart,
  balancerParts,
  ca,
  caFactsAt,
  clusterParts,
  configuredAt,
  etcdConfText,
  master,
  masterParts,
  memberIdOf,
  missingService,
  nodeParts,
  probeOutput,
  probedAt,
  sha256OfText,
  startedAt,
} from "../../support/world.ts";

const fixture = (name: string): string => readFileSync(new URL(`../../fixtures/${name}`, import.meta.url), "utf8");
const sha256 = (bytes: string | Buffer): string => createHash("sha256").update(bytes).digest("hex");
/** Returns the facts of a healthy master in a cluster of four, with some parts overridden. `undefined` removes a part. */
const factsWith = (parts: Record<string, FakePart | undefined> = {}, n = 1) =>
  parseMasterFacts(probeOutput(withoutParts(masterParts(n, 4), parts)));
const balancerFrom = (parts: Record<string, FakePart | undefined> = {}) =>
  parseBalancerFacts(
    probeOutput(withoutParts(balancerParts("lb-0.example.com", 4), parts)),
    "/etc/haproxy/haproxy.cfg",
  );
const cluster = (parts: Record<string, FakePart | undefined> = {}, leaving: string[] = []) =>
  parseClusterFacts(probeOutput(withoutParts(clusterParts(4, leaving), parts)));
function withoutParts(
  parts: Record<string, FakePart>,
  changed: Record<string, FakePart | undefined>,
): Record<string, FakePart> {
  return Object.fromEntries(
    Object.entries({ ...parts, ...changed }).flatMap(([name, given]) => (given === undefined ? [] : [[name, given]])),
  );
}

function parsesOrFailsQuery(parse: () => object): boolean {
  try {
    return "identity" in parse();
  } catch (error) {
    return error instanceof QueryFailed;
  }
}

describe("parseMasterFacts", () => {
  it("parses all facts of a healthy master", () => {
    const facts = factsWith();
    assert.deepEqual(facts.identity, {
      hostname: "master-1.example.com",
      machineId: createHash("md5").update("master-1.example.com").digest("hex"),
      time: probedAt,
      fullName: "master-1.example.com",
      addresses: ["192.168.55.12"],
    });
    assert.deepEqual(facts.files.etcdConf, {
      path: "/etc/etcd/etcd.conf",
      text: etcdConfText(1, 4),
      sha256: sha256(etcdConfText(1, 4)),
    });
    assert.deepEqual(
      Object.values(facts.files).map((file) => file.path),
      [
        "/etc/etcd/etcd.conf",
        "/etc/origin/master/master-config.yaml",
        "/etc/origin/master/master.env",
        "/etc/sysconfig/flanneld",
        "/etc/origin/node/pods/etcd.yaml",
      ],
    );
    assert.deepEqual(facts.unreadable, []);
    assert.deepEqual(facts.pods, ["apiserver.yaml", "controller.yaml", "etcd.yaml"]);
    assert.equal(facts.configChanged, configuredAt);
    assert.deepEqual(facts.listeners, [
      { port: 2379, since: startedAt },
      { port: 8443, since: startedAt },
      { port: 8444, since: startedAt },
    ]);
    assert.deepEqual(facts.nodeService, { unit: "origin-node", active: true, enabled: true, stale: false });
    assert.deepEqual(facts.flanneld, { unit: "flanneld", active: true, enabled: true, stale: false });
    assert.equal(facts.freeForBackup, 30_000_000 * 1024);
    assert.equal(facts.totalForBackup, 41_152_736 * 1024);
    assert.equal(facts.backupBytes, 1300 * 1024);
    assert.deepEqual(facts.authority, []);
    assert.deepEqual(facts.readiness, { ready: true, asked: "/healthz/ready", seen: "HTTP 200" });
    assert.equal(facts.etcdOutput, "");
    assert.equal(facts.etcd?.via, "host");
    assert.equal(facts.etcd.healthy, true);
    assert.equal(facts.etcd.v2, true);
    assert.deepEqual(facts.etcd.alarms, []);
    assert.deepEqual(
      facts.etcd.members.map(({ id }) => id),
      [0, 1, 2, 3].map(memberIdOf),
    );
    assert.deepEqual(facts.etcd.status, {
      endpoint: "https://192.168.55.12:2379",
      clusterId: "cdf818194e3a8c32",
      memberId: memberIdOf(1),
      leaderId: memberIdOf(0),
      revision: "9007199254741001",
      version: "3.2.32",
      dbSize: 25165824,
    });
  });

  it("has no facts for empty output", () => assert.throws(() => parseMasterFacts(""), QueryFailed));

  describe("an answer that cannot be true", () => {
    const required = [
      ["time", ""],
      ["config-mtime", ""],
      ["api-port", ""],
      ["service:origin-node", "LoadState=loaded\nUnitFileState=enabled\n"],
    ] as const;
    for (const [name, output] of required)
      it(`fails the probe in ${name}`, () => assert.throws(() => factsWith({ [name]: output }), QueryFailed));
    const optional: readonly (readonly [name: string, output: FakePart, gap: RegExp])[] = [
      ["free", "/dev/vda1 40G 9G 30G 24% /\n", /^the free space .*unexpected output/],
      ["backup-size", "1.2M\t/etc/origin\n", /^the size of its backup .*unexpected output/],
      ["v2", ["Error:  client: etcd cluster is unavailable\n", 0], /^whether etcd has v2 keys .*unavailable/],
      ["api-port", { state: "unreadable" }, /^whether its API server uses port 8443/],
      ["started", "2379 811 1\n8443 0 0\n", /has loaded the current configuration .*its process/],
    ];
    for (const [name, output, gap] of optional)
      it(`is listed as not checked in ${name}`, () =>
        assert.match(factsWith({ [name]: output }).notChecked?.join() ?? "", gap));
  });

  it("takes the API's port from a configuration in a style that the script does not know", () =>
    assert.equal(factsWith({ "master-config": '{"servingInfo": {"bindAddress": "0.0.0.0:443"}}' }).apiPort, 443));

  it("lists an optional fact that is unknown", () =>
    assert.deepEqual(factsWith({ "full-name": ["", 124] }).notChecked, ["its full host name (timed out)"]));

  it("reports arbitrary output as a failed query at worst", () => {
    const names = Object.keys(masterParts(1, 4));
    const given = fc.oneof(fc.string({ unit: "binary" }), fc.tuple(fc.string({ unit: "binary" }), fc.nat(255)));
    fc.assert(
      fc.property(fc.constantFrom(...names), given, (name, output) =>
        parsesOrFailsQuery(() => factsWith({ [name]: output })),
      ),
      { seed: 1 },
    );
  });

  describe("files", () => {
    it("hashes the original bytes, and preserves text that is not UTF-8", () => {
      const bytes = Buffer.from([0x41, 0xe9, 0x0a, 0xff]);
      const file = factsWith({ "etcd.conf": bytes }).files.etcdConf;
      assert.equal(file?.sha256, sha256(bytes));
      assert.equal(file.text, "A\udce9\n\udcff");
    });
    it("preserves UTF-8, including a byte order mark", () => {
      const text = "\ufeffname: müller\r\n";
      assert.equal(factsWith({ "master.env": text }).files.masterEnv?.text, text);
    });
    it("distinguishes an empty file from a missing file", () => {
      assert.equal(factsWith({ "master.env": "" }).files.masterEnv?.text, "");
      const gone = factsWith({ "master.env": { state: "absent" } });
      assert.equal("masterEnv" in gone.files, false);
      assert.deepEqual(gone.unreadable, []);
    });
    it("reports why a file cannot be edited", () => {
      const facts = factsWith({ "master-config": { state: "large" }, flanneld: { state: "unreadable" } });
      assert.deepEqual(facts.unreadable, [
        "/etc/origin/master/master-config.yaml is larger than 4 MiB",
        "/etc/sysconfig/flanneld is not a readable file",
      ]);
      assert.equal(facts.files.masterConfig, undefined);
    });
  });

  describe("services", () => {
    const service = (text: string) => factsWith({ "service:flanneld": text }).flanneld;
    const cases: [text: string, active: boolean, enabled: boolean][] = [
      ["LoadState=loaded\nActiveState=active\nUnitFileState=enabled\n", true, true],
      ["LoadState=loaded\nActiveState=activating\nUnitFileState=enabled-runtime\n", true, true],
      ["LoadState=masked\nActiveState=active\nUnitFileState=masked\n", true, false],
      ["LoadState=loaded\nActiveState=failed\nUnitFileState=disabled\n", false, false],
      ["LoadState=loaded\nActiveState=inactive\nUnitFileState=masked\n", false, false],
      ["LoadState=loaded\nActiveState=deactivating\nUnitFileState=\n", false, false],
    ];
    for (const [text, active, enabled] of cases)
      it(text.replaceAll("\n", " "), () =>
        assert.deepEqual(service(text), {
          unit: "flanneld",
          active,
          enabled,
          stale: false,
          ...(text.includes("=activating") && { isStarting: true }),
        }),
      );
    it("reports no service only if systemd says that the unit is missing", () => {
      assert.equal(service("LoadState=not-found\nActiveState=inactive\nUnitFileState=\n"), undefined);
      assert.throws(() => service(""), /systemctl did not report the unit's state/);
    });
    it("reports flanneld as stale if it started before its file was written", () =>
      assert.equal(factsWith({ "stale:flanneld": "stale\n" }).flanneld?.stale, true));
    it("finds the node service of OpenShift Enterprise", () => {
      const loaded = "LoadState=loaded\nActiveState=active\nUnitFileState=enabled\n";
      const none = "LoadState=not-found\nActiveState=inactive\nUnitFileState=\n";
      const facts = factsWith({ "service:origin-node": none, "service:atomic-openshift-node": loaded });
      assert.equal(facts.nodeService?.unit, "atomic-openshift-node");
    });
  });

  describe("readiness", () => {
    const cases: [text: string, ready: boolean, asked: string, what: string][] = [
      ["healthz/ready\nok\n200", true, "/healthz/ready", "HTTP 200"],
      ["readyz\nok\n200", true, "/readyz", "HTTP 200"],
      ["healthz/ready\n[+]ping ok\n[-]etcd failed\nhealthz check failed\n500", false, "/healthz/ready", "HTTP 500"],
      ["readyz\nnot ok\n200", false, "/readyz", "HTTP 200"],
      ["readyz\n<html>login</html>\n200", false, "/readyz", "HTTP 200"],
      ["readyz\n\n000", false, "/readyz", "no HTTP response"],
      ["readyz\nForbidden\n403", false, "/readyz", "HTTP 403"],
      ["readyz\nok\n\x1b[2J", false, "/readyz", "HTTP \\x1b[2J"],
    ];
    for (const [text, ready, asked, what] of cases)
      it(JSON.stringify(text), () =>
        assert.deepEqual(factsWith({ ready: `${text}\n` }).readiness, { ready, asked, seen: what }),
      );
  });

  describe("etcd", () => {
    const etcd = (parts: Record<string, FakePart | undefined>) => {
      const { etcd, etcdOutput } = factsWith(parts);
      return { etcd, etcdOutput };
    };
    const assertNoEtcdFacts = (parts: Record<string, FakePart | undefined>, reason: RegExp) => {
      const { etcd: facts, etcdOutput } = etcd(parts);
      assert.equal(facts, undefined);
      assert.match(etcdOutput, reason);
    };
    it("reports that nothing listens if etcd was not queried", () =>
      assertNoEtcdFacts(
        { members: { state: "absent" }, status: undefined, health: undefined },
        /^nothing listens on port 2379$/,
      ));
    it("reports that there is no way to run etcdctl", () =>
      assertNoEtcdFacts({ via: "none\n" }, /no tool to query etcd with \(etcdctl, master-exec or oc\)/));
    it("detects a missing pod although master-exec exits with 0", () =>
      assertNoEtcdFacts(
        { via: "master-exec\n", members: ["Component etcd is stopped or not running\n", 0] },
        /^Component etcd is stopped or not running$/,
      ));
    it("rejects an empty member list", () => assertNoEtcdFacts({ members: ["", 0] }, /^no response$/));
    it("rejects the member list of a failed command, whatever it prints", () =>
      assertNoEtcdFacts({ members: [`${memberIdOf(0)}, started, a, https://a:2380, https://a:2379\n`, 1] }, /started/));
    it("rejects a member list with a malformed line", () =>
      assertNoEtcdFacts(
        { members: [`${memberIdOf(0)}, started, a, https://a:2380, https://a:2379\nrm, -rf\n`, 0] },
        /The unexpected output is "rm, -rf"/,
      ));
    it("escapes control characters in the error", () =>
      assertNoEtcdFacts({ members: ["\x1b]0;owned\x07\n\x1b[2Jgone\n", 1] }, /^\\x1b\]0;owned\\x07 \/ \\x1b\[2Jgone$/));
    it("has no etcd facts if the status is not JSON", () =>
      assertNoEtcdFacts({ status: ["[oops\n", 0] }, /Could not parse the output of `etcdctl endpoint status`/));
    it("leaves the status unknown if its command failed", () =>
      assert.equal(etcd({ status: ["[]", 1] }).etcd?.status, undefined));
    it("skips a warning before the JSON", () => {
      const [json, exit] = masterParts(1, 4)["status"] as [string, number];
      assert.equal(etcd({ status: [`WARN: x\n${json}`, exit] }).etcd?.status?.memberId, memberIdOf(1));
    });
    it("reads the health from the member's own line", () => {
      const health = (text: string, exit = 0) => etcd({ health: [text, exit] }).etcd?.healthy;
      assert.equal(health("https://a:2379 is healthy: took = 1ms\n"), true);
      assert.equal(health("https://a:2379 is unhealthy: refused\n", 1), false);
      assert.equal(health("https://a:2379 is healthy: took = 1ms\n", 1), false);
      assert.equal(health("cluster is healthy\n"), false);
      assert.equal(health(""), false);
      assert.equal(health(fixture("etcdctl/v3.2-endpoint-health.txt")), false);
    });
    it("treats missing health output as unhealthy", () => {
      const { etcd: facts } = etcd({ health: undefined });
      assert.deepEqual([facts?.healthy, facts?.detail], [false, "no response"]);
    });
    it("parses alarms, with hexadecimal member ids", () =>
      assert.deepEqual(etcd({ alarms: [fixture("etcdctl/v3-alarm-list.txt"), 0] }).etcd?.alarms, [
        { memberId: "91bc3c398fb3c146", alarm: "NOSPACE" },
        { memberId: "5ee0b4528001", alarm: "CORRUPT" },
      ]));
    it("reports keys in the v2 store only if `ls` lists some", () => {
      const v2 = (text: string, exit: number) => etcd({ v2: [text, exit] }).etcd?.v2;
      assert.equal(v2("/openshift.com\n", 0), true);
      assert.equal(v2("", 0), false);
      assert.equal(v2("/openshift.com\n", 1), false);
      assert.equal(v2("Error:  client: etcd cluster is unavailable\n", 0), false);
    });
    it("parses a recorded member list with an unstarted member, and preserves the ids", () => {
      const members = etcd({ members: [fixture("etcdctl/v3.2-member-list.txt"), 0] }).etcd?.members;
      assert.deepEqual(
        members?.map(({ id, started }) => `${id} ${started}`),
        ["2a529ba1840722c0 true", "5ee217d19001 true", "8372784203e11288 false", "ed4f0efd277d7599 true"],
      );
    });
    it("treats the member as unhealthy if its alarms cannot be listed", () => {
      for (const [alarms, detail] of [
        [["Error: context deadline exceeded\n", 1], "Error: context deadline exceeded"],
        [{ state: "absent" }, "no response"],
      ] as const) {
        const facts = etcd({ alarms }).etcd;
        assert.deepEqual([facts?.healthy, facts?.detail, facts?.alarms], [false, detail, []]);
      }
    });
  });

  it("distinguishes a full backup disk from unknown free space", () => {
    const free = (df: string) => factsWith({ free: `${df}\n900\t/etc/origin\n` }).freeForBackup;
    assert.equal(free("/dev/vda1 41152736 41152736 0 100% /backup"), 0);
    assert.equal(free("overlay 41152736 9000000 512 24% /"), 512 * 1024);
    assert.equal(free("/dev/sdb1 41152736 9000000 512 24% /mnt/my backups"), 512 * 1024);
    assert.equal(free("df: /backup: No such file or directory"), undefined);
    assert.equal(free(""), undefined);
    assert.equal(factsWith({ free: { state: "absent" } }).freeForBackup, undefined);
  });

  it("uses 0 for an unknown process start time", () =>
    assert.deepEqual(factsWith({ started: "8443 0 0\n8444 12 0\n" }).listeners, [
      { port: 8443, since: 0 },
      { port: 8444, since: 0 },
    ]));

  it("parses the CAs of the first master", () => {
    const { authority, trust, openssl } = factsWith({}, 0);
    assert.deepEqual(authority, [
      caFactsAt("/etc/origin/master/ca.serial.txt", "1F"),
      caFactsAt("/etc/etcd/ca/serial", "0A"),
    ]);
    assert.deepEqual([trust, openssl], [{ openshift: [ca.openshift], etcd: [ca.etcd] }, true]);
  });
  it("escapes a malformed serial, drops invalid hashes, and leaves missing values empty", () => {
    const lines = [
      "/etc/etcd/ca/serial \x1b[1m",
      `/etc/origin/master/etc/etcd/ca/serial - - ${ca.etcd} - -`,
      `/etc/origin/master/ca.serial.txt 1F ${ca.etcd.toUpperCase()} x keys ${ca.etcd.slice(1)}`,
      `/etc/a/ca/serial 1 ${ca.etcd} ${ca.openshift} key links`,
      "sha256sum: 'standard input': Input/output error",
    ];
    const nothing = { certificate: [], key: false, digest: "" };
    assert.deepEqual(factsWith({ authority: `${lines.join("\n")}\n` }).authority, [
      { path: "/etc/etcd/ca/serial", serial: "\\x1b[1m", ...nothing },
      { path: "/etc/origin/master/etc/etcd/ca/serial", serial: "", ...nothing },
      { path: "/etc/origin/master/ca.serial.txt", serial: "1F", ...nothing },
      { path: "/etc/a/ca/serial", serial: "1", certificate: [ca.etcd, ca.openshift], key: true, digest: "links" },
    ]);
  });
  it("lists each certificate of a trusted bundle once", () => {
    const lines = ["a", "b", "a", "not a hash"].map(
      (text) => `/etc/etcd/ca.crt ${text.length > 1 ? text : sha256OfText(text)}\n`,
    );
    assert.deepEqual(factsWith({ trust: lines.join("") }).trust, {
      openshift: [],
      etcd: [sha256OfText("a"), sha256OfText("b")],
    });
    assert.equal(factsWith({ openssl: "" }).openssl, false);
  });
  it("detects whether etcd's data exists", () =>
    assert.deepEqual(
      [{}, { "etcd-data": "" }].map((parts) => factsWith(parts).etcdData),
      [true, false],
    ));

  it("handles an empty and a missing manifest folder", () => {
    assert.deepEqual(factsWith({ pods: "" }).pods, []);
    const names = factsWith({ pods: "ls: cannot access '/etc/origin/node/pods': No such file or directory\n" }).pods;
    assert.equal(
      names.some((file) => file.endsWith(".yaml")),
      false,
    );
  });
});

describe("parseBalancerFacts", () => {
  it("parses a healthy haproxy", () => {
    const facts = balancerFrom();
    assert.deepEqual(
      facts.config.files.map(({ path }) => path),
      ["/etc/haproxy/haproxy.cfg"],
    );
    assert.deepEqual(
      [facts.valid, facts.active, facts.canReload, facts.version, facts.socket],
      [true, true, true, "2.6.12-1+deb12u1", "/var/lib/haproxy/stats"],
    );
    assert.deepEqual(
      facts.stats?.map(({ backend, server, status }) => `${backend}/${server} ${status}`),
      [0, 1, 2, 3].map((n) => `atomic-openshift-api/master${n} UP`),
    );
    assert.deepEqual(facts.through, { ready: true, asked: "/healthz/ready", seen: "HTTP 200" });
  });
  it("has no facts for empty output", () => {
    assert.throws(() => parseBalancerFacts("", "/c"), QueryFailed);
  });
  for (const [state, problem] of [
    ["absent", "does not exist"],
    ["large", "is larger than 4 MiB, which is the most that openshift-masters can read"],
    ["unreadable", "is not a readable file"],
  ] as const)
    it(`reports a configuration that is ${state}`, () => {
      const facts = balancerFrom({ "config:1": { state } });
      assert.deepEqual([facts.config.files, facts.filesOutput], [[], `/etc/haproxy/haproxy.cfg ${problem}`]);
      assert.equal(facts.filesFix, state === "large" ? "Make that file smaller." : undefined);
    });
  it("keeps the last four lines of `haproxy -c`, escaped", () => {
    const facts = balancerFrom({ valid: ["1\n2\n[ALERT] \x1b[31mparsing\n4\n5\n", 1] });
    assert.deepEqual([facts.valid, facts.checkOutput], [false, "2 / [ALERT] \\x1b[31mparsing / 4 / 5"]);
  });
  it("leaves the statistics undefined if no socket provides them", () => {
    assert.equal(balancerFrom({ stats: undefined }).stats, undefined);
    assert.equal(
      balancerFrom({
        stats: ["cannot use the haproxy socket: neither socat nor python is installed on this host\n", 1],
      }).stats,
      undefined,
    );
    assert.equal(balancerFrom({ stats: ["Permission denied\n", 0] }).stats, undefined);
  });
  it("parses the statistics of haproxy 1.5 and 2.6", () => {
    for (const version of ["1.5", "2.6"])
      assert.ok(
        (balancerFrom({ stats: [fixture(`haproxy/show-stat-${version}.csv`), 0] }).stats?.length ?? 0) > 0,
        version,
      );
  });
  it("does not throw for truncated statistics", () =>
    assert.equal(balancerFrom({ stats: ["# pxname,svname,scur,status,type,\napi,m0,", 0] }).stats, undefined));
  it("reports arbitrary output as a failed query at worst", () => {
    const names = Object.keys(balancerParts("lb-0.example.com", 4));
    fc.assert(
      fc.property(fc.constantFrom(...names), fc.string({ unit: "binary" }), (name, output) =>
        parsesOrFailsQuery(() => balancerFrom({ [name]: output })),
      ),
    );
  });
  it("treats a reloading unit as active and a failed one as inactive, and reads CanReload", () => {
    assert.equal(balancerFrom({ service: "LoadState=loaded\nActiveState=reloading\nCanReload=yes\n" }).active, true);
    const failed = balancerFrom({ service: "LoadState=loaded\nActiveState=failed\nCanReload=no\n" });
    assert.deepEqual([failed.active, failed.canReload], [false, false]);
  });
});

describe("parseNodeFacts", () => {
  it("parses a node with flannel", () => {
    const facts = parseNodeFacts(probeOutput(nodeParts("node-0.example.com", 2)));
    assert.match(facts.flanneldFile?.text ?? "", /^FLANNEL_ETCD_ENDPOINTS=https:\/\/master-0/m);
    assert.deepEqual(facts.flanneld, { unit: "flanneld", active: true, enabled: true, stale: false });
  });
  it("parses a node without flannel", () => {
    const facts = parseNodeFacts(
      probeOutput({ ...nodeParts("n", 2), flanneld: { state: "absent" }, "service:flanneld": missingService }),
    );
    assert.deepEqual([facts.flanneldFile, facts.flanneld], [undefined, undefined]);
  });
});

describe("parseClusterFacts", () => {
  it("parses a healthy cluster, with the pods of a retiring host", () => {
    const facts = cluster({}, [master(3)]);
    assert.deepEqual(facts.unknown, []);
    const known = {
      address: "192.168.55.8",
      master: true,
      created: 1_698_832_800,
      addresses: ["192.168.55.8"],
      marks: { labels: ["node-role.kubernetes.io/master=true", "zone=a"], taints: [] },
    };
    assert.deepEqual(facts.nodes[0], { name: master(0), unschedulable: false, ready: true, ...known });
    assert.equal(facts.nodes[4]?.master, false);
    assert.equal(facts.nodes.length, 5);
    assert.deepEqual(facts.endpoints, {
      addresses: ["192.168.55.8", "192.168.55.12", "192.168.55.13", "192.168.55.21"],
      ports: { https: 8443, dns: 8053, "dns-tcp": 8053 },
    });
    assert.deepEqual(facts.controllers, { "openshift-master-controllers": "master-0.example.com" });
    assert.deepEqual(facts.pods[master(3)]?.[0], {
      namespace: "kube-system",
      name: "master-api-master-3.example.com",
      uid: "5b1d9a",
      owner: "",
      controller: "",
      mirror: true,
      localData: false,
      phase: "Running",
    });
    assert.equal(facts.pods[master(3)]?.length, 4);
  });
  it("parses a cordoned node, a node that is not ready, and a pod with local data", () => {
    const facts = cluster({
      nodes: rowsPart(readyNodeRow("a", true), rowOf({ name: "b", is: "Ready Unknown " })),
      "pods:a": rowsPart(podRowOf("ns/p", "", { emptyDir: "", phase: "Pending", uid: "4be1" })),
    });
    assert.deepEqual(
      facts.nodes.map(({ name, unschedulable, ready }) => ({ name, unschedulable, ready })),
      [
        { name: "a", unschedulable: true, ready: true },
        { name: "b", unschedulable: false, ready: false },
      ],
    );
    assert.deepEqual(facts.pods["a"], [
      {
        namespace: "ns",
        name: "p",
        uid: "4be1",
        owner: "",
        controller: "",
        mirror: false,
        localData: true,
        phase: "Pending",
      },
    ]);
  });
  it("recognizes masters by their labels, in the formats of 3.11 and of later versions", () => {
    const labels: [string[], boolean][] = [
      [["beta.kubernetes.io/os linux", "node-role.kubernetes.io/master true"], true],
      [["node-role.kubernetes.io/master "], true],
      [["node-role.kubernetes.io/control-plane "], true],
      [["openshift.io/role master", "x y"], true],
      [["node-role.kubernetes.io/infra true"], false],
      [["my-node-role.kubernetes.io/master true"], false],
      [[], false],
    ];
    for (const [label, is] of labels)
      assert.equal(cluster({ nodes: rowsPart(rowOf({ name: "a", label })) }).nodes[0]?.master, is, label.join());
    const address = ["Hostname a", "InternalIP 10.0.0.1", "InternalIP 10.9.0.1"];
    const [node] = cluster({ nodes: rowsPart(rowOf({ name: "a", address, created: "soon" })) }).nodes;
    assert.deepEqual([node?.address, node?.created], ["10.0.0.1", 0]);
  });
  it("reports the controller leaders only if all leader queries succeeded", () => {
    const leases = leasesPart({
      "kube-controller-manager": { holderIdentity: "m2_5f0d39c8-7d1c-11ee-9f2a-525400d2a1b0" },
    });
    const [of, at] = ["kube-controller-manager", "openshift-master-controllers"];
    assert.deepEqual(cluster({ leases }).controllers, { [at]: "master-0.example.com", [of]: "m2" });
    assert.deepEqual(cluster({ leaders: rowsPart(), leases }).controllers, { [of]: "m2" });
    assert.deepEqual(cluster({ leaders: ["Unable to connect\n", 1], leases }).controllers, {});
  });
  it("reports failed queries, except for a lease of an unsupported kind", () => {
    const facts = cluster(
      { nodes: ["The connection to the server was \x1b[1mrefused\n", 1], leases: ["no matches for kind\n", 1] },
      [],
    );
    assert.deepEqual(facts.unknown, ["nodes: The connection to the server was \\x1b[1mrefused"]);
    assert.deepEqual(facts.nodes, []);
  });
  it("handles a missing Endpoints object", () =>
    assert.deepEqual(cluster({ endpoints: jsonPart({ kind: "Endpoints", subsets: null }) }).endpoints.addresses, []));
  it("does not mistake an error for a list of addresses", () =>
    assert.deepEqual(cluster({ endpoints: ["error: You must be logged in\n", 1] }).endpoints.addresses, []));
  it("collects the addresses of every subset", () =>
    assert.deepEqual(
      cluster({
        endpoints: jsonPart({
          kind: "Endpoints",
          subsets: ["10.0.0.1", "10.0.0.2"].map((ip) => ({ addresses: [{ ip }] })),
        }),
      }).endpoints.addresses,
      ["10.0.0.1", "10.0.0.2"],
    ));
  it("does not mistake empty output for a cluster without nodes", () => {
    assert.deepEqual(parseClusterFacts(probeOutput({})).unknown, ["nodes: no response", "endpoints: no response"]);
    assert.deepEqual(cluster({ endpoints: ["Unable to connect\n", 1] }).unknown, ["endpoints: Unable to connect"]);
  });
  it("accepts a node name such as __proto__", () =>
    assert.equal(
      parseClusterFacts(probeOutput({ "pods:__proto__": rowsPart(podRowOf("a/b", "")) })).pods["__proto__"]?.length,
      1,
    ));
});

it("isReachable is true only for collected facts", () => {
  assert.equal(isReachable(undefined), false);
  assert.equal(isReachable({ unreachable: "x" }), false);
  assert.equal(isReachable(factsWith()), true);
});

it("reads the finished operations, even after an editor has changed the line endings", () => {
  for (const finished of ["a\nb+follow-up\n", "a\r\nb+follow-up\r\n", "a \n \nb+follow-up"])
    assert.deepEqual(parseMasterFacts(probeOutput({ ...masterParts(0, 4), finished })).finished, ["a", "b+follow-up"]);
});

it("a damaged recovery record fails the query until it is renamed, because the last master has no other copy", () => {
  assert.throws(() => factsWith({ recovery: "{" }), /recovery\.json.*If none has an intact copy, rename it/);
  assert.equal(factsWith({ recovery: { state: "absent" } }).recovery, undefined);
});
