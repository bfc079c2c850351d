/**
 * Tests a cluster behind a bastion, whose inventory has only aliases. Addresses, users and keys are in `host_vars`,
 * `group_vars` and `~/.ssh/config`. The package is installed from a git URL, creates the
 * project, adopts the cluster and retires a master.
 */
import assert from "node:assert/strict";
import { existsSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { resetLab } from "../../lab/lab.ts";
import { sh } from "../../providers/formats/text/quote.ts";
import { putFilesIn } from "../remote/home.ts";
import { keygen } from "../remote/sshd.ts";
import { gitUrl, makeProjectFolder, npmInstall, runWithEnvironment, withShortDrain } from "./installed.ts";
import { assertSucceeded, changeNetworkOf, memberIdsOn, runScriptOn } from "./stack.ts";

const inventoryWith = (masters: string): string =>
  `[OSEv3:children]\nmasters\nlb\n[masters]\n${masters}\n[etcd:children]\nmasters\n[nodes:children]\nmasters\n[lb]\nlb-0\nlb-1\n`;

test("init, preview and up work as `ssh` and `ansible-inventory` do", async () => {
  const { "node-0": bastion = "", ...hosts } = await resetLab({ masters: 4 });
  const [home, where] = [makeProjectFolder("home"), makeProjectFolder("project")];
  for (const key of ["master", "lb", "node"]) keygen(join(home, key), "ed25519");
  // Each kind of host accepts only its own key, only for the user ops, and only from the bastion.
  for (const host of [...Object.keys(hosts), "node-0"]) {
    const key = readFileSync(join(home, host.replace(/-\d$/, ".pub")), "utf8");
    const line = host === "node-0" ? key : `from="${bastion}" ${key}`;
    assertSucceeded(await runScriptOn(host, sh`mkdir -p ~ops/.ssh && printf %s ${line} >~ops/.ssh/authorized_keys`));
  }
  // This imitates a keepalived pair: lb-0 holds the shared address, and lb-1 binds no other address.
  const shared = "192.168.55.7";
  changeNetworkOf("lb-0", "ip", "address", "add", `${shared}/24`, "dev", "eth0");
  changeNetworkOf("lb-1", "sh", "-c", "echo 1 >/proc/sys/net/ipv4/ip_nonlocal_bind");
  const standby = `sed -i 's/bind [*]*:8443/bind ${shared}:8443/' /etc/haproxy/haproxy.cfg && systemctl restart haproxy`;
  assertSucceeded(await runScriptOn("lb-1", standby));
  assertSucceeded(await runScriptOn("master-1", "echo 'Anna changed ETCD_INITIAL_CLUSTER' >>/etc/etcd/etcd.conf"));
  const at = (host: string): string => hosts[host] ?? assert.fail(host);
  putFilesIn(home, {
    ".ssh/config": `Host jump\n  HostName ${bastion}\n  User ops\n  IdentityFile ~/node
Host ocp-m0\n  HostName ${at("master-0")}
Host lb-0\n  HostName ${at("lb-0")}
Host lb-1\n  HostName ${at("lb-1")}
Host lb-*\n  User ops\n  IdentityFile ~/lb
Host ocp-m0 lb-* 192.168.55.*\n  ProxyJump jump\n`,
  });
  putFilesIn(where, {
    hosts: inventoryWith("ocp-m0\nocp-m1\nocp-m2\nocp-m3"),
    "group_vars/OSEv3.yml": "ansible_become: true\n",
    "group_vars/masters/log-in.yml": "ansible_user: ops\nansible_private_key_file: ~/master\n",
    ...Object.fromEntries([1, 2, 3].map((n) => [`host_vars/ocp-m${n}.yml`, `ansible_host: ${at(`master-${n}`)}\n`])),
  });
  await npmInstall(where, await gitUrl());
  const run = (...words: readonly string[]): Promise<string> =>
    runWithEnvironment(where, { HOME: home, SSH_AUTH_SOCK: "" }, "node_modules/.bin/openshift-masters", ...words);
  const config = join(where, "Pulumi.prod.yaml");
  const edit = (from: RegExp, to: string): void =>
    writeFileSync(config, readFileSync(config, "utf8").replace(from, to));

  assert.doesNotMatch(
    await run("init", "--inventory", "hosts", "--yes"),
    /could not read the IP addresses|Could not import|not imported|will connect without|is a guess/,
  );
  assert.match(readFileSync(config, "utf8"), /^ {4}config: true/m);
  const preview = (await run("preview")).replace(/\s+/g, " ");
  assert.match(preview, /Adopt 4 masters: only backups are taken/);
  assert.match(preview, /lb-1 is a standby load balancer that does not hold the virtual IP 192\.168\.55\.7/);
  assert.match(preview, /Line \d+ of \/etc\/etcd\/etcd\.conf is neither a setting nor a comment/);
  assert.doesNotMatch(preview, /host-gone|is not in the stack configuration/);

  // Under this name, only its host_vars link the host to the inventory.
  edit(/ocp-m3:/, "master-3.example.com:");
  writeFileSync(config, withShortDrain(readFileSync(config, "utf8")));
  edit(/path: \.\/hosts/, "$&, moveHostVars: true");
  // Other stories restart the API servers.
  edit(/^config:\n/m, "$&  openshift-masters:restart: later\n");
  await run("up", "--yes", "--skip-preview");
  edit(/^ +master-3\.example\.com:.*\n/m, "");
  assert.match(await run("up", "--yes", "--skip-preview"), /master-3\.example\.com is retired/);
  assert.equal((await memberIdsOn("master-0")).length, 3);
  assert.equal(readFileSync(join(where, "hosts"), "utf8"), inventoryWith("ocp-m0\nocp-m1\nocp-m2"));
  assert.ok(!existsSync(join(where, "host_vars/ocp-m3.yml")));
  const left = await runScriptOn("lb-1", sh`grep -c -F ${at("master-3")} /etc/haproxy/haproxy.cfg`);
  assert.equal(left.output.trim(), "0");
  assert.match(await run("lock", "show"), /ocp-m0/);
});
