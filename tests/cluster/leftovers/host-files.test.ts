/** Runs the search of a host's files in a real shell on a sample tree, and parses malformed output. */
import assert from "node:assert/strict";
import { mkdirSync, symlinkSync } from "node:fs";
import { after, before, describe, it } from "node:test";
import { hostPatterns } from "../../../providers/cluster/host/patterns.ts";
import { hostLeftoversScript, parseHostLeftovers } from "../../../providers/cluster/leftovers/host-files.ts";
import { QueryFailed } from "../../../providers/formats/facts.ts";
import { FakeShellHost, shells, syntaxErrorsOf } from "../../support/fake-host.ts";
import { decodeProbeOutput, probeOutput } from "../../support/world.ts";

const [m3, m4] = ["master-3.example.com", "master-4.example.com"];
const patterns = [hostPatterns(m3, "192.168.55.21"), hostPatterns(m4, "192.168.55.22")];
const secret = "LABCANARYsweep";

const tree: Record<string, string> = {
  "etc/origin/master/master-config.yaml": `a: 1\n# https://${m3}:2379\n  - https://${m3}:2379 # ${secret}\nmasterPublicURL: https://192.168.55.210:8443\nx: https://${m3}:8443\n`,
  "etc/origin/master/master-config.yaml.before-101500-abc123": `https://${m3}:2379\n`,
  "etc/origin/master/session-secrets.yaml": `- authentication: ${secret}\n`,
  "etc/origin/master/notes.txt": `${m3}\n`,
  "etc/origin/node/node.kubeconfig": `clusters: [{cluster: {server: "https://${m3}:8443"}}]\nuser: ${secret}\n`,
  "etc/origin/node/pods/apiserver.yaml": `host: 192.168.55.211\nhost: x.${m3}\nhost: ${m3}.au\n`,
  "etc/hosts": `127.0.0.1 localhost\n192.168.55.21 ${m3} master-3\n10.0.0.9 master-3\n192.168.55.22 ${m4}\n`,
  "etc/resolv.conf": "search master-3\nnameserver 192.168.55.2\n",
  "etc/etcd/etcd.conf": `ETCD_INITIAL_CLUSTER=a=https://192.168.55.8:2380,${m3}=https://192.168.55.21:2380\n`,
  "etc/haproxy/haproxy.cfg": "server master3 192.168.55.21:8443 check\nserver x 192.168.55.22:8443\n",
  "etc/cron.d/with space": `* * * * * root ping -c 1 ${m4} # ${secret}\n`,
  "var/spool/cron/root": "1 1 * * * true\n",
  "etc/other": `${m3}\n`,
};

describe("the search of a host's files", () => {
  const host = new FakeShellHost(["wc", "find"]);
  before(() => {
    for (const [path, text] of Object.entries(tree)) host.file(`root/${path}`, text);
    host.file("root/etc/sysconfig/docker", `${"x".repeat(100)}\n`.repeat(45_000) + `192.168.55.21\n`);
    host.file("root/etc/sysconfig/docker-odd\nname", "192.168.55.21\n");
    mkdirSync(host.at("root/etc/calico/folder"), { recursive: true });
    symlinkSync("nowhere", host.at("root/etc/calico/dangling"));
  });
  after(() => host.remove());

  it("finds the same if bash cannot write a temporary file", async () => {
    const search = async (setup: string) =>
      parseHostLeftovers(
        (await host.run(`${setup}\n${hostLeftoversScript(patterns, host.at("root"))}`, "bash")).stdout,
        [m3, m4],
      );
    // Before version 5.1, bash wrote every here-document to a file.
    assert.deepEqual(await search("{ BASH_COMPAT=43; } 2>/dev/null; trap '' XFSZ; ulimit -f 0"), await search(""));
  });

  for (const shell of shells)
    it(`${shell}: finds each file and line, ignores similar host names, and returns no file content`, async () => {
      const { code, stdout, stderr } = await host.run(hostLeftoversScript(patterns, host.at("root")), shell);
      assert.deepEqual([code, stderr], [0, ""]);
      const { named, unread, cut } = parseHostLeftovers(stdout, [m3, m4]);
      assert.deepEqual(
        named.map(({ leaving, path, lines }) => `${leaving.slice(0, 8)} ${path}:${lines.join()}`),
        [
          "master-3 /etc/origin/master/master-config.yaml:3,5",
          "master-3 /etc/origin/node/node.kubeconfig:1",
          "master-3 /etc/etcd/etcd.conf:1",
          "master-3 /etc/hosts:2,3",
          "master-4 /etc/hosts:4",
          "master-3 /etc/haproxy/haproxy.cfg:1",
          "master-4 /etc/haproxy/haproxy.cfg:2",
          "master-4 /etc/cron.d/with space:1",
        ],
      );
      assert.deepEqual(unread, [
        "/etc/sysconfig/docker-odd\\x0aname was skipped, because its name has unprintable characters (rename it to have it searched)",
        "/etc/sysconfig/docker is larger than 4 MiB",
      ]);
      assert.equal(cut, "");
      const all = decodeProbeOutput(stdout);
      assert.doesNotMatch(all, new RegExp(secret));
    });

  it("resolves the URLs in master-config.yaml, even if one lookup times out", async () => {
    host.fake("getent", 'case $2 in slow.*) exit 124 ;; esac; echo "192.168.55.100 STREAM"');
    const config = `# masterURL: https://old.example.com\r\nmasterPublicURL: "https://console.example.com"\r\noauthConfig:\r\n  masterURL: https://slow.example.com\r\n`;
    host.file("public/etc/origin/master/master-config.yaml", config);
    const { stdout } = await host.run(hostLeftoversScript(patterns, host.at("public")));
    assert.deepEqual(parseHostLeftovers(stdout, [m3, m4]).api, [
      { name: "console.example.com", addresses: ["192.168.55.100"] },
    ]);
  });

  it("finds nothing on a host that has none of the files", async () => {
    const { stdout } = await host.run(hostLeftoversScript(patterns, host.at("nothing")));
    assert.deepEqual(parseHostLeftovers(stdout, [m3, m4]), { named: [], unread: [], cut: "" });
  });
  it("quotes a root folder with shell syntax in its name", async () => {
    host.file("it's $(a) root/etc/resolv.conf", "nameserver 192.168.55.21\n");
    const { stdout } = await host.run(hostLeftoversScript(patterns, host.at("it's $(a) root")));
    assert.deepEqual(parseHostLeftovers(stdout, [m3, m4]).named, [
      { leaving: m3, path: "/etc/resolv.conf", lines: [1] },
    ]);
  });
});

