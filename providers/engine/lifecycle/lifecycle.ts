/**
 * The life that all resources share: check plans and shows, diff compares, create and update look → plan → apply →
 * prove, delete forgets. A failed update leaves `pending` steps in the state, and `diff` answers "changed" while there
 * are any. `read` adds the drift to them, unless a plan follows that finds it with its own query.
 */
import type * as pulumi from "@pulumi/pulumi";
import { filterKeys, sortedKeysJson } from "../../formats/collections.ts";
import type { HostAddresses } from "../../formats/facts.ts";
import { escapeControls } from "../../formats/text/quote.ts";
import { Refusal, manualLineOf, messageOf, refusalTexts, undefinedIfRefused } from "../../formats/text/refusal.ts";
import { changeOf, withNamesOf, withoutOpenOperations } from "../ledger/change.ts";
import { noDecision } from "../ledger/decision.ts";
import {
  type Ledger,
  type ListedOperation,
  fieldOf,
  isReturn,
  listOperations,
  forbidsStarts,
  withField,
} from "../ledger/ledger.ts";
import { type PreflightResult, mergeCheckResults } from "../model/check-result.ts";
import { changeToPlan } from "../model/declared-hosts.ts";
import { withoutForeignMachines } from "../model/foreign-machines.ts";
import { withObservedNames } from "../model/host-names.ts";
import {
  type Inputs,
  type Outputs,
  addressesOfInput,
  resourceLabel,
  asStringList,
  asStringMap,
  withoutHosts,
} from "../model/inputs.ts";
import { hasNoOperations } from "../model/planner.ts";
import type { Step } from "../model/step.ts";
import type { Change, ExtraFacts, World } from "../model/world.ts";
import { pluralize } from "../pages/layout.ts";
import { refusalPage } from "../pages/refusal-page.ts";
import { driftOfStep, renderSteps, stepLabel } from "../pages/steps.ts";
import { carryOutOrReadBack } from "./apply-read-back.ts";
import { type PlannedSteps, type StepProgress, clusterAfterFailure, isSkipped } from "./apply-steps.ts";
import { refusalsOfChangedFiles, requireWholeRun } from "./approval.ts";
import { waitingOrder } from "./declared-resources.ts";
import { Interrupted } from "./interruption.ts";
import {
  type RetirementSteps,
  addToRetirements,
  commandsSent,
  failureForEngine,
  hostsLeftBehind,
  hostsRetiredBy,
  keptOutputs,
  pendingSteps,
  refusalOfUnshownEdit,
  plannedFileHashes,
  stepsInHand,
} from "./outcome.ts";
import type { LocalProbes } from "./probes.ts";
import type { ResourceKind } from "./resource-definition.ts";
import { ledgerForResource, ledgerWithoutDecision, storedLedger, unseenOperations } from "./resource-ledger.ts";
import type { RunPages } from "./run-pages.ts";
import type { Session } from "./session.ts";

/** Seconds that Preflight and the summary wait for what may pass by itself. */
const secondsToPass = 60;

/** A refresh has no use for these facts. */
const onlyForPlans: readonly ExtraFacts[] = ["ansible", "sdn"];

export class Lifecycle {
  readonly #kind: ResourceKind;
  readonly #session: () => Session;
  /** `2/3 ` while its second step is under way. */
  #inHand = "";
  constructor(kind: ResourceKind, session: () => Session) {
    this.#kind = kind;
    this.#session = session;
  }

