/**
 * The installed package retires the first master under load, and restores it. The inventory and its variable files are
 * on another host. With `--tools`, that host also has Ansible, and this is the main story on RHEL 7's tools.
 */
import assert from "node:assert/strict";
import { globSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { everyHost } from "../../lab/cluster.ts";
import { resetLab } from "../../lab/lab.ts";
import { stackFiles } from "../../lab/stack.ts";
import { sh } from "../../providers/formats/text/quote.ts";
import { caFilesOn } from "./authorities.ts";
import { folderWithPackage, inventoryOfLab, shellIn, withShortDrain } from "./installed.ts";
import { underClientLoad } from "./members.ts";
import { assertServing } from "./replacements.ts";
import { assertSucceeded, memberIdsOn, outputOn, runScriptOn } from "./stack.ts";

const admin = "node-0";
const staying = ["master-1", "master-2", "master-3"];
const hostsText = inventoryOfLab().replaceAll(/ ansible_host=.*|^ansible_(?:user|ssh_private_key_file)=.*\n/gm, "");

const writeInventoryScript = sh`set -e; mkdir -p /etc/ansible/group_vars /etc/ansible/host_vars; cd /etc/ansible
printf %s ${hostsText} >hosts
printf '# Zürich\\nansible_user: root\\n' >group_vars/OSEv3.yml
echo 'openshift_node_group_name: node-config-master' >host_vars/master-0.example.com.yml`;

/** Runs `work` while the installed package has this text in place of another. */
async function withPatchedPackage(
  where: string,
  text: string,
  patch: string,
  work: () => Promise<void>,
): Promise<void> {
  const originals = globSync(join(where, "node_modules/openshift-masters/dist/**/*.{js,cjs,mjs}"))
    .map((path) => [path, readFileSync(path, "utf8")] as const)
    .filter(([, source]) => source.includes(text));
  assert.notDeepEqual(originals, []);
  for (const [path, source] of originals) writeFileSync(path, source.replaceAll(text, patch));
  await work().finally(() => originals.forEach(([path, source]) => writeFileSync(path, source)));
}

test("the installed package retires and restores the first master", async (story) => {
  const [where] = await Promise.all([folderWithPackage("first-master"), resetLab({ masters: 4 })]);
  const { typed, failed } = shellIn(where);
  const own = (words: string): Promise<string> => typed(`npx openshift-masters ${words} 2>&1`);
  const hasAnsible = (await runScriptOn(admin, "command -v ansible-inventory")).code === 0;
  assertSucceeded(await runScriptOn(admin, writeInventoryScript));
  await own(`init --yes --key ${stackFiles.key} --inventory ${everyHost[admin] ?? ""}:/etc/ansible/hosts`);
  const config = join(where, "Pulumi.prod.yaml");
  const written = withShortDrain(readFileSync(config, "utf8")).replace(/:inventory: \{/, "$& moveHostVars: true,");
  const whole = `${written}  openshift-masters:backup: { programs: ${stackFiles.programs} }
  openshift-masters:credentials: destroy
  openshift-masters:etcHosts: clean\n`;
  writeFileSync(config, whole);
  assert.match(await own("up"), /Adopt 4 masters/);
  assert.match(await own("doctor"), /master-0 +yes/);
  const authorities = await caFilesOn("master-0");
  writeFileSync(config, whole.replace(/^ +master-0\.example\.com:.*\n/m, ""));

  await story.test("the preview refuses if ps prints only one column", async () => {
    const isOldPs = (await outputOn("lb-0", "ps --version")).includes(" 3.3.10");
    const oneColumn = isOldPs ? "ps -eo pid=,ppid=,etimes=" : "ps -eo pid=";
    await withPatchedPackage(where, "ps -e -o pid= -o ppid= -o etimes=", oneColumn, async () => {
      const refusal = (await failed("npx openshift-masters preview")).replace(/\s+/g, " ");
      assert.match(refusal, /lb-0\.example\.com accepts a login, but could not be read.* not three numbers/);
    });
  });

  await story.test("the retirement fails no request, and edits the inventory", async () => {
    const plan = (await own("plan")).replace(/\s+/g, " ");
    const [notes = ""] = /## Notes.*?## /.exec(plan) ?? [];
    assert.equal(/ansible-inventory\S* was skipped/.test(notes), !hasAnsible, notes);
    assert.doesNotMatch(notes, /[Nn]ot checked|Could not/);
    await underClientLoad("the first master is retired", staying, async () =>
      assert.match(await own("up"), /master-0\.example\.com is retired/),
    );
    assert.equal((await memberIdsOn("master-1")).length, 3);
    await assertServing(staying);
    assert.equal(await caFilesOn("master-1"), authorities);
    assert.equal(await outputOn(admin, "cat /etc/ansible/hosts"), hostsText.replace("master-0.example.com\n", ""));
    assert.match(await outputOn(admin, "ls /etc/ansible/host_vars"), /^retired-\S+\n$/);
    const [, run = ""] = /^(\S+) .* done\n +retire master-0\.example\.com/m.exec(await own("record")) ?? [];
    assert.match(await own(`record ${run} --journals`), /remove etcd member/);
  });

  await story.test("the restore fails no request, and puts the inventory back", async () => {
    writeFileSync(config, whole);
    await underClientLoad("the first master is restored", staying, async () =>
      assert.match(await own("up"), /master-0\.example\.com is restored/),
    );
    assert.equal((await memberIdsOn("master-0")).length, 4);
    await assertServing(["master-0", ...staying]);
    assert.equal(await outputOn(admin, "cat /etc/ansible/hosts"), hostsText);
    assert.equal(await outputOn(admin, "ls /etc/ansible/host_vars"), "master-0.example.com.yml\n");
    assert.match(await own("preview"), /Nothing to do/);
  });

  await story.test("a new backup passes its drill", async () => {
    await own("backup");
    assert.match(await own("drill"), /passed the test boot/);
  });
});
