/** Decides which newly declared masters this program builds, and checks that the cluster can take one. */
import { memberJoinRefusals } from "../../actions/etcd/join-refusals.ts";
import type { LabelsAndTaints } from "../../cluster/api/node-labels.ts";
import { faultTolerance, quorum } from "../../cluster/etcd/quorum.ts";
import { hasHostName } from "../../cluster/host/facts.ts";
import { isEmptyMachine, isFreshInstall, isManifestDisabled } from "../../cluster/master/facts.ts";
import { controllersPod } from "../../cluster/paths.ts";
import type { DecisionInput } from "../../engine/ledger/decision.ts";
import {
  type Ledger,
  type OperationOf,
  fieldByHost,
  isOfNewMaster,
  isReturn,
  masterRoles,
  newOperation,
  omitUndefined,
  operationsOn,
  withField,
  withHostSteps,
} from "../../engine/ledger/ledger.ts";
import { beforeRetirements, masterToBuild, mastersInService } from "../../engine/model/additions.ts";
import { leavingMasters, returningHosts, stayingMasters, staysAs } from "../../engine/model/change-hosts.ts";
import { type PreflightResult, catchRefusals, mergeCheckResults } from "../../engine/model/check-result.ts";
import { clusterTraceOf } from "../../engine/model/foreign-machines.ts";
import { isNodeRestored } from "../../engine/model/joining.ts";
import { currentEtcdMembers, hasMember } from "../../engine/model/members.ts";
import { type ResourcePlans, planHostStage } from "../../engine/model/resource-plans.ts";
import { pendingArchive } from "../../engine/model/returns.ts";
import { type Change, type Observation, type World, observedNode, observedNodes } from "../../engine/model/world.ts";
import { filterKeys, mapValues } from "../../formats/collections.ts";
import { ifReachable } from "../../formats/facts.ts";
import { machineOf } from "../../formats/machines.ts";
import { mastersWithoutEtcd } from "../../formats/settings.ts";
import { pulumiCli } from "../../formats/text/own-command.ts";
import { Refusal } from "../../formats/text/refusal.ts";
import { refusalsOfCauses } from "../finding-refusals.ts";
import { confirmedMachine } from "../host-identities.ts";
import { checkSickHosts } from "../sick-hosts.ts";
import { checkSiteForNewMaster } from "./new-master-site.ts";
import { refuseBusyPorts, refuseFailingMember } from "./returning-masters.ts";

/** Returns the addition whose host still needs steps: a new one, an interrupted one, or one that was called off. */
export function decideAddition(
  name: string,
  address: string,
  input: DecisionInput,
): OperationOf<"addition"> | undefined {
  const { ledger, world, change, isFirstRun, newId } = input;
  const { lines, identity, operations: { master: last } = {} } = ledger.hosts[name] ?? {};
  const facts = ifReachable(world.hosts[name]);
  const isKnown = lines?.master !== undefined || last?.address === address;
  // A state from before the addition does not know its half-built machine. The playbooks disable no manifest.
  const isHalfBuilt = !isKnown && facts !== undefined && isManifestDisabled(facts, controllersPod.manifest);
  const isEmpty = isEmptyMachine(facts);
  const confirmed = isEmpty || isHalfBuilt ? confirmedMachine(name, input) : undefined;
  const isAddition = isKnown ? isOfNewMaster(last) && last?.address === address : isEmpty || confirmed !== undefined;
  if (isFirstRun || !isAddition) return undefined;
  if (isKnown && isReturn(last)) {
    if (observedNode(name, world)?.returned === last.left) return undefined;
    const resumed = { ...last, kind: "addition", state: "open", ...withHostSteps } as const;
    return omitUndefined<OperationOf<"addition">>({ ...resumed, machine: confirmed ?? last.machine });
  }
  const masters = Object.keys(mastersInService(world, change)).filter((master) => master !== name);
  const nodes = observedNodes(world).filter((node) => node.master === true && node.name !== name);
  const wantsMember =
    masters.some((master) => staysAs(master, change, "etcd")) && !mastersWithoutEtcd(change.settings).includes(name);
  return {
    ...newOperation("addition", newId("master", name), address),
    roles: masterRoles.filter((role) => role !== "etcd" || wantsMember || hasMember(name, world, change) === true),
    left: (last?.kind === "retirement" ? last.left : undefined) ?? "1",
    machine: confirmed ?? (isKnown ? identity?.machine : undefined) ?? machineOf(""),
    marks: sharedMarks(nodes.flatMap(({ marks }) => marks ?? [])),
    ...(nodes.length > 0 && nodes.every(({ unschedulable }) => unschedulable) && { deviations: { cordoned: true } }),
  };
}

/** What all masters' Nodes have belongs to the role. The kubelet sets the labels that describe its machine. */
function sharedMarks(all: readonly LabelsAndTaints[]): LabelsAndTaints {
  const shared = (kind: keyof LabelsAndTaints): string[] =>
    (all[0]?.[kind] ?? []).filter(
      (mark) => all.every((marks) => marks[kind].includes(mark)) && !/^(?:[\w.-]*beta\.)?kubernetes\.io\//.test(mark),
    );
  return { labels: shared("labels"), taints: shared("taints") };
}

