/** What one resource of the chain tells `lifecycle` of itself. */
import type { StepActions } from "../change/apply-context.ts";
import type { Judgement } from "../change/judgement.ts";
import type { LearntFacts } from "../change/learnt.ts";
import type { Step } from "../change/step.ts";
import type { Change, ExtraFacts, RemovalPlan, World } from "../change/world.ts";
import type { HostAddresses } from "../openshift/host/facts.ts";
import type { PartBrief } from "../pages/outline.ts";
import type { Departures } from "../preflight/list-of-masters/departures.ts";
import type { Settings } from "../settings.ts";

/** A resource's inputs: one map keyed by host name, and whatever else it declares; `retired` and `files` are added by check. */
export type Inputs = Record<string, unknown>;
export type Outputs = Record<string, unknown>;

/** What makes one resource differ from the others. */
export interface ResourceKind {
  /** The type's last word, e.g. `LoadBalancerPool`. */
  readonly type: string;
  /** Of its resource in a stack; absent: there is one for each load balancer, with its name. */
  readonly name?: string;
  /** What the resource is told besides the masters, or in place of their addresses. */
  inputs?(settings: Settings, name: string): Inputs;
  /** What it gives back besides its inputs and `record`, the steps done for each host that left. */
  readonly outputs?: readonly string[];
  /** The input that holds the map keyed by host name; its values begin or end with the address (`https://a:2380`, `a:8443`, `a`). */
  readonly list: string;
  /** Names of the further inputs; a change of one is an update. */
  readonly also?: readonly string[];
  /** What it has to look at besides. */
  readonly asks?: readonly ExtraFacts[];
  /** What is still to be done; pure. */
  plan(world: World, change: Change, inputs: Inputs): Step[];
  /** Its line on the page of a plan: all steps of its type in a few words. */
  readonly brief?: (steps: readonly Step[], world: World, change: Change) => PartBrief;
  /** How its own kinds of steps are done. Its plan may use those of others too. */
  readonly actions?: Partial<StepActions>;
  /** What of its plans takes away what is left of hosts that leave: Preflight tries it beforehand, and where all are empty a host counts as retired. */
  removals?(settings: Settings): readonly Omit<RemovalPlan, "type">[];
  /** Hosts that may be left behind and could not be asked, with the reason. */
  unanswered?(world: World): Readonly<Record<string, string>>;
  /** The plan does not follow from the world: it is carried out at every create and update (a fresh backup). */
  readonly always?: boolean;
  /** May it be done? Only Preflight asks. `olds`: what the state remembers. */
  judge?(world: World, change: Change, before: HostAddresses | undefined, olds: Inputs): Judgement;
  /**
   * Who leaves? Asked of the chain's first alone; the others go by its answer. `change`: in which all leave that may: by a deleted line, or since an earlier run began it.
   * Without a state nobody is among them, and those leave whose retirement another state began.
   */
  departures?(world: World, change: Change, olds: Inputs): Departures;
  /** What `check` adds to the inputs, from what was seen and the inputs of before: what has to be known when it can be seen no more. */
  carry?(world: World, change: Change, news: Inputs, olds: Inputs): Inputs;
  /** What later resources of the run have to know of its inputs. */
  learns?(inputs: Inputs, learnt: LearntFacts): Partial<LearntFacts>;
  /** Facts for the outputs; undefined facts keep their last known value. */
  facts?(world: World, change: Change, inputs: Inputs): Outputs;
  /** What the records of the steps become among the outputs. */
  remember?(records: readonly { step: Step; record: object }[], before: Outputs): Outputs;
  /** What of the remembered is gone or altered; one line each. */
  lost?(outputs: Outputs): Promise<string[]>;
  /** What `read` tells as drift and no update mends. */
  notes?(world: World, change: Change, outputs: Outputs): string[];
}
