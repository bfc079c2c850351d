/** Tests where `etcdShell` finds etcdctl, and what `etcdQueries` asks it, using a real shell and fake programs. */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { chmodSync, mkdirSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, test } from "node:test";
import { etcdQueries, etcdShell } from "../../../providers/cluster/etcd/shell.ts";
import { withFramedOutput } from "../../../providers/cluster/host/framed-output.ts";
import { parseFramedOutput } from "../../../providers/cluster/host/sections.ts";
import { parseEtcdFacts } from "../../../providers/cluster/master/facts.ts";

const folder = mkdtempSync(join(tmpdir(), "etcd-shell-"));
after(() => rmSync(folder, { recursive: true }));

/** Runs `e3 member list` with only these programs installed. */
function outputWith(...programs: string[]): string {
  const bin = mkdtempSync(join(folder, "bin-"));
  mkdirSync(join(bin, "local"));
  for (const name of ["sh", "timeout", "env", "tr"]) symlinkSync(`/usr/bin/${name}`, join(bin, name));
  const fake = (name: string, text: string) => {
    writeFileSync(join(bin, name), `#!/bin/sh\n${text}\n`);
    chmodSync(join(bin, name), 0o755);
  };
  fake("hostname", "echo Master-1.Example.com");
  for (const name of programs) fake(name, `echo "${name} $KUBECONFIG $HOME $*"`);
  const script = etcdShell("192.168.55.12").replaceAll("/usr/local/bin/master-exec", join(bin, "local/master-exec"));
  return execFileSync("/bin/sh", ["-c", `${script}\necho "$via"; [ $via = none ] || e3 member list`], {
    env: { PATH: bin, HOME: "/root" },
    encoding: "utf8",
  });
}

const expectedArgs =
  "--cert /etc/etcd/peer.crt --key /etc/etcd/peer.key --cacert /etc/etcd/ca.crt --endpoints https://192.168.55.12:2379 --command-timeout 6s member list\n";

test("prefers etcdctl on the host", () =>
  assert.equal(outputWith("etcdctl", "local/master-exec", "oc"), `host\netcdctl  /root ${expectedArgs}`));
test("falls back to master-exec", () =>
  assert.equal(
    outputWith("local/master-exec", "oc"),
    `master-exec\nlocal/master-exec  /root etcd etcd env ETCDCTL_API=3 etcdctl ${expectedArgs}`,
  ));
test("falls back to oc exec as system:admin in this host's pod, without writing a cache", () =>
  assert.equal(
    outputWith("oc"),
    `oc-exec\noc /etc/origin/master/admin.kubeconfig /proc/self exec master-etcd-master-1.example.com -n kube-system -c etcd -- env ETCDCTL_API=3 etcdctl ${expectedArgs}`,
  ));
test("reports that no method is available", () => assert.equal(outputWith(), "none\n"));

test("reads the leader only after a query that needs the quorum, so that a lost leader is not reported", () => {
  const status = (leader: number): string =>
    JSON.stringify([{ Endpoint: "https://a:2379", Status: { header: { member_id: 1, revision: 7 }, leader } }]);
  const member = `e3() { case $1 in
  member) echo "1, started, a, https://a:2380, https://a:2379" ;;
  alarm) : >timed-out; echo "Error: context deadline exceeded"; return 1 ;;
  *) if [ -e timed-out ]; then echo '${status(0)}'; else echo '${status(2)}'; fi ;; esac; }`;
  const script = withFramedOutput(`${member}\nvalue via host\n${etcdQueries}\nvalue result $_checked`);
  const sections = parseFramedOutput(execFileSync("/bin/sh", ["-c", script], { cwd: folder, encoding: "utf8" }));
  const { etcd, seen } = parseEtcdFacts(sections);
  assert.deepEqual([etcd?.healthy, etcd?.status?.leaderId, sections.text("result")], [false, "0", "1"], seen);
});
