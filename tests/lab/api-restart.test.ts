/**
 * The masters that stay restart their APIs: those whose controllers lead come last, and one that does not come back
 * says why while there is still time to mend it.
 */
import assert from "node:assert/strict";
import { before, test } from "node:test";
import { resetLab } from "../../lab/lab.ts";
import { giveLeasesTo } from "./control-plane.ts";
import { type PulumiRun, TestStack, runScriptOn } from "./stack.ts";

const runOc = (words: string) => runScriptOn("master-0", `KUBECONFIG=/etc/origin/master/admin.kubeconfig oc ${words}`);
/** What an API needs to start, and does not miss while it runs. */
const etcdClientKey = "/etc/origin/master/master.etcd-client.key";
let stack: TestStack;
let ran: PulumiRun;
let startTimes: ReadonlyMap<string, string>;

/** How often the containers of the masters' pods were started again. */
async function restarts(): Promise<ReadonlyMap<string, string>> {
  const each = '{range .items[*]}{.metadata.name}={.status.containerStatuses[0].restartCount}{"\\n"}{end}';
  const { output } = await runOc(`get pods -n kube-system -o jsonpath='${each}'`);
  return new Map(output.split("\n").map((line) => line.split("=") as [string, string]));
}

before(async () => {
  await resetLab({ masters: 4 });
  await giveLeasesTo("master-0", ["master-1", "master-2", "master-3"]);
  stack = await TestStack.create("api-restart");
  const adopted = await stack.up();
  assert.equal(adopted.code, 0, adopted.output.slice(-4000));
  stack.drop("master-3");
});

test("an API that does not come back says why on a line that stays; once that is mended, the run goes on by itself", async () => {
  startTimes = await restarts();
  await runScriptOn("master-1", `mv ${etcdClientKey} ${etcdClientKey}.away`);
  let mended: Promise<PulumiRun> | undefined;
  ran = await stack.watchedUp((output) => {
    if (output.includes("it said last: "))
      mended ??= runScriptOn("master-1", `mv ${etcdClientKey}.away ${etcdClientKey}`);
  });
  assert.equal(ran.code, 0, ran.output.slice(-6000));
  assert.ok(mended !== undefined, "it was never told");
  const [, after, words = ""] =
    /master-1\.example\.com: its API was restarted (\d+) s ago and does not listen on port 8443; it said last: (.*)/.exec(
      ran.output,
    ) ?? [];
  assert.ok(Number(after) < 45, `after ${after ?? ""} s`);
  assert.match(words, /master\.etcd-client\.key: no such file/);
});

test("… the master whose controllers lead was the last, and theirs alone ended", async () => {
  const order = [...ran.output.matchAll(/\] \d+\/\d+ (master-\d)\.example\.com: restart api/g)].map(([, name]) => name);
  assert.deepEqual(order, ["master-1", "master-2", "master-0"]);
  const now = await restarts();
  for (const name of ["master-1", "master-2"])
    assert.equal(
      now.get(`master-controllers-${name}.example.com`),
      startTimes.get(`master-controllers-${name}.example.com`),
    );
});
