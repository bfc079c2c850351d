/**
 * A stack on an imaginary site: several `up`s share its state. The program's own checks, looks and plans run as the
 * engine calls them; what a plan says is done on the site.
 */
import type { Judgement } from "../../../../providers/change/judgement.ts";
import type { Step } from "../../../../providers/change/step.ts";
import type { Change, ExtraFacts } from "../../../../providers/change/world.ts";
import { mapValues } from "../../../../providers/collections.ts";
import { declaredResources } from "../../../../providers/lifecycle/declared-resources.ts";
import { keptOutputs as keptOf } from "../../../../providers/lifecycle/outcome.ts";
import { Lifecycle } from "../../../../providers/lifecycle/plan-apply-resume.ts";
import type { Inputs, Outputs, ResourceKind } from "../../../../providers/lifecycle/resource-definition.ts";
import type { Session } from "../../../../providers/lifecycle/session.ts";
import { budgetFacts } from "../../../../providers/node-drain/disruption-budgets.ts";
import type { HostAddresses } from "../../../../providers/openshift/host/facts.ts";
import { type Settings, checkSettings } from "../../../../providers/settings.ts";
import { messageOf } from "../../../../providers/text/refusal.ts";
import { budgetParts, probed } from "../../../change/world.ts";
import { playedLooks } from "../../../lifecycle/played-looks.ts";
import { Learning } from "../../../lifecycle/unrecorded.ts";
import { inTexts } from "../../judged.ts";
import type { Site, SiteMachine } from "./site.ts";

/** As an administrator writes it: name → address. */
export interface Configuration {
  readonly masters: HostAddresses;
  readonly nodes?: HostAddresses;
  readonly loadBalancers?: HostAddresses;
  readonly etcd?: HostAddresses;
  readonly acknowledge?: readonly string[];
}

export interface StackRun {
  readonly refusals: readonly string[];
  readonly notes: readonly string[];
  /** Without those of `harmless`. */
  readonly steps: readonly Step[];
  /** Backups, snapshots, proofs and reports, which take nothing away. */
  readonly harmless: readonly Step[];
  /** Steps on machines that were not to leave. */
  readonly harm: readonly string[];
}

/** A run that ends in the middle: the steps of this resource are done, and nothing behind it is begun. */
export interface Stop {
  /** The resource's type. */
  readonly at: string;
  /** `killed`: of that resource nothing is saved; `failed`: what a failed step leaves in the state. */
  readonly how: "killed" | "failed";
}

interface State {
  readonly inputs: Inputs;
  readonly outputs: Outputs;
}

const harmless: readonly Step["do"][] = ["backup", "snapshot", "prune", "prove-cluster", "report"];
const inventoryAt = "192.168.55.4";

const stackSettingsFrom = ({
  etcd = {},
  masters,
  nodes = {},
  loadBalancers = {},
  acknowledge = [],
}: Configuration): Settings => {
  const hosts = (all: HostAddresses) =>
    Object.fromEntries(Object.entries(all).map(([name, address]) => [name, { address }]));
  return checkSettings({
    masters: hosts(masters),
    nodes: hosts(nodes),
    loadBalancers: hosts(loadBalancers),
    etcd: { hosts: hosts(etcd) },
    inventory: { host: "ansible.example.com", address: inventoryAt, path: "/etc/ansible/hosts" },
    backup: { archive: "/nonexistent" },
    acknowledge,
  });
};

/** What a process of the provider shares. Steps that are planned go to `planned`. */
function sessionOf(
  site: Site,
  settings: Settings,
  notes: string[],
  planned: (label: string, steps: readonly Step[]) => void,
) {
  const { access, looks } = playedLooks(settings, ({ address, what, script }) => site.answer(address, what, script));
  const pages = {
    judged: (_label: string, judgement: Judgement) => notes.push(...inTexts(judgement).notes),
    planned: (_kind: unknown, label: string, steps: readonly Step[]) => {
      planned(label, steps);
    },
    detail: () => undefined,
    isDue: () => undefined,
    note: () => undefined,
    changed: () => undefined,
    showDrift: () => Promise.resolve(),
    showEnd: () => Promise.resolve(),
    log: { hasEngine: true, showsAll: false, command: { terminal: false }, now: () => undefined },
  };
  const look = async (change: Change, begun?: ReadonlySet<string>, asks: readonly ExtraFacts[] = []) => {
    const seen = await looks.at(change, begun, asks.includes("undeclared") ? ["undeclared"] : []);
    const leaving = Object.keys(seen.change.leaves);
    const local = { freeForArchive: 2 ** 40, keyFlaw: undefined };
    const budgets = asks.includes("budgets") ? { budgets: budgetFacts(probed(budgetParts(leaving)), leaving) } : {};
    return { ...seen, world: { ...seen.world, local, ...budgets } };
  };
  const session = Object.assign(new Learning(), access, {
    pages,
    look,
    forget: () => {
      looks.forget();
    },
  });
  return session as unknown as Session;
}

export class Stack {
  readonly #site: Site;
  #state: Readonly<Record<string, State>>;
  #settings: Settings | undefined;
  /** The machines that the last saved state means: its masters, and those whose retirement has begun. */
  #means: Readonly<Record<string, SiteMachine>> = {};

  constructor(site: Site, state: Readonly<Record<string, State>> = {}) {
    this.#site = site;
    this.#state = state;
  }