  get #pages(): RunPages {
    return this.#session().pages;
  }

  #label(inputs: Inputs): string {
    return resourceLabel(this.#kind, inputs);
  }

  /** Shows what the resource is doing. */
  #now(inputs: Inputs, text: string): void {
    this.#pages.log.now(urnOf(inputs), this.#label(inputs), text);
  }

  /** Shows progress within a step, on a terminal or with `--diff`. */
  #within(inputs: Inputs, text: string): void {
    const { log } = this.#pages;
    if (log.showsAll) this.#now(inputs, text);
    else if (log.command.terminal) this.#now(inputs, `${this.#inHand}${text.trim()}`);
  }

  get #isLast(): boolean {
    const { chain, settings } = this.#session();
    return this.#kind.type === chain.kinds(settings).at(-1)?.type;
  }

  /** Plans and shows; what is refused is a failure of the check. Nothing is touched. */
  async check(olds: Inputs, { preview, ...news }: Inputs): Promise<pulumi.dynamic.CheckResult> {
    const kind = this.#kind;
    const wrong = Object.entries(asStringMap(news[kind.list])).filter(([, value]) => typeof value !== "string");
    if (wrong.length > 0 || Object.prototype.toString.call(news[kind.list]) !== "[object Object]")
      return {
        inputs: news,
        failures: [{ property: kind.list, reason: `${kind.list} must be a map of host name to address` }],
      };
    const session = this.#session();
    session.pages.previews = preview === true;
    let inputs = news;
    try {
      if (kind.list in olds) session.learn(kind.sharedFacts?.(olds, session.learnt) ?? {});
      const { ledger, world, change, judgement } = await this.#judged(
        () => this.#ledgerToCheck(olds, news),
        olds,
        news,
      );
      this.#pages.judged(this.#label(news), judgement);
      const changed = kind.checkChange === undefined || preview === true ? [] : refusalsOfChangedFiles(world, change);
      const refusals = [...judgement.refusals, ...changed, ...(kind.refuses?.(change, olds, session.learnt) ?? [])];
      if (refusals.length > 0) return refusedCheck(inputs, refusals, session.settings.acknowledge);
      session.learn({ checked: [...session.learnt.checked, this.#label(news)] });
      inputs = { ...news, ...this.#stored(ledger, world, change), ...kind.storedFacts?.(world, change, news, olds) };
      session.learn(kind.sharedFacts?.(inputs, session.learnt) ?? {});
      if (this.#isLast && hasUnrecordedEnd(ledger) && !this.#isDue(olds, inputs)) inputs["due"] = ["record the end"];
      const isDue = kind.always !== true || "due" in inputs || this.#isDue(olds, inputs);
      const steps = isDue || this.#pages.log.hasEngine ? this.#plan(world, change, inputs) : [];
      this.#pages.planned(kind, this.#label(news), steps, isDue);
      if (isDue && steps.length > 0)
        this.#pages.detail(this.#label(news), `to do, in this order:\n${renderSteps(steps)}`);
      // The inputs are the same, but steps are due: there is drift, or a later resource has undone this one's work, as a
      // blocked drain does when it puts server lines back.
      const isUnchanged = kind.always !== true && !this.#isDue(olds, inputs);
      const repairs =
        isUnchanged && (this.#pages.log.command.plansDrift || !hasNoOperations(changeToPlan(kind, change)));
      if (repairs && steps.length > 0) inputs["due"] = steps.map(stepLabel);
      if (this.#isLast) {
        const before = this.#hostsBefore(olds, inputs);
        if (preview === true) {
          const refusal = await this.#pages.showPlan(world, change, before, [
            ...waitingOrder(session.chain, session.settings).keys(),
          ]);
          if (refusal !== undefined) return refusedCheck(inputs, [refusal]);
        } else if (!this.differs(olds, inputs)) await this.#showEnd(this.#changeOf(ledger, news), olds, inputs);
      }
      const files = plannedFileHashes(isDue ? steps : []);
      return { inputs: { ...inputs, ...(Object.keys(files).length === 0 ? {} : { files }) } };
    } catch (error) {
      if (!(error instanceof Refusal)) throw error;
      return refusedCheck(inputs, [error], session.settings.acknowledge);
    }
  }

  /** Controllers, endpoints and health checks lag behind an API's restart, so a new fault gets some time to pass. */
  async #showEnd(wanted: Change, olds: Inputs, news: Inputs): Promise<void> {
    if (!this.#pages.hasEnd) return;
    const session = this.#session();
    const { clock } = session.driver;
    const end = clock.now() + secondsToPass * 1000;
    for (;;) {
      // a step on one master may have stopped the controllers of another
      session.forget();
      const { world, change } = await session.look(wanted, undefined, ["sdn"]);
      const [fault] = this.#pages.newFaults(world, change);
      if (fault === undefined || clock.now() >= end) {
        const known = withoutForeignMachines(world, change, session.learnt.known);
        return this.#pages.showEnd(known, change, this.#hostsBefore(olds, news));
      }
      this.#now(news, `waiting up to ${secondsToPass} s: ${fault.problem}`);
      await clock.sleep(3);
    }
  }

  /** Preflight decides; every other resource follows its decision. */
  async #ledgerToCheck(olds: Inputs, news: Inputs): Promise<Ledger> {
    const [kind, session] = [this.#kind, this.#session()];
    if (kind.decide !== undefined) {
      const decision = await kind.decide(session, olds, storedLedger(kind, olds));
      session.learn({ decision, known: fieldOf(decision.ledger, "identity") });
      return decision.ledger;
    }
    const { decision } = session.learnt;
    if (decision === undefined) return ledgerWithoutDecision(kind, olds, news);
    const { removals } = session.chain.basis(session.settings);
    return ledgerForResource({ kind, decision, removals, isLast: this.#isLast }, olds);
  }

  /** The ledger as an input, with what the hosts have shown. Preflight hands its own to the later resources. */
  #stored(checked: Ledger, world: World, change: Change): Inputs {
    const session = this.#session();
    const { decision } = session.learnt;
    const bound = decision && this.#kind.recordObserved?.(world, change, decision);
    const ledger = withNamesOf(bound ?? checked, change);
    if (bound) session.learn({ decision: { ...decision, ledger }, known: fieldOf(ledger, "identity") });
    return Object.keys(ledger.hosts).length === 0 ? {} : { ledger };
  }

  #changeOf(ledger: Ledger, inputs: Inputs): Change {
    const { chain, settings, learnt } = this.#session();
    // only Preflight stores the identities
    const identified = withField(ledger, "identity", { ...learnt.known, ...fieldOf(ledger, "identity") });
    return changeOf(identified, chain.basis(settings), addressesOfInput(inputs[this.#kind.list]));
  }

  #plan(world: World, change: Change, inputs: Inputs): Step[] {
    return this.#kind.plan(world, changeToPlan(this.#kind, change), inputs);
  }

  /** Looks at the hosts; another machine at a leaving host's address counts as unreachable. */
  async #look(wanted: Change, more: readonly ExtraFacts[] = []): Promise<{ world: World; change: Change }> {
    const session = this.#session();
    const { world, change } = await session.look(wanted, undefined, [...(this.#kind.extraFacts ?? []), ...more]);
    const { known, lines } = session.learnt;
    return { change, world: { ...withoutForeignMachines(world, change, known), knownLines: lines } };
  }

  /** Looks and judges; waits a while for refusals that may pass, such as an API that a killed run was restarting. */
  async #judged(
    ask: () => Ledger | Promise<Ledger>,
    olds: Inputs,
    news: Inputs,
  ): Promise<{ ledger: Ledger; world: World; change: Change; judgement: PreflightResult }> {
    const kind = this.#kind;
    const before = kind.list in olds ? addressesOfInput(olds[kind.list]) : undefined;
    const more = before === undefined && kind.decide !== undefined ? (["undeclared"] as const) : [];
    const { clock } = this.#session().driver;
    const end = clock.now() + secondsToPass * 1000;
    for (let announced = false; ; announced = true) {
      const ledger = await ask();
      const { world, change } = await this.#look(this.#changeOf(ledger, news), more);
      const judgement = this.#judgement(world, change, before);
      const refusals = [...judgement.refusals, ...judgement.passing];
      const waits = judgement.passing.length > 0 && judgement.refusals.length === 0 && clock.now() < end;
      if (!waits) return { ledger, world, change, judgement: { ...judgement, refusals } };
      if (!announced)
        this.#now(news, `waiting up to ${secondsToPass} s: ${refusalTexts(judgement.passing).join("; ")}`);
      await clock.sleep(2);
      this.#session().forget();
    }
  }

  #judgement(world: World, change: Change, before: HostAddresses | undefined): PreflightResult {
    const kind = this.#kind;
    const nothing: PreflightResult = { refusals: [], passing: [], notes: [] };
    if (kind.checkChange === undefined) return nothing;
    const decision = this.#session().learnt.decision ?? noDecision;
    const { refusals, over, remarks } = decision;
    // any other refusal would be about the wrong host
    if (refusals.length > 0) return { ...nothing, refusals };
    const judged = kind.checkChange(world, change, before && withoutHosts(before, over), decision);
    return mergeCheckResults([remarks, judged, { notes: Object.values(over).filter((why) => why !== "") }]);
  }

  /** Would an update follow from the inputs alone? `differs` adds the pending steps. */
  #isDue(olds: Inputs, news: Inputs): boolean {
    return !(this.#kind.list in olds) || this.#changed(olds, news);
  }

  #changed(olds: Inputs, news: Inputs): boolean {
    const kind = this.#kind;
    const isOther = (key: string): boolean => sortedKeysJson(olds[key]) !== sortedKeysJson(news[key]);
    return [kind.list, ...(kind.updateOn ?? [])].some(isOther) || this.#unseen(olds, news).length > 0;
  }

  #unseen(olds: Inputs, news: Inputs): ListedOperation[] {
    return unseenOperations(this.#kind, storedLedger(this.#kind, news), olds);
  }

  /** The hosts of the last update, and masters that are retired before this resource has seen them arrive. */
  #hostsBefore(olds: Inputs, news: Inputs): HostAddresses | undefined {
    const { list } = this.#kind;
    if (!(list in olds)) return undefined;
    const retired = this.#unseen(olds, news).flatMap(({ name, role, operation }) =>
      role === "master" && operation.direction === "out" ? [[name, operation.address] as const] : [],
    );
    return { ...Object.fromEntries(retired), ...addressesOfInput(olds[list]) };
  }

  differs(olds: Outputs, news: Inputs): boolean {
    const pending = asStringList(olds["pending"]);
    const [before, now] = [storedLedger(this.#kind, olds), storedLedger(this.#kind, news)];
    // what a reversed operation has left undone will never be done
    const isReversed = openReturnsIn(now).length > 0 || hasReplacedOperation(before, now);
    if (pending.length > 0) this.#pages.isDue(this.#label(news), isReversed ? [] : pending);
    this.#showNotes(asStringList(olds["notes"]), now);
    return this.#changed(olds, news) || pending.length > 0 || asStringList(news["due"]).length > 0;
  }

  /**
   * In place of a refresh, shows the drift that no update repairs, and compares the outputs with the hosts. The facts
   * are those of the check.
   */
  async hasOutdatedOutputs(olds: Outputs, news: Inputs): Promise<boolean> {
    const kind = this.#kind;
    if (!this.#pages.log.command.plansDrift || (kind.renewsOutputs ?? kind.notes) === undefined) return false;
    // the engine also calls diff during the refresh, before any check
    if (!this.#session().learnt.checked.includes(this.#label(news))) return false;
    const isUpdated = this.differs(olds, news);
    if (isUpdated && !this.#pages.previews) return false;
    const [last, now] = [storedLedger(kind, olds), storedLedger(kind, news)];
    const { world, change } = await this.#look(this.#changeOf(now, news));
    const before = hasNoOperations(change)
      ? change
      : withObservedNames(world, this.#changeOf(withoutOpenOperations(last), olds));
    const notes = this.#pages.previews ? undefinedIfRefused(() => kind.notes?.(world, before, olds)) : [];
    this.#showNotes(notes ?? [], now);
    const renews = kind.renewsOutputs === "until a return" ? openReturnsIn(last).length === 0 : kind.renewsOutputs;
    if (!renews || isUpdated || !hasNoOperations(change) || unreachableIn(world).length > 0) return false;
    const facts = Object.entries(await this.#facts(world, change, news, olds));
    return facts.some(([key, value]) => sortedKeysJson(value) !== sortedKeysJson(olds[key]));
  }

  /** What an empty machine has lost comes back with its return. */
  #showNotes(notes: readonly string[], ledger: Ledger): void {
    const back = openReturnsIn(ledger);
    for (const note of notes) if (!back.some((name) => note.startsWith(`${name} `))) this.#pages.note(note);
  }

  /** look → plan → apply → prove. What is already so is not done again. */
  async carryOut(news: Inputs, olds: Outputs): Promise<Outputs> {
    const kind = this.#kind;
    const session = this.#session();
    // the inputs leave out an empty ledger
    const isDecided = "ledger" in news || session.learnt.decision !== undefined;
    const ledger = isDecided ? storedLedger(kind, news) : ledgerWithoutDecision(kind, olds, news);
    const wanted = this.#changeOf(ledger, news);
    const earlier = structuredClone((olds["record"] ?? {}) as RetirementSteps);
    // by the state: a killed run may have ended the return before this resource had its turn
    const back = listOperations(ledger).flatMap(({ name, operation }) => (isReturn(operation) ? [name] : []));
    const record = filterKeys(earlier, (name) => !back.includes(name));
    const progress: StepProgress = { begun: new Map(), done: new Set(), records: [], left: new Map() };
    let steps: Step[] = [];
    const before = new Map(session.connections.sentTo);
    try {
      const { world, change, judgement } = await this.#judged(() => ledger, olds, news);
      if (judgement.refusals.length > 0)
        throw Refusal.ofAll("change-refused", judgement.refusals, "refused, nothing was touched: ");
      steps = this.#plan(world, change, news);
      if (steps.length > 0) requireWholeRun(session, this.#label(news));
      const context = { session, change, learnt: session.learnt, say: (text: string) => this.#within(news, text) };
      const begin = (text: string, step?: Step) => {
        if (step !== undefined) this.#pages.begins(step);
        this.#inHand = /^\d+\/\d+ /.exec(text)?.[0] ?? "";
        this.#now(news, text);
      };
      const refused = (step: Step) => refusalOfUnshownEdit(step, news);
      this.#pages.begun();
      const note = (step: Step, took: string) => {
        addToRetirements(record, kind, hostsRetiredBy(kind, step, wanted), step, took);
        this.#pages.done(this.#label(news), step);
      };
      const look = async () => {
        session.forget();
        const now = await this.#look(wanted);
        return { ...now, due: this.#plan(now.world, now.change, news) };
      };
      for (let left: readonly Step[] | undefined = steps; left !== undefined;) {
        const plan: PlannedSteps = { resource: kind.type, steps: left, refused, begin, note };
        left = await carryOutOrReadBack(context, plan, progress, kind.always === true ? undefined : look);
        steps = [
          ...steps.filter((step) => progress.done.has(step)),
          ...(left ?? steps.filter((step) => !progress.done.has(step))),
        ];
      }
      const after = await this.#look(wanted);
      const due = kind.always === true ? [] : this.#plan(after.world, after.change, news);
      const undone = due.filter((step) => !isSkipped(step, progress));
      const failed = undone.filter((step) => step.apart !== true);
      if (failed.length > 0)
        throw new Error(
          `the steps were carried out and the hosts still show undone: ${failed.map(stepLabel).join("; ")}`,
        );
      const isDue = !hasNoOperations(wanted) && this.#isDue(olds, news);
      const unanswered = Object.entries(kind.unreachableHosts?.(after.world) ?? {}).filter(
        ([host]) => isDue || host in asStringMap(olds["left"]),
      );
      const left = hostsLeftBehind(unanswered, undone, progress.left);
      const notDone = steps.filter((step) => step.host in left && !progress.done.has(step));
      if (progress.done.size > 0)
        this.#within(
          news,
          this.#pages.log.showsAll
            ? `proved; ${commandsSent(steps, before, session.connections)}`
            : `${pluralize(progress.done.size, "step")} done and proved`,
        );
      for (const [host, why] of Object.entries(left)) {
        this.#now(news, `left behind, to be done by the next \`pulumi up\`: ${host}: ${why}`);
        this.#pages.leftBehind(host, why);
        session.learn({ hasLeftBehind: true });
        session.record.leftBehind(kind.type, host, why);
      }
      session.record.ended(kind.type);
      if (this.#isLast) {
        for (const { step, record: result } of progress.records) this.#pages.reported(step, result);
        await this.#showEnd(wanted, olds, news);
      }
      const at = new Date(session.driver.clock.now()).toISOString();
      for (const retirement of Object.values(record)) retirement.at ||= at;
      return {
        ...keptOutputs(kind, news, olds),
        ...(await this.#facts(after.world, after.change, news, olds)),
        ...kind.remember?.(progress.records, olds, back),
        ...(kind.unreachableHosts === undefined ? {} : { left }),
        pending: pendingSteps(left, [...undone, ...notDone]),
        record,
        unreachable: [],
      };
    } catch (error) {
      session.record.ended(kind.type, error);
      const left = steps.filter((step) => !progress.done.has(step));
      const now =
        progress.begun.size === 0 || error instanceof Interrupted ? "" : await clusterAfterFailure(session, wanted);
      const manual = error instanceof Refusal ? `\n\n${manualLineOf(error)}` : "";
      const message = `${messageOf(error)}${stepsInHand(left, progress.begun)}${now}${manual}`;
      // a node's operation may be done before these resources have had their turn, and any operation before the report
      const isNodeMissed =
        kind.retiresNodes === "until done" && this.#unseen(olds, news).some(({ role }) => role === "node");
      const keepsInputs = this.#isLast || isNodeMissed;
      throw failureForEngine(kind, message, { news, olds, left, records: progress.records, record, keepsInputs });
    } finally {
      await session.connections.tellJournals();
    }
  }

  /** After an error the outputs keep their last values: a bug here is reported, and must not stop a retirement. */
  async #facts(world: World, change: Change, inputs: Inputs, before: Outputs): Promise<Outputs> {
    try {
      return { ...this.#kind.liveOutputs?.(world, change, inputs, before) };
    } catch (error) {
      if (!(error instanceof Refusal)) await this.#tellFault(inputs, error);
      return {};
    }
  }

  async #tellFault(inputs: Inputs, error: unknown): Promise<void> {
    await this.#pages.log.page(
      `${this.#label(inputs)}: its outputs are those of before, by a fault of this program (please report it): ${messageOf(error)}`,
    );
  }

  /** Looks; never throws. What cannot be asked keeps its last known value and says so. */
  async read(props: Outputs): Promise<Outputs> {
    try {
      const kind = this.#kind;
      const session = this.#session();
      const { superseded, lost } = await keptFilesOf(kind, props, session.driver.probes);
      const withPending = (undone: readonly string[]): Outputs => ({
        ...filterKeys(props, (key) => key !== "notes"),
        ...superseded,
        pending: [...new Set([...asStringList(props["pending"]), ...lost, ...undone])],
      });
      if (this.#pages.log.command.plansDrift) return withPending([]);
      // who left is remembered, and nothing is planned for it
      const wanted = this.#changeOf(withoutOpenOperations(storedLedger(kind, props)), props);
      const asks =
        kind.checkChange === undefined ? (kind.extraFacts ?? []).filter((extra) => !onlyForPlans.includes(extra)) : [];
      const { world, change } = await session.look(wanted, undefined, asks);
      const steps = kind.always === true ? [] : this.#plan(world, change, props);
      const notes = kind.notes?.(world, change, props) ?? [];
      for (const drift of [...lost, ...steps.map(driftOfStep), ...notes])
        this.#pages.changed(this.#label(props), `drift: ${drift}`);
      for (const [host, why] of Object.entries(asStringMap(props["left"])))
        this.#pages.changed(this.#label(props), `left behind by an earlier run: ${host}: ${why}`);
      if (this.#isLast) await this.#pages.showDrift();
      const unreachable = unreachableIn(world);
      const facts = unreachable.length > 0 ? {} : await this.#facts(world, change, props, props);
      const carried = kind.storedFacts?.(world, change, props, props) ?? {};
      return {
        ...withPending(steps.map(stepLabel)),
        ...facts,
        ...carried,
        ...(notes.length > 0 && { notes }),
        unreachable,
      };
    } catch (error) {
      // the report itself fails if there is no session
      if (!(error instanceof Refusal)) await this.#tellFault(props, error).catch(() => undefined);
      return { ...props, unreachable: [messageOf(error)] };
    }
  }
}

/** An operation that may start something must not stay open after the run that finishes it. */
const hasUnrecordedEnd = (ledger: Ledger): boolean =>
  listOperations(ledger).some(
    ({ operation }) => operation.state === "open" && operation.direction === "in" && !forbidsStarts(operation),
  );

const openReturnsIn = (ledger: Ledger): string[] =>
  listOperations(ledger).flatMap(({ name, operation }) =>
    isReturn(operation) && operation.state === "open" ? [name] : [],
  );

const unreachableIn = ({ hosts, balancers }: World): string[] =>
  [...Object.entries(hosts), ...Object.entries(balancers)].flatMap(([name, facts]) =>
    "unreachable" in facts ? [`${name}: ${facts.unreachable}`] : [],
  );

function hasReplacedOperation(before: Ledger, now: Ledger): boolean {
  const ids = new Set(listOperations(now).map(({ operation }) => operation.id));
  return listOperations(before).some(({ operation }) => operation.state === "open" && !ids.has(operation.id));
}

/** Later files are looked for only when one is lost: each look hashes them all. */
async function keptFilesOf(
  kind: ResourceKind,
  outputs: Outputs,
  probes: LocalProbes,
): Promise<{ superseded: Outputs; lost: string[] }> {
  const lost = (await kind.lost?.(outputs, probes)) ?? [];
  if (lost.length === 0 || kind.superseded === undefined) return { superseded: {}, lost };
  const superseded = { ...(await kind.superseded(outputs, probes)) };
  return { superseded, lost: (await kind.lost?.({ ...outputs, ...superseded }, probes)) ?? [] };
}

const refusedCheck = (
  inputs: Inputs,
  reasons: readonly Refusal[],
  acknowledged: readonly string[] = [],
): pulumi.dynamic.CheckResult => ({
  inputs,
  failures: [{ property: "", reason: escapeControls(refusalPage(reasons, acknowledged), true) }],
});

const urnOf = ({ urn }: Inputs): string | undefined => (typeof urn === "string" ? urn : undefined);
