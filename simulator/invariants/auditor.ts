/**
 * Checks invariants 1, 2, 3 and the second half of 5. It knows what the administrator asked for from the configurations
 * alone, and what happened from the model alone: it never reads the product's state or its decisions.
 */
import type { Step } from "../../providers/engine/model/step.ts";
import { type HostList, type StackConfig, hostLists, linesOf } from "../config.ts";
import { describeStep } from "../describe.ts";
import type { Cluster } from "../model/cluster.ts";
import type { Machine } from "../model/machine.ts";
import { shortName } from "../model/texts.ts";
import { type Exceptions, allowedGains, allowedLosses, isQuorumRiskAccepted, isReportedMissing } from "./exceptions.ts";
import { type Part, type PartKind, balancerOfPart, kindOfPart, partsOf } from "./parts.ts";
import type { Violation } from "./violation.ts";

/** `member`: a master's line without `etcd: false`, or a line in `etcd.hosts`. */
type DeclaredRole = HostList | "member";

/** What is remembered about one installation between runs. */
interface History {
  /** The roles that it was ever declared with. */
  everDeclared: DeclaredRole[];
  /** The roles that it has had since a successful `up`: nothing is asked for them any more. */
  settled: DeclaredRole[];
  /** What runs have turned off, and nobody has turned on again. */
  turnedOff: Part[];
  /** Those of `turnedOff` that the state may not know of, because it was lost or replaced since. */
  forgotten: Part[];
  /** Its lines have changed, and no `up` has succeeded since. */
  isChanging: boolean;
  /** It was declared as a load balancer and as a master or node at once, so either line can go without the other. */
  hadSharedBalancer?: boolean;
}

export type Histories = Record<number, History>;

const memberParts: readonly PartKind[] = ["etcd", "member", "etcd group"];

/** A line means the machine at its address, unless it has another machine's name. */
function declaredRoles(cluster: Cluster, config: StackConfig, machine: Machine): DeclaredRole[] {
  return hostLists.flatMap((list) =>
    Object.entries(linesOf(config, list)).flatMap(([name, { address, etcd }]): DeclaredRole[] => {
      const isMeant =
        address === machine.address
          ? name === machine.name || !cluster.usedNames.includes(name)
          : name === machine.name && cluster.findMachine(name) === machine && cluster.machineAt(address)?.name !== name;
      const hasMember = list === "etcd" || (list === "masters" && etcd !== false);
      return isMeant ? [list, ...(hasMember ? ["member" as const] : [])] : [];
    }),
  );
}

/** One machine during one run. */
class Watched {
  readonly machine: Machine;
  readonly declared: readonly DeclaredRole[];
  readonly history: History;
  parts: ReadonlySet<Part>;

  constructor(cluster: Cluster, config: StackConfig, machine: Machine, histories: Histories) {
    this.machine = machine;
    this.declared = declaredRoles(cluster, config, machine);
    this.parts = partsOf(cluster, machine);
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
    this.history = history;
  }

  /** The roles for which the machine needs this part. */
  #rolesNeeding(kind: PartKind): DeclaredRole[] {
    if (kind === "lb group") return ["loadBalancers"];
    if (memberParts.includes(kind)) return ["member"];
    return this.history.hadSharedBalancer ? ["masters", "nodes"] : ["masters", "nodes", "loadBalancers"];
  }

  needs(kind: PartKind): boolean {
    return this.#rolesNeeding(kind).some((role) => this.declared.includes(role));
  }

  /** A retirement has got as far as its member or its inventory line, and no return has finished since. */
  get isRetired(): boolean {
    const { turnedOff, settled } = this.history;
    return (
      turnedOff.includes("inventory group:masters") || (turnedOff.includes("member") && !settled.includes("masters"))
    );
  }

  /** Its line was deleted, or has got `etcd: false`. */
  mayLose(kind: PartKind, retireNodes: boolean): boolean {
    const { everDeclared } = this.history;
    const isReleased = everDeclared.some((role) => role !== "loadBalancers" && (role !== "nodes" || retireNodes));
    return isReleased && !this.needs(kind);
  }

  /** Its line is new or back, or it is a new machine, and no `up` has succeeded since. */
  mayGain(part: Part): boolean {
    const roles = this.#rolesNeeding(kindOfPart(part)).filter((role) => this.declared.includes(role));
    return roles.some((role) => !this.history.settled.includes(role) || this.history.turnedOff.includes(part));
  }
}

