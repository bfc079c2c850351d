/** Refuses a plan that a host cannot carry out, and says how to continue without repairing that host. */
import {
  type RefusableFinding,
  findHostProblems,
  forcedClusterProblem,
  willForceNewCluster,
} from "../actions/fitness/problems.ts";
import { disableManifestCommands } from "../actions/static-pods/plan.ts";
import { queryFailure } from "../cluster/api/facts.ts";
import { type MasterFacts, findUnseenApi, isManifestDisabled } from "../cluster/master/facts.ts";
import { apiPod, controllersPod } from "../cluster/paths.ts";
import { isLeaving, returningHosts, staysAs } from "../engine/model/change-hosts.ts";
import { type PreflightCheck, type PreflightResult, mergeCheckResults } from "../engine/model/check-result.ts";
import { stayingEtcdHosts } from "../engine/model/identity.ts";
import { stayingEtcd } from "../engine/model/members.ts";
import type { HostNeed } from "../engine/model/need.ts";
import { isApiOlderThanConfig } from "../engine/model/restart-reasons.ts";
import type { Change, HostFitness, Observation, World } from "../engine/model/world.ts";
import { type HostAddresses, ifKnown, ifReachable } from "../formats/facts.ts";
import { explanationText } from "../formats/text/explained-error.ts";
import { escapeAsOneLine, truncatedList } from "../formats/text/quote.ts";
import { type Advice, noAdvice, powerOffAdvice, retireEtcdHostAdvice, retireMasterAdvice } from "./broken-hosts.ts";
import { refusalOf } from "./finding-refusals.ts";

export const checkSickHosts: PreflightCheck = (world, change, before) =>
  mergeCheckResults([
    ...Object.entries(world.fitness ?? {}).map(([name, fitness]) =>
      checkHost(name, fitness, { world, change }, before),
    ),
    { left: reportForcedClusters(world, change) },
  ]);

function checkHost(
  name: string,
  fitness: HostFitness,
  observed: Observation,
  before?: HostAddresses,
): Partial<PreflightResult> {
  const { world, change } = observed;
  const [host, cluster] = [ifReachable(world.hosts[name]), ifReachable(world.cluster)];
  // A half-retired or half-restored master can be NotReady only because its API server or pod network is stopped.
  const isHalfway = name in returningHosts(change) || (host !== undefined && isManifestDisabled(host, apiPod.manifest));
  // During an alarm, no kubelet can update its Node.
  const hasAlarm = (stayingEtcd(world, change)?.etcd.alarms.length ?? 0) > 0;
  const isNotReady = !isHalfway && !hasAlarm && cluster?.nodes.find((node) => node.name === name)?.ready === false;
  const problemsWith = (needs: readonly HostNeed[]): RefusableFinding[] => [
    ...findHostProblems(name, { ...fitness, needs }, host, { isNotReady, pods: cluster?.pods[name] ?? [] }),
    ...(host ? findUnverifiablePods(name, needs, host) : []),
    ...findUnverifiableHandover(name, fitness, world),
  ];
  const problems = problemsWith(fitness.needs);
  const isRestarted = fitness.steps.some((step) => step.do === "restart-master");
  const hung = escapeAsOneLine(truncatedList(ifKnown(fitness.facts)?.hungMounts ?? [], 2));
  const notes = hung === "" ? [] : [`A mount on ${name} does not respond, but no evicted pod uses it: ${hung}.`];
  if (isRestarted && host) notes.push(...noteUnloadedEdit(name, host));
  if (problems.length === 0) return { notes };

  const canWait =
    isRestarted &&
    change.settings.restart === "now" &&
    problemsWith(fitness.needs.filter((need) => need.is !== "pod can start" || need.manifest !== apiPod.manifest))
      .length === 0;
  const ways = [...(canWait ? [restartLaterAdvice] : []), adviceWithoutRepair(name, observed, before)];
  const remedies = [{ do: "repair", hosts: [name] } as const, ...ways.flatMap((way) => way.remedies)];
  // The other ways solve all of a host's problems, so they are printed once.
  const textAt = (at: number): string => (at === problems.length - 1 ? ways.map(({ text }) => text).join("\n") : "");
  const refusals = problems.map((each, at) =>
    refusalOf(each, { code: each.code, ways: [{ text: textAt(at), remedies }] }),
  );
  // A Node may become Ready within a minute, an API may have started during the probe, and a query may succeed.
  const mayClear = problems.every(({ part, variant }) => part === "node" || variant === "unverifiable");
  return mayClear ? { transient: refusals } : { refusals };
}

