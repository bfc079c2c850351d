/** Finds the masters' faults. They are never repaired, as an administrator may have disabled a component on purpose. */
import { type ClusterFacts, queryFailure } from "../../../cluster/api/facts.ts";
import { sdnNamespace } from "../../../cluster/api/sdn.ts";
import { masterLogsCommand } from "../../../cluster/commands.ts";
import { type MasterFacts, hasRunningControllers, isManifestDisabled } from "../../../cluster/master/facts.ts";
import { apiPod, controllersPod, masterPaths } from "../../../cluster/paths.ts";
import { addressMatcher } from "../../../formats/addresses.ts";
import { ifReachable, isReachable } from "../../../formats/facts.ts";
import { manualPathInProject } from "../../../formats/text/own-command.ts";
import { escapeAsOneLine, escapeControls, sh } from "../../../formats/text/quote.ts";
import { stayingMasters } from "../change-hosts.ts";
import type { ComponentFault, HealthComponent, MasterFault } from "../check-result.ts";
import { identityOf, nodeNameOf, stayingEtcdHosts } from "../identity.ts";
import { hasMember } from "../members.ts";
import type { Change, Observation, World } from "../world.ts";
import { findPoolFaults } from "./pools.ts";

interface CheckedMaster extends Observation {
  readonly master: string;
  readonly facts: MasterFacts;
}

export const findMasterFaults = (world: World, change: Change): MasterFault[] =>
  stayingMasters(change).flatMap((master) => faultsOfMaster(master, world, change));

function faultsOfMaster(master: string, world: World, change: Change): MasterFault[] {
  const asMasterFaults = (part: HealthComponent, faults: readonly ComponentFault[]): MasterFault[] =>
    faults.map(({ problem, fix }) => ({ master, part, problem: escapeAsOneLine(problem), fix: escapeControls(fix) }));
  const facts = world.hosts[master];
  if (!isReachable(facts))
    return asMasterFaults("host", [{ problem: `${master} is unreachable`, fix: "restore SSH access to that host" }]);
  const checkedMaster = { master, facts, world, change };
  const node = nodeFaults(checkedMaster);
  // The pool and endpoint checks are skipped unless the API is ready, and the sdn check unless the Node is healthy.
  const isServing = facts.readiness.ready;
  return [
    ...asMasterFaults("api", isServing ? [] : [apiFault(checkedMaster)]),
    ...asMasterFaults("controllers", hasRunningControllers(facts) ? [] : [controllersFault(checkedMaster)]),
    ...asMasterFaults("member", memberFaults(checkedMaster)),
    ...asMasterFaults("node", node),
    ...asMasterFaults("pool", isServing ? findPoolFaults(master, world, change) : []),
    ...asMasterFaults("endpoints", isServing ? endpointFaults(checkedMaster) : []),
    ...asMasterFaults("sdn", node.length === 0 ? sdnFaults(checkedMaster) : []),
  ];
}

const enableHint = (manifest: string): string =>
  `move ${masterPaths.disabled}/${manifest} to ${masterPaths.pods} on that host`;

const apiFault = ({ master, facts }: CheckedMaster): ComponentFault =>
  isManifestDisabled(facts, apiPod.manifest)
    ? { problem: `the API server on ${master} is disabled`, fix: `to start it, ${enableHint(apiPod.manifest)}` }
    : {
        problem: `the API server on ${master} is not ready: ${facts.readiness.seen}`,
        fix: logsHint("api"),
      };

function controllersFault({ master, facts }: CheckedMaster): ComponentFault {
  const { manifest } = controllersPod;
  if (isManifestDisabled(facts, manifest))
    return { problem: `the controllers on ${master} are disabled`, fix: `to start them, ${enableHint(manifest)}` };
  const fix = facts.pods.includes(manifest)
    ? logsHint("controllers")
    : `copy the missing ${masterPaths.pods}/${manifest} from another master`;
  return { problem: `the controllers on ${master} are not running`, fix };
}

