/**
 * Tests a folder of INI and YAML inventories on an administrator's host. After adoption, a master that went missing
 * from them is restored by the run that takes a new backup set.
 */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { labHosts, qualifiedName } from "../../lab/cluster.ts";
import { stackFiles } from "../../lab/stack.ts";
import { TestStack, runScriptOn } from "./stack.ts";

const admin = "node-0";
const remoteFolder = "/srv/it's an inventory";
/** The files are in Ansible's load order. The INI file refers to a group that the YAML file declares. */
const [yaml, ini] = [`${remoteFolder}/01-etcd.yml`, `${remoteFolder}/02-hosts`] as const;
const qualifiedMasters = [0, 1, 2, 3].map((n) => qualifiedName(`master-${n}`));
const etcdText = `all:
  children:
    etcd:
      hosts:
        # the members
${qualifiedMasters.map((name, n) => `        ${name}: { etcd_note: "a # ${n}" } # ${n}\n`).join("")}`;

/** Quotes the text for the remote shell. */
const quotedWord = (text: string): string => `'${text.replaceAll("'", `'\\''`)}'`;
async function runOnAdmin(script: string): Promise<string> {
  const { code, output } = await runScriptOn(admin, script);
  assert.equal(code, 0, output);
  return output;
}
const putFile = (path: string, text: string) => runOnAdmin(`printf %s ${quotedWord(text)} > ${quotedWord(path)}`);
const get = (path: string) => runOnAdmin(`cat ${quotedWord(path)}`);

/** Uses a stack of its own. The lab must have four healthy masters, and only backups are added to them. */
export async function assertRemoteInventoryIsRepaired(): Promise<void> {
  const stack = await TestStack.create("inventory");
  const iniText = readFileSync(stackFiles.inventory, "utf8").replace(/\[etcd\]\n.*\n/, "");
  await runOnAdmin(`mkdir -p ${quotedWord(remoteFolder)}`);
  await putFile(ini, iniText);
  await putFile(yaml, etcdText);
  await runOnAdmin(`chmod 640 ${quotedWord(ini)}`);
  const inventory = `{ host: ${qualifiedName(admin)}, address: ${labHosts(4)[admin] ?? ""}, path: "${remoteFolder}" }`;
  stack.edit((text) => text.replace(/openshift-masters:inventory: .*/, `openshift-masters:inventory: ${inventory}`));
  const adopted = await stack.up();
  assert.equal(adopted.code, 0, adopted.output.slice(-4000));
  const { inventory: seen } = (await stack.outputs()) as { inventory: Record<string, string[]> };
  assert.deepEqual([seen["masters"], seen["etcd"]], [qualifiedMasters, qualifiedMasters]);

  const without = (text: string): string => text.replaceAll(/^ *master-1\.example\.com.*\n/gm, "");
  // This imitates the copy that an earlier run keeps.
  for (const [path, text] of [
    [ini, iniText],
    [yaml, etcdText],
  ] as const)
    // prettier-ignore
    await putFile(`${path}.before-101010-abcdef.orig`, text);
  await putFile(ini, without(iniText));
  await putFile(yaml, without(etcdText));

  const run = await stack.refresh();
  assert.match(run.output, /drift: .*02-hosts: restore the lines of the configured master master-1\.example\.com/);
  stack.edit((text) => text.replace('stamp: "lab"', 'stamp: "lab-2"'));
  const shown = await stack.preview();
  assert.equal(shown.code, 0, shown.output.slice(-4000));
  assert.match(shown.output, /\+ +master-1\.example\.com: \{ etcd_note: \[masked\] \} #\[masked\]/);
  assert.equal(await get(yaml), without(etcdText));

  const ran = await stack.up();
  assert.equal(ran.code, 0, ran.output.slice(-4000));
  assert.deepEqual([await get(ini), await get(yaml)], [iniText, etcdText]);
  assert.equal(await runOnAdmin(`stat -c %a ${quotedWord(ini)}`), "640\n");
  assert.match(await runOnAdmin(`ls ${quotedWord(remoteFolder)}`), /01-etcd\.yml\.before-\d{6}-[0-9a-f]{6}\.cfg\n/);
  const after = await stack.refresh();
  assert.doesNotMatch(after.output, /drift: .*(01-etcd|02-hosts)/);
}