  /**
   * As it is now: the state of a day is put back later.
   * @param site one that was built in the same way as this stack's own
   */
  copy(site = this.#site): Stack {
    const copy = new Stack(site, structuredClone(this.#state));
    copy.#settings = this.#settings;
    copy.#means = site === this.#site ? this.#means : mapValues(this.#means, ({ address }) => site.at.get(address));
    return copy;
  }

  /**
   * The same state as commits 3785390 and ede7d90 wrote it: with everybody who ever left, and not who is still leaving.
   */
  asReleased(): Stack {
    const copy = this.copy();
    for (const { inputs, outputs } of Object.values(copy.#state))
      for (const properties of [inputs, outputs]) {
        for (const key of ["leaving", "begun", "due"]) Reflect.deleteProperty(properties, key);
        for (const identity of Object.values(properties["known"] ?? {}))
          Reflect.deleteProperty(identity as object, "node");
      }
    return copy;
  }

  async up(asked: Configuration, stop?: Stop): Promise<StackRun> {
    const notes: string[] = [];
    const steps: Step[] = [];
    const harm: string[] = [];
    const kept: Step[] = [];
    const refused = (...refusals: string[]): StackRun => ({ refusals, notes, steps, harmless: kept, harm });
    let settings: Settings;
    try {
      settings = stackSettingsFrom(asked);
    } catch (error) {
      return refused(messageOf(error));
    }
    const due = new Map<string, readonly Step[]>();
    const session = sessionOf(this.#site, settings, notes, (label, planned) => due.set(label, planned));
    const resources = declaredResources(settings).map((declared) => ({
      ...declared,
      key: `${declared.kind.type} ${declared.name}`,
    }));
    const before = await this.#refreshed(resources, session);
    const meant = this.#meantBy(asked);
    const next: Record<string, State> = { ...before };
    for (const { kind, name, inputs: declared, key } of resources) {
      const was = before[key];
      const life = new Lifecycle(kind, () => session);
      const { inputs, failures = [] } = (await life.check(was?.inputs ?? {}, structuredClone(declared))) as {
        inputs: Inputs;
        failures?: { reason: string }[];
      };
      if (failures.length > 0) return refused(...failures.map(({ reason }) => reason));
      if (was !== undefined && !life.differs(was.outputs, inputs)) {
        next[key] = { inputs, outputs: was.outputs };
        continue;
      }
      const label = kind.type === "LoadBalancerPool" ? `${kind.type} ${name}` : kind.type;
      for (const step of due.get(label) ?? []) {
        if (harmless.includes(step.do)) {
          kept.push(step);
          continue;
        }
        const hosts: HostAddresses = {
          ...asked.nodes,
          ...asked.loadBalancers,
          ...asked.masters,
          ...(inputs["leaving"] as HostAddresses),
        };
        const address = hosts[step.host] ?? "";
        steps.push(step);
        for (const machine of this.#site.struckBy(step, address).filter((each) => !meant.has(each)))
          harm.push(
            `${kind.type}: ${step.title} [on ${step.host}] strikes the ${machine.role} ${machine.name} (${machine.address})`,
          );
        if (harm.length === 0) this.#site.carryOut(step, address);
      }
      session.forget();
      const outputs = { ...keptOf(kind, inputs, was?.outputs ?? {}), pending: [], record: {}, unreachable: [] };
      if (kind.type === stop?.at) {
        const old = was?.outputs[kind.list];
        if (stop.how === "failed") next[key] = { inputs, outputs: { ...outputs, [kind.list]: old, pending: ["x"] } };
        break;
      }
      next[key] = { inputs, outputs };
    }
    this.#state = next;
    this.#settings = settings;
    const declared = Object.entries(asked.masters).flatMap(([name, address]) => {
      const machine = this.#site.at.get(address);
      return machine === undefined ? [] : [[name, machine] as const];
    });
    this.#means = { ...(stop === undefined ? {} : this.#means), ...Object.fromEntries(declared) };
    return { refusals: [], notes, steps, harmless: kept, harm };
  }

  /**
   * The machines that may be struck: whose lines were deleted; without a state those that a run with another one has
   * begun with. None that is declared, in whatever role.
   */
  #meantBy({ masters, nodes, loadBalancers, etcd }: Configuration): Set<SiteMachine> {
    const declared = new Set([masters, nodes, loadBalancers, etcd].flatMap((hosts) => Object.values(hosts ?? {})));
    const missing = Object.entries(this.#means).flatMap(([name, machine]) => (name in masters ? [] : [machine]));
    const begun = this.#settings === undefined ? this.#site.masters.filter(({ gone }) => gone.size > 0) : [];
    return new Set([...missing, ...begun].filter(({ address }) => !declared.has(address)));
  }

  /** As `refresh: always` does it, with the configuration of the last `up`. */
  async #refreshed(
    resources: readonly { kind: ResourceKind; key: string }[],
    now: Session,
  ): Promise<Record<string, State>> {
    const session = this.#settings === undefined ? now : sessionOf(this.#site, this.#settings, [], () => undefined);
    const state: Record<string, State> = { ...this.#state };
    for (const { kind, key } of resources) {
      const was = state[key];
      if (was !== undefined)
        state[key] = { inputs: was.inputs, outputs: await new Lifecycle(kind, () => session).read(was.outputs) };
    }
    return structuredClone(state);
  }
}
