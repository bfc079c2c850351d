/** Compares with lab recordings of commit b761816e: the model takes the same steps, and its states can still be read. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { parse } from "yaml";
import { unhideProperties } from "../../providers/engine/lifecycle/provider.ts";
import type { KnownIdentities } from "../../providers/engine/model/world.ts";
import { readSettings } from "../../providers/formats/check-settings.ts";
import type { Stack } from "../../simulator/stack.ts";
import { type Recording, operationStories, readRecordings } from "../states/recording.ts";
import { runOnModel, stepsInTranscript } from "./operations.ts";
import { type CheckpointResource, assumeIdentities, resourcesIn } from "./stored-state.ts";
import { assertNoAction, filesOfSite } from "./support.ts";

const recordings = readRecordings("b761816e");

/** Loads the recorded state and its acknowledgements into a stack whose cluster is at the same point. */
function withRecordedState(stack: Stack, { state, config, identities, transcript }: Recording): Stack {
  const { cluster } = stack;
  const { resources: stored } = (JSON.parse(state) as { checkpoint: { latest: { resources: CheckpointResource[] } } })
    .checkpoint.latest;
  const provider = stored.find(({ urn }) => urn.includes("pulumi:providers:pulumi-nodejs"))?.inputs ?? {};
  const resources = resourcesIn(stored);
  const inputs = unhideProperties(resources["Preflight"]?.inputs ?? {});
  const lastReturn = (inputs["lastReturn"] ?? {}) as Record<string, string>;
  const known = inputs["known"] as KnownIdentities;
  for (const balancer of cluster.balancers) balancer.id = known[balancer.name]?.machine ?? "";
  assumeIdentities(cluster, identities);
  for (const node of cluster.nodes) if (node.returned !== undefined) node.returned = lastReturn[node.name] ?? "";
  const [lastTime = ""] = transcript.match(/(?<=^\{"at":")[^"]+/gm)?.slice(-1) ?? [];
  cluster.now = Math.ceil(Date.parse(lastTime) / 1000) + 60;
  stack.state = {
    resources,
    settings: readSettings((key) => provider[`openshift-masters:${key}`] as string | undefined),
  };
  return stack.acknowledge(
    ...((parse(config) as { config: Record<string, string[]> }).config["openshift-masters:acknowledge"] ?? []),
  );
}

for (const story of operationStories)
  describe(Object.keys(story.operations).join(", "), async () => {
    for (const { operation, killed, finished, steps } of await runOnModel(story)) {
      const recorded = (when: "killed" | "finished"): Recording =>
        recordings[`${operation} ${when}`] ?? assert.fail("not recorded");

      it(`${operation}: the model takes the steps that the lab took`, () => {
        const lines = recorded("finished").transcript.split("\n");
        // That release restarted every API during a rejoin.
        const kept = lines.filter((line) => operation !== "member-in" || !line.includes('"does":"restart-master"'));
        assert.deepEqual(steps, stepsInTranscript(kept.join("\n")));
      });

      it(`${operation}: a run that was killed under that release is finished`, async () => {
        const stack = withRecordedState(killed.copy(), recorded("killed"));
        assert.notDeepEqual((await stack.mustUp()).actions, []);
        assert.deepEqual(filesOfSite(stack.cluster), filesOfSite(finished.cluster));
        await assertNoAction(stack);
      });

      it(`${operation}: the state of a finished run is read, and nothing is changed`, async () => {
        const stack = withRecordedState(finished.copy(), recorded("finished"));
        await assertNoAction(stack);
        await assertNoAction(stack);
      });
    }
  });

it("the recordings contain no local paths from the machine that made them", () => {
  assert.doesNotMatch(JSON.stringify(recordings), /"\/(?:tmp|work)\/|\/root\/\.cache/);
});
