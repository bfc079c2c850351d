/** Tests Preflight's refusals on real hosts. Each appears in the preview with its message, and nothing is touched. */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { readFileSync, renameSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { before, describe, test } from "node:test";
import { containerName } from "../../lab/hosts.ts";
import { resetLab } from "../../lab/lab.ts";
import { stackFiles } from "../../lab/stack.ts";
import { backupTests } from "./backups.ts";
import { leavingHostTests } from "./leaving-host.ts";
import { loadBalancerTests } from "./load-balancer.ts";
import { membershipTests } from "./membership.ts";
import { type PulumiRun, TestStack, eventually, fingerprintOf, runScriptOn } from "./stack.ts";

let stack: TestStack;
const inside = (host: string, script: string) =>
  execFileSync("podman", ["exec", containerName(host), "sh", "-c", script], { encoding: "utf8" });

before(async () => {
  await resetLab({ masters: 4 });
  stack = await TestStack.create("refusals");
  const adopted = await stack.up();
  assert.equal(adopted.code, 0, adopted.output.slice(-4000));
  stack.drop("master-3");
});

/** Asserts that the run is refused with these messages, and leaves the load balancer and two masters unchanged. */
async function refusedBy(run: () => Promise<PulumiRun>, ...sentences: readonly RegExp[]): Promise<void> {
  const watched = ["lb-0", "master-0", "master-3"];
  const prints = await Promise.all(watched.map(fingerprintOf));
  const ran = await run();
  assert.notEqual(ran.code, 0, ran.output);
  for (const sentence of sentences) assert.match(ran.output, sentence);
  assert.match(ran.output, /The change was refused\. Nothing was changed\./);
  assert.deepEqual(await Promise.all(watched.map(fingerprintOf)), prints);
}
const refused = (...sentences: readonly RegExp[]): Promise<void> =>
  refusedBy(() => stack.preview("--refresh=false"), ...sentences);

async function withStackConfig(change: (text: string) => string, check: () => Promise<void>): Promise<void> {
  const text = readFileSync(stack.config, "utf8");
  stack.edit(change);
  try {
    await check();
  } finally {
    writeFileSync(stack.config, text);
  }
}

test("a refresh uses the current SSH key instead of that of the last `up`, and keeps the stack's resources", async () => {
  const moved = join(stackFiles.key, "..", "another-key");
  renameSync(stackFiles.key, moved);
  try {
    await withStackConfig(
      (text) => text.replace(stackFiles.key, moved),
      async () => {
        const ran = await stack.refresh();
        assert.equal(ran.code, 0, ran.output);
      },
    );
  } finally {
    renameSync(moved, stackFiles.key);
  }
  const state = await stack.pulumi("stack", "export", "--stack", stack.name);
  const { deployment } = JSON.parse(state.output) as {
    deployment: { resources: { urn: string; outputs?: { unreachable?: string[] } }[] };
  };
  const asked = deployment.resources.flatMap(({ urn, outputs }) =>
    outputs?.unreachable === undefined ? [] : [[urn, outputs.unreachable] as const],
  );
  assert.ok(asked.length > 10, state.output.slice(0, 2000));
  for (const [urn, unreachable] of asked) assert.deepEqual(unreachable, [], urn);
  assert.equal(((await stack.outputs())["masters"] as string[]).length, 4);
});

test("a remaining master with a stopped etcd is refused, even with `up --skip-preview`", async () => {
  await runScriptOn("master-1", "mv /etc/origin/node/pods/etcd.yaml /root/etcd.yaml");
  try {
    await eventually("etcd of master-1 is down", 60, async () =>
      (await runScriptOn("master-1", "pidof etcd")).code === 0 ? "running" : undefined,
    );
    await refusedBy(
      () => stack.up(),
      /etcd is disabled on master-1\.example\.com\.[^]*The health check failed: nothing listens on port 2379[^]*etcd\.yaml is missing from \S+ If etcd ran as a static pod there, put that file back/,
    );
  } finally {
    await runScriptOn("master-1", "mv /root/etcd.yaml /etc/origin/node/pods/etcd.yaml");
    await eventually("master-1 is back", 120, async () => {
      const { output } = await runScriptOn(
        "master-1",
        "curl -sk https://127.0.0.1:8443/healthz/ready; ss -ltnH 'sport = :2379' | wc -l",
      );
      return output === "ok1\n" ? undefined : output;
    });
  }
});

test("an unreachable master, a wrong host key and a missing inventory are reported together", async () => {
  const other = join(stackFiles.knownHosts, "..", "known_hosts-wrong");
  const lines = readFileSync(stackFiles.knownHosts, "utf8").split("\n");
  const keyOf = (host: string) => lines.find((line) => line.startsWith(`${host}.`))?.split(" ")[2] ?? "";
  writeFileSync(
    other,
    lines
      .map((line) => (line.startsWith("master-1.") ? line.replace(keyOf("master-1"), keyOf("master-2")) : line))
      .join("\n"),
  );
  inside("master-2", "systemctl stop ssh.socket ssh.service 2>/dev/null || systemctl stop ssh");
  try {
    await withStackConfig(
      (text) =>
        text.replace(stackFiles.knownHosts, other).replace(/inventory: \{ ?path: /, "inventory: { path: /nowhere"),
      () =>
        refused(
          /master-2\.example\.com is unreachable\.\s+.*no SSH connection to \S+@192\.168\.55\.13/,
          /master-1\.example\.com is unreachable\.\s+.*master-1\.example\.com.*host key/,
          /Could not read the inventory \/nowhere/,
        ),
    );
  } finally {
    inside("master-2", "systemctl start ssh");
  }
});

test("too few masters, an invalid haproxy.cfg and an unparsable inventory are reported together", async () => {
  const text = readFileSync(stackFiles.inventory, "utf8");
  await runScriptOn(
    "lb-1",
    "cp -p /etc/haproxy/haproxy.cfg /root/kept.cfg; echo 'no such keyword' >> /etc/haproxy/haproxy.cfg",
  );
  writeFileSync(stackFiles.inventory, text.replace("master-[0:3]", "master-[0:3"));
  try {
    await withStackConfig(
      (config) => config.replace(/^ {4}master-[12]\.example\.com: .*\n/gm, ""),
      () =>
        refused(
          /below-three-masters|last/,
          /haproxy configuration on lb-1\.example\.com is invalid\.\s+haproxy rejects \/etc\/haproxy\/haproxy\.cfg: [^]*Fix the haproxy configuration/,
          /Could not parse the inventory \S*hosts on this machine\.\s+.*[Ll]ine \d+/,
        ),
    );
  } finally {
    writeFileSync(stackFiles.inventory, text);
    await runScriptOn("lb-1", "cp -p /root/kept.cfg /etc/haproxy/haproxy.cfg");
  }
});

const nodeAsMaster = (text: string): string =>
  text
    .replace(/^ {4}node-0.*\n/m, "")
    .replace(
      /^ {4}master-2/m,
      "    master-3.example.com: { address: 192.168.55.21 }\n    node-0.example.com: { address: 192.168.55.31 }\n    master-2",
    );

test("a declared host that runs neither a master nor a node is not built into a master without its id", async () => {
  await withStackConfig(nodeAsMaster, () =>
    refused(
      /node-0\.example\.com is an empty machine[^]*gets the cluster's private keys[^]*`machine-changed:node-0\.example\.com:/,
    ),
  );
});

test("a declared host that runs a node service, but no master, is refused", async () => {
  inside("node-0", "systemd-run --unit atomic-openshift-node sleep infinity");
  try {
    await withStackConfig(nodeAsMaster, () =>
      refused(
        /node-0\.example\.com has no master-config\.yaml\.[^]*If node-0\.example\.com is an OpenShift 3\.11 master, .* Otherwise, correct the entry/,
        /node-0\.example\.com has no Node object[^]*Finish installing node-0\.example\.com as a master/,
      ),
    );
  } finally {
    inside("node-0", "systemctl stop atomic-openshift-node");
  }
});

test("the CA holder cannot leave while there are two different etcd CAs", async () => {
  const first = (text: string) =>
    text.replace(/^ {4}master-0.*\n/m, "    master-3.example.com: { address: 192.168.55.21 }\n");
  const second = "/etc/origin/master/etc/etcd/ca";
  await runScriptOn(
    "master-0",
    `mkdir -p ${second} && cp -a /etc/etcd/ca/. ${second}/ && openssl req -x509 -newkey rsa:2048 -nodes -keyout ${second}/ca.key -out ${second}/ca.crt -subj /CN=another 2>/dev/null`,
  );
  try {
    await withStackConfig(first, () =>
      refused(
        /copies of etcd's CA have different certificates\.[^]*- \/etc\/etcd\/ca on \S+ \(ca\.crt hash [0-9a-f]{12}\)[^]*- \/etc\/origin\/master\/etc\/etcd\/ca on \S+ \(ca\.crt hash [0-9a-f]{12}\)/,
      ),
    );
  } finally {
    await runScriptOn("master-0", "rm -rf /etc/origin/master/etc");
  }
});

test("a leaving master without SSH is refused, even with `host-gone` if it is still running", async () => {
  inside("master-3", "systemctl stop ssh.socket ssh.service 2>/dev/null || systemctl stop ssh");
  try {
    const ran = await stack.preview();
    assert.notEqual(ran.code, 0);
    assert.match(
      ran.output,
      /master-3\.example\.com is being retired, but it is unreachable\..*host-gone:master-3\.example\.com/s,
    );
    await withStackConfig(
      (text) => text.replace("acknowledge: []", "acknowledge: ['host-gone:master-3.example.com']"),
      async () => {
        const running = await stack.preview();
        assert.notEqual(running.code, 0);
        assert.match(running.output, /is acknowledged as gone, but it is still running/);
      },
    );
  } finally {
    inside("master-3", "systemctl start ssh");
  }
});

test("the healthy removal is not refused, even for an unprivileged user with sudo", async () => {
  await withStackConfig(
    (text) => text.replace("user: root", "user: ops\n    become: true"),
    async () => {
      const ran = await stack.preview();
      assert.equal(ran.code, 0, ran.output);
      assert.match(ran.output, /etcdctl member remove/);
    },
  );
});

// These tests reuse the lab, because no refusal has changed it.
describe("problems in etcd", () => membershipTests(refused));
describe("problems on the leaving host", () => leavingHostTests(refused));
describe("failures at a load balancer", () => loadBalancerTests(() => stack));
describe("backups", backupTests);
