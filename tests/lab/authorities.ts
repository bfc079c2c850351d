/** Helpers for the tests in which the first master's CAs move to another host. */
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { readFileSync } from "node:fs";
import { createInterface } from "node:readline";
import { qualifiedName } from "../../lab/cluster.ts";
import { commandLog } from "../../lab/stack.ts";
import { type TestStack, runScriptOn } from "./stack.ts";

const caLocations =
  "/etc/origin/master/ca.serial.txt /etc/etcd/ca /etc/etcd/generated_certs /etc/origin/logging /etc/origin/service-catalog";
/** Returns the names, owners, modes and hashes of the CAs' files on a host. */
export const caFilesOn = async (host: string): Promise<string> =>
  (
    await runScriptOn(
      host,
      `find ${caLocations} -printf '%p %m %U:%G\\n' | sort; find ${caLocations} -type f -exec sha256sum {} + | sort -k2`,
    )
  ).output;

export async function assertCaHolders(stack: TestStack, openshift: string, etcd = openshift): Promise<void> {
  assert.deepEqual((await stack.outputs())["certificateAuthorities"], {
    openshift: qualifiedName(openshift),
    etcd: qualifiedName(etcd),
  });
}

/**
 * Asserts that the keys of the first master's CAs appear neither in a process list while `work` runs, nor in the state
 * or the output afterwards. The processes of the lab's hosts are visible on this machine, with their environments.
 */
export async function withoutExposingCaKeys(stack: TestStack, work: () => Promise<unknown>): Promise<void> {
  const { output } = await runScriptOn("master-0", "cat /etc/etcd/ca/ca.key /etc/origin/master/ca.key");
  const keyLines = output.split("\n").filter((line) => /^[A-Za-z0-9+/=]{40,}$/.test(line));
  assert.ok(keyLines.length >= 2);
  const hasSecret = (text: string): boolean => ["LABCANARY", ...keyLines].some((secret) => text.includes(secret));

  const watcher = spawn("sh", ["-c", "while :; do ps axewwo args; sleep 0.3; done"], {
    stdio: ["ignore", "pipe", "ignore"],
  });
  const seen = { lines: 0, exposed: 0 };
  createInterface(watcher.stdout).on("line", (line) => {
    seen.lines += 1;
    if (hasSecret(line)) seen.exposed += 1;
  });
  await work().finally(() => watcher.kill());
  assert.ok(seen.lines > 1000 && seen.exposed === 0, JSON.stringify(seen));
  for (const path of [commandLog, ...stack.stateFiles()]) assert.ok(!hasSecret(readFileSync(path, "latin1")), path);
}
