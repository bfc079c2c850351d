/** Tests the HTML pages in a real browser: on a phone, in print, and with a screen reader. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { diagnosisHtml } from "../../commands/doctor/page.ts";
import { planHtml } from "../../commands/documents/plan-html.ts";
import { planDocument } from "../../providers/engine/pages/document.ts";
import { adoptedStack } from "../harness/prepared-stacks.ts";
import { planOf } from "../engine/pages/plan.ts";
import { masterName, powerOff } from "../simulation/support.ts";
import { onlyWithAll } from "../support/samples.ts";
import { mastersOf, removalPlanOf } from "../support/world.ts";
import { inBrowser } from "./browser.ts";

const { world, change } = removalPlanOf(4, [3]);
const notes = ["<img src=http://127.0.0.1:9/x onerror=document.title='run'>"];
const planWithMarkup = planHtml(
  planDocument(planOf(world, change, mastersOf(4), { notes }), new Date()),
  "up --approved 7f3a",
);

interface Named {
  readonly role: { readonly value: string };
  readonly name?: { readonly value: string };
}

test("a plan fits a phone, loads nothing, prints completely, and works with a screen reader", onlyWithAll, () =>
  inBrowser(planWithMarkup, 375, async (page) => {
    assert.ok((await page.ask<number>("document.documentElement.scrollWidth")) <= 375);
    assert.deepEqual(
      await page.ask("[document.images.length, performance.getEntriesByType('resource').length, document.title]"),
      [0, 0, "Retire master-3.example.com (192.168.55.21)"],
    );
    const folded =
      "[...document.querySelectorAll('pre')].filter((one) => !one.checkVisibility({ contentVisibilityAuto: true })).length";
    assert.ok((await page.ask<number>(folded)) > 10);
    const { nodes } = await page.send<{ nodes: readonly Named[] }>("Accessibility.getFullAXTree");
    const named = (role: string) =>
      nodes.filter((entry) => entry.role.value === role).map((entry) => entry.name?.value);
    assert.deepEqual(named("heading").slice(0, 3), ["Retire master-3.example.com (192.168.55.21)", "Steps", "Notes"]);
    assert.deepEqual(named("columnheader"), ["#", "What", "Where", "Time"]);
    assert.ok(named("rowheader").includes("restart API"));
    await page.emulatePrint();
    assert.equal(await page.ask<number>(folded), 0);
  }),
);

test("doctor's page fits a phone without breaking a word of its table", onlyWithAll, async () => {
  const diagnosis = await powerOff(await adoptedStack(), masterName(1)).doctor();
  await inBrowser(diagnosisHtml(diagnosis), 375, async (page) => {
    assert.ok((await page.ask<number>("document.documentElement.scrollWidth")) <= 375);
    const heights = await page.ask<number[]>("[...document.querySelectorAll('td')].map((cell) => cell.offsetHeight)");
    assert.deepEqual([heights.length, new Set(heights).size], [28, 1]);
  });
});
