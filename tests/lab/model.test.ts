/** Tests that each main operation takes the same steps in the lab as in the simulator, even if it is killed. */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { stackFiles } from "../../lab/stack.ts";
import { transcriptPathIn } from "../../providers/remote/record/transcript.ts";
import { runOnModel, stepsInTranscript } from "../simulation/operations.ts";
import { operationStories, operationsOf } from "../states/recording.ts";
import { prepareOnLab, withAdoptedLab } from "./operations.ts";
import { assertSucceeded, makeLeader } from "./stack.ts";

for (const story of operationStories)
  test(Object.keys(story.operations).join(", "), async () => {
    const modelled = await runOnModel(story);
    await withAdoptedLab(story, { name: "model" }, async (stack) => {
      for (const [at, [operation, killedAfter]] of operationsOf(story).entries()) {
        // As in the simulator, the leader is a remaining master.
        await makeLeader("master-0", "master-1");
        await prepareOnLab[operation](stack);
        await stack.killedBy(`${killedAfter}:after:kill-engine`);
        assertSucceeded(await stack.up());
        const transcript = readFileSync(transcriptPathIn(stackFiles.archive), "utf8");
        assert.deepEqual(stepsInTranscript(transcript), modelled[at]?.steps, operation);
      }
    });
  });