describe("the limits of the search", () => {
  it("stops after 200 findings, and reports that", async () => {
    const host = new FakeShellHost(["wc", "find"]);
    try {
      for (const n of [1, 2, 3, 4]) host.file(`root/etc/cron.d/${n}`, "x 192.168.55.21\n".repeat(90));
      const { stdout } = await host.run(hostLeftoversScript(patterns, host.at("root")));
      const { named, cut } = parseHostLeftovers(stdout, [m3, m4]);
      assert.equal(
        named.reduce((sum, { lines }) => sum + lines.length, 0),
        200,
      );
      assert.match(cut, /^the search stopped after 200 matches, in \/etc\/cron\.d\/3 \(fix these/);
    } finally {
      host.remove();
    }
  });
  it("stops after 15 s on a slow host, and returns the findings so far", async () => {
    const host = new FakeShellHost(["wc", "find"]);
    try {
      host.clock();
      host.fake("grep", 'case $* in *laiE*) exit 124 ;; *-aniE*) sleep 6 ;; esac; exec /bin/grep "$@"');
      for (const n of [1, 2, 3, 4, 5]) host.file(`root/etc/cron.d/${n}`, "x 192.168.55.21\n");
      const { stdout } = await host.run(hostLeftoversScript(patterns, host.at("root")));
      const { named, cut } = parseHostLeftovers(stdout, [m3, m4]);
      assert.deepEqual(
        [named.length, cut],
        [2, "the search timed out after 15 s, before /etc/cron.d/3 (try again when the host is less busy)"],
      );
    } finally {
      host.remove();
    }
  });
  it("reports a file that cannot be read", async () => {
    const host = new FakeShellHost(["wc", "find"]);
    try {
      host.file("root/etc/hosts", "192.168.55.21\n");
      host.fake("grep", 'case $* in *aniE*) exit 2 ;; esac; exec /bin/grep "$@"');
      const { stdout } = await host.run(hostLeftoversScript(patterns, host.at("root")));
      assert.deepEqual(parseHostLeftovers(stdout, [m3, m4]), {
        named: [],
        unread: ["/etc/hosts could not be read"],
        cut: "",
      });
    } finally {
      host.remove();
    }
  });
  for (const shell of shells)
    it(`${shell} accepts the script's syntax`, () =>
      assert.equal(syntaxErrorsOf(hostLeftoversScript(patterns), shell), ""));
});

describe("parsing malformed output", () => {
  const read = (text: string) => parseHostLeftovers(probeOutput({ leftovers: text, api: "", kubeconfigs: "" }), [m3]);
  it("treats a line that it does not know as an incomplete search", () => {
    const text = [
      "named 0 1, relative",
      "named 9 1, /etc/hosts",
      "named 0 1;2, /etc/hosts",
      "named 0 , /etc/hosts",
      `named 0 1, /${"x".repeat(500)}`,
      "unread because /etc/hosts",
      "hello",
      "named 0 7, /etc/a\x1b[2J",
      "end",
    ].join("\n");
    assert.deepEqual(read(text), {
      named: [{ leaving: m3, path: "/etc/a\\x1b[2J", lines: [7] }],
      unread: [],
      cut: "unexpected output: hello",
    });
  });
  it("returns at most 200 line numbers", () => {
    const text = Array.from({ length: 900 }, (_, n) => `named 0 1,2, /etc/${n}\n`).join("");
    const { named, cut } = read(`${text}end\n`);
    assert.deepEqual(
      [named.length, cut],
      [100, "the search stopped after 200 matches, in /etc/99 (fix these, and the next search gets further)"],
    );
  });
  for (const output of ["", "leftovers 0 \n", "nonsense\n"])
    it(`reports output that was cut off: ${JSON.stringify(output)}`, () =>
      assert.throws(() => parseHostLeftovers(output, [m3]), QueryFailed));
});
