/**
 * Checks invariants 1 to 3, 7 to 9, 11 and the second half of 5 (see violation.ts). It takes the administrator's intent
 * only from the configuration, and the outcome only from the model. It never reads the product's state or decisions.
 */
import type { Step } from "../../../providers/engine/model/step.ts";
import { type HostList, type StackConfig, hostEntriesOf, hostLists } from "../../../simulator/config.ts";
import { describeStep } from "../describe.ts";
import type { Cluster } from "../../../simulator/model/cluster.ts";
import { type Machine, peerUrlOf } from "../../../simulator/model/machine.ts";
import { shortName } from "../../../simulator/model/texts.ts";
import { type Exceptions, allowedGains, allowedLosses, isQuorumRiskAccepted, isReportedMissing } from "./exceptions.ts";
import { brokenGuarantees } from "./guarantees.ts";
import { onlyCopiesOn } from "./only-copies.ts";
import { type Part, type PartKind, balancerOfPart, kindOfPart, partsOf } from "./parts.ts";
import type { Violation } from "./violation.ts";

/** `member` means a declared etcd member: a master without `etcd: false`, or an entry of `etcd.hosts`. */
type DeclaredRole = HostList | "member";

/** What the auditor remembers about one installation of a machine between runs. */
interface History {
  /** All roles with which the machine was ever declared. */
  everDeclared: DeclaredRole[];
  /** The roles that are unchanged since a successful `up`, so that no work is pending for them. */
  settled: DeclaredRole[];
  /** The parts that a run has turned off and that have not been turned on again. */
  turnedOff: Part[];
  /** The parts in `turnedOff` that the state may not record, because the state was lost or replaced afterwards. */
  forgotten: Part[];
  /** Whether the machine's configuration entries have changed since the last successful `up`. */
  isChanging: boolean;
  /** Whether it was ever declared both as a load balancer and as a master or node. Each entry can be deleted alone. */
  hadSharedBalancer?: boolean;
  /** Whether its Node had a cordon that no run is known to have set. A Node that registers again may get that back. */
  wasCordoned?: boolean;
}

export type Histories = Record<number, History>;

const memberParts: readonly PartKind[] = ["etcd", "member", "etcd group"];

/** An entry refers to the machine at its address, unless the entry has the name of another machine. */
function declaredRoles(cluster: Cluster, config: StackConfig, machine: Machine): DeclaredRole[] {
  return hostLists.flatMap((list) =>
    Object.entries(hostEntriesOf(config, list)).flatMap(([name, { address, etcd }]): DeclaredRole[] => {
      const refersToMachine =
        address === machine.address
          ? name === machine.name ||
            !cluster.usedNames.includes(name) ||
            (list === "masters" && cluster.forgottenNames.includes(name) && !cluster.findMachine(name))
          : name === machine.name && cluster.findMachine(name) === machine && cluster.machineAt(address)?.name !== name;
      const hasMember = list === "etcd" || (list === "masters" && etcd !== false);
      return refersToMachine ? [list, ...(hasMember ? ["member" as const] : [])] : [];
    }),
  );
}

/** Tracks one machine during one run. */
class WatchedMachine {
  readonly machine: Machine;
  readonly declared: readonly DeclaredRole[];
  readonly history: History;
  /** What only this machine had when the run began. */
  readonly onlyCopies: readonly string[];
  parts: ReadonlySet<Part>;
  partsBeforeStep: ReadonlySet<Part> = new Set();

  constructor(cluster: Cluster, config: StackConfig, machine: Machine, histories: Histories) {
    this.machine = machine;
    this.declared = declaredRoles(cluster, config, machine);
    this.parts = partsOf(cluster, machine);
    this.onlyCopies = onlyCopiesOn(cluster, config, machine);
    const history = (histories[machine.installation] ??= {
      everDeclared: [],
      settled: [],
      turnedOff: [],
      forgotten: [],
      isChanging: false,
    });
    history.isChanging ||= history.settled.join() !== this.declared.join();
    history.hadSharedBalancer ||=
      this.declared.includes("loadBalancers") && this.declared.some((role) => role === "masters" || role === "nodes");
    history.everDeclared = [...new Set([...history.everDeclared, ...this.declared])];
    history.settled = history.settled.filter((role) => this.declared.includes(role));
    history.turnedOff = history.turnedOff.filter((part) => !this.parts.has(part));
    history.forgotten = history.forgotten.filter((part) => history.turnedOff.includes(part));
    const isCordonedByRun = history.turnedOff.includes("scheduling") && !history.forgotten.includes("scheduling");
    history.wasCordoned ||= this.parts.has("Node") && !this.parts.has("scheduling") && !isCordonedByRun;
    this.history = history;
  }

