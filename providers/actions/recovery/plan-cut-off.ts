/** Plans to remove the hosts that are not in the recovered cluster from the API servers, flannel and haproxy. */
import { configFileEdits, withServerState } from "../../cluster/haproxy/server-state.ts";
import { apiPod, masterPaths } from "../../cluster/paths.ts";
import { withLeaving } from "../../engine/model/change-edits.ts";
import { allWithRole, leavingHosts, stayingAs, stayingHosts } from "../../engine/model/change-hosts.ts";
import { identityOf } from "../../engine/model/identity.ts";
import { requireBalancerFacts, requireMasterFacts } from "../../engine/model/planner.ts";
import { identityAtBalancer, isOutOfPool, serverOf } from "../../engine/model/pools.ts";
import type { Step } from "../../engine/model/step.ts";
import type { Change, Observation } from "../../engine/model/world.ts";
import { isAddressOf, mayBeSameHost } from "../../formats/addresses.ts";
import { filterKeys } from "../../formats/collections.ts";
import { hostAndPort } from "../../formats/etcd/conf.ts";
import { ifReachable } from "../../formats/facts.ts";
import { parseFlannelEndpoints } from "../../formats/flanneld.ts";
import type { HaproxyConfig } from "../../formats/haproxy/config.ts";
import { dropHostServers } from "../../formats/haproxy/edit.ts";
import { clientUrls } from "../../formats/master-config.ts";
import { addressesOf, asEtcdMembers, asMasters } from "../../formats/roles.ts";
import { Refusal, orRefusal, withRefusalContext } from "../../formats/text/refusal.ts";
import { flannelEndpointsStep, flannelSteps } from "../plan-flannel.ts";
import { clientUrlsStep } from "../plan-master-config.ts";
import { hasStaleServers } from "../pools/plan.ts";
import { hostsWithPod, type RecoveryScope } from "./scope.ts";

type CutOffInput = RecoveryScope & Pick<Observation, "world">;

/** Leaves out the nodes, which are in no list, so that the work for each node does not grow with their number. */
function withRemovals(input: CutOffInput): CutOffInput {
  const { change, lost, leftOut } = input;
  const hosts = filterKeys(change.hosts, (_name, { keeps }) => keeps?.roles.join() !== "node");
  const leaving = {
    ...asMasters(lost),
    ...asEtcdMembers(filterKeys(addressesOf(stayingHosts(change)), (name) => leftOut.includes(name))),
  };
  return { ...input, change: withLeaving({ ...change, hosts }, leaving) };
}

/** Also removes the hosts that only this list still has, unless the list reaches etcd through a proxy. */
function removalsFrom(urls: readonly string[], { change }: CutOffInput): Change {
  const known = Object.keys(allWithRole(change, "etcd")).map((name) => identityOf(name, change));
  const listed = urls.flatMap((url) => hostAndPort(url)?.host ?? []);
  const unknown = listed.filter(
    (host) => !known.some((each) => isAddressOf(each, host) || mayBeSameHost(each.name, host)),
  );
  const others = unknown.length === listed.length ? {} : Object.fromEntries(unknown.map((host) => [host, host]));
  return withLeaving(change, { ...leavingHosts(change), ...asEtcdMembers(others) });
}

/** @throws Refusal if master-config.yaml cannot be edited safely */
export function clientUrlSteps(host: string, input: CutOffInput): Step[] {
  const { world, record } = input;
  const file = requireMasterFacts(world, host).files.masterConfig;
  const urls = withRefusalContext(`${host}: ${masterPaths.masterConfig}`, () => clientUrls(file?.text ?? ""));
  const step = file && clientUrlsStep(host, file, world, removalsFrom(urls, withRemovals(input)), record.members);
  return step ? [step] : [];
}

/** A load balancer or a flannel host that cannot be changed does not hold up a recovery. It becomes a manual step. */
export function planCutOff(input: CutOffInput): { steps: Step[]; manual: string[] } {
  const { change, record, lost } = input;
  const lostNames = Object.keys(lost).join(", ");
  const removals = withRemovals(input);
  const manual: string[] = [];
  const orManual = (list: string, plan: () => Step[]): Step[] => {
    const result = orRefusal(plan);
    if (!(result instanceof Refusal)) return result.map((step) => ({ ...step, apart: true, duringOutage: true }));
    const task = lostNames === "" ? "Check" : `Remove ${lostNames} from`;
    manual.push(`${task} ${list}. ${result.explanation.summary}`);
    return [];
  };
  const balancers = Object.entries(change.settings.loadBalancers).filter(([name]) => !(name in lost));
  for (const [name, { kind }] of balancers)
    if (kind !== "haproxy" && lostNames !== "") manual.push(`Remove ${lostNames} from the load balancer ${name}.`);
  const steps = [
    ...hostsWithPod(record, apiPod.manifest).flatMap((host) => clientUrlSteps(host, input)),
    ...balancers.flatMap(([name, { kind }]) =>
      kind === "haproxy" ? orManual(`haproxy on ${name}`, () => haproxyCutOff(name, removals)) : [],
    ),
    ...Object.keys(stayingAs(change, "master", "node")).flatMap((host) =>
      orManual(`${masterPaths.flanneld} on ${host}`, () => flannelCutOff(host, removals)),
    ),
  ];
  return { steps, manual };
}

/** Also enables the masters that an interrupted `up` has left disabled, because they may be the only ones now. */
function haproxyCutOff(host: string, input: CutOffInput): Step[] {
  const { world, change, record, lost } = input;
  const facts = requireBalancerFacts(world, change, host);
  const masters = hostsWithPod(record, apiPod.manifest);
  let config: HaproxyConfig = facts.config;
  for (const name of masters) config = withServerState(config, identityAtBalancer(facts, name, change), false);
  const gone = Object.keys(lost).flatMap((name) => {
    const result = dropHostServers(config, identityAtBalancer(facts, name, change), change.settings.acknowledge);
    ({ config } = result);
    return result.dropped.map(serverOf);
  });
  const edits = configFileEdits(facts, config);
  const isDrained = masters.every((name) => isOutOfPool(world, change, host, name));
  if (edits.length === 0 && !hasStaleServers(facts) && !isDrained) return [];
  const title = "keep only the surviving masters in the pools, and reload haproxy";
  return [{ do: "balance", host, on: facts, edits, gone, up: [], drain: [], peers: [], title }];
}

/** The v2 store of a restored backup starts with a new index, which a running flanneld would never catch up with. */
function flannelCutOff(host: string, input: CutOffInput): Step[] {
  const { world, record } = input;
  const [master, node] = [ifReachable(world.hosts[host]), ifReachable(world.nodes[host])];
  const unreadable = master?.unreadable.find((reason) => reason.startsWith(masterPaths.flanneld));
  if (unreadable !== undefined) throw new Refusal("file-unreadable", { summary: `${unreadable}.` });
  const [file, service] = [master?.files.flanneld ?? node?.flanneldFile, (master ?? node)?.flanneld];
  const edit =
    file &&
    flannelEndpointsStep(host, file, world, removalsFrom(parseFlannelEndpoints(file.text), input), record.members);
  const isOutdated = service?.active === true && "set" in record.request.source;
  return flannelSteps(host, edit, isOutdated ? { ...service, stale: true } : service);
}