function memberFaults({ master, facts, world, change }: CheckedMaster): ComponentFault[] {
  if (!Object.hasOwn(stayingEtcdHosts(change), master)) return [];
  if (hasMember(master, world, change) === false)
    return [
      {
        problem: `${master} is not an etcd member`,
        fix: `to add it to etcd, run openshift-ansible's playbooks/openshift-etcd/scaleup.yml. Use a copy of the inventory without the [lb] group, to protect haproxy.cfg. See ${manualPathInProject("docs/how-to/replace-a-master.md")}`,
      },
    ];
  if (facts.etcd?.healthy === true) return [];
  const fix = `${logsHint("etcd")}. See ${manualPathInProject("docs/how-to/remove-an-etcd-member.md")}`;
  return [{ problem: `the etcd member on ${master} is not healthy`, fix }];
}

const factsIfQueried = ({ cluster }: World, query: "nodes" | "endpoints"): ClusterFacts | undefined =>
  queryFailure(cluster, query) === undefined ? ifReachable(cluster) : undefined;

const uncheckedFault = (what: string, command: string): ComponentFault => ({
  problem: `${what} could not be checked`,
  fix: `make sure that \`${command}\` works on the masters`,
});

function nodeFaults({ master, facts, world, change }: CheckedMaster): ComponentFault[] {
  const cluster = factsIfQueried(world, "nodes");
  if (cluster === undefined) return [uncheckedFault(`the Node of ${master}`, "oc get nodes")];
  const node = cluster.nodes.find(({ name }) => name === master);
  if (node?.ready === true) return [];
  const { unit = "atomic-openshift-node", active = false } = facts.nodeService ?? {};
  const systemctlHint = (verb: string): string => `run \`systemctl ${verb} ${unit}\` on that host`;
  if (node === undefined)
    return [{ problem: `${master} is not registered as a Node`, fix: `to register it, ${systemctlHint("restart")}` }];
  const fix = active
    ? `to find out why, run \`${sh`oc describe node ${nodeNameOf(master, change)}`}\``
    : `to start its node service, ${systemctlHint("enable --now")}`;
  return [{ problem: `the Node of ${master} is NotReady`, fix }];
}

function endpointFaults({ master, facts, world, change }: CheckedMaster): ComponentFault[] {
  const cluster = factsIfQueried(world, "endpoints");
  if (cluster === undefined)
    return factsIfQueried(world, "nodes")
      ? [
          uncheckedFault(
            `the entry for ${master} in the Endpoints of the kubernetes service`,
            "oc get endpoints -n default",
          ),
        ]
      : [];
  const addresses = [
    ...identityOf(master, change).addresses,
    ...(facts.identity.addresses ?? []),
    ...(cluster.nodes.find(({ name }) => name === master)?.addresses ?? []),
  ];
  if (cluster.endpoints.addresses.some(addressMatcher({ name: master, addresses }))) return [];
  const fix = "check `masterIP` in its master-config.yaml, then run `master-restart api` on that host";
  return [{ problem: `${master} is missing from the Endpoints of the kubernetes service`, fix }];
}

function sdnFaults({ master, world: { sdn }, change }: CheckedMaster): ComponentFault[] {
  if (sdn === undefined) return [];
  const oc = `oc -n ${sdnNamespace}`;
  if ("unknown" in sdn) return [uncheckedFault(`the sdn pod of ${master}`, `${oc} get pods`)];
  const pods = sdn.pods.filter(({ node }) => node === nodeNameOf(master, change));
  const [pod] = pods;
  if (pod === undefined)
    return [{ problem: `${master} has no sdn pod`, fix: `to find out why, run \`${oc} describe daemonset sdn\`` }];
  if (pods.some(({ ready }) => ready)) return [];
  return [
    {
      problem: `the sdn pod on ${master} is not ready`,
      fix: `to find out why, run \`${oc} ${sh`describe pod ${pod.name}`}\``,
    },
  ];
}

/** Lists the cordoned masters. A cordon is not a fault, because some clusters keep their masters unschedulable. */
export function cordonedMasters({ cluster }: World, change: Change): string[] {
  const cordonedNames = new Set(
    ifReachable(cluster)?.nodes.flatMap(({ name, unschedulable }) => (unschedulable ? name : [])),
  );
  return stayingMasters(change).filter((name) => cordonedNames.has(name));
}

const logsHint = (pod: "api" | "controllers" | "etcd"): string =>
  `check the logs with \`${masterLogsCommand(pod)}\` on that host`;
