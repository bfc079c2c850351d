/**
 * Hosts that accept a login, but fail. One adopted cluster meets failing programs, an expired password, a failing load
 * balancer, a read-only disk and a hung runtime. In the end, its first master is retired.
 */
import assert from "node:assert/strict";
import { readFileSync, writeFileSync } from "node:fs";
import { before, describe, test } from "node:test";
import { readStackConfig } from "../../commands/stack-file.ts";
import { settingsFromConfig } from "../../commands/stack-settings.ts";
import { everyHost, qualifiedName } from "../../lab/cluster.ts";
import { runInHost } from "../../lab/hosts.ts";
import { resetLab } from "../../lab/lab.ts";
import { stackFiles } from "../../lab/stack.ts";
import { sshDriver } from "../../providers/actions/apply-over-ssh.ts";
import { credentialsOf } from "../../providers/cluster/credentials/table.ts";
import { hostPatterns } from "../../providers/cluster/host/patterns.ts";
import type { RemoteHost } from "../../providers/remote/host/host.ts";
import { runConcurrently } from "../../providers/remote/machine/concurrently.ts";
import { ConnectionPool } from "../../providers/remote/ssh/connections.ts";
import { sickFirstMasterTests } from "./sick-first-master.ts";
import { assertConcurrentStepIsReversed } from "./side-by-side.ts";
import { TestStack, assertSucceeded, fingerprintOf, memberIdsOn } from "./stack.ts";

/** Gives each program two replacements: one that fails, and one that records its use in /run/used. */
const replacementsShell = String.raw`rm -rf /run/used; mkdir /run/used; for p; do
  printf '#!/bin/sh\necho %s is broken >&2; exit 126\n' $p | install -D /dev/stdin /var/tmp/broken/$p/$p
  printf '#!/bin/sh\n: >/run/used/%s; exec %s "$@"\n' $p "$(command -v $p)" | install -D /dev/stdin /var/tmp/recording/$p
done`;
let stack: TestStack;

before(async () => {
  await resetLab({ masters: 4 });
  // Other stories restart the API servers.
  stack = (await TestStack.create("sick-master")).set("restart", "later");
  assertSucceeded(await stack.up());
});

test("whichever program fails on a host, its facts are the same or unknown", async () => {
  const programs =
    "awk cat curl cut date df du find getent grep head hostname ip ls ps readlink sed sha256sum socat sort ss stat systemctl tail timeout tr wc xargs".split(
      " ",
    );
  const { probes } = sshDriver;
  const target = {
    name: qualifiedName("master-3"),
    words: hostPatterns(qualifiedName("master-3"), everyHost["master-3"] ?? ""),
  };
  const address = everyHost["lb-1"] ?? "";
  const haproxy = {
    config: "/etc/haproxy/haproxy.cfg",
    service: "haproxy",
    api: `${address}:8443`,
    address,
    names: [target.name],
  };
  const queries: (readonly [string, (host: RemoteHost) => Promise<object>])[] = [
    ["master-0", (host) => probes.master(host, "/backup")],
    ["master-0", (host) => probes.hostLeftovers(host, [target])],
    ["master-0", (host) => probes.hostsFile(host)],
    ["master-0", (host) => probes.credentials(host, credentialsOf(host.name, "/backup"))],
    ["node-0", (host) => probes.node(host)],
    ["lb-1", (host) => probes.balancer(host, haproxy)],
  ];
  const varying = [
    "time",
    "since",
    "freeForBackup",
    "totalForBackup",
    "status",
    "detail",
    "checkOutput",
    "subject",
    "notAfter",
    "token",
  ];
  const stable = (facts: object): string =>
    JSON.stringify(facts, (key, value: unknown) =>
      varying.includes(key) ? undefined : key === "stats" ? typeof value : value,
    );
  const connections = new ConnectionPool(settingsFromConfig(readStackConfig(stack.config), {}).ssh);
  const misread: string[] = [];
  try {
    for (const [at, [name, query]] of queries.entries()) {
      const host = connections.host({ name: qualifiedName(name), address: everyHost[name] ?? "" });
      const factsWith = async (folder: string): Promise<string> =>
        stable(
          await query({
            ...host,
            name: host.name,
            address: host.address,
            ask: (script, options) => host.ask(`PATH=/var/tmp/${folder}:$PATH\n${script}`, options),
          }),
        );
      await runInHost(name, replacementsShell, ...programs);
      const intact = await factsWith("recording");
      assert.doesNotMatch(intact, /"(?:unreachable|notChecked|error)"/);
      // A program that the query does not run cannot change its result.
      const used = (await runInHost(name, "ls /run/used")).split("\n").filter(Boolean);
      assert.ok(used.length > 0, `query ${at} ran no program`);
      await runConcurrently(used, 2, async (program) => {
        const facts = await factsWith(`broken/${program}`);
        if (facts !== intact && !facts.includes(`${program} is broken`))
          misread.push(`query ${at} without ${program}: ${facts.slice(0, 400)}`);
      });
    }
  } finally {
    await connections.close();
  }
  assert.deepEqual(misread, []);
});

test("`backup` saves a master whose systemd fails, and reports that and a misplaced setting", async () => {
  const config = readFileSync(stack.config, "utf8");
  const systemctl = "/usr/local/sbin/systemctl";
  await runInHost(
    "master-0",
    'printf %s "$2" >"$1"; chmod +x "$1"',
    systemctl,
    "#!/bin/sh\necho Failed to get D-Bus connection >&2; exit 1",
  );
  const ran = await stack.edit((text) => `${text}openshift-masters:credentials: destroy\n`).own("backup");
  writeFileSync(stack.config, config);
  await runInHost("master-0", 'rm "$1"', systemctl);
  assertSucceeded(ran);
  assert.match(ran.output, /contains the files of 4 masters, the configuration of 4 etcd members and an etcd snapshot/);
  assert.match(ran.output, /^Warning: master-0\S+ .*Failed to get D-Bus connection/m);
  assert.match(ran.output, /openshift-masters:credentials/);
});

test("with an expired password, the retirement is refused with the host's message, and nothing changes", async () => {
  const hosts = Object.keys(stack.hosts);
  const observe = async () => [
    await memberIdsOn("master-1"),
    readFileSync(stackFiles.inventory, "utf8"),
    // chage itself writes to the password files.
    (await Promise.all(hosts.map(fingerprintOf)))
      .flat()
      .filter((line) => !/^\/etc(?:\/(?:passwd|shadow-?|\.pwd\.lock))? /.test(line)),
  ];
  const [config, initial] = [readFileSync(stack.config, "utf8"), await observe()];
  await runInHost("master-0", "chage -d 0 root");
  const runs = [
    await stack.drop("master-0").up(),
    await stack.acknowledge(`host-gone:${qualifiedName("master-0")}`).up(),
  ];
  await runInHost("master-0", "chage -d -1 root");
  writeFileSync(stack.config, config);
  for (const { code, output } of runs) {
    assert.notEqual(code, 0, output);
    assert.match(output, /Nothing was changed\.[^]*master-0\S+ accepts a login[^]*Your password has expired/);
  }
  assert.deepEqual(await observe(), initial);
});

test("if the first load balancer fails while the controllers stop, restoring the line starts them again", () =>
  assertConcurrentStepIsReversed(stack));

describe("a first master that cannot do its steps", () => sickFirstMasterTests(() => stack));
