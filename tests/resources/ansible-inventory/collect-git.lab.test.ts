/** Tests with real git that an inventory's work tree is reported, and that edits are committed only on request. */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { mkdirSync, mkdtempSync, readFileSync, realpathSync, rmSync, utimesSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, beforeEach, describe, it } from "node:test";
import { addGitFacts, readInventoryBackups } from "../../../providers/cluster/inventory/collect.ts";
import {
  type InventoryFacts,
  parseInventoryFacts,
  inventoryProbe,
} from "../../../providers/cluster/inventory/facts.ts";
import { commitScript } from "../../../providers/cluster/inventory/git.ts";
import type { StepContext } from "../../../providers/engine/lifecycle/session.ts";
import {
  withHostNames,
  withLeaving,
  withRetired,
  withRetiredNodes,
  withStaying,
} from "../../../providers/engine/model/change-edits.ts";
import { leavingHosts, stayingHosts } from "../../../providers/engine/model/change-hosts.ts";
import { missingMasters } from "../../../providers/engine/model/inventory.ts";
import type { Step } from "../../../providers/engine/model/step.ts";
import type { Change, World } from "../../../providers/engine/model/world.ts";
import { renderSteps } from "../../../providers/engine/pages/steps.ts";
import { addressesOf, asNodes } from "../../../providers/formats/roles.ts";
import { localRunner } from "../../../providers/remote/machine/local-host.ts";
import { replaceInventoryFile } from "../../../providers/resources/ansible-inventory/apply.ts";
import { collectGitStatus } from "../../../providers/resources/ansible-inventory/collect.ts";
import { planInventory } from "../../../providers/actions/inventory/plan.ts";
import { ansibleInventory } from "../../../providers/resources/ansible-inventory/resource.ts";
import { inventoryText, master, removalPlanOf } from "../../support/world.ts";

let home: string;
let tree: string;
beforeEach(() => {
  home = mkdtempSync(join(realpathSync(tmpdir()), "git "));
  tree = join(home, "it's a $tree");
  mkdirSync(tree);
  writeFileSync(join(home, ".gitconfig"), "[user]\nname = Ada\nemail = ada@example.com\n");
  git("init", "-q");
  put("hosts", inventoryText(4));
  put("other", "mine\n");
  git("add", "hosts", "other");
  git("commit", "-q", "-m", "first");
});
afterEach(() => rmSync(home, { recursive: true }));

const put = (name: string, text: string, mode = 0o644) => writeFileSync(join(tree, name), text, { mode });
function git(...words: string[]): string {
  const env = { PATH: process.env["PATH"], HOME: home, GIT_CONFIG_NOSYSTEM: "1" };
  return execFileSync("git", words, { cwd: tree, encoding: "utf8", env });
}

const { world, change } = removalPlanOf(4, [3]);
const withCommitSetting = (commit: boolean, wanted = change) => ({
  ...wanted,
  settings: { ...wanted.settings, inventory: { ...wanted.settings.inventory, commit } },
});
/** Collects the facts in the same way as a session. */
async function collectWorkTree(wanted: Change): Promise<World> {
  const path = join(tree, "hosts");
  const { stdout } = await localRunner.ask(inventoryProbe(path), { what: "looking", deadline: 30 });
  const facts = parseInventoryFacts(stdout, path);
  assert.ok(!("unreachable" in facts));
  const inventory = missingMasters(facts, wanted).length > 0 ? await readInventoryBackups(localRunner, facts) : facts;
  const probes = { git: (facts: InventoryFacts) => addGitFacts(facts, home), inventoryCopies: readInventoryBackups };
  return { ...world, ...(await collectGitStatus({ ...world, inventory }, wanted, probes)) };
}
async function planInTree(commit = true, wanted = change): Promise<Step[]> {
  const asked = withCommitSetting(commit, wanted);
  return planInventory(await collectWorkTree(asked), asked);
}
async function applySteps(steps: readonly Step[]): Promise<void> {
  const context = { session: { run: "101010-abcdef" }, change } as unknown as StepContext;
  for (const step of steps)
    if (step.do === "edit-inventory") await replaceInventoryFile(context, step);
    else if (step.do === "commit-inventory")
      await localRunner.run(commitScript(step.commit, home), { what: "committing", deadline: 60 });
}
const stepKinds = (steps: readonly Step[]) => steps.map((step) => step.do);

