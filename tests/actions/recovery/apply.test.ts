/** The first step of a recovery protects its backup sets from retention. */
import assert from "node:assert/strict";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { it } from "node:test";
import { recoveryActions } from "../../../providers/actions/recovery/apply.ts";
import { keptSetsIn } from "../../../providers/backup/store/kept-sets.ts";
import type { StepContext } from "../../../providers/engine/lifecycle/session.ts";
import { finishedRecovery, recoveryRequestFrom, snapshotSetOf } from "../../support/recovery-survey.ts";
import { changeWithout, master } from "../../support/world.ts";

const [sourceSet, ownSet, host] = [snapshotSetOf(1).name, snapshotSetOf(2).name, master(0)];

for (const [what, source, kept] of [
  ["a backup keeps that set and its own", { set: sourceSet }, [sourceSet, ownSet]],
  ["a member keeps its own set", { member: host }, [ownSet]],
] as const)
  it(`a recovery from ${what}, even if no host accepts its record`, async (t) => {
    const archive = mkdtempSync(join(tmpdir(), "recovery-"));
    t.after(() => rmSync(archive, { recursive: true }));
    const session = { archive, set: ownSet, host: () => ({ run: () => Promise.reject(new Error("no connection")) }) };
    const context = { session, change: changeWithout(3, []) } as unknown as StepContext;
    const record = { ...finishedRecovery, phase: "begun", request: recoveryRequestFrom(source) } as const;
    const step = { do: "record-recovery", title: "", host, hosts: [host], record } as const;
    await assert.rejects(recoveryActions["record-recovery"].apply(context, step), /no connection/);
    assert.deepEqual((await keptSetsIn(archive)).get(record.id)?.sort(), kept);
  });
