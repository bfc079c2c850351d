import assert from "node:assert/strict";
import { after, it } from "node:test";
import { leasesProbe } from "../../../providers/cluster/api/probe.ts";
import { verificationProbe } from "../../../providers/cluster/api/verification.ts";
import { FakeShellHost } from "../../support/fake-host.ts";

const host = new FakeShellHost(["mkdir", "mktemp"]);
after(() => host.remove());

/** Runs the script and returns its calls of `oc`. The fake `oc` caches the list of API groups, as the real one does. */
async function ocCalls(script: string, group: string): Promise<string> {
  host.file("calls", "");
  host.fake(
    "oc",
    `echo "$*" >>"$HERE/calls"; cache=$HOME/.kube/cache/discovery/master_8443
mkdir -p "$cache"; echo '{"groups":[{"name":"${group}"}]}' >"$cache/servergroups.json"`,
  );
  await host.run(script);
  return host.read("calls");
}

for (const [name, script] of Object.entries({ leases: leasesProbe(), proof: verificationProbe() }))
  it(`the ${name} probe queries Lease objects only if the cluster has that API, which 3.11 lacks`, async () => {
    assert.match(await ocCalls(script, "coordination.k8s.io"), /get leases -n kube-system/);
    const calls = await ocCalls(script, "apps");
    assert.match(calls, /get configmaps,endpoints/);
    assert.doesNotMatch(calls, /get leases|--raw \/apis$/m);
  });
