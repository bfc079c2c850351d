/** Helpers for the tests of a master's return: the files that a retirement edits, and assertions about the result. */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { stackFiles } from "../../lab/stack.ts";
import { assertMembers, assertNothingToDo, underClientLoad } from "./members.ts";
import { declareMaster } from "./replacements.ts";
import { type TestStack, assertSucceeded, runScriptOn } from "./stack.ts";

const editedPaths = [
  "/etc/etcd/etcd.conf",
  "/etc/origin/master/master-config.yaml",
  "/etc/origin/master/master.env",
  "/etc/sysconfig/flanneld",
  "/etc/haproxy/haproxy.cfg",
];

/** Returns the text of the inventory, and of every file that a retirement edits on these hosts. */
export async function editedFilesOn(hosts: readonly string[]): Promise<Record<string, string>> {
  const script = `tail -v -n +1 ${editedPaths.join(" ")} 2>/dev/null`;
  const texts = await Promise.all(hosts.map(async (host) => [host, (await runScriptOn(host, script)).output] as const));
  for (const [host, text] of texts) assert.match(text, /^==> /, host);
  return { ...Object.fromEntries(texts), inventory: readFileSync(stackFiles.inventory, "latin1") };
}

/** Returns the processes that listen on the API port of these masters. */
export const apiProcessesOn = (hosts: readonly string[]): Promise<string[]> =>
  Promise.all(
    hosts.map(async (host) => {
      const { output } = await runScriptOn(host, "ss -Hltnp 'sport = :8443'");
      return /pid=(\d+)/.exec(output)?.[1] ?? assert.fail(`${host}: ${output}`);
    }),
  );

/**
 * Asserts that the static pods run and would survive a reboot, the Node is Ready and schedulable, and it is UP in
 * haproxy.
 */
export async function assertBack(host: string, stack: TestStack): Promise<void> {
  const name = `${host}.example.com`;
  const { output } = await runScriptOn(
    host,
    `ls /etc/origin/node/pods/*.yaml; systemctl is-enabled origin-node
KUBECONFIG=/etc/origin/master/admin.kubeconfig oc get node ${name} --no-headers`,
  );
  assert.match(output, /^\S+apiserver\.yaml\n\S+controller\.yaml\n\S+etcd\.yaml\nenabled\n\S+ +Ready /);
  const server = `master${host.slice(-1)}`;
  for (const balancer of ["lb-0", "lb-1"]) {
    const stats = await runScriptOn(balancer, "curl -s 'http://127.0.0.1:9000/;csv'");
    assert.match(stats.output, new RegExp(`^atomic-openshift-api,${server},.*,UP,`, "m"), balancer);
  }
  const outputs = (await stack.outputs()) as {
    masters: string[];
    etcd: { members: object };
    endpoints: { https: string[] };
    loadBalancers: Record<string, Record<string, object>>;
    retired: object;
  };
  assert.deepEqual(Object.keys(outputs.etcd.members).toSorted(), outputs.masters);
  assert.ok(outputs.masters.includes(name));
  assert.equal(outputs.endpoints.https.length, outputs.masters.length);
  assert.ok(server in (outputs.loadBalancers["lb-0.example.com"]?.["atomic-openshift-api"] ?? {}));
  assert.ok(!(name in { ...outputs.retired, ...(await stack.stored()).reports }));
}

/** Brings back one of the main scenario's retired masters in one run. Returns the output of `up`. */
export async function bringBack(host: string, stack: TestStack): Promise<string> {
  const { masters } = (await stack.outputs()) as { masters: string[] };
  const stay = masters.map((name) => name.split(".")[0] ?? name);
  const apis = await apiProcessesOn(stay);
  declareMaster(stack, host);
  let output = "";
  await underClientLoad(`${host} comes back`, stay, async () => {
    const ran = await stack.upInBrief();
    ({ output } = ran);
    assertSucceeded(ran);
    assert.match(ran.output, new RegExp(`${host}\\.example\\.com is restored: `));
  });
  assert.deepEqual(await apiProcessesOn(stay), apis);
  await assertMembers([...stay, host], [...stay, host]);
  await assertBack(host, stack);
  await assertNothingToDo(stack);
  return output;
}
