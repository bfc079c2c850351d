/** Tests that no page and no state has a secret from a file that a retirement and a restore edit. */
import assert from "node:assert/strict";
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { planHtml } from "../../commands/documents/plan-html.ts";
import { planMarkdown } from "../../commands/documents/plan-markdown.ts";
import { planFileVariable } from "../../providers/engine/lifecycle/approval.ts";
import { planSchema } from "../../providers/engine/pages/document.ts";
import { renderSteps } from "../../providers/engine/pages/steps.ts";
import { Stack } from "../harness/stack.ts";

const leaving = "master-3.example.com";
const proxies = "HTTP_PROXY=http://svc@corp.example.com:Hunter2@proxy:3128\nHTTPS_PROXY=svc:P@Hunter2@proxy:3128\n";
const commented = (text: string): string => text.replace(/(?<=\S)\n/g, " # Hunter2\n");
const plants: Record<string, (text: string) => string> = {
  "/etc/origin/master/master.env": (text) => text.replace("NO_PROXY", `${proxies}$&`),
  "/etc/origin/master/master-config.yaml": commented,
  "/etc/etcd/etcd.conf": (text) => text.replace(/^(?=ETCD)/gm, "PIN=Hunter2\n"),
  "/etc/sysconfig/flanneld": (text) => `FLANNEL_OPTIONS=-pw=Hunter2\n${text}`,
  "/etc/haproxy/haproxy.cfg": commented,
  "/etc/hosts": commented,
};

test("[slow] no page and no state has a secret from an edited file", async (t) => {
  const folder = mkdtempSync(join(tmpdir(), "secrets-"));
  const planFile = (process.env[planFileVariable] = join(folder, "plan.json"));
  t.after(() => {
    Reflect.deleteProperty(process.env, planFileVariable);
    rmSync(folder, { recursive: true });
  });
  const stack = await Stack.adopt({ masters: 4, hostsFiles: true });
  const { cluster } = stack;
  for (const machine of cluster.machines) {
    for (const [path, plant] of Object.entries(plants)) if (path in machine.files) cluster.edit(machine, path, plant);
    cluster.tick(10);
    if (machine.name.startsWith("master")) cluster.restart(machine, "apiserver.yaml");
  }
  cluster.inventory.text = cluster.inventory.text.replaceAll(leaving, "$& ipmi_pw=Hunter2");

  for (const change of [() => stack.deleteLine(leaving), () => stack.putLine(leaving)]) {
    const { plan, summary, notes, steps } = await change().mustUp();
    const document = planSchema.parse(JSON.parse(readFileSync(planFile, "utf8")));
    const documents = [document, planMarkdown(document, "up"), planHtml(document, "up")];
    const pages = [plan, summary, notes, renderSteps(steps), documents, stack.state, await stack.doctor()];
    if (!(leaving in stack.config.masters)) pages.push([JSON.stringify(await stack.report())]);
    assert.doesNotMatch(JSON.stringify(pages), /Hunter2/);
    assert.match(renderSteps(steps), /^ +[-+]master-3\.example\.com ipmi_pw=\[masked\]/m);
  }
  assert.match(cluster.inventory.text, /ipmi_pw=Hunter2/);
});