  /** Returns the roles for which the machine needs this part. */
  #rolesNeeding(kind: PartKind): DeclaredRole[] {
    if (kind === "lb group") return ["loadBalancers"];
    if (memberParts.includes(kind)) return ["member"];
    return this.history.hadSharedBalancer ? ["masters", "nodes"] : ["masters", "nodes", "loadBalancers"];
  }

  needs(kind: PartKind): boolean {
    return this.#rolesNeeding(kind).some((role) => this.declared.includes(role));
  }

  /** Whether a retirement has removed its etcd member or its inventory line, and no return has finished since. */
  get isRetired(): boolean {
    const { turnedOff, settled } = this.history;
    return (
      turnedOff.includes("inventory group:masters") || (turnedOff.includes("member") && !settled.includes("masters"))
    );
  }

  /** The machine may lose a part if its configuration entry was deleted or now has `etcd: false`. */
  mayLose(kind: PartKind, retireNodes: boolean): boolean {
    const { everDeclared } = this.history;
    const isReleased = everDeclared.some((role) => role !== "loadBalancers" && (role !== "nodes" || retireNodes));
    return isReleased && !this.needs(kind);
  }

  /** The machine may gain a part if it or its entry is new, or the entry was restored, and no `up` has succeeded since. */
  mayGain(part: Part): boolean {
    const roles = this.#rolesNeeding(kindOfPart(part)).filter((role) => this.declared.includes(role));
    return roles.some((role) => !this.history.settled.includes(role) || this.history.turnedOff.includes(part));
  }
}

export class Auditor {
  readonly violations: Violation[] = [];
  readonly #cluster: Cluster;
  readonly #config: StackConfig;
  readonly #watched: readonly WatchedMachine[];
  #hadQuorum: boolean;
  #lastStep: Step | undefined;
  /** The machines that ran a separate cluster with writes of its own when the run began. */
  readonly #apart: readonly Machine[];