/** Records what an empty machine cannot show yet: the name of its Node, and the port of its API. */
export function withNamesOfNewMasters(ledger: Ledger, world: World, change: Change): Ledger {
  const additions = filterKeys(
    operationsOn(ledger, "master"),
    (_name, { kind, state }) => kind === "addition" && state === "open",
  );
  const names = mapValues(additions, (_addition, name) => {
    const facts = ifReachable(world.hosts[name]);
    if (facts === undefined || !isFreshInstall(facts) || !hasHostName(facts.identity, name)) return undefined;
    const { hostname, fullName = hostname } = facts.identity;
    const apiPort = Object.values(mastersInService(world, change))[0]?.apiPort;
    return { node: hostname.toLowerCase(), others: [fullName.toLowerCase()], apiPort };
  });
  return withField(ledger, "names", { ...fieldByHost(ledger, "names"), ...names });
}

/** A move needs every old master until the new one is healthy. Any other error would follow from this. */
export function refuseUnsafeMove(world: World, change: Change): Refusal[] {
  const name = masterToBuild(change);
  if (name === undefined) return [];
  const up = `\`${pulumiCli("up")}\``;
  const leaving = leavingMasters(change);
  if (stayingMasters(change).length === 0) {
    const explanation = {
      summary: `${name} cannot be added in the run that retires every other master.`,
      fix: `Put ${leaving.join(", ")} back into \`openshift-masters:masters\`, and run ${up} to add ${name}. Retire the old masters afterwards.`,
    };
    const remedies = leaving.map((host) => ({ do: "declare", host, list: "masters" }) as const);
    return [new Refusal("addition-not-alone", explanation, { about: name, remedies })];
  }
  const broken = leaving.filter((old) => {
    const facts = ifReachable(world.hosts[old]);
    return !facts?.readiness.ready || (hasMember(old, world, change) === true && !facts.etcd?.healthy);
  });
  // Without a quorum, every master looks broken.
  if (broken.length === 0 || currentEtcdMembers(world, change) === undefined) return [];
  const explanation = {
    summary: `${broken.join(", ")} must be retired before ${name} is added, in a run of its own.`,
    details:
      "A master that is being retired is dead, sick or half retired. etcd takes a new member only while all are healthy.",
    fix: [`1. Delete the entry of ${name}, and run ${up}.`, `2. Add the entry of ${name} again, and run ${up}.`],
  };
  return [new Refusal("addition-not-alone", explanation, { about: name, remedies: ["delete-entry"] })];
}

/**
 * Checks the new master's present facts.
 * @param general the results of all other checks, which see the cluster as it will be with that master
 */
export function withAdditionChecks(
  general: PreflightResult,
  { world, change }: Observation,
  plans: ResourcePlans,
): PreflightResult {
  const name = masterToBuild(change);
  const facts = ifReachable(world.hosts[name ?? ""]);
  if (name === undefined || facts === undefined || isNodeRestored(name, world, change)) return general;
  const host = { name, facts, hasEtcd: returningHosts(change)[name]?.roles.includes("etcd") === true, verb: "added" };
  const joins = host.hasEtcd && hasMember(name, world, change) === false;
  const fitness = filterKeys(world.fitness ?? {}, (each) => each === name);
  const sick = checkSickHosts({ ...world, fitness }, change, undefined, [], []);
  const result = mergeCheckResults([
    general,
    checkSiteForNewMaster(name, world, change),
    // If the addition cannot be planned, the step that starts the node service is missing too.
    { ...sick, refusals: sick.refusals?.filter(({ code }) => code !== "node-service-stopped") ?? [] },
    {
      refusals: [
        ...refuseUsedIdentity(name, world, change),
        // Other checks report problems with the remaining members.
        ...(joins ? memberJoinRefusals(name, world, change) : []).filter(
          ({ about, code }) => code !== "etcd-down" && !staysAs(about, change, "etcd"),
        ),
      ],
      transient: [...refuseBusyPorts(host), ...(host.hasEtcd && !joins ? refuseFailingMember(host) : [])],
    },
  ]);
  const planHost = () => planHostStage(world, beforeRetirements(change), plans);
  const unplanned = result.refusals.length > 0 ? [] : catchRefusals(planHost);
  const notes = joins ? toleranceNotes(name, world, change) : [];
  return mergeCheckResults([
    { ...result, ...refusalsOfCauses(result, []) },
    { refusals: unplanned, notes },
  ]);
}

/** An empty machine has neither a member nor a Node, so these would be another machine's. */
function refuseUsedIdentity(name: string, world: World, change: Change): Refusal[] {
  const { members, node } = clusterTraceOf(name, world, change);
  const { address } = returningHosts(change)[name] ?? {};
  const uses = [
    ...members.map((id) => `the etcd member ${id}`),
    ...observedNodes(world).flatMap((each) =>
      each === node || each.address === address ? `the Node ${each.called ?? each.name}` : [],
    ),
  ];
  if (pendingArchive(name, world) === undefined || uses.length === 0) return [];
  const explanation = {
    summary: `The name or address of ${name} is already in use.`,
    details: `The machine is empty, but the cluster has ${uses.join(" and ")} with that name or address.`,
    fix: `Give the new machine a name and an address of its own. If it was reinstalled during its addition, delete its entry, run \`${pulumiCli("up")}\`, and add the entry again.`,
  };
  return [new Refusal("addition-name-used", explanation, { about: name, remedies: ["delete-entry"] })];
}

function toleranceNotes(name: string, world: World, change: Change): string[] {
  const count = currentEtcdMembers(world, change)?.length ?? Infinity;
  if (count > quorum(count + 1)) return [];
  const afterwards = faultTolerance(count + 1) > 0 ? " That usually lasts less than a minute." : "";
  return [
    `etcd tolerates no failure from adding ${name} until it has synchronized: the quorum is then ${quorum(count + 1)} of ${count + 1} members.${afterwards}`,
  ];
}
