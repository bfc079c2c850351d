/** Runs the egress probe on a fake master that is too busy for `oc`'s API discovery. */
import assert from "node:assert/strict";
import { it } from "node:test";
import { egressProbe, parseEgress } from "../../../providers/cluster/api/egress.ts";
import { FakeShellHost } from "../../support/fake-host.ts";

it("a slow discovery makes the egress IPs unknown only if the cluster may have OpenShift SDN", async (t) => {
  const host = new FakeShellHost(["mktemp"]);
  t.after(() => host.remove());
  const egressWith = async (group: string, code = 0) => {
    host.fake(
      "oc",
      `case $* in *"--raw /apis") echo '{"groups":[{"name":"${group}"}]}'; exit ${code} ;; esac; exit 124`,
    );
    return parseEgress((await host.run(egressProbe())).stdout);
  };
  assert.deepEqual(await egressWith("apps"), { subnets: [], projects: [] });
  assert.match(JSON.stringify(await egressWith("network.openshift.io")), /unknown.*oc timed out/);
  assert.match(JSON.stringify(await egressWith("apps", 124)), /unknown.*oc timed out/);
});
