/** Stops a leaving master's API by moving its manifest to disabled/. Other resources stop its controllers and etcd. */
import { stopStaticPod } from "../../actions/static-pods/apply.ts";
import { describeStuckLease, planStaticPods } from "../../actions/static-pods/plan.ts";
import { apiPod } from "../../cluster/paths.ts";
import type { ResourceDefinition } from "../../engine/lifecycle/resource-definition.ts";
import { stayingAs } from "../../engine/model/change-hosts.ts";
import { controlPlaneRoles } from "../../engine/model/nodes.ts";
import { formatStepHosts } from "../../engine/pages/outline.ts";
import { mapValues } from "../../formats/collections.ts";
import { ifReachable } from "../../formats/facts.ts";

export const staticPods = {
  type: "StaticPods",
  name: "static-pods",
  outputs: ["manifests"],
  list: "masters",
  roles: controlPlaneRoles,
  plan: planStaticPods,
  summarize: (steps, _world, change) => ({
    what: "stop API",
    on: `stop the API server on ${formatStepHosts(steps, change)}`,
  }),
  removals: () => [{ from: "the host", plan: planStaticPods }],
  actions: {
    "disable-manifest": {
      apply: stopStaticPod,
      needs: ({ host, manifest }) => [{ is: "pod can stop", host, manifest }],
      whyUnverified: describeStuckLease,
      settleSeconds: 60,
      changes: ({ manifest }) => (manifest === apiPod.manifest ? "host and cluster" : "host"),
    },
  },
  liveOutputs: (world, change) => ({
    manifests: mapValues(stayingAs(change, "master"), (_address, name) =>
      (ifReachable(world.hosts[name])?.pods ?? []).filter((file) => file.endsWith(".yaml")),
    ),
  }),
} satisfies ResourceDefinition<object, { manifests: Record<string, string[]> }>;