export class Auditor {
  readonly violations: Violation[] = [];
  readonly #cluster: Cluster;
  readonly #config: StackConfig;
  readonly #watched: readonly Watched[];
  #hadQuorum: boolean;

  /** @param histories are updated in place */
  constructor(cluster: Cluster, config: StackConfig, histories: Histories) {
    this.#cluster = cluster;
    this.#config = config;
    this.#watched = cluster.machines.map((machine) => new Watched(cluster, config, machine, histories));
    this.#hadQuorum = cluster.hasQuorum;
  }

  /** Compares the cluster with what it was before this effect of the step. */
  afterEffect(step: Step): void {
    const { hasQuorum } = this.#cluster;
    if (this.#hadQuorum && !hasQuorum && !isQuorumRiskAccepted(this.#config, step))
      this.violations.push({ invariant: 1, kind: `${step.do} loses the quorum`, detail: describeStep(step) });
    this.#hadQuorum = hasQuorum;
    for (const watched of this.#watched) {
      const [before, after] = [watched.parts, partsOf(this.#cluster, watched.machine)];
      for (const part of before) if (!after.has(part)) this.#checkLoss(watched, part, step);
      for (const part of after) if (!before.has(part)) this.#checkGain(watched, part, step);
      watched.parts = after;
    }
  }

  #checkLoss(watched: Watched, part: Part, step: Step): void {
    const kind = kindOfPart(part);
    if (kind !== "pods") watched.history.turnedOff.push(part);
    if (watched.mayLose(kind, this.#config.retireNodes === true)) return;
    if (this.#isException(allowedLosses, watched, kind, step)) return;
    const whose = watched.needs(kind) ? "a declared host" : "somebody else's host";
    this.#report(2, `${whose} loses its ${kind}`, watched, step);
  }

  #checkGain(watched: Watched, part: Part, step: Step): void {
    const kind = kindOfPart(part);
    const isAllowed = watched.mayGain(part) || this.#isException(allowedGains, watched, kind, step);
    watched.history.turnedOff = watched.history.turnedOff.filter((other) => other !== part);
    const whose = watched.needs(kind) ? "a host that nobody changed" : "a host that is declared without it";
    if (!isAllowed) this.#report(3, `${whose} gets its ${kind} back`, watched, step);
  }

  #isException(exceptions: Exceptions, watched: Watched, kind: PartKind, step: Step): boolean {
    const effect = {
      kind,
      step: step.do,
      isNeeded: watched.needs(kind),
      hasMember: watched.parts.has("member"),
      isRetired: watched.isRetired,
      isUndeclaredAndGone:
        watched.declared.length === 0 &&
        !watched.machine.powered &&
        this.#config.acknowledge.includes(`host-gone:${watched.machine.name}`),
      isChangeOpen: this.#watched.some(({ history }) => history.isChanging),
    };
    return Object.values(exceptions).some((applies) => applies(effect));
  }

  /** After a whole, successful `up`. @param pages what it has printed */
  afterSuccess(pages: string): void {
    for (const watched of this.#watched) {
      const { history, machine } = watched;
      const isReported = (part: Part): boolean =>
        history.forgotten.includes(part) && isReportedMissing(part, machine.name, pages);
      history.turnedOff = history.turnedOff.filter((part) => !isReported(part) && !this.#isAtUndeclaredBalancer(part));
      Object.assign(watched.history, { settled: [...watched.declared], isChanging: false });
      // A node whose line is put back stays as it is; the plan lists what to undo.
      if (!watched.declared.includes("masters")) continue;
      for (const kind of new Set(watched.history.turnedOff.map(kindOfPart)))
        if (watched.needs(kind)) this.#report(5, `a declared master is left without its ${kind}`, watched);
    }
  }

  /** No run edits a load balancer that has no line. */
  #isAtUndeclaredBalancer(part: Part): boolean {
    const balancer = balancerOfPart(part);
    return balancer !== undefined && !(balancer in linesOf(this.#config, "loadBalancers"));
  }

  #report(invariant: Violation["invariant"], kind: string, { machine }: Watched, step?: Step): void {
    const by = step === undefined ? "" : `, by ${describeStep(step)}`;
    this.violations.push({ invariant, kind, detail: `${shortName(machine.name)}${by}` });
  }
}
