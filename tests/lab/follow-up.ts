/** A retirement with `etcHosts: clean` and `credentials: destroy`, the report on it, and the master's return. */
import assert from "node:assert/strict";
import { qualifiedName } from "../../lab/cluster.ts";
import type { FollowUpReport } from "../../providers/checks/follow-up/report.ts";
import { shortName } from "../../simulator/model/texts.ts";
import { oneLineOf } from "../simulation/support.ts";
import { bringBack } from "./returns.ts";
import { type TestStack, assertSucceeded, countLoginsOn, runScriptOn } from "./stack.ts";

async function reportOf(stack: TestStack, ...hosts: readonly string[]): Promise<FollowUpReport> {
  const { code, output } = await stack.own("report", ...hosts, "--json", "--quiet", "--stack", stack.name);
  const report = JSON.parse(output.slice(output.indexOf("{"))) as FollowUpReport;
  assert.equal(code, report.done ? 0 : 1, output);
  return report;
}

/** Returns the content, owner and mode of /etc/hosts on each host. */
const hostsFilesOn = (hosts: readonly string[]): Promise<string[]> =>
  Promise.all(
    hosts.map(async (host) => (await runScriptOn(host, "stat -c '%U %a' /etc/hosts; cat -A /etc/hosts")).output),
  );

/** Runs every command in the report, for a host that was retired without `etcHosts` and `credentials`. */
export async function assertPastedCommandsFinish(host: string, stack: TestStack): Promise<void> {
  const { actions } = await reportOf(stack, host);
  assert.deepEqual(
    actions.map(({ kind }) => kind),
    ["remove-references", "destroy-credentials", "wipe-disk"],
    JSON.stringify(actions),
  );
  for (const { on, commands } of actions.filter((action) => action.commands.length > 0))
    for (const name of on) assertSucceeded(await runScriptOn(shortName(name), `set -e\n${commands.join("\n")}`));
  const after = await reportOf(stack, host);
  assert.ok(after.done, JSON.stringify(after.actions));

  const { output: id } = await runScriptOn(host, "cat /etc/machine-id");
  assertSucceeded(
    await runScriptOn(host, `printf '%032d\\n' 1 >/run/other-id; mount --bind /run/other-id /etc/machine-id`),
  );
  const [replaced] = (await reportOf(stack, host)).hosts;
  assertSucceeded(await runScriptOn(host, "umount /etc/machine-id"));
  assert.equal(replaced?.state, "replaced");
  assert.ok(replaced.reason?.endsWith(`instead of ${id.trim()}`), replaced.reason);
}

/** @param retiredEarlier a host that this retirement must neither contact nor mention */
export async function assertNothingIsLeft(host: string, stack: TestStack, retiredEarlier: string): Promise<void> {
  const masters = ((await stack.outputs())["masters"] as string[]).map(shortName);
  const others = [...masters.filter((name) => name !== host), "lb-0", "lb-1", "node-0"];
  // Imitate a manually edited file: a Latin-1 comment, a carriage return, and no final newline.
  const lastLines = String.raw`printf '# caf\351\r\n10.9.9.9\tprinter' >>/etc/hosts; chmod 664 /etc/hosts`;
  assertSucceeded(await runScriptOn("node-0", lastLines));
  stack.set("etcHosts", "clean");
  assertSucceeded(await stack.upInBrief());
  const before = await hostsFilesOn(others);

  stack.set("credentials", "destroy");
  const logins = await countLoginsOn(retiredEarlier);
  const retired = await stack.drop(host).upInBrief();
  assertSucceeded(retired);
  assert.equal(await countLoginsOn(retiredEarlier), logins + 1);
  const [summary = ""] = /\S+ is retired: [^]*?\n\n/.exec(retired.output) ?? assert.fail(retired.output.slice(-4000));
  assert.ok(!summary.includes(retiredEarlier), summary);
  assert.match(oneLineOf(retired.output), /follow-up wipe each retired host's disk, unless you still use the host/);
  const entry = new RegExp(`^.* ${qualifiedName(host)} .*\\n`, "m");
  assert.ok(before.every((text) => entry.test(text)));
  assert.deepEqual(
    await hostsFilesOn(others),
    before.map((text) => text.replace(entry, "")),
  );
  const { actions, hosts } = await reportOf(stack, host);
  assert.deepEqual(
    [hosts[0]?.state, actions.map(({ kind }) => kind)],
    ["checked", ["wipe-disk"]],
    JSON.stringify(actions),
  );

  await bringBack(host, stack);
  assert.deepEqual(await hostsFilesOn(others), before);
}
