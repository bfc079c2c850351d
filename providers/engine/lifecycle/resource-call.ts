/** One call from Pulumi about one resource: its old and new properties, and what follows from them. */
import { z } from "zod";
import { sortedKeysJson } from "../../formats/collections.ts";
import type { HostAddresses } from "../../formats/facts.ts";
import { messageOf } from "../../formats/text/explained-error.ts";
import { Refusal } from "../../formats/text/refusal.ts";
import { changeOf } from "../ledger/change.ts";
import { type Ledger, type ListedOperation, fieldByHost, withField } from "../ledger/ledger.ts";
import { asAdopted, masterToBuild } from "../model/additions.ts";
import { afterAddition } from "../model/resource-plans.ts";
import { changeToPlan } from "../model/declared-hosts.ts";
import { type Inputs, type Outputs, addressesOfInput, resourceLabel } from "../model/inputs.ts";
import type { Step } from "../model/step.ts";
import type { Change, Observation } from "../model/world.ts";
import { sendProgress } from "./progress-events.ts";
import type { ResourceKind } from "./resource-definition.ts";
import { storedLedger, unprocessedOperations } from "./resource-ledger.ts";
import type { Session } from "./session.ts";

const labels = z.array(z.coerce.string()).catch([]);
const textsByKey = z.record(z.string(), z.coerce.string()).catch({});
const retirement = z.looseObject({ at: z.string().catch(""), steps: z.array(z.unknown()) });

/** What the engine stores with every resource. Old states lack some of these keys. */
export const workSchema = z.object({
  /** The steps that `check` found although the inputs are unchanged. */
  due: labels,
  /** The hashes of the files that `check` planned to edit. */
  files: textsByKey,
  /** The steps that a failed update left undone, or that a refresh found. */
  pending: labels,
  /** The hosts whose work was postponed, each with the reason. */
  left: textsByKey,
  /** Drift that no update repairs. */
  notes: labels,
  /** The time and the completed steps of each host's retirement. An entry of another form is kept as `unreadable`. */
  record: z
    .record(
      z.string(),
      retirement.or(z.unknown().transform((unreadable) => ({ at: "", steps: [] as unknown[], unreadable }))),
    )
    .catch({}),
});

export type StoredWork = z.infer<typeof workSchema>;

export class ResourceCall {
  readonly kind: ResourceKind;
  readonly session: Session;
  readonly olds: Outputs;
  readonly news: Inputs;
  readonly label: string;
  readonly work: StoredWork;
  /** The hosts that the resource had at its last update. Undefined if the resource is new. */
  readonly oldHosts: HostAddresses | undefined;

  constructor(kind: ResourceKind, session: Session, olds: Outputs, news: Inputs) {
    [this.kind, this.session, this.olds, this.news] = [kind, session, olds, news];
    this.label = resourceLabel(kind, news);
    this.work = workSchema.parse({ ...olds, due: news["due"], files: news["files"] });
    this.oldHosts = kind.list in olds ? addressesOfInput(olds[kind.list]) : undefined;
  }

  withInputs(added: object | undefined): ResourceCall {
    return new ResourceCall(this.kind, this.session, this.olds, { ...this.news, ...added });
  }

  /** The operations that the resource has not worked on yet. */
  get newOperations(): ListedOperation[] {
    return unprocessedOperations(this.kind, storedLedger(this.kind, this.news), this.olds);
  }

  /** Whether the resource is new or its inputs have changed. Steps pending from a failed run do not count. */
  get hasNewInputs(): boolean {
    const hasChanged = (key: string): boolean => sortedKeysJson(this.olds[key]) !== sortedKeysJson(this.news[key]);
    return [this.kind.list, ...(this.kind.updateOn ?? [])].some(hasChanged) || this.newOperations.length > 0;
  }

  changeOf(ledger: Ledger, inputs = this.news): Change {
    const change = this.changeBeforeAdoption(ledger, inputs);
    return this.kind.precedesAdoption ? change : asAdopted(change);
  }

  protected changeBeforeAdoption(ledger: Ledger, inputs: Inputs): Change {
    const { settings, sharedFacts } = this.session;
    // Only Preflight stores the hosts' identities, so other resources take them from the facts that it shares.
    const fullLedger = withField(ledger, "identity", { ...sharedFacts.identities, ...fieldByHost(ledger, "identity") });
    return changeOf(fullLedger, settings, addressesOfInput(inputs[this.kind.list]));
  }

  /** Collects facts. A leaving host counts as unreachable if a different machine now has its address. */
  async observe(ledger: Ledger, extras = this.kind.extraFacts ?? []): Promise<Observation> {
    const { kind, session } = this;
    const { identities } = session.sharedFacts;
    const present = this.changeBeforeAdoption(ledger, this.news);
    // Only a preview predicts. In an `up`, the new master is running by the time that such a resource is checked.
    const isPredicted = session.pages.isPreview && !kind.precedesAdoption && masterToBuild(present) !== undefined;
    const { world, change } = isPredicted
      ? afterAddition(
          await session.collectFacts(present, undefined, [...extras, "returnFacts"], identities),
          session.chain.plans,
        )
      : await session.collectFacts(kind.precedesAdoption ? present : asAdopted(present), undefined, extras, identities);
    return { change, world: { ...world, knownLines: session.sharedFacts.serverLines } };
  }

  plan({ world, change }: Observation): Step[] {
    return this.kind.plan(world, changeToPlan(this.kind, change), this.news, this.session.chain.plans);
  }

  /** Computes outputs from the facts. On an error, the old outputs are kept, so that the retirement continues. */
  async liveOutputs({ world, change }: Observation): Promise<Outputs> {
    try {
      return { ...this.kind.liveOutputs?.(world, change, this.news, this.olds, this.session.chain.plans) };
    } catch (error) {
      await this.warnIfBug(error);
      return {};
    }
  }

  async warnIfBug(error: unknown): Promise<void> {
    if (error instanceof Refusal) return;
    await this.session.pages.log.print(
      `Warning: The outputs of ${this.label} could not be updated, so they keep their previous values. This is a bug in openshift-masters. Please report it with this error: ${messageOf(error)}`,
    );
  }

  showProgress(text: string): void {
    const { urn } = this.news;
    sendProgress({ is: "status", resource: this.label, text });
    this.session.pages.log.progress(typeof urn === "string" ? urn : undefined, this.label, text);
  }
}
