/** A step is refused if what verifies it makes no sense beforehand. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { checkSickHosts } from "../../providers/checks/sick-hosts.ts";
import type { MasterFacts } from "../../providers/cluster/master/facts.ts";
import type { HostNeed } from "../../providers/engine/model/need.ts";
import type { Step } from "../../providers/engine/model/step.ts";
import type { World } from "../../providers/engine/model/world.ts";
import { refusalTexts } from "../../providers/formats/text/refusal.ts";
import { master, mastersOf, removalPlanOf, withCluster, withMaster } from "../support/world.ts";

const { world: healthy, change } = removalPlanOf(4, [3]);
const [remaining, leaving] = [master(0), master(3)];

function refusalsOf(world: World, need: HostNeed, steps: readonly Step[] = []): string {
  const facts = { space: {}, manifests: {}, hungMounts: [], missingFiles: {} };
  const fitness = { [need.host]: { needs: [need], steps, facts } };
  const { refusals = [], transient = [] } = checkSickHosts({ ...world, fitness }, change, mastersOf(4), [], []);
  assert.deepEqual(refusals, []);
  return refusalTexts(transient).join("\n");
}

describe("the host's tools", () => {
  const stop: HostNeed = { is: "pod can stop", host: leaving, manifest: "etcd.yaml" };
  const restart: HostNeed = { is: "pod can start", host: remaining, manifest: "apiserver.yaml" };
  const noProcess = { listeners: [{ port: 8443, since: 0 }] };
  const down = { listeners: [], readiness: { ready: false, asked: "/readyz", seen: "no HTTP response" } };
  const cases: readonly (readonly [title: string, HostNeed, Partial<MasterFacts>, RegExp])[] = [
    ["allow a restart if they show the API", restart, {}, /^$/],
    ["refuse a restart if they miss the API's process", restart, noProcess, /does not show its process[^]*Or retire/],
    ["refuse a stop if they miss the API's port", stop, { listeners: [] }, /does not show its port[^]*Power .* off/],
    ["allow a stop if they miss only the process", stop, noProcess, /^$/],
    ["allow a stop on a master whose API is down", stop, down, /^$/],
  ];
  for (const [title, need, facts, expected] of cases)
    it(title, () => assert.match(refusalsOf(withMaster(healthy, need.host, facts), need), expected));
});

describe("the controllers' leases", () => {
  const need: HostNeed = { is: "pod can stop", host: leaving, manifest: "controller.yaml" };
  const step = { do: "disable-manifest", host: leaving, manifest: need.manifest, port: 8444, title: "" } as const;
  const unreadable = withCluster(healthy, { controllers: {}, leaseError: "Forbidden" });
  it("must be readable if a step waits for them", () => {
    assert.equal(refusalsOf(healthy, need, [{ ...step, lease: true }]), "");
    assert.match(refusalsOf(unreadable, need, [{ ...step, lease: true }]), /leases: Forbidden[^]*yourself/);
  });
  it("are not needed by another step", () =>
    assert.equal(refusalsOf(unreadable, need, [{ ...step, lease: false }]), ""));
});
