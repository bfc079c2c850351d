/** Helpers for the tests of `recover`. */
import assert from "node:assert/strict";
import { recoveryChoices } from "../../providers/actions/recovery/choices.ts";
import type { RecoveryRequest } from "../../providers/formats/recovery-record.ts";
import type { RefusalCode } from "../../providers/formats/text/refusal-codes.ts";
import { refusalTexts } from "../../providers/formats/text/refusal.ts";
import { newMachineRisk } from "../../simulator/config.ts";
import { reinstall } from "../../simulator/model/install.ts";
import type { RecoveryRun } from "../harness/recovery.ts";
import type { Stack } from "../harness/stack.ts";
import { oneLineOf } from "./support.ts";

export const fromSet = ({ cluster }: Stack, more: Partial<RecoveryRequest> = {}): RecoveryRequest => ({
  gone: [],
  leaveOut: [],
  rollBack: false,
  source: { set: cluster.archives.find(({ etcd }) => etcd)?.set ?? "" },
  ...more,
});

export const recommended = async (stack: Stack): Promise<RecoveryRequest> =>
  recoveryChoices(await stack.survey())[0]?.request ?? assert.fail("no recovery is recommended");

export async function recovered(stack: Stack, request: RecoveryRequest): Promise<RecoveryRun> {
  const run = await stack.recover(request);
  assert.deepEqual([refusalTexts(run.refusals), run.error], [[], ""]);
  assert.equal(stack.cluster.voters.length, stack.cluster.members.length);
  assert.notDeepEqual(stack.cluster.servingMasters, []);
  return { ...run, plan: oneLineOf(run.plan), summary: oneLineOf(run.summary) };
}

export async function assertRecoveryRefused(
  stack: Stack,
  request: RecoveryRequest,
  code: RefusalCode,
  text = /./,
): Promise<void> {
  const { refusals, steps, error } = await stack.recover(request);
  assert.deepEqual([[...new Set(refusals.map((each) => each.code))], steps, error], [[code], [], ""]);
  assert.match(refusals[0]?.message ?? "", text);
}

/** Replaces every master with an empty machine, which the user confirms. */
export const withEmptyMasters = (stack: Stack): Stack =>
  stack.acknowledge(...stack.cluster.servingMasters.map((old) => newMachineRisk(reinstall(stack.cluster, old))));
