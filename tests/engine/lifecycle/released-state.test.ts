/**
 * Each resource in the states of earlier releases must match what the current code declares, so that an upgrade changes
 * nothing. On the lab, `states.test.ts` opens these states with Pulumi.
 */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { describe, it } from "node:test";
import { parse } from "yaml";
import { labHosts } from "../../../lab/cluster.ts";
import { stackConfig } from "../../../lab/stack.ts";
import { declaredResources } from "../../../providers/engine/lifecycle/declared-resources.ts";
import { engineProvider } from "../../../providers/engine/lifecycle/provider.ts";
import type { Session } from "../../../providers/engine/lifecycle/session.ts";
import type { Inputs } from "../../../providers/engine/model/inputs.ts";
import { checkSettings } from "../../../providers/formats/check-settings.ts";
import type { Settings } from "../../../providers/formats/settings.ts";
import { retirementChain } from "../../../providers/resources/chain.ts";

interface Resource {
  readonly urn: string;
  readonly type: string;
  readonly inputs: Inputs;
  readonly outputs: Inputs;
}

function storedBy(commit: string): Resource[] {
  const file = join(import.meta.dirname, `../../fixtures/states/released-${commit}.json`);
  const { checkpoint } = JSON.parse(readFileSync(file, "utf8")) as {
    checkpoint: { latest: { resources: readonly Resource[] } };
  };
  return checkpoint.latest.resources.filter(({ type }) => type.startsWith("pulumi-nodejs:dynamic/openshift:"));
}

/** Rebuilds the lab's configuration as it was in the checkout that wrote the state. */
function settingsAt(stored: readonly Resource[]): Settings {
  const { config } = parse(stackConfig(labHosts(4))) as { config: Record<string, unknown> };
  const asked = Object.fromEntries(
    Object.entries(config).map(([key, value]) => [key.slice("openshift-masters:".length), value]),
  );
  const of = (type: string): Inputs => {
    const { inputs = {} } = stored.find((resource) => resource.type.endsWith(`:${type}`)) ?? {};
    return {
      ...inputs,
      ...Object.fromEntries(Object.entries(inputs).map(([key, value]) => [key.replace(/^__/, ""), value])),
    };
  };
  return checkSettings({
    ...asked,
    backup: { ...(asked["backup"] as object), stamp: of("MasterBackup")["stamp"] },
    inventory: { ...(asked["inventory"] as object), path: of("AnsibleInventory")["path"] },
  });
}
const silent = {
  sharedFacts: {},
  pages: { log: { command: {} }, markPending: () => undefined, addNote: () => undefined },
} as unknown as Session;

for (const commit of ["3785390", "ede7d90"])
  describe(`a state of ${commit}`, () => {
    const stored = storedBy(commit);
    // These resources are not in the old states. The first `up` creates them.
    const declared = declaredResources(retirementChain, settingsAt(stored)).filter(
      ({ kind }) => !["MasterAddition", "Controllers", "MasterReturn"].includes(kind.type),
    );
    it("has these resources and no others", () => assert.equal(stored.length, declared.length));
    for (const { kind, name, inputs } of declared)
      it(`${kind.type} ${name}`, async () => {
        const resource = stored.find(({ urn }) => urn.endsWith(`:${kind.type}::${name}`));
        assert.ok(resource, `${stored.length} resources, and not this one`);
        const { diff } = engineProvider(kind, () => silent);
        assert.deepEqual(await diff?.("id", resource.outputs, inputs), { changes: false });
      });
  });
