/** Simulates the steps that change etcd, including etcd's own errors. */
import { masterPaths } from "../../providers/cluster/paths.ts";
import { memberOfHost } from "../../providers/engine/model/members.ts";
import { ExplainedError } from "../../providers/formats/text/explained-error.ts";
import { Refusal } from "../../providers/formats/text/refusal.ts";
import type { Cluster } from "../model/cluster.ts";
import { type Machine, isEtcdEnabled, textOf } from "../model/machine.ts";
import { cureMachine } from "../model/sickness.ts";
import { type SimulatedSteps, StepScope } from "./step-scope.ts";

export function requireLeader(cluster: Cluster, through: Machine): void {
  if (!cluster.hasQuorum || !cluster.voters.includes(through))
    throw new Error(`etcd on ${through.name}: context deadline exceeded`);
}

function removeFromCluster(scope: StepScope, step: { host: string; member: string }): void {
  const { cluster } = scope;
  if (!cluster.members.some(({ id }) => id === step.member)) return;
  requireLeader(cluster, scope.connect(step.host));
  // This mimics etcd's --strict-reconfig-check.
  const remaining = cluster.voters.filter(({ etcdData }) => etcdData?.member !== step.member).length;
  if (remaining <= (cluster.members.length - 1) / 2) throw new Error("etcdserver: unhealthy cluster");
  cluster.removeMember(step.member);
}

function stopEtcd({ cluster }: StepScope, machine: Machine): void {
  if (machine.services.etcd) cluster.stopService(machine, "etcd");
  else cluster.setManifest(machine, "etcd.yaml", "disabled");
}

export const etcdSteps: SimulatedSteps<
  | "move-leader"
  | "stop-leader"
  | "stop-etcd-service"
  | "remove-member"
  | "remove-lost-member"
  | "set-aside-data"
  | "start-member"
  | "join-member"
> = {
  "move-leader": ({ cluster }, { to }) => (cluster.leader = to),
  "stop-leader": (scope, { host }) => stopEtcd(scope, scope.connect(host)),
  "stop-etcd-service": (scope, { host }) => stopEtcd(scope, scope.connect(host)),
  "remove-member": removeFromCluster,
  "remove-lost-member": removeFromCluster,
  "set-aside-data": (scope, { host, folders }) => {
    const machine = scope.connect(host);
    if (memberOfHost(host, scope.context.change, scope.cluster.members) !== undefined || isEtcdEnabled(machine))
      throw new Refusal("member-not-removed", {
        summary: `The etcd data folder on ${host} was not renamed.`,
        details: `${host} is still an etcd member, or its etcd is still enabled.`,
      });
    // Renaming any other folder leaves the old data in place.
    const setting = (key: string): string | undefined =>
      [...textOf(machine, masterPaths.etcdConf).matchAll(new RegExp(`^${key}=(.+?)/?$`, "gm"))].at(-1)?.[1];
    if (folders.data !== setting("ETCD_DATA_DIR") || folders.wal !== setting("ETCD_WAL_DIR")) return;
    machine.etcdData = undefined;
    if (machine.sickness === "etcd-damaged") cureMachine(scope.cluster, machine);
  },
  "start-member": (scope, step) => {
    const machine = scope.connect(step.host);
    if (step.isService) scope.cluster.startService(machine, "etcd");
    else scope.startPod(step, "etcd.yaml");
    requireLeader(scope.cluster, machine);
  },
  "join-member": (scope, step) => {
    const { host, joining, through } = step;
    const { cluster, context } = scope;
    const machine = scope.connect(host);
    if (memberOfHost(host, context.change, cluster.members) === undefined) {
      scope.startPod(step, "etcd.yaml");
      scope.checkpoint();
      requireLeader(cluster, scope.connect(through));
      if (cluster.voters.length < cluster.members.length) throw new Error("etcdserver: unhealthy cluster");
      cluster.addMember(joining.peerURLs);
      scope.checkpoint();
    }
    scope.startPod(step, "etcd.yaml");
    if (cluster.voters.includes(machine)) return;
    const isReused = machine.etcdData === undefined && memberOfHost(host, context.change, cluster.members)?.started;
    const reason = isReused === true ? "member has already been bootstrapped" : "nothing listens on port 2379";
    throw new ExplainedError({
      summary: `The etcd member of ${host} did not start.`,
      details: `Last error: ${reason}`,
      fix: "To remove the member again, set `etcd: false` in its entry in `openshift-masters:masters`.",
    });
  },
};
