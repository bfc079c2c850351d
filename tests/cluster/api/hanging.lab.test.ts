/** Runs the cluster's probe with the lab's kubectl against a fake API of which a part never answers. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { parseCapacityRows } from "../../../providers/cluster/api/capacity-facts.ts";
import { capacityProbe } from "../../../providers/cluster/api/capacity-probe.ts";
import { parseClusterFacts } from "../../../providers/cluster/api/facts.ts";
import { clusterProbe } from "../../../providers/cluster/api/probe.ts";
import { type FakeApiOptions, kubectlScript, withFakeApi } from "../../checks/dependents/fake-api.ts";
import { FakeShellHost } from "../../support/fake-host.ts";
import { clusterObjects } from "./cluster-objects.ts";

const cases: readonly (readonly [string, FakeApiOptions, RegExp, failures: number])[] = [
  [
    "an aggregated API",
    { hanging: "/apis/network.openshift.io/", failing: "/apis/batch/v1" },
    /oc timed out after 20 s: no response from the aggregated API network\.openshift\.io\/v1\. .*`oc get apiservices`/,
    // The list of Nodes needs no discovery.
    3,
  ],
  ["the whole API", { hanging: "/" }, /oc (?:timed out|gave up) after \d+ s: the API server does not respond$/, 4],
];

describe("a hanging part costs one timeout, and is named", { concurrency: true }, () => {
  for (const [name, options, reason, failures] of cases)
    it(name, async (t) => {
      const host = new FakeShellHost(["mktemp", "python3"]);
      t.after(() => host.remove());
      const { stdout } = await withFakeApi(clusterObjects, options, (url) => {
        host.fake("oc", `echo "$*" >>"$HERE/calls"; ${kubectlScript(url)}`);
        return host.run(clusterProbe(["m1", "n1"]));
      });
      const { unknown } = parseClusterFacts(stdout);
      assert.equal(unknown.length, failures);
      for (const error of unknown) assert.match(error, reason);
      assert.doesNotMatch(host.read("calls"), /\/metrics|\/pods/, "no query starts after the timeout");
    });

  it("one page of a long list", { timeout: 120_000 }, async (t) => {
    const host = new FakeShellHost(["mktemp", "python3"]);
    t.after(() => host.remove());
    const lists = [{ kind: "nodes", url: "/api/v1/nodes" }] as const;
    const { stdout } = await withFakeApi(clusterObjects, { hanging: "/api/v1/nodes" }, (url) => {
      host.fake("oc", kubectlScript(url));
      return host.run(capacityProbe(lists));
    });
    assert.match(JSON.stringify(parseCapacityRows(stdout, lists)), /^\{"unknown":.*oc gave up after \d+ s/);
  });
});
