/**
 * The program as an administrator installs it, in an empty folder: from the tarball three commands lead to the first
 * preview, and a retirement is done with it; from git it takes over the stack of a checkout.
 */
import assert from "node:assert/strict";
import { copyFileSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { parse, stringify } from "yaml";
import { programText, projectText } from "../../commands/init/files.ts";
import { resetLab } from "../../lab/lab.ts";
import { stackFiles } from "../../lab/stack.ts";
import {
  checkoutRoot,
  installationFolder,
  inventoryOfLab,
  makeProjectFolder,
  npmInstall,
  runInFolder,
  tarball,
} from "./installed.ts";
import { TestStack, memberIdsOn, onlyWithAll } from "./stack.ts";

test("from the tarball: installed, written by init, previewed; a master is retired with it", onlyWithAll, async () => {
  await resetLab({ masters: 4 });
  const where = makeProjectFolder("new");
  writeFileSync(join(where, "hosts"), inventoryOfLab());

  await npmInstall(where, await tarball());
  await runInFolder(where, "npx", "openshift-masters", "init", "--inventory", "hosts", "--yes");
  const preview = await runInFolder(where, "npx", "openshift-masters", "preview");
  assert.match(preview, /Adopt 4 masters: nothing is changed but the backups/);

  await runInFolder(where, "npx", "openshift-masters", "up", "--yes", "--skip-preview");
  const config = join(where, "Pulumi.prod.yaml");
  const before = readFileSync(config, "utf8");
  writeFileSync(
    config,
    before.replace(/^ +master-3\.example\.com:.*\n/m, "").replace(/(lb-\d\S+: \{.*) \}/g, "$1, drain: 2 }"),
  );
  const done = await runInFolder(where, "npx", "openshift-masters", "up", "--yes", "--skip-preview");
  assert.match(done, /master-3\.example\.com is retired/);
  assert.equal((await memberIdsOn("master-0")).length, 3);
  assert.doesNotMatch(readFileSync(join(where, "hosts"), "utf8"), /master-3/);
  assert.match(await runInFolder(where, "npx", "openshift-masters", "record"), /master-3\.example\.com .* done/);

  // the manual's two lines for cron
  const manual = readFileSync(join(checkoutRoot, "docs/install.md"), "utf8");
  const [backup = "", drill = ""] = [...manual.matchAll(/^\d+ 2 .* && (.*)$/gm)].map(([, command]) => command);
  await runInFolder(where, "sh", "-c", `${backup} && ${drill} --programs ${stackFiles.programs}`);
  assert.match(readFileSync(join(where, "drill.html"), "utf8"), /boots: ready after/);

  // the masters as the manual's program sets them, instead of the configuration
  writeFileSync(join(where, "index.js"), /```js\n(.*?)```/s.exec(manual)?.[1] ?? assert.fail("no program there"));
  const { config: keys } = parse(readFileSync(config, "utf8")) as { config: Record<string, unknown> };
  delete keys["openshift-masters:masters"];
  writeFileSync(config, before.replace(/^config:.*/ms, stringify({ config: keys })));
  await runInFolder(where, "npx", "openshift-masters", "up", "--yes", "--skip-preview");
  assert.match(
    await runInFolder(where, "npx", "openshift-masters", "stack"),
    /pulumi:providers:pulumi-nodejs +settings/,
  );
  assert.match(await runInFolder(where, "npx", "openshift-masters", "lock", "show"), /master-2\.example\.com/);
  assert.equal((await memberIdsOn("master-0")).length, 3);
});

test("from git: the stack of a checkout goes on, and there is a way back", onlyWithAll, async () => {
  await resetLab({ masters: 4 });
  const stack = await TestStack.create("moved", 4);
  const adopted = await stack.up();
  assert.equal(adopted.code, 0, adopted.output.slice(-4000));

  // as the first release wrote it: a closure that loads the checkout's source
  const exported = join(installationFolder, "released.json");
  const { output: state } = await stack.pulumi("stack", "export", "--stack", "moved");
  writeFileSync(
    exported,
    state
      .slice(state.indexOf("{"))
      .replace(/(?<="__provider": )"(?:[^"\\]|\\.)*?\.providers\[\\"(\w+)\\"\][^"]*"/g, released),
  );
  assert.equal((await stack.pulumi("stack", "import", "--stack", "moved", "--file", exported)).code, 0);

  const where = makeProjectFolder("moved");
  await npmInstall(where, `git+file://${checkoutRoot}`);
  writeFileSync(join(where, "Pulumi.yaml"), projectText(`file://${join(stackFiles.state, "../state-moved")}`));
  writeFileSync(join(where, "index.js"), programText);
  copyFileSync(stack.config, join(where, "Pulumi.moved.yaml"));
  const message = await runInFolder(where, "npx", "openshift-masters", "migrate", "--stack", "moved");
  const [, kept = ""] = /stack import --file (\S+)/.exec(message) ?? [];
  assert.match(await runInFolder(where, "npx", "openshift-masters", "preview", "--stack", "moved"), / 19 unchanged/);
  assert.match(await runInFolder(where, "npx", "openshift-masters", "migrate", "--stack", "moved"), /nothing to do/);
  await runInFolder(where, "npx", "openshift-masters", "stack", "import", "--stack", "moved", "--file", kept);
  const back = await stack.preview();
  assert.match(back.output, / 19 unchanged/, back.output.slice(-4000));
});

/** The text of that type in the state that commit 3785390 left; two types came later, and keep their own. */
const released = (whole: string, type: string): string => {
  if (["Controllers", "MasterReturn"].includes(type)) return whole;
  const state = readFileSync(join(checkoutRoot, "tests/fixtures/states/released-3785390.json"), "utf8");
  const { checkpoint } = JSON.parse(state) as {
    checkpoint: { latest: { resources: { type: string; inputs?: { __provider?: string } }[] } };
  };
  const resource = checkpoint.latest.resources.find((resource) => resource.type.endsWith(`:${type}`));
  return JSON.stringify(resource?.inputs?.__provider ?? assert.fail(`the first release had no ${type}`));
};
