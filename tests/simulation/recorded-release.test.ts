/** Compares with lab recordings of releases: the model takes the same steps, and their states can still be read. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { parse } from "yaml";
import { unhideProperties } from "../../providers/engine/lifecycle/provider.ts";
import { readSettings } from "../../providers/formats/check-settings.ts";
import type { Stack } from "../harness/stack.ts";
import { type Recording, fullyRecorded, operationStories, operationsOf, readRecordings } from "../states/recording.ts";
import { type ModelledOperation, begunStepsIn, runOnModel, stepsInTranscript } from "./operations.ts";
import { type CheckpointResource, assumeIdentities, resourcesIn } from "./stored-state.ts";
import { assertNoAction, filesOfSite, masterName } from "./support.ts";

const releases = ["b761816e", ...fullyRecorded].map((commit) => ({ commit, recordings: readRecordings(commit) }));

/** Commit b761816e stored `known` and `lastReturn` instead of a ledger. The parser is under test, so it is not used. */
interface StoredInputs {
  readonly ledger?: {
    hosts: Record<string, { identity?: { machine?: string }; operations?: { master?: { left?: string } } }>;
  };
  readonly known?: Record<string, { machine?: string }>;
  readonly lastReturn?: Record<string, string>;
}

/** Loads the recorded state and its acknowledgements into a stack whose cluster is at the same point. */
function withRecordedState(stack: Stack, { state, config, identities, transcript }: Recording): Stack {
  const { cluster } = stack;
  const { resources: stored } = (JSON.parse(state) as { checkpoint: { latest: { resources: CheckpointResource[] } } })
    .checkpoint.latest;
  const provider = stored.find(({ urn }) => urn.includes("pulumi:providers:pulumi-nodejs"))?.inputs ?? {};
  const resources = resourcesIn(stored);
  const { ledger, known, lastReturn }: StoredInputs = unhideProperties(resources["Preflight"]?.inputs ?? {});
  for (const balancer of cluster.balancers)
    balancer.id = (ledger?.hosts[balancer.name]?.identity ?? known?.[balancer.name])?.machine ?? "";
  assumeIdentities(cluster, identities);
  for (const node of cluster.nodes)
    if (node.returned !== undefined)
      node.returned = ledger?.hosts[node.name]?.operations?.master?.left ?? lastReturn?.[node.name] ?? "";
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
  describe(Object.keys(story.operations).join(", "), () => {
    const modelled: Record<string, Promise<ModelledOperation[]>> = {};
    for (const [at, [operation]] of operationsOf(story).entries())
      for (const { commit, recordings } of releases) {
        const recorded = (when: "killed" | "finished"): Recording =>
          recordings[`${operation} ${when}`] ?? assert.fail("not recorded");
        const onModel = async (): Promise<ModelledOperation> => {
          // The lab elects its leader at random, and a leader leaves in another way.
          const stopped = begunStepsIn(recorded("finished").transcript).find(({ does }) => does === "stop-leader");
          const leader = stopped?.host ?? masterName(0);
          return (await (modelled[leader] ??= runOnModel(story, leader)))[at] ?? assert.fail("not modelled");
        };

        it(`[slow] ${commit}, ${operation}: the model takes the steps that the lab took`, async () => {
          const { steps } = await onModel();
          const lines = recorded("finished").transcript.split("\n");
          // Commit b761816e restarted every API during a rejoin.
          const hasExtraRestarts = commit === "b761816e" && operation === "member-in";
          const kept = lines.filter((line) => !hasExtraRestarts || !line.includes('"does":"restart-master"'));
          assert.deepEqual(steps, stepsInTranscript(kept.join("\n")));
        });

        it(`[slow] ${commit}, ${operation}: a run that was killed under that release is finished`, async () => {
          const { killed, finished } = await onModel();
          const stack = withRecordedState(killed.copy(), recorded("killed"));
          assert.notDeepEqual((await stack.mustUp()).actions, []);
          assert.deepEqual(filesOfSite(stack.cluster), filesOfSite(finished.cluster));
          await assertNoAction(stack);
        });

        it(`[slow] ${commit}, ${operation}: the state of a finished run is read, and nothing is changed`, async () => {
          const { finished } = await onModel();
          const stack = withRecordedState(finished.copy(), recorded("finished"));
          await assertNoAction(stack);
          await assertNoAction(stack);
        });
      }
  });

it("the recordings contain no local paths from the machine that made them", () => {
  assert.doesNotMatch(JSON.stringify(releases), /"\/(?:tmp|work)\/|\/root\/\.cache/);
});