describe("an inventory in a git work tree", () => {
  it("commits only that file, with the plan as the message and git's configured author, and runs the hooks", async () => {
    put("other", "staged\n");
    git("add", "other");
    put(".git/hooks/commit-msg", '#!/bin/sh\necho "Hooked: yes" >> "$1"\n', 0o755);
    const steps = await planInTree();
    assert.deepEqual(stepKinds(steps), ["edit-inventory", "commit-inventory"]);
    assert.match(renderSteps(steps), /2\. this machine: commit .*hosts to the git repository .*it's a \$tree/);
    await applySteps(steps);
    assert.equal(
      git("log", "-1", "--name-only", "--format=%an <%ae>%n%B"),
      `Ada <ada@example.com>\nopenshift-masters: master-3.example.com retired\n\n- ${join(tree, "hosts")}: remove master-3.example.com from every group\nHooked: yes\n\n\nhosts\n`,
    );
    assert.equal(git("diff", "--cached", "--name-only"), "other\n");
    assert.deepEqual(await planInTree(), []);
    await applySteps(steps.slice(1));
    assert.equal(git("rev-list", "--count", "HEAD"), "2\n");
  });

  it("commits on the next run if a run stopped between the edit and the commit", async () => {
    const steps = await planInTree();
    await applySteps(steps.slice(0, 1));
    const again = await planInTree();
    assert.deepEqual(again, steps.slice(1));
    await applySteps(again);
    assert.equal(git("status", "--porcelain", "--", "hosts"), "");
    assert.deepEqual(await planInTree(), []);
  });

  it("commits a changed file that follows a file that was only touched", async () => {
    utimesSync(join(tree, "hosts"), 1, 1);
    put("other", "changed\n");
    const commit = { top: tree, paths: [join(tree, "hosts"), join(tree, "other")], message: "both" };
    await localRunner.run(commitScript(commit, home), { what: "committing", deadline: 60 });
    assert.equal(git("status", "--porcelain"), "");
  });

  it("if git rejects the commit, keeps the edit, still plans the commit, and reports the reason", async () => {
    put(".git/hooks/pre-commit", "#!/bin/sh\necho 'no ticket' >&2\nexit 1\n", 0o755);
    const steps = await planInTree();
    await assert.rejects(applySteps(steps), /no ticket/);
    assert.equal(readFileSync(join(tree, "hosts"), "utf8"), inventoryText(3));
    const [left, ...none] = await planInTree();
    assert.deepEqual([left?.do, left?.apart, none], ["commit-inventory", true, []]);
  });

  it("reports other people's changes, refuses them with `commit`, and never commits them", async () => {
    put("hosts", `${inventoryText(4)}# mine\n`);
    assert.match(
      renderSteps(await planInTree(false)),
      /Commit the edit yourself\. The file already has other uncommitted changes in the git repository /,
    );
    await assert.rejects(
      planInTree(),
      /has uncommitted changes in git\. .* Commit or stash the changes to .*hosts first/,
    );
    put("hosts", `${inventoryText(3)}# mine\n`);
    assert.deepEqual(await planInTree(), []);
  });

  it("reports the work tree if `commit` is not set", async () => {
    const steps = await planInTree(false);
    assert.deepEqual(stepKinds(steps), ["edit-inventory"]);
    assert.match(
      renderSteps(steps),
      /The file is in the git repository .*\$tree\. Commit the edit yourself, or enable `inventory\.commit`/,
    );
  });

  it("does not commit a file that is untracked or outside a work tree", async () => {
    git("rm", "-q", "--cached", "hosts");
    const steps = await planInTree();
    assert.deepEqual(stepKinds(steps), ["edit-inventory"]);
    assert.match(
      renderSteps(steps),
      /The edit will not be committed, because the git repository .* does not track this file/,
    );
    rmSync(join(tree, ".git"), { recursive: true });
    assert.doesNotMatch(renderSteps(await planInTree()), /git repository/);
  });

  const message = () => git("log", "-1", "--format=%s%n%n%b");
  it("commits on the next run if a run retired two hosts completely and was killed before the commit", async () => {
    const { change: two } = removalPlanOf(4, [2, 3]);
    await applySteps((await planInTree(true, two)).slice(0, 1));
    const later: Change = withRetired(withLeaving(two, {}), addressesOf(leavingHosts(two)));
    const [commit, ...none] = await planInTree(true, later);
    assert.deepEqual([commit?.do, none], ["commit-inventory", []]);
    assert.deepEqual(await planInTree(false, later), []);
    await applySteps(commit === undefined ? [] : [commit]);
    assert.match(
      message(),
      /^openshift-masters: master-2\.example\.com, master-3\.example\.com retired\n\n- .*hosts: remove master-2\.example\.com, master-3\.example\.com from every group/,
    );
    assert.deepEqual(await planInTree(true, later), []);
  });

  it("commits two consecutive retirements together, unless someone else edited the file in between", async () => {
    await applySteps((await planInTree()).slice(0, 1));
    const { change: next } = removalPlanOf(3, [2]);
    const second: Change = withRetired(next, addressesOf({ ...leavingHosts(next), ...leavingHosts(change) }));
    const steps = await planInTree(true, second);
    assert.deepEqual(stepKinds(steps), ["edit-inventory", "commit-inventory"]);
    put("hosts", `${inventoryText(3)}# mine\n`);
    await assert.rejects(planInTree(true, second), /has uncommitted changes/);
    put("hosts", inventoryText(3));
    await applySteps(steps);
    assert.match(message(), /^openshift-masters: master-3\.example\.com, master-2\.example\.com retired/);
    assert.equal(git("status", "--porcelain", "--", "hosts"), "");
  });

  it("commits an earlier run's removal of a node under its Node name, even if no host is leaving now", async () => {
    const nodesOut = { worker: { address: "192.0.2.9", node: "node-0.example.com" } };
    const later: Change = withRetiredNodes(withRetired(removalPlanOf(4, []).change, {}), nodesOut);
    const leaves = asNodes(addressesOf(nodesOut));
    const steps = await planInTree(
      true,
      withHostNames(withLeaving(later, leaves), { worker: { node: "node-0.example.com", others: [] } }),
    );
    assert.deepEqual(stepKinds(steps), ["edit-inventory", "commit-inventory"]);
    await applySteps(steps.slice(0, 1));
    assert.deepEqual(await planInTree(true, later), steps.slice(1));
    await applySteps(steps.slice(1));
    assert.match(message(), /^openshift-masters: worker retired\n\n- .*hosts: remove worker from every group/);
    assert.deepEqual(await planInTree(true, later), []);
  });

  it("commits an earlier run's removal of a node that kept its etcd member", async () => {
    put("hosts", `${inventoryText(4)}both\n[etcd]\nboth\n`);
    git("commit", "-q", "-m", "second", "hosts");
    put("hosts", `${inventoryText(4)}[etcd]\nboth\n`);
    const { change: rest } = removalPlanOf(4, []);
    const both = { address: "192.0.2.9", roles: ["etcd"] } as const;
    await applySteps(
      await planInTree(true, withRetiredNodes(withStaying(rest, { ...stayingHosts(rest), both }), { both })),
    );
    assert.match(message(), /hosts: remove both from every group except \[etcd\]/);
  });

  describe("a master that is restored", () => {
    const stays: Change = withLeaving(
      withStaying(withCommitSetting(true), { ...stayingHosts(change), ...leavingHosts(change) }),
      {},
    );
    const plans = async (wanted = stays) => ansibleInventory.plan(await collectWorkTree(wanted), wanted);
    const notes = async () => ansibleInventory.notes(await collectWorkTree(stays), stays);
    beforeEach(() => {
      put("hosts.before-101009-abcdef.orig", inventoryText(4));
      put("hosts", inventoryText(3));
      git("commit", "-q", "-m", "by hand", "hosts");
    });

    it("is committed, even if the previous run was killed before the commit", async () => {
      const steps = await plans();
      assert.deepEqual(stepKinds(steps), ["edit-inventory", "commit-inventory"]);
      await applySteps(steps.slice(0, 1));
      assert.equal(readFileSync(join(tree, "hosts"), "utf8"), inventoryText(4));
      assert.deepEqual(stepKinds(await plans(withCommitSetting(false, stays))), []);
      const again = await plans();
      assert.deepEqual(stepKinds(again), ["commit-inventory"]);
      await applySteps(again);
      assert.match(
        message(),
        /^openshift-masters: master-3\.example\.com restored\n\n- .*hosts: restore the lines of the configured master master-3\.example\.com/,
      );
      assert.equal(git("status", "--porcelain", "--", "hosts"), "");
      assert.deepEqual(await plans(), []);
    });

    it("is only reported if someone else changed the file", async () => {
      put("hosts", `${inventoryText(3)}# mine\n`);
      assert.deepEqual(await plans(), []);
      assert.match(
        (await notes()).join(),
        new RegExp(`This run cannot add ${master(3)} to \\[masters\\] .* has uncommitted changes`),
      );
    });
  });
});
