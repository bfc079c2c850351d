/**
 * Does a preliminary run in the first resource. Its update always ends with an error, because only that makes Pulumi keep
 * the old state and skip the other resources, including the commands of load balancers, whose change nobody has checked.
 */
import { messageOf } from "../../formats/text/explained-error.ts";
import { escapeControls } from "../../formats/text/quote.ts";
import type { PreliminaryRun } from "../ledger/decision.ts";
import { emptyLedger } from "../ledger/ledger.ts";
import type { Step } from "../model/step.ts";
import type { Change, Observation } from "../model/world.ts";
import { renderExplanation } from "../pages/error-page.ts";
import { renderSteps } from "../pages/steps.ts";
import { requireApproval } from "./approval.ts";
import { plannedFileHashes } from "./outcome.ts";
import { ResourceCall } from "./resource-call.ts";
import { ResourceUpdate } from "./update.ts";

const exitNote = "The rest of your change needs another run, so Pulumi reports this one as failed.";

export class PreliminaryCall extends ResourceCall {
  readonly #preliminary: PreliminaryRun;

  constructor({ kind, session, olds, news }: ResourceCall, preliminary: PreliminaryRun) {
    super(kind, session, olds, news);
    this.#preliminary = preliminary;
  }

  protected override changeBeforeAdoption(): Change {
    return this.#preliminary.change;
  }

  override observe(): Promise<Observation> {
    return super.observe(emptyLedger, this.#preliminary.extraFacts ?? []);
  }

  override withInputs(added: object | undefined): PreliminaryCall {
    return new PreliminaryCall(super.withInputs(added), this.#preliminary);
  }

  override plan({ world, change }: Observation): Step[] {
    return this.#preliminary.plan(world, change);
  }

  /** Plans the steps, which are the whole plan of a preview. */
  async check({ world, change }: Observation): Promise<ResourceCall> {
    const { pages } = this.session;
    const { title, reason, next, summarize } = this.#preliminary;
    const steps = this.plan({ world, change });
    pages.addPlan({ type: this.kind.type, ...(summarize && { summarize }) }, this.label, steps, true);
    pages.addDetail(this.label, `to do, in this order:\n${renderSteps(steps)}`);
    pages.addNote(exitNote);
    if (pages.isPreview && pages.log.hasEngine) {
      const plan = {
        ...(await pages.wholePlan(world, change, this.oldHosts, [this.label])),
        heading: { title, standing: reason, goingBack: "" },
        left: [`After this run: ${next.join(" ")}`],
      };
      await pages.showPlan(plan, requireApproval(plan, this), [this.label]);
    }
    return this.withInputs({ due: [title], files: plannedFileHashes(steps) });
  }

  async update(): Promise<never> {
    const { result: summary, next: fix } = this.#preliminary;
    const layout = { columns: this.session.pages.log.columns, label: "Done" };
    const done = escapeControls(renderExplanation({ summary, details: exitNote, fix }, layout), true);
    // Only the message of a failure is passed on, because Pulumi would store its properties.
    throw new Error(await new ResourceUpdate(this).run().then(() => done, messageOf));
  }
}
