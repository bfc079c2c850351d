/**
 * Installs the tarball in an empty folder, as an administrator would, and runs every command of the manual verbatim.
 * The inventory is on another host, which alone can resolve its names. Each API server listens on its own address only.
 */
import assert from "node:assert/strict";
import { mkdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { parse, stringify } from "yaml";
import { projectText } from "../../commands/init/files.ts";
import { everyHost } from "../../lab/cluster.ts";
import { resetLab } from "../../lab/lab.ts";
import { stackFiles } from "../../lab/stack.ts";
import { sh } from "../../providers/formats/text/quote.ts";
import {
  checkoutRoot,
  inventoryOfLab,
  makeProjectFolder,
  npmInstall,
  shellIn,
  tarball,
  withShortDrain,
} from "./installed.ts";
import { memberIdsOn, runScriptOn } from "./stack.ts";

const readPage = (path: string): string => readFileSync(join(checkoutRoot, path), "utf8");

test("the manual's commands work in the installed package, and retire a master", async (story) => {
  await resetLab({ masters: 4, shape: ["own-address"] });
  const where = makeProjectFolder("new");
  const { typed, failed } = shellIn(where);
  const installed = join(where, "node_modules/openshift-masters");
  const config = join(where, "Pulumi.prod.yaml");
  const deleteLines = (text: string, masters: RegExp): void => writeFileSync(config, text.replace(masters, ""));
  const inventory = inventoryOfLab().replaceAll(/ ansible_host=.*|^ansible_ssh_private_key_file=.*/gm, "");
  await runScriptOn("node-0", sh`mkdir -p /etc/ansible && printf %s ${inventory} >/etc/ansible/hosts`);

  await npmInstall(where, await tarball());
  mkdirSync(join(where, "local"));
  writeFileSync(join(where, "local/hosts"), inventoryOfLab());
  await typed("npx openshift-masters init --inventory /etc/ansible/hosts", {
    "/etc/ansible/hosts": "hosts --yes -C local",
  });
  await typed("npx openshift-masters init --inventory admin.example.com:/etc/ansible/hosts", {
    "admin.example.com": everyHost["node-0"] ?? "",
    "init ": `init --yes --key ${stackFiles.key} `,
  });
  const whole = `${withShortDrain(readFileSync(config, "utf8"))}  openshift-masters:backup: { programs: ${stackFiles.programs} }\n`;
  writeFileSync(config, whole);
  assert.match(await typed("npx openshift-masters up"), /Adopt 4 masters: only backups are taken/);

  await story.test("doctor reports that the master can be retired", async () =>
    assert.match(await typed("npx openshift-masters doctor"), /master-3 +yes/),
  );

  await story.test("the commands that Pulumi's providers send are shown", async () =>
    assert.match(
      await typed("npx openshift-masters preview --show-commands 2>commands.log && cat commands.log"),
      /^\S+Z master-3\.example\.com (#\d+) collecting facts\n {4}\S[^]*\1 exit code 0 after/m,
    ),
  );

  await story.test("a refusal links to a page of the installed manual", async () => {
    deleteLines(whole, /^ +master-[23]\.example\.com:.*\n/gm);
    const refusal = await failed("npx openshift-masters preview");
    const [, link] = /Error code: below-three-masters\n +See (\S+)\n/.exec(refusal) ?? [];
    assert.equal(link, `${installed}/docs/reference/errors.md#etcd`, refusal);
    assert.match(readFileSync(join(installed, "docs/reference/errors.md"), "utf8"), /^## etcd$/m);
    assert.ok((await typed("npx openshift-masters drill --help")).endsWith(` ${installed}/docs/back-up.md\n`));
    await typed(`test -x ${installed}/examples/f5.sh && test -x ${installed}/examples/aws.sh`);
  });

  await story.test("a plan is approved and applied, and the audit record shows it", async () => {
    deleteLines(whole, /^ +master-3\.example\.com:.*\n/m);
    const preview = await typed("npx openshift-masters preview --diff", { "--diff": "--diff 2>&1" });
    const plan = /\bplan ([\da-f-]{14})\b/.exec(preview)?.[1] ?? assert.fail(preview);
    await typed("npx openshift-masters plan --html --output plan.html");
    assert.ok(readFileSync(join(where, "plan.html"), "utf8").includes(`--approved ${plan}`));
    const done = await typed("npx openshift-masters up --approved 7f3a-91c2-0b5d", { "7f3a-91c2-0b5d": plan });
    assert.match(done, /master-3\.example\.com is retired/);
    assert.equal((await memberIdsOn("master-0")).length, 3);
    const { output: edited } = await runScriptOn("node-0", "cat /etc/ansible/hosts");
    assert.equal(edited, inventory.replaceAll("master-3.example.com\n", ""));

    assert.match(await typed("npx openshift-masters stack history"), /retire master-3\.example\.com/);
    const [, run = ""] =
      /^(\S+) .* done\n +retire master-3\.example\.com/m.exec(await typed("npx openshift-masters record")) ?? [];
    assert.match(await typed("npx openshift-masters record <run> --journals", { "<run>": run }), /remove etcd member/);
    await typed("npx openshift-masters record --html --output done.html");
    assert.ok(readFileSync(join(where, "done.html"), "utf8").includes(plan));
    assert.match(await typed("npx openshift-masters stack output --json"), /"retired"/);
    assert.match(await failed("npx openshift-masters report"), /shred -u -- .*admin\.kubeconfig/);
    assert.doesNotMatch(await typed("npx openshift-masters refresh"), /drift:/);
  });

  await story.test("backups are taken and booted, manually and as cron would", async () => {
    await typed("npx openshift-masters backup --host master-0.example.com=192.168.55.8");
    await typed("npx openshift-masters backup");
    assert.match(await typed("npx openshift-masters backup list"), / yes +\d+ +whole /);
    assert.match(await typed("npx --no -- openshift-masters backup check --max-age 26h"), /^OK: /);
    const [, set = ""] =
      /Backup set (\S+) passed the test boot in/.exec(await typed("npx openshift-masters drill")) ?? [];
    writeFileSync(join(where, "Pulumi.staging.yaml"), "");
    assert.match(await failed("npx openshift-masters backup --quiet"), /has several stacks: prod, staging/);
    assert.equal(await typed("npx --no -- openshift-masters backup --stack prod --quiet"), "");
    await typed("npx --no -- openshift-masters drill --stack prod --quiet --html --output drill.html");
    rmSync(join(where, "Pulumi.staging.yaml"));
    assert.match(await typed("cd backups && npx openshift-masters plan"), /Nothing to do/);
    assert.match(readFileSync(join(where, "drill.html"), "utf8"), /passed the test boot in/);
    assert.ok(
      (await typed("npx openshift-masters drill <set>", { "<set>": set })).includes(`${set} passed the test boot`),
    );
  });

  await story.test("recover finds nothing to do", async () => {
    assert.match(await typed("npx openshift-masters recover"), /etcd has a quorum[^]*passed its\s+drill/);
  });

  await story.test("the lock commands report that no run holds the lock", async () => {
    await typed("npx openshift-masters cancel");
    assert.match(await typed("npx openshift-masters lock show"), /master-2\.example\.com: free/);
    assert.match(await typed("npx openshift-masters lock clear"), /master-2\.example\.com: free/);
  });

  await story.test("secrets are stored encrypted, and the plugin is installed from a file", async () => {
    for (const command of [
      "npx openshift-masters config set --secret --path ssh.sshPassphrase",
      `npx openshift-masters config set --secret --path 'loadBalancers["f5"].environment.F5_PASSWORD'`,
    ])
      await typed(`echo LABCANARY | ${command}`);
    const text = readFileSync(config, "utf8");
    assert.match(text, /sshPassphrase:\s+\{? ?secure:/);
    assert.match(text, /F5_PASSWORD:\s+\{? ?secure:/);
    assert.doesNotMatch(text, /LABCANARY/);
    deleteLines(whole, /^ +master-3\.example\.com:.*\n/m);
    // An empty program replaces the plugin, in a separate home folder.
    const plugin = "npx openshift-masters plugin install resource command 1.2.1";
    await typed(`touch pulumi-resource-command && tar -czf plugin.tar.gz pulumi-resource-command &&
      PULUMI_HOME=$PWD/home ${plugin} --file plugin.tar.gz && test -e home/plugins/resource-command-v1.2.1/pulumi-resource-command`);
  });

  await story.test("the masters as the manual's program sets them, instead of the configuration", async () => {
    const program = /```js\n(.*?)```/s.exec(readPage("docs/your-program.md"))?.[1] ?? assert.fail("no program there");
    writeFileSync(join(where, "index.js"), program);
    const { config: keys } = parse(whole) as { config: Record<string, unknown> };
    delete keys["openshift-masters:masters"];
    writeFileSync(config, whole.replace(/^config:.*/ms, stringify({ config: keys })));
    await typed("npx openshift-masters up");
    assert.match(await typed("npx openshift-masters stack"), /pulumi:providers:pulumi-nodejs +settings/);
    assert.match(await typed("npx openshift-masters lock show"), /master-2\.example\.com/);
    assert.equal((await memberIdsOn("master-0")).length, 3);
  });

  await story.test("the cluster is forgotten, and adopted by a new state", async () => {
    await typed("npx openshift-masters destroy");
    mkdirSync(join(where, "elsewhere"));
    writeFileSync(join(where, "Pulumi.yaml"), projectText());
    const login = { "/srv/state": join(where, "elsewhere") };
    await typed("npx openshift-masters login file:///srv/state", login);
    await typed("npx openshift-masters stack select --create prod");
    assert.match(await typed("npx openshift-masters preview"), /Adopt 3 masters/);
    await typed("npx openshift-masters logout");
  });
});
