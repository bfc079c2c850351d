/** The drain and the queries of PodDisruptionBudgets, run by real shells with a fake oc. */
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { existsSync, readFileSync, readdirSync } from "node:fs";
import { join } from "node:path";
import { afterEach, beforeEach, describe, it } from "node:test";
import { deletionScript, evictScript } from "../../../providers/cluster/api/drain-script.ts";
import { beginDrainScript } from "../../resources/node-drain/begin-script.ts";
import { PlayedHost, shells } from "../../support/fake-host.ts";

const node = "master-3.example.com";
let host: PlayedHost;
beforeEach(() => (host = new PlayedHost(["touch"])));
afterEach(() => host.remove());

const until = async (holds: () => boolean): Promise<void> => {
  for (let tries = 0; !holds(); tries++) {
    assert.ok(tries < 500, "it did not come to that");
    await new Promise((resolve) => setTimeout(resolve, 20));
  }
};

for (const shell of shells)
  describe(`a drain under ${shell}`, () => {
    const script = evictScript(node, ["--ignore-daemonsets", "--force"], 300);

    it("is oc's, with what was ordered, as system:admin, writing nothing", async () => {
      host.fake("oc", 'echo "$KUBECONFIG $HOME $*"; echo "pod/web-1 evicted" >&2');
      const { code, stdout } = await beginDrainScript(host, script, shell).ended;
      assert.equal(code, 0);
      assert.equal(
        stdout,
        `/etc/origin/master/admin.kubeconfig /proc/self adm drain ${node} --ignore-daemonsets --force --timeout=300s\npod/web-1 evicted\n`,
      );
    });
    it("ends as oc ends, though nobody ends our input", async () => {
      host.fake("oc", 'echo "error: unable to drain node" >&2; exit 1');
      assert.deepEqual(await beginDrainScript(host, script, shell).ended, {
        code: 1,
        stdout: "error: unable to drain node\n",
      });
    });
    it("ends when nobody is there any more who wanted it", async () => {
      host.fake("oc", 'echo $$ >"$HERE/pid"; exec sleep 60');
      const { child, ended } = beginDrainScript(host, script, shell);
      await until(() => host.read("pid") !== "");
      const pid = Number(host.read("pid"));
      process.kill(pid, 0);
      child.stdin?.end();
      assert.equal((await ended).code, 143);
      assert.throws(() => process.kill(pid, 0), /ESRCH/);
    });
    it("leaves nobody behind who waits for our input", async () => {
      host.fake("oc", 'until [ -e "$HERE/seen" ]; do sleep 0.02; done');
      // an input that is open until long after
      const sleeper = spawn("sleep", ["60"], { stdio: ["ignore", "pipe", "ignore"] });
      const { ended } = beginDrainScript(host, script, shell, sleeper.stdout);
      await until(() => processes().length > 1);
      host.file("seen", "");
      await ended;
      await until(() => processes().length === 0);
      sleeper.kill();
    });
    it("a name that is none is a word all the same", async () => {
      host.fake("oc", 'echo "$3"');
      const { stdout } = await beginDrainScript(host, evictScript('m\'; touch "$HERE/hacked"', [], 10), shell).ended;
      assert.equal(stdout, 'm\'; touch "$HERE/hacked"\n');
      assert.equal(existsSync(host.at("hacked")), false);
    });
  });

for (const shell of shells)
  describe(`the deletion of finished pods under ${shell}`, () => {
    const pods = ["a", "b", "c", "d"].map((name) => ({ name, uid: `u-${name}` }));
    const answering = (now: string, exit = 0) =>
      host.fake("oc", `case "$*" in *" get "*) printf %s '${now}'; echo no >&2; exit ${exit} ;; *) echo "$*" ;; esac`);
    const run = () => beginDrainScript(host, deletionScript(node, "demo", pods), shell).ended;

    it("takes those that are the same and have ended", async () => {
      answering("a/u-a/Succeeded b/u-b/Failed c/u-c/Running d/u-new/Failed e/u-e/Failed ");
      assert.deepEqual(await run(), { code: 0, stdout: "no\ndelete pod a b -n demo --ignore-not-found\n" });
    });
    it("takes none when none is left, and none when nobody can say", async () => {
      answering("aa/u-a/Succeeded ");
      assert.deepEqual(await run(), { code: 0, stdout: "no\n" });
      answering("a/u-a/Succeeded ", 1);
      assert.deepEqual(await run(), { code: 1, stdout: "no\n" });
    });
    it("asks for the pods of that node in that namespace", async () => {
      host.fake("oc", 'printf "%s|" "$@" >>"$HERE/asked"');
      await run();
      assert.match(
        host.read("asked"),
        /\|get\|pods\|-n\|demo\|--field-selector\|spec\.nodeName=master-3\.example\.com\|-o\|/,
      );
    });
  });

/** Whatever was started on the played host and still runs. */
const processes = (): string[] =>
  readdirSync("/proc").filter((pid) => {
    try {
      return /^\d+$/.test(pid) && readFileSync(join("/proc", pid, "environ"), "utf8").includes(`HERE=${host.folder}\0`);
    } catch {
      return false;
    }
  });
