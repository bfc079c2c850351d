/** Lets one of two concurrent steps of a retirement fail, and then reverses the retirement. */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { giveLeasesTo, leaseHoldersOn } from "./control-plane.ts";
import { underClientLoad, upAsPlanned } from "./members.ts";
import { assertBack } from "./returns.ts";
import type { TestStack } from "./stack.ts";

const stay = ["master-0", "master-1", "master-2"];

/** The stack must have adopted four masters, and has them all again afterwards. */
export async function assertConcurrentStepIsReversed(stack: TestStack): Promise<void> {
  await giveLeasesTo("master-3", stay);
  const config = readFileSync(stack.config, "utf8");
  await underClientLoad("a retirement fails, and is reversed", stay, async () => {
    const ran = await stack.drop("master-3").meeting(["LoadBalancerPool:balance:in:fail"], () => stack.up());
    assert.notEqual(ran.code, 0, ran.output.slice(-4000));
    assert.doesNotMatch(ran.output, /\[(?:LoadBalancerPool lb-1\S+|NodeDrain)\] 1\//);
    const holders = await leaseHoldersOn("master-0");
    assert.deepEqual(
      holders.map((holder) => stay.includes(holder)),
      [true, true, true],
    );
    const { plan } = await upAsPlanned(
      stack.edit(() => config),
      [...stay, "master-3", "lb-0", "lb-1"],
    );
    assert.ok(plan.parts.some(({ what }) => what === "start pods"));
  });
  await assertBack("master-3", stack);
}
