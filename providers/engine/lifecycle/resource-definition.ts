/** What the lifecycle has to know about a resource of the chain. */
import type { HostAddresses } from "../../cluster/host/facts.ts";
import type { Settings } from "../../formats/settings.ts";
import type { Refusal } from "../../formats/text/refusal.ts";
import type { Decision } from "../ledger/decision.ts";
import type { Ledger } from "../ledger/ledger.ts";
import type { Judgement } from "../model/check-result.ts";
import type { LearntFacts } from "../model/shared-facts.ts";
import type { Step } from "../model/step.ts";
import type { Change, ExtraFacts, Planner, RemovalPlan, World } from "../model/world.ts";
import type { PartBrief } from "../pages/outline.ts";
import type { LocalProbes } from "./probes.ts";
import type { Session } from "./session.ts";
import type { StepActions } from "./step-context.ts";

/** A map keyed by host name, the resource's further inputs, and those that `check` adds. */
export type Inputs = Record<string, unknown>;
export type Outputs = Record<string, unknown>;

/** What makes one resource differ from the others. */
export interface ResourceKind {
  /** The type's last word, e.g. `LoadBalancerPool`. */
  readonly type: string;
  /** The resource's name in a stack; without one, there is a resource for each load balancer. */
  readonly name?: string;
  /** The stack only has the resource if this is true; by default always. */
  isEnabled?(settings: Settings): boolean;
  /** The type of the resource before it in the chain, if the two run at the same time; the next one waits for both. */
  readonly beside?: string;
  /** Inputs besides the list of masters, or in its place. */
  inputs?(settings: Settings, name: string): Inputs;
  /** What it gives back besides its inputs and `record`, the steps done for each host that left. */
  readonly outputs?: readonly string[];
  /** The input that maps host names to addresses, written as `https://a:2380`, `a:8443` or `a`. */
  readonly list: string;
  /** Names of the further inputs; a change of one is an update. */
  readonly also?: readonly string[];
  /** It has a part in the retirement of a node: only while that has its Node, or until it has done it once. */
  readonly retiresNodes?: "while the Node is there" | "until done";
  /** What it has to look at besides. */
  readonly asks?: readonly ExtraFacts[];
  /** What is still to be done; pure. */
  plan(world: World, change: Change, inputs: Inputs): Step[];
  /** Its part in bringing a master back. MasterReturn calls it, since a return needs the opposite order. */
  readonly planIn?: Planner;
  /** Its line on the page of a plan: all steps of its type in a few words. */
  readonly brief?: (steps: readonly Step[], world: World, change: Change) => PartBrief;
  /** How its own kinds of steps are done. Its plan may use those of others too. */
  readonly actions?: Partial<StepActions>;
  /** Its plans that remove leaving hosts. Preflight tries them; a host is retired once all are empty. */
  removals?(settings: Settings): readonly Omit<RemovalPlan, "type">[];
  /** Hosts that may be left behind and could not be asked, with the reason. */
  unanswered?(world: World): Readonly<Record<string, string>>;
  /** The plan does not follow from the world: it is carried out at every create and update (a fresh backup). */
  readonly always?: boolean;
  /** Collects the facts and decides the operations of the run, for all resources. Only Preflight has it. */
  decide?(session: Session, olds: Inputs, stored: Ledger, removals: readonly RemovalPlan[]): Promise<Decision>;
  /** May they be done? Only Preflight asks. */
  judge?(world: World, change: Change, before: HostAddresses | undefined, decision: Decision): Judgement;
  /** The ledger with the identities, egress IPs and dependents that an accepted change has seen. Only Preflight has it. */
  bind?(world: World, change: Change, decision: Decision): Ledger;
  /** What speaks against the change, where only this resource's own state shows it. */
  refuses?(change: Change, olds: Inputs, learnt: LearntFacts): Refusal[];
  /** Facts that `check` adds to the inputs, since they are needed when the hosts no longer show them. */
  carry?(world: World, change: Change, news: Inputs, olds: Inputs): Inputs;
  /** What later resources of the run have to know of its inputs. */
  learns?(inputs: Inputs, learnt: LearntFacts): Partial<LearntFacts>;
  /** Facts for the outputs; undefined facts keep their last known value. */
  facts?(world: World, change: Change, inputs: Inputs, before?: Outputs): Outputs;
  /** Its facts are outputs of the stack, which an idle `up` renews. After a return, MasterReturn has those of earlier resources. */
  readonly renewsOutputs?: "always" | "until a return";
  /** What the records of the steps become among the outputs. `back`: masters that are retired no more. */
  remember?(records: readonly { step: Step; record: object }[], before: Outputs, back?: readonly string[]): Outputs;
  /** Its outputs that name files, with later files in place of those that are gone or altered. */
  superseded?(outputs: Outputs, probes: LocalProbes): Promise<Outputs>;
  /** Which of the files in its outputs are gone or altered; one line each. */
  lost?(outputs: Outputs, probes: LocalProbes): Promise<string[]>;
  /** Drift that `read` reports and no update mends. */
  notes?(world: World, change: Change, outputs: Outputs): string[];
}
