/** Runs the short scripts of a recovery on a fake host. The stories of `recover` use a real systemd. */
import assert from "node:assert/strict";
import { type TestContext, it } from "node:test";
import { masterPaths } from "../../../providers/cluster/paths.ts";
import {
  awaitStopScript,
  renewKubeconfigScript,
  restartKubeletScript,
  writeRecordScript,
} from "../../../providers/cluster/recovery/host-scripts.ts";
import { copyProgramsScript } from "../../../providers/cluster/recovery/programs.ts";
import { openPortsProbe, parseOpenPorts } from "../../../providers/cluster/recovery/survey-scripts.ts";
import { type FakeHostResult, FakeShellHost } from "../../support/fake-host.ts";

const kubeconfig = (certificate: string): string =>
  `    client-certificate-data: ${Buffer.from(certificate).toString("base64")}\n`;

/** Its openssl has the fault of RHEL 7's: `-checkend` prints nothing. A certificate is the word `valid` or `expired`. */
function createHost(t: TestContext, nodeKubeconfig: string | undefined, show = "echo ActiveState=active") {
  const host = new FakeShellHost(["dirname", "cp", "mkdir", "dd"]);
  t.after(() => host.remove());
  host.fake(
    "systemctl",
    `case $* in show*origin-node) ${show} ;; show*) echo ActiveState=inactive ;; *) echo "$3" >>"$HERE/restarted" ;; esac`,
  );
  host.fake("openssl", "case $* in *-checkend*) grep -qx valid ;; *) grep -x -e valid -e expired ;; esac");
  host.file("master/admin.kubeconfig", kubeconfig("valid"));
  if (nodeKubeconfig !== undefined) host.file("node/node.kubeconfig", nodeKubeconfig);
  const run = (script: string): Promise<FakeHostResult> => host.run(script.replaceAll("/etc/origin", host.folder));
  return { host, run };
}

const states = [
  ["a running node service is restarted", "echo ActiveState=active", 0, "origin-node\n"],
  ["a stopped node service stays stopped", "echo ActiveState=inactive", 0, ""],
  ["the step fails if systemd does not answer", "exit 1", 1, ""],
] as const;

for (const [title, show, code, restarted] of states)
  it(title, async (t) => {
    const { host, run } = createHost(t, kubeconfig("valid"), show);
    assert.deepEqual([(await run(restartKubeletScript)).code, host.read("restarted")], [code, restarted]);
  });

const refused = [
  ["has expired", kubeconfig("expired"), /has expired\. Run '\\cp -b \S+ \S+', and then restart/],
  ["does not parse", kubeconfig("damaged"), /could not be read\. Check that it is valid, and then restart/],
  ["is in a missing file", "    client-certificate: gone.pem\n", /could not be read/],
  ["is unknown, because the kubeconfig is missing", undefined, /could not be read/],
] as const;

for (const [title, text, message] of refused)
  it(`a kubelet keeps running if its certificate ${title}`, async (t) => {
    const { host, run } = createHost(t, text);
    const { code, stderr } = await run(restartKubeletScript);
    assert.deepEqual([code, host.read("restarted")], [1, ""]);
    assert.match(stderr, message);
  });

const valid = Buffer.from("valid").toString("base64");
const accepted = [
  ["a token", "    token: abc\n"],
  ["YAML's flow style", `users: [{name: u, user: { client-certificate-data: ${valid} , client-key-data: a}}]\n`],
  ["JSON", `{"users":[{"user":{"client-certificate-data":"${valid}"}}]}`],
  ["a quoted path, a comment and CRLF", "    client-certificate: 'my cert.pem' # rotated\r\n"],
] as const;

for (const [title, text] of accepted)
  it(`a kubelet is restarted if its kubeconfig has ${title}`, async (t) => {
    const { host, run } = createHost(t, text);
    host.file("node/my cert.pem", "valid");
    assert.deepEqual([(await run(restartKubeletScript)).code, host.read("restarted")], [0, "origin-node\n"]);
  });

for (const [before, after] of [
  ["expired", "valid"],
  ["damaged", "damaged"],
] as const)
  it(`a node.kubeconfig that is ${before} is ${after} after the renewal`, async (t) => {
    const { host, run } = createHost(t, kubeconfig(before));
    assert.deepEqual(
      [(await run(renewKubeconfigScript)).code, host.read("node/node.kubeconfig")],
      [0, kubeconfig(after)],
    );
  });

it("a silent port is open even if curl rounds the time to connect to zero, as RHEL 7's does", async (t) => {
  const { host } = createHost(t, undefined);
  host.fake(
    "curl",
    "case $* in *size_request*silent*) echo 78 ;; *size_request*) echo 0 ;; *) echo 0.000 ;; esac; exit 28",
  );
  const endpoints = ["silent:2379", "dropping:2379"];
  assert.deepEqual(parseOpenPorts((await host.run(openPortsProbe(endpoints))).stdout, endpoints).open, ["silent:2379"]);
});

for (const [title, input, code, record] of [
  ["a complete record replaces the old one", "new", 0, "new"],
  ["a record that was cut off does not replace the old one", "ne", 1, "old"],
] as const)
  it(title, async (t) => {
    const { host, run } = createHost(t, undefined);
    host.fake("flock", ":");
    const script = writeRecordScript(3).replace(masterPaths.recovery, host.file("record", "old"));
    assert.deepEqual([(await run(`printf ${input} | (${script})`)).code, host.read("record")], [code, record]);
  });

it("a manifest that was cut off starts no pod, and deletes no program", async (t) => {
  const { host, run } = createHost(t, undefined);
  host.clock();
  host.fake("flock", ":");
  host.file("node/pods/etcd.yaml", "");
  host.file("programs/etcd", "kept");
  const script = copyProgramsScript(3, "version").replaceAll(masterPaths.etcdPrograms, host.at("programs"));
  const { stdout } = await run(`printf ne | (${script}); echo $?; ls -A "$HERE/node/pods"`);
  assert.deepEqual([stdout, host.read("programs/etcd")], ["1\netcd.yaml\n", "kept"]);
});

/** Each look at the ports takes 30 s. `kill` only prints its arguments. */
async function awaitStop(t: TestContext, ss: string): Promise<[number | null, string]> {
  const { host, run } = createHost(t, undefined);
  host.clock('echo $((now + 29)) >"$HERE/clock"');
  host.fake("ss", ss);
  for (const [pid, group] of Object.entries({ 11: "kubepods", 12: "system.slice", 13: "kubepods" }))
    host.file(`proc/${pid}/cgroup`, group);
  const { code, stdout } = await run(
    `kill() { echo "$*"; }\n${awaitStopScript([2379]).replaceAll("/proc/", host.at("proc/"))}`,
  );
  return [code, stdout];
}

it("only a pod's process gets signals if its port stays open, and never haproxy", async (t) => {
  const sockets = Object.entries({ 11: "etcd", 12: "other", 13: "haproxy" }).map(
    ([pid, name]) => `echo 'LISTEN 0 128 *:2379 *:* users:(("${name}",pid=${pid},fd=5))'`,
  );
  assert.deepEqual(await awaitStop(t, ["echo State", ...sockets].join("\n")), [1, "-TERM 11\n-KILL 11\n-KILL 11\n"]);
});

it("a port counts as closed only if `ss` says so", async (t) =>
  assert.deepEqual(
    [await awaitStop(t, "echo State"), await awaitStop(t, "exit 1")],
    [
      [0, ""],
      [1, ""],
    ],
  ));
