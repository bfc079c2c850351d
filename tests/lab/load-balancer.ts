/**
 * Tests failures on a real load balancer. Each time, the old configuration is restored and verified, and clients notice
 * nothing. The last test succeeds with a configuration in several files.
 */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { before, test } from "node:test";
import { containerName } from "../../lab/hosts.ts";
import { type PulumiRun, type TestStack, fingerprintOf, runScriptOn } from "./stack.ts";

let stack: TestStack;
const config = "/etc/haproxy/haproxy.cfg";
const textOn = async (balancer: string, path = config) => (await runScriptOn(balancer, `cat ${path}`)).output;
/** Returns `server,status` for each server in the API's backend. */
const servers = async (balancer: string) =>
  (
    await runScriptOn(
      balancer,
      "echo show stat | socat stdio /var/lib/haproxy/stats | grep ^atomic-openshift-api,master | cut -d, -f2,18",
    )
  ).output
    .trim()
    .split("\n");
const allUp = ["master0,UP", "master1,UP", "master2,UP", "master3,UP"];
const target = (balancer: string) =>
  `urn:pulumi:${stack.name}::openshift-masters::openshift:cluster:ControlPlane$pulumi-nodejs:dynamic/openshift:LoadBalancerPool::${balancer}.example.com`;
/** Runs `up` for this load balancer's resource only. */
const upOf = (balancer: string): Promise<PulumiRun> => stack.upOf(target(balancer));

/** Adds a drop-in to the systemd unit while `work` runs. */
async function withUnit(balancer: string, lines: string, work: () => Promise<void>, restart = false): Promise<void> {
  const dropIn = "/etc/systemd/system/haproxy.service.d/zz-test.conf";
  const apply = `systemctl daemon-reload${restart ? "; systemctl reset-failed haproxy; systemctl restart haproxy; sleep 3" : ""}`;
  const text = Buffer.from(`[Service]\n${lines}\n`).toString("base64");
  await runScriptOn(balancer, `echo ${text} | base64 -d >${dropIn}; ${apply}`);
  try {
    await work();
  } finally {
    await runScriptOn(balancer, `rm ${dropIn}; ${apply}`);
  }
}

