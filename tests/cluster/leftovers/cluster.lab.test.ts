/** The search of the consoles' ConfigMaps, with the lab's kubectl against a stand-in API. */
import assert from "node:assert/strict";
import { after, it } from "node:test";
import { hostPatterns } from "../../../providers/cluster/host/patterns.ts";
import { parseClusterLeftovers, clusterLeftoversScript } from "../../../providers/cluster/leftovers/cluster.ts";
import { type FakeApiOptions, kubectlScript, withFakeApi } from "../../checks/dependents/fake-api.ts";
import { FakeShellHost } from "../../support/fake-host.ts";

const retiredMaster = "master-3.example.com";
const host = new FakeShellHost(["mktemp"]);
after(() => host.remove());

const configMaps = [
  { namespace: "openshift-web-console", name: "webconsole-config" },
  { namespace: "openshift-console", name: "console-config" },
  { namespace: "openshift-monitoring", name: "cluster-monitoring-config" },
].map((metadata) => ({ kind: "ConfigMap", metadata, data: { config: `url: https://${retiredMaster}:8443\n` } }));

const search = (objects: typeof configMaps, options: FakeApiOptions = {}) =>
  withFakeApi(objects, options, async (url) => {
    host.fake("oc", kubectlScript(url));
    const { stdout } = await host.run(clusterLeftoversScript([hostPatterns(retiredMaster, "192.168.55.21")]));
    return parseClusterLeftovers(stdout, [retiredMaster]);
  });

for (const count of [0, 1, 3])
  it(`finds the master in ${count} of the three ConfigMaps, when the others do not exist`, async () => {
    const present = configMaps.slice(3 - count);
    const { named, unknown } = await search(present);
    assert.deepEqual(named.map(({ name }) => name).toSorted(), present.map(({ metadata }) => metadata.name).toSorted());
    assert.deepEqual(unknown, []);
  });

it("finds the master in Calico's settings, without listing the ConfigMaps of kube-system", async () => {
  const calico = {
    ...configMaps[0],
    metadata: { namespace: "kube-system", name: "calico-config" },
  } as (typeof configMaps)[0];
  const { named, unknown } = await search([calico], { failing: "/api/v1/namespaces/kube-system/configmaps?limit" });
  assert.deepEqual([named.map(({ name }) => name), unknown], [["calico-config"], []]);
});

it("reports a ConfigMap that cannot be read", async () => {
  const failing = "/api/v1/namespaces/openshift-console/configmaps";
  assert.match((await search(configMaps, { failing })).unknown.join("\n"), /^configmap console-config .*denied/);
});