/** Steps watch a pod's port, and a restart also its process. A ready API server shows whether the host's tools can. */
function findUnverifiablePods(name: string, needs: readonly HostNeed[], host: MasterFacts): RefusableFinding[] {
  const unseen = findUnseenApi(host);
  const dependsOnIt = (need: HostNeed): boolean =>
    "manifest" in need &&
    (unseen?.part === "port" || (need.is === "pod can start" && need.manifest === apiPod.manifest));
  if (unseen === undefined || !needs.some(dependsOnIt)) return [];
  const explanation = {
    summary: `Stopping or starting a pod on ${name} could not be verified.`,
    details: `The API server on that host is ready, but ${unseen.reason}.`,
    fix: `Run these checks as root on ${name}, and repair the tool that fails. If they work, report a bug in openshift-masters.`,
  };
  return [{ code: "host-check-failed", host: name, variant: "unverifiable", explanation }];
}

/** Without the leases, the step would stop the controllers and then time out. A failed API has a refusal of its own. */
function findUnverifiableHandover(name: string, { steps }: HostFitness, world: World): RefusableFinding[] {
  const cluster = queryFailure(world.cluster, "nodes") === undefined ? ifReachable(world.cluster) : undefined;
  const waitsForLeases = steps.some((step) => step.do === "disable-manifest" && step.lease);
  if (!waitsForLeases || cluster === undefined || Object.keys(cluster.controllers).length > 0) return [];
  const explanation = {
    summary: `The failover of the controllers from ${name} could not be verified.`,
    details: `Could not read their leader leases: ${cluster.leaseError ?? "no object in the cluster names a leader"}`,
    fix: [
      "Check that `oc get configmaps,endpoints -n kube-system -o yaml` works on the remaining masters, and shows a leader.",
      `Or stop the controllers yourself, and check that another master takes over. On ${name}, run \`${disableManifestCommands(controllersPod.manifest).join(" && ")}\`.`,
    ],
  };
  return [{ code: "cluster-query-failed", host: name, variant: "unverifiable", explanation }];
}

const restartLaterAdvice: Advice = {
  text: "Or set `openshift-masters:restart` to `later`, to make this change without restarting the API servers.",
  remedies: [{ do: "restart-later" }],
};

function adviceWithoutRepair(name: string, { world, change }: Observation, before?: HostAddresses): Advice {
  if (name in returningHosts(change))
    return {
      text: `Or leave ${name} out of the cluster: delete its entry from \`openshift-masters:masters\`.`,
      remedies: [{ do: "delete-entry", hosts: [name] }],
    };
  if (staysAs(name, change, "master")) return retireMasterAdvice(name, change, before);
  if (staysAs(name, change, "etcd")) return retireEtcdHostAdvice(name, change);
  return isLeaving(name, change) ? powerOffAdvice(name, world, change) : noAdvice;
}

function noteUnloadedEdit(name: string, host: MasterFacts): string[] {
  if (!isApiOlderThanConfig(host)) return [];
  const time = new Date(host.configChanged * 1000).toISOString().slice(0, 16);
  return [
    `The restart of the API server on ${name} loads an earlier edit for the first time: master-config.yaml or master.env was changed on ${time}Z. Review that edit, unless this program made it.`,
  ];
}

/** The setting does no harm while etcd keeps running, so only a step that starts etcd is refused. */
const reportForcedClusters = (world: World, change: Change): string[] =>
  Object.keys(stayingEtcdHosts(change)).flatMap((name) => {
    const host = ifReachable(world.hosts[name]);
    if (host === undefined || !willForceNewCluster(host, world.fitness?.[name])) return [];
    return [explanationText(forcedClusterProblem(name))];
  });