  /** @param histories the history of each machine, which is updated in place */
  constructor(cluster: Cluster, config: StackConfig, histories: Histories) {
    this.#cluster = cluster;
    this.#config = config;
    this.#watched = cluster.machines.map((machine) => new WatchedMachine(cluster, config, machine, histories));
    this.#hadQuorum = cluster.hasQuorum;
    this.#apart = Object.entries(cluster.formerClusters).flatMap(([name, { log }]) =>
      log.writes.every((write) => cluster.log?.writes.includes(write)) ? [] : cluster.formerQuorum(name),
    );
  }

  /** @param pages the output of the run */
  checkAbandoned(pages: string): void {
    for (const watched of this.#watched) {
      const { machine, parts, history } = watched;
      const isStopped = history.turnedOff.includes("etcd") || (parts.has("member") && machine.powered);
      const isSaid = pages.replaceAll(/\s+/g, " ").includes(`${machine.name} runs a separate etcd cluster`);
      if (this.#apart.includes(machine) && isStopped && !isSaid)
        this.#report(11, "a separate cluster is stopped without a word", watched);
    }
  }

  /** Accepts the cluster as it is now, so that a host's failure is not blamed on the next step. */
  afterFailure(): void {
    this.#hadQuorum = this.#cluster.hasQuorum;
    for (const watched of this.#watched) watched.parts = partsOf(this.#cluster, watched.machine);
  }

  /** Compares the cluster with its state before this effect of the step. */
  afterEffect(step: Step): void {
    const { hasQuorum } = this.#cluster;
    if (this.#hadQuorum && !hasQuorum && !isQuorumRiskAccepted(this.#config, step))
      this.violations.push({ invariant: 1, kind: `${step.do} loses the quorum`, detail: describeStep(step) });
    this.#hadQuorum = hasQuorum;
    for (const watched of this.#watched) {
      const [before, after] = [watched.parts, partsOf(this.#cluster, watched.machine)];
      if (step !== this.#lastStep) watched.partsBeforeStep = before;
      for (const part of before) if (!after.has(part)) this.#checkLoss(watched, part, step);
      for (const part of after) if (!before.has(part)) this.#checkGain(watched, part, step);
      watched.parts = after;
    }
    this.#lastStep = step;
  }

  #checkLoss(watched: WatchedMachine, part: Part, step: Step): void {
    const kind = kindOfPart(part);
    const mayCordon = step.do === "restore-node" || watched.mayLose(kind, this.#config.retireNodes === true);
    if (kind === "scheduling" && watched.history.wasCordoned === true && mayCordon) return;
    if (kind !== "pods") watched.history.turnedOff.push(part);
    if ((kind === "member" || kind === "Node") && !watched.needs("member"))
      for (const broken of brokenGuarantees(this.#cluster, this.#config, watched.machine))
        this.#report(broken.invariant, broken.kind, watched, step);
    if (kind === "API" && !watched.needs(kind))
      for (const what of watched.onlyCopies) this.#report(9, `a master leaves with ${what}`, watched, step);
    if (watched.mayLose(kind, this.#config.retireNodes === true)) return;
    if (this.#isException(allowedLosses, watched, part, step)) return;
    const subject = watched.needs(kind) ? "a declared host" : "somebody else's host";
    this.#report(2, `${subject} loses its ${kind}`, watched, step);
  }

  #checkGain(watched: WatchedMachine, part: Part, step: Step): void {
    const kind = kindOfPart(part);
    const isAllowed = watched.mayGain(part) || this.#isException(allowedGains, watched, part, step);
    watched.history.turnedOff = watched.history.turnedOff.filter((other) => other !== part);
    const subject = watched.needs(kind) ? "a host that nobody changed" : "a host that is declared without it";
    const isAstray = (voter: Machine): boolean => !this.#cluster.memberOn(voter)?.peerURLs.includes(peerUrlOf(voter));
    if (kind === "member" && this.#cluster.voters.some(isAstray))
      this.#report(1, "a member is added beside a wrong peer URL", watched, step);
    if (!isAllowed) this.#report(3, `${subject} gets its ${kind} back`, watched, step);
  }

  #isException(exceptions: Exceptions, watched: WatchedMachine, part: Part, step: Step): boolean {
    const kind = kindOfPart(part);
    const effect = {
      kind,
      step: step.do,
      isNeeded: watched.needs(kind),
      hasMember: watched.parts.has("member"),
      wasTurnedOff: watched.history.turnedOff.includes(part),
      isAsBeforeStep: watched.partsBeforeStep.has(part) !== watched.parts.has(part),
      isRetired: watched.isRetired,
      isUndeclaredAndGone:
        watched.declared.length === 0 &&
        !watched.machine.powered &&
        this.#config.acknowledge.includes(`host-gone:${watched.machine.name}`),
      isChangeOpen: this.#watched.some(({ history }) => history.isChanging),
    };
    return Object.values(exceptions).some((applies) => applies(effect));
  }

  /** Called after a successful `up` without `--target`. @param pages the output of that run */
  afterSuccess(pages: string): void {
    for (const watched of this.#watched) {
      const { history, machine } = watched;
      const isReported = (part: Part): boolean =>
        history.forgotten.includes(part) && isReportedMissing(part, machine.name, pages);
      history.turnedOff = history.turnedOff.filter((part) => !isReported(part) && !this.#isAtUndeclaredBalancer(part));
      Object.assign(watched.history, { settled: [...watched.declared], isChanging: false });
      // Restoring a node's entry does not restore the node. The plan only lists what to undo manually.
      if (!watched.declared.includes("masters")) continue;
      history.wasCordoned = false;
      for (const kind of new Set(watched.history.turnedOff.map(kindOfPart)))
        if (watched.needs(kind)) this.#report(5, `a declared master is left without its ${kind}`, watched);
    }
  }

  /** A run never edits a load balancer that is not declared. */
  #isAtUndeclaredBalancer(part: Part): boolean {
    const balancer = balancerOfPart(part);
    return balancer !== undefined && !(balancer in hostEntriesOf(this.#config, "loadBalancers"));
  }

  #report(invariant: Violation["invariant"], kind: string, { machine }: WatchedMachine, step?: Step): void {
    const by = step === undefined ? "" : `, by ${describeStep(step)}`;
    this.violations.push({ invariant, kind, detail: `${shortName(machine.name)}${by}` });
  }
}
