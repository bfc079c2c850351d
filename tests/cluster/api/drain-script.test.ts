/** Runs the scripts that drain a node and delete finished pods in real shells, with a fake `oc`. */
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { existsSync, readFileSync, readdirSync } from "node:fs";
import { join } from "node:path";
import { afterEach, beforeEach, describe, it } from "node:test";
import { deletePodsScript, evictScript } from "../../../providers/cluster/api/change-scripts.ts";
import { beginDrainScript } from "../../resources/node-drain/begin-script.ts";
import { FakeShellHost, shells } from "../../support/fake-host.ts";

const node = "master-3.example.com";
let host: FakeShellHost;
beforeEach(() => (host = new FakeShellHost(["touch"])));
afterEach(() => host.remove());

const until = async (condition: () => boolean): Promise<void> => {
  for (let tries = 0; !condition(); tries++) {
    assert.ok(tries < 500, "it did not come to that");
    await new Promise((resolve) => setTimeout(resolve, 20));
  }
};

for (const shell of shells)
  describe(`a drain under ${shell}`, () => {
    const script = evictScript(node, ["--ignore-daemonsets", "--force"], 300);

    it("runs oc as system:admin with the given flags and an unwritable HOME", async () => {
      host.fake("oc", 'echo "$KUBECONFIG $HOME $*"; echo "pod/web-1 evicted" >&2');
      const { code, stdout } = await beginDrainScript(host, script, shell).ended;
      assert.equal(code, 0);
      assert.equal(
        stdout,
        `/etc/origin/master/admin.kubeconfig /proc/self adm drain ${node} --ignore-daemonsets --force --timeout=300s\npod/web-1 evicted\n`,
      );
    });
    it("exits with the status of oc, even while standard input stays open", async () => {
      host.fake("oc", 'echo "error: unable to drain node" >&2; exit 1');
      assert.deepEqual(await beginDrainScript(host, script, shell).ended, {
        code: 1,
        stdout: "error: unable to drain node\n",
      });
    });
    it("stops oc when standard input closes", async () => {
      host.fake("oc", 'echo $$ >"$HERE/pid"; exec sleep 60');
      const { child, ended } = beginDrainScript(host, script, shell);
      await until(() => host.read("pid") !== "");
      const pid = Number(host.read("pid"));
      process.kill(pid, 0);
      child.stdin?.end();
      assert.equal((await ended).code, 143);
      assert.throws(() => process.kill(pid, 0), /ESRCH/);
    });
    it("leaves no process behind that waits for standard input", async () => {
      host.fake("oc", 'until [ -e "$HERE/seen" ]; do sleep 0.02; done');
      // This keeps standard input open long after the script has exited.
      const sleeper = spawn("sleep", ["60"], { stdio: ["ignore", "pipe", "ignore"] });
      const { ended } = beginDrainScript(host, script, shell, sleeper.stdout);
      await until(() => processes().length > 1);
      host.file("seen", "");
      await ended;
      await until(() => processes().length === 0);
      sleeper.kill();
    });
    it("passes a node name with shell syntax as one argument", async () => {
      host.fake("oc", 'echo "$3"');
      const { stdout } = await beginDrainScript(host, evictScript('m\'; touch "$HERE/hacked"', [], 10), shell).ended;
      assert.equal(stdout, 'm\'; touch "$HERE/hacked"\n');
      assert.equal(existsSync(host.at("hacked")), false);
    });
  });

for (const shell of shells)
  describe(`the deletion of finished pods under ${shell}`, () => {
    const pods = ["a", "b", "c", "d"].map((name) => ({ name, uid: `u-${name}` }));
    const fakePodList = (output: string, exit = 0) =>
      host.fake(
        "oc",
        `case "$*" in *" get "*) printf %s '${output}'; echo no >&2; exit ${exit} ;; *) echo "$*" ;; esac`,
      );
    const run = () => beginDrainScript(host, deletePodsScript(node, "demo", pods), shell).ended;

    it("deletes only the pods that have finished and have the same UID", async () => {
      fakePodList("a/u-a/Succeeded b/u-b/Failed c/u-c/Running d/u-new/Failed e/u-e/Failed ");
      assert.deepEqual(await run(), { code: 0, stdout: "no\ndelete pod a b -n demo --ignore-not-found\n" });
    });
    it("deletes nothing if the pods are gone or the query fails", async () => {
      fakePodList("aa/u-a/Succeeded ");
      assert.deepEqual(await run(), { code: 0, stdout: "no\n" });
      fakePodList("a/u-a/Succeeded ", 1);
      assert.deepEqual(await run(), { code: 1, stdout: "no\n" });
    });
    it("queries only the pods of that node in that namespace", async () => {
      host.fake("oc", 'printf "%s|" "$@" >>"$HERE/asked"');
      await run();
      assert.match(
        host.read("asked"),
        /\|get\|pods\|-n\|demo\|--field-selector\|spec\.nodeName=master-3\.example\.com\|-o\|/,
      );
    });
  });

/** Returns the IDs of the processes that were started on the fake host and are still running. */
const processes = (): string[] =>
  readdirSync("/proc").filter((pid) => {
    try {
      return /^\d+$/.test(pid) && readFileSync(join("/proc", pid, "environ"), "utf8").includes(`HERE=${host.folder}\0`);
    } catch {
      return false;
    }
  });
