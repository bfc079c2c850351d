/**
 * Which control plane manifests run where: on a leaving host the controllers go off (another must hold the lease), then the API.
 * The manifests are moved to disabled/, never deleted; etcd.yaml belongs to EtcdMembership. delete forgets.
 */
import type { ResourceKind } from "../lifecycle/resource-definition.ts";
import { isReachable } from "../openshift/host/facts.ts";
import { withRole } from "../openshift/host/roles.ts";
import { hostsInBrief } from "../pages/outline.ts";
import { stopStaticPod } from "./apply.ts";
import { leaseNotHandedOver, planStaticPods } from "./plan.ts";

export const staticPods = {
  type: "StaticPods",
  name: "static-pods",
  outputs: ["manifests"],
  list: "masters",
  plan: planStaticPods,
  brief: (steps, _world, change) => ({
    what: "switch off",
    on: `${hostsInBrief(
      steps.map(({ host }) => host),
      change,
    )}: controllers, then API`,
  }),
  removals: () => [{ from: "the host", plan: planStaticPods }],
  actions: { "disable-manifest": { apply: stopStaticPod, unproved: leaseNotHandedOver, patience: 60 } },
  facts: (world, change) => ({
    manifests: Object.fromEntries(
      Object.keys(withRole(change.stays, "master")).map((name) => {
        const facts = world.hosts[name];
        return [name, isReachable(facts) ? facts.pods.filter((file) => file.endsWith(".yaml")) : []];
      }),
    ),
  }),
} satisfies ResourceKind;