/** Declares the tests. The stack must be adopted, with master-3's line deleted. The last test removes it from lb-1. */
export function loadBalancerTests(stackOf: () => TestStack): void {
  before(() => (stack = stackOf()));

  test("an unreachable second load balancer is detected before the first is touched", async () => {
    const inside = (script: string) => execFileSync("podman", ["exec", containerName("lb-1"), "sh", "-c", script]);
    const print = await fingerprintOf("lb-0");
    inside("systemctl stop ssh.socket ssh.service 2>/dev/null || systemctl stop ssh");
    try {
      const ran = await stack.up();
      assert.notEqual(ran.code, 0);
      assert.match(
        ran.output,
        /Nothing was changed\.\s+Error: The load balancer lb-1\.example\.com is unreachable\.\s+.*no SSH connection to /,
      );
    } finally {
      inside("systemctl start ssh");
    }
    assert.deepEqual(await fingerprintOf("lb-0"), print);
  });

  test("a run of only part of the chain is refused, because it would skip the checks and the backup", async () => {
    const print = await fingerprintOf("lb-1");
    const ran = await stack.up("--refresh=false", "--target", target("lb-1"));
    assert.notEqual(ran.code, 0);
    assert.match(
      ran.output,
      /Skipped: Preflight, MasterBackup, [^]*Run `pulumi up --stack [^`]+` without --target and --exclude/,
    );
    assert.deepEqual(await fingerprintOf("lb-1"), print);
  });

  test("a file that haproxy would reject is never installed, and the drained server is put back into service", async () => {
    // The file alone does not show the problem, because the rule's server name comes from the unit's environment.
    const text = await textOn("lb-1");
    const rule = `    use-server "\${RETIRE}" if { src 10.9.9.9 }\n`;
    const write = (content: string) =>
      runScriptOn("lb-1", `echo ${Buffer.from(content).toString("base64")} | base64 -d >${config}`);
    await withUnit(
      "lb-1",
      'Environment="RETIRE=master3"',
      async () => {
        await write(text + rule);
        await runScriptOn("lb-1", "systemctl reload haproxy; sleep 3");
        const ran = await upOf("lb-1");
        const left = { text: await textOn("lb-1"), servers: await servers("lb-1") };
        await write(text);
        assert.notEqual(ran.code, 0);
        assert.match(ran.output, /the new content failed validation[\s\S]*unable to find server/);
        assert.deepEqual(left, { text: text + rule, servers: allUp });
      },
      true,
    );
  });

  test("after a failed reload, the old file is restored and haproxy keeps running with it", async () => {
    const text = await textOn("lb-0");
    await withUnit("lb-0", "ExecReload=\nExecReload=/bin/false", async () => {
      const ran = await upOf("lb-0");
      assert.notEqual(ran.code, 0);
      assert.match(
        ran.output,
        /change on lb-0\.example\.com failed[^]*haproxy is still serving requests, as it did before[^]*The old configuration is back on disk[^]*Error while reloading the old configuration: [^]*Reload failed[^]*Reload failed/,
      );
      assert.equal(await textOn("lb-0"), text);
      assert.deepEqual(await servers("lb-0"), allUp);
    });
  });

  test("if the remaining servers are DOWN after the reload, the old file is restored and verified, and both outputs are shown", async () => {
    const text = await textOn("lb-1");
    const pid = execFileSync("podman", ["inspect", "-f", "{{.State.Pid}}", containerName("lb-1")], {
      encoding: "utf8",
    }).trim();
    // Break the link from this load balancer to two masters. Preflight does not run with this target, so it cannot
    // notice.
    const route = (verb: string) => {
      for (const address of ["192.168.55.12", "192.168.55.13"])
        execFileSync("nsenter", ["-t", pid, "-n", "ip", "route", verb, "blackhole", `${address}/32`]);
    };
    route("add");
    try {
      const ran = await upOf("lb-1");
      assert.notEqual(ran.code, 0);
      assert.match(
        ran.output,
        /atomic-openshift-api\/master1 (is DOWN|is UP \d\/\d|has not had its first health check)/,
      );
      assert.match(
        ran.output,
        /failed, and was rolled back\.[^]*haproxy is running with the old configuration again, and passed its verification/,
      );
    } finally {
      route("delete");
    }
    assert.equal(await textOn("lb-1"), text);
  });

  test("if the unit also reads a folder, the lines are removed from whichever file has them, in at most six commands", async () => {
    const before = await textOn("lb-1");
    const at = before.indexOf("\nbackend atomic-openshift-api") + 1;
    await runScriptOn(
      "lb-1",
      `mkdir /etc/haproxy/conf.d; sed -n '/^backend atomic/,$p' ${config} >/etc/haproxy/conf.d/20-api.cfg; sed -i '/^backend atomic/,$d' ${config}; printf 'not read' >/etc/haproxy/conf.d/20-api.cfg.old`,
    );
    await withUnit(
      "lb-1",
      `Environment="CONFIG=${config} -f /etc/haproxy/conf.d"`,
      async () => {
        assert.deepEqual(await servers("lb-1"), allUp);
        const ran = await upOf("lb-1");
        assert.equal(ran.code, 0, ran.output.slice(-4000));
        const left = ["master0,UP", "master1,UP", "master2,UP"];
        assert.deepEqual(await servers("lb-1"), left);
        assert.equal(await textOn("lb-1"), before.slice(0, at));
        assert.equal(
          await textOn("lb-1", "/etc/haproxy/conf.d/20-api.cfg"),
          before.slice(at).replace(/.*192\.168\.55\.21.*\n/, ""),
        );
        const cost =
          /LoadBalancerPool lb-1\.example\.com\] verified .* Number of SSH commands: (\d+) on lb-1\.example\.com/.exec(
            ran.output,
          )?.[1];
        assert.ok(Number(cost) <= 6, `${cost ?? "?"} commands`);
        console.log(`lb-1: ${cost ?? "?"} commands`);
      },
      true,
    );
  });
}
