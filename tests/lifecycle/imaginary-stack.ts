/**
 * A stack with a state, on an imaginary cluster: the resources' own checks say who leaves and what is due, and
 * `worldAfter` stands for the hosts.
 */
import { withSeenNames } from "../../providers/change/host-names.ts";
import type { Judgement } from "../../providers/change/judgement.ts";
import { isLeftInCluster } from "../../providers/change/planner.ts";
import type { Step } from "../../providers/change/step.ts";
import type { Change, World } from "../../providers/change/world.ts";
import { filterKeys } from "../../providers/collections.ts";
import { declaredResources } from "../../providers/lifecycle/declared-resources.ts";
import { Lifecycle } from "../../providers/lifecycle/plan-apply-resume.ts";
import type { Inputs } from "../../providers/lifecycle/resource-definition.ts";
import type { Session } from "../../providers/lifecycle/session.ts";
import { allWithRole } from "../../providers/openshift/host/roles.ts";
import { type GivenSettings, type Settings, checkSettings } from "../../providers/settings.ts";
import { worldAfter } from "../change/world.ts";
import { Learning } from "./unrecorded.ts";

export interface ImaginaryRun {
  /** The page of the refusal; empty without one. */
  refusal: string;
  readonly steps: Step[];
  /** Notes, and what is left to the administrator. */
  readonly notes: string[];
  /** The types of the resources that were created or updated. */
  readonly updated: string[];
  /** The last change that was looked at. */
  change?: Change;
}

export class ImaginaryStack {
  world: World;
  config: Partial<GivenSettings>;
  readonly state = new Map<string, Inputs>();

  constructor(world: World, config: Partial<GivenSettings>) {
    this.world = world;
    this.config = config;
  }

  /** The same cluster and state, to go on in another way. */
  copy(): ImaginaryStack {
    const copy = new ImaginaryStack(this.world, this.config);
    for (const [name, inputs] of this.state) copy.state.set(name, inputs);
    return copy;
  }

  /** @param most steps after which the run is killed */
  async up(most = Infinity): Promise<ImaginaryRun> {
    const run: ImaginaryRun = { refusal: "", steps: [], notes: [], updated: [] };
    const settings = checkSettings(this.config);
    let planned: readonly Step[] = [];
    const session = this.#session(settings, run, (steps) => (planned = steps));
    for (const { kind, name, inputs } of declaredResources(settings)) {
      const [lifecycle, olds] = [new Lifecycle(kind, () => session), this.state.get(name) ?? {}];
      const checked = await lifecycle.check(olds, inputs);
      if (checked.failures !== undefined) return { ...run, refusal: checked.failures[0]?.reason ?? "" };
      const news = checked.inputs as Inputs;
      if (lifecycle.differs(olds, news)) {
        for (const step of planned) {
          if (run.steps.length >= most) return run;
          this.world = worldAfter(this.world, step);
          run.steps.push(step);
        }
        run.updated.push(kind.type);
      }
      this.state.set(name, news);
    }
    return run;
  }

  #session(settings: Settings, run: ImaginaryRun, planned: (steps: readonly Step[]) => void): Session {
    const nothing = (): undefined => undefined;
    return Object.assign(new Learning(), {
      settings,
      look: (change: Change, begun: ReadonlySet<string> = new Set()) => {
        const seen = this.#look(change, begun);
        run.change = seen.change;
        return Promise.resolve(seen);
      },
      pages: {
        log: { hasEngine: true },
        judged: (_label: string, { notes, left = [], room = [] }: Judgement) =>
          run.notes.push(...notes, ...left, ...room),
        planned: (_kind: unknown, _label: string, steps: readonly Step[]) => planned(steps),
        detail: nothing,
        showEnd: nothing,
      },
    }) as unknown as Session;
  }

  #look(wanted: Change, begun: ReadonlySet<string>): { world: World; change: Change } {
    const seen = (change: Change) => {
      const visited = { ...allWithRole(change, "master", "etcd"), ...change.returns, ...change.leavingNodes };
      const world = { ...this.world, hosts: filterKeys(this.world.hosts, (name) => name in visited) };
      return { world, change: withSeenNames(world, change) };
    };
    const first = seen({ ...wanted, leaves: filterKeys(wanted.leaves, (name) => !begun.has(name)) });
    const leaves = filterKeys(
      wanted.leaves,
      (name, host) => !begun.has(name) || isLeftInCluster(first.world, { ...first.change, leaves: { [name]: host } }),
    );
    return seen({ ...wanted, leaves });
  }
}
