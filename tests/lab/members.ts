/** Helpers for the tests of etcd membership: load during a run, and assertions about the hosts afterwards. */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { everyHost, isMasterName, labFrontends, qualifiedName, workFolder } from "../../lab/cluster.ts";
import { describeLoad, startLoad } from "../../lab/load.ts";
import { savedOptions, stackFiles } from "../../lab/stack.ts";
import { describeWrites, startWriter } from "../../lab/writer.ts";
import { planFileVariable } from "../../providers/engine/lifecycle/approval.ts";
import { type PlanDocument, planSchema } from "../../providers/engine/pages/document.ts";
import { inventoryGroups, readInventories } from "../../providers/formats/inventory/files.ts";
import { approvedPlanEnvVar } from "../../providers/remote/record/origin.ts";
import { ObservedEffects } from "./effects.ts";
import { type PulumiRun, type TestStack, assertSucceeded, labEtcdctl, memberIdsByHost, runScriptOn } from "./stack.ts";

/** About 25 requests a second. Each new TLS connection takes CPU time from the run, which makes every story longer. */
const loadRates = { fresh: 1000, kept: 800, reads: 4000 };
/** Two clients make about eight writes a second, so several still meet each leader election. */
const writePauseMs = 250;

/**
 * Runs the work under load. No request through a load balancer may fail, and no acknowledged write to these
 * members may be lost. The writes are read back from the first member.
 */
export async function underClientLoad(
  what: string,
  members: readonly string[],
  work: () => Promise<unknown>,
): Promise<{ requests: number; acknowledged: number }> {
  const addresses = members.map((host) => everyHost[host] ?? "");
  const load = await startLoad(labFrontends(savedOptions().shape ?? []), loadRates);
  const writer = startWriter(addresses, 2, writePauseMs);
  const started = Date.now();
  const [done] = await Promise.allSettled([work()]);
  const [clients, written] = await Promise.all([load.stop(), writer.stop(addresses[0] ?? "")]);
  if (done.status === "rejected") throw done.reason;
  const took = ((Date.now() - started) / 1000).toFixed(0);
  console.log(`${what}: ${took} s; clients: ${describeLoad(clients)}; ${describeWrites(written)}`);
  assert.deepEqual(clients.failed, []);
  assert.deepEqual(written.lost, []);
  assert.ok(written.acknowledged > 50, describeWrites(written));
  return { requests: clients.requests, acknowledged: written.acknowledged };
}

/** Previews and applies exactly that plan, and asserts that the changes on these hosts match it. */
export async function upAsPlanned(
  stack: TestStack,
  watched: readonly string[],
): Promise<{ plan: PlanDocument; ran: PulumiRun }> {
  const effects = await ObservedEffects.on(watched);
  const planFile = join(workFolder, "plan.json");
  assertSucceeded(await stack.with({ [planFileVariable]: planFile }, () => stack.previewInBrief()));
  const plan = planSchema.parse(JSON.parse(readFileSync(planFile, "utf8")));
  const ran = await stack.with({ [planFileVariable]: planFile, [approvedPlanEnvVar]: plan.plan }, () => stack.up());
  assertSucceeded(ran);
  assert.deepEqual(await effects.against(plan), []);
  return { plan, ran };
}

export async function assertNothingToDo(stack: TestStack): Promise<void> {
  const ran = await stack.up();
  assertSucceeded(ran);
  assert.match(ran.output, /^Resources:\n +\d+ unchanged$/m, ran.output.slice(-6000));
}

/** Deletes every acknowledgement, and asserts that the finished change needs none. */
export async function assertNoRiskRemains(stack: TestStack): Promise<void> {
  assert.match((await stack.acknowledge().previewInBrief()).output, /Nothing to do: /);
}

/** Returns the output of a refused preview, as one line. */
export async function refusedPreview(stack: TestStack): Promise<string> {
  const ran = await stack.previewInBrief();
  assert.notEqual(ran.code, 0, ran.output.slice(-4000));
  return ran.output.replace(/\s+/g, " ");
}

export const groupInInventory = (group: string): string[] =>
  inventoryGroups(readInventories([{ path: "hosts", text: readFileSync(stackFiles.inventory, "utf8") }]))[group] ?? [];

const hostsIn = (text: string): string[] =>
  [...text.matchAll(/(?:\/\/|[=,])((?:master|etcd)-\d)\.example\.com(?::2379|=)/g)]
    .map(([, host = ""]) => host)
    .toSorted();

/** Asserts that etcd, the members' files, the APIs, flannel and the inventory all list exactly these members. */
export async function assertMembers(members: readonly string[], masters: readonly string[]): Promise<void> {
  const wanted = members.toSorted();
  const named = async (host: string, script: string): Promise<void> =>
    assert.deepEqual(hostsIn((await runScriptOn(host, script)).output), wanted, `${host}: ${script}`);
  for (const host of members) {
    assert.deepEqual([...(await memberIdsByHost(host)).keys()].toSorted(), wanted, host);
    assert.match((await labEtcdctl(host, "endpoint health 2>&1")).output, /is healthy/, host);
    await named(host, "grep '^ETCD_INITIAL_CLUSTER *=' /etc/etcd/etcd.conf | tr -d ' '");
  }
  for (const host of [...masters, "node-0"]) {
    if (isMasterName(host)) await named(host, "grep :2379 /etc/origin/master/master-config.yaml");
    await named(host, "grep ^FLANNEL_ETCD_ENDPOINTS= /etc/sysconfig/flanneld");
  }
  assert.deepEqual(groupInInventory("etcd"), wanted.map(qualifiedName));
  assert.deepEqual(groupInInventory("masters"), masters.map(qualifiedName));
}

export async function assertEtcdServiceOff(host: string): Promise<void> {
  const { output } = await runScriptOn(host, "systemctl is-enabled etcd; pidof etcd; ss -Hltn 'sport = :2379'");
  assert.equal(output, "disabled\n");
}
