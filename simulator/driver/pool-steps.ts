/** Simulates the steps that change a load balancer, using the product's own code to edit haproxy.cfg. */
import {
  canSetServerState,
  isServerUp,
  serverStateEdits,
  toggleableApiLines,
} from "../../providers/cluster/haproxy/server-state.ts";
import { identityAtBalancer, loneServerSections } from "../../providers/engine/model/pools.ts";
import { balancerFactsOf, serverStatsOf } from "../model/facts.ts";
import { reloadHaproxy } from "../model/install.ts";
import { textOf } from "../model/machine.ts";
import { haproxyPath } from "../model/texts.ts";
import type { SimulatedSteps, StepScope } from "./step-scope.ts";

/** Takes a master's API out of service on one load balancer, or puts it back. */
function setInService(scope: StepScope, balancer: string, master: string, inService: boolean): void {
  const { change } = scope.context;
  const machine = scope.connect(balancer);
  const facts = balancerFactsOf(scope.cluster, machine);
  const identity = identityAtBalancer(facts, master, change);
  const loneSections = inService ? [] : loneServerSections(facts, identity, change);
  const lines = toggleableApiLines(facts.config, identity).filter(({ section }) => !loneSections.includes(section));
  if (lines.length === 0 || machine.haproxy === undefined) return;
  const edits = serverStateEdits(balancer, facts, identity, !inService, loneSections);
  if (canSetServerState(facts) && (!inService || edits.length === 0)) {
    const others = machine.haproxy.maintenance.filter((address) => !identity.addresses.includes(address));
    machine.haproxy.maintenance = inService ? others : [...others, ...identity.addresses];
  } else {
    for (const edit of edits) scope.replaceFile(machine, edit);
    scope.checkpoint();
    reloadHaproxy(machine);
  }
  scope.checkpoint();
  const stats = serverStatsOf(scope.cluster, machine);
  if (inService && !lines.every((line) => isServerUp(stats, line))) throw new Error(`${balancer}: ${master} is not UP`);
}

export const poolSteps: SimulatedSteps<"balance" | "put-back" | "take-out" | "restart-master"> = {
  balance: (scope, { host, edits, up }) => {
    const machine = scope.connect(host);
    const before = textOf(machine, haproxyPath);
    for (const edit of edits) scope.replaceFile(machine, edit);
    scope.checkpoint();
    reloadHaproxy(machine);
    const stats = serverStatsOf(scope.cluster, machine);
    const down = up.filter((server) => !isServerUp(stats, server)).map(({ server }) => server);
    if (down.length === 0) return;
    scope.cluster.write(machine, haproxyPath, before);
    reloadHaproxy(machine);
    throw new Error(`The haproxy change on ${host} failed, and was rolled back. Not UP: ${down.join(", ")}.`);
  },
  "put-back": (scope, { balancer, node }) => setInService(scope, balancer, node.name, true),
  "take-out": (scope, { balancers, node }) => {
    for (const balancer of balancers) setInService(scope, balancer, node.name, false);
  },
  "restart-master": (scope, { host, balancers }) => {
    const { cluster } = scope;
    for (const balancer of balancers) setInService(scope, balancer, host, false);
    cluster.restart(scope.connect(host), "apiserver.yaml");
    scope.checkpoint();
    scope.requireApi(host);
    for (const balancer of balancers) setInService(scope, balancer, host, true);
  },
};
