/**
 * The lifecycle of all resources. `check` makes and shows the plan. `create` and `update` collect facts, plan, apply
 * and verify. A failed update stores its remaining steps as `pending`, which makes `diff` report a change. `read` adds
 * drift to `pending`, unless a plan follows and finds the drift. `delete` only removes the resource from the state.
 */
import type * as pulumi from "@pulumi/pulumi";
import { filterKeys, sortedKeysJson } from "../../formats/collections.ts";
import type { HostAddresses } from "../../formats/facts.ts";
import { ExplainedError, messageOf } from "../../formats/text/explained-error.ts";
import { pulumiCli } from "../../formats/text/own-command.ts";
import { escapeControls } from "../../formats/text/quote.ts";
import { Refusal, undefinedIfRefused } from "../../formats/text/refusal.ts";
import { changeOf, withRecordedNames, withoutOpenOperations } from "../ledger/change.ts";
import { noDecision } from "../ledger/decision.ts";
import {
  type Ledger,
  type ListedOperation,
  fieldByHost,
  isReturn,
  listOperations,
  mustNotStartServices,
  withField,
} from "../ledger/ledger.ts";
import { type PreflightResult, mergeCheckResults } from "../model/check-result.ts";
import { changeToPlan } from "../model/declared-hosts.ts";
import { withObservedNames } from "../model/host-names.ts";
import {
  type Inputs,
  type Outputs,
  addressesOfInput,
  asStringList,
  asStringMap,
  resourceLabel,
  withoutHosts,
} from "../model/inputs.ts";
import { hasNoOperations } from "../model/planner.ts";
import type { Step } from "../model/step.ts";
import type { Change, ExtraFacts, World } from "../model/world.ts";
import { renderFailure, renderRefusals } from "../pages/error-page.ts";
import { pluralize } from "../pages/layout.ts";
import { describeStepDrift, renderSteps, stepLabel } from "../pages/steps.ts";
import { applyPlanWithReadBack } from "./apply-read-back.ts";
import { type PlannedSteps, type StepProgress, describeClusterAfterFailure, isSkipped } from "./apply-steps.ts";
import { changedFileRefusals } from "./approval.ts";
import { allDependenciesOf, resourceDependencies } from "./declared-resources.ts";
import { Interrupted } from "./interruption.ts";
import {
  type RetirementSteps,
  addToRetirements,
  describeCommandsSent,
  describeRunningSteps,
  errorForPulumi,
  hostsRetiredBy,
  mergedOutputs,
  pendingSteps,
  plannedFileHashes,
  postponedHosts,
  refusalOfUnshownEdit,
} from "./outcome.ts";
import type { LocalProbes } from "./probes.ts";
import type { ResourceKind } from "./resource-definition.ts";
import { ledgerForResource, ledgerWithoutDecision, storedLedger, unprocessedOperations } from "./resource-ledger.ts";
import type { RunPages } from "./run-pages.ts";
import type { Session } from "./session.ts";

/** How long Preflight and the final summary wait for a temporary problem to clear. */
const maxWaitSeconds = 60;

const planOnlyFacts: readonly ExtraFacts[] = ["ansible", "sdn"];

export class Lifecycle {
  readonly #kind: ResourceKind;
  readonly #session: () => Session;
  /** The position of the running step, such as `2/3 `, which is put before progress messages. */
  #stepPrefix = "";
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

  #showProgress(inputs: Inputs, text: string): void {
    this.#pages.log.progress(typeof inputs["urn"] === "string" ? inputs["urn"] : undefined, this.#label(inputs), text);
  }

  /** Shows progress within a step, on a terminal or with `--diff`. */
  #showDetail(inputs: Inputs, text: string): void {
    const { log } = this.#pages;
    if (log.isVerbose) this.#showProgress(inputs, text);
    else if (log.command.isTty) this.#showProgress(inputs, `${this.#stepPrefix}${text.trim()}`);
  }

  get #isLastResource(): boolean {
    const { chain, settings } = this.#session();
    return this.#kind.type === chain.kinds(settings).at(-1)?.type;
  }

  /** Makes and shows the plan without changing anything. A refusal is returned as a check failure. */
  async check(olds: Inputs, { preview, ...news }: Inputs): Promise<pulumi.dynamic.CheckResult> {
    const kind = this.#kind;
    const badEntries = Object.entries(asStringMap(news[kind.list])).filter(([, value]) => typeof value !== "string");
    if (badEntries.length > 0 || Object.prototype.toString.call(news[kind.list]) !== "[object Object]")
      return {
        inputs: news,
        failures: [{ property: kind.list, reason: `${kind.list} must be a map of host name to address` }],
      };
    const session = this.#session();
    session.pages.isPreview = preview === true;
    let inputs = news;
    try {
      if (kind.list in olds) session.shareFacts(kind.sharedFacts?.(olds, session.sharedFacts) ?? {});
      const { ledger, world, change, result } = await this.#collectAndCheck(
        () => this.#resolveLedger(olds, news),
        olds,
        news,
      );
      this.#pages.addPreflightResult(this.#label(news), result);
      const fileRefusals = kind.checkChange === undefined || preview === true ? [] : changedFileRefusals(world, change);
      const refusals = [
        ...result.refusals,
        ...fileRefusals,
        ...(kind.findRefusals?.(change, olds, session.sharedFacts) ?? []),
      ];
      if (refusals.length > 0) return this.#refusedCheck(inputs, refusals);
      session.shareFacts({ checked: [...session.sharedFacts.checked, this.#label(news)] });
      inputs = {
        ...news,
        ...this.#ledgerInput(ledger, world, change),
        ...kind.storedFacts?.(world, change, news, olds),
      };
      session.shareFacts(kind.sharedFacts?.(inputs, session.sharedFacts) ?? {});
      if (this.#isLastResource && hasJoiningHost(ledger) && !this.#needsUpdate(olds, inputs))
        inputs["due"] = ["record the end"];
      const isDue = kind.always !== true || "due" in inputs || this.#needsUpdate(olds, inputs);
      const steps = isDue || this.#pages.log.hasEngine ? this.#plan(world, change, inputs) : [];
      this.#pages.addPlan(kind, this.#label(news), steps, isDue);
      if (isDue && steps.length > 0)
        this.#pages.addDetail(this.#label(news), `to do, in this order:\n${renderSteps(steps)}`);
      // Steps can be needed although the inputs are unchanged: after drift, or if a later resource undid this
      // resource's work. For example, a blocked drain puts the node back into haproxy's configuration.
      const isUnchanged = kind.always !== true && !this.#needsUpdate(olds, inputs);
      const canRepair =
        isUnchanged && (this.#pages.log.command.isRefreshedPlan || !hasNoOperations(changeToPlan(kind, change)));
      if (canRepair && steps.length > 0) inputs["due"] = steps.map(stepLabel);
      if (this.#isLastResource) {
        const before = this.#previousHosts(olds, inputs);
        if (preview === true) {
          const refusal = await this.#pages.showPlan(world, change, before, [
            ...resourceDependencies(session.chain, session.settings).keys(),
          ]);
          if (refusal !== undefined) return this.#refusedCheck(inputs, [refusal]);
        } else if (!this.hasChanges(olds, inputs)) await this.#showSummary(this.#changeOf(ledger, news), olds, inputs);
      }
      const files = plannedFileHashes(isDue ? steps : []);
      return { inputs: { ...inputs, ...(Object.keys(files).length === 0 ? {} : { files }) } };
    } catch (error) {
      if (!(error instanceof Refusal)) throw error;
      return this.#refusedCheck(inputs, [error]);
    }
  }

  #refusedCheck(inputs: Inputs, reasons: readonly Refusal[]): pulumi.dynamic.CheckResult {
    const page = renderRefusals(reasons, {
      columns: this.#pages.log.columns,
      acceptedRisks: this.#session().settings.acknowledge,
      stack: /^urn:pulumi:([^:]+)::/.exec(String(inputs["urn"]))?.[1],
    });
    // Pulumi puts a long prefix before the reason, so the page starts on a new line.
    return { inputs, failures: [{ property: "", reason: escapeControls(`\n${page}`, true) }] };
  }

  /** Shows the final summary. Waits for new faults to clear, as controllers and health checks lag after a restart. */
  async #showSummary(baseChange: Change, olds: Inputs, news: Inputs): Promise<void> {
    if (!this.#pages.hasSummary) return;
    const session = this.#session();
    const { clock } = session.driver;
    const deadline = clock.now() + maxWaitSeconds * 1000;
    for (;;) {
      // Drop all cached facts, because a step on one master may have stopped the controllers of another.
      session.forget();
      const { world, change } = await session.collectFacts(
        baseChange,
        undefined,
        ["sdn"],
        session.sharedFacts.identities,
      );
      const [fault] = this.#pages.newFaults(world, change);
      if (fault === undefined || clock.now() >= deadline)
        return this.#pages.showSummary(world, change, this.#previousHosts(olds, news));
      this.#showProgress(news, `waiting up to ${maxWaitSeconds} s for this problem to clear: ${fault.problem}`);
      await clock.sleep(3);
    }
  }

  /** Returns the operations to plan, as a ledger. Preflight decides them, and the other resources follow it. */
  async #resolveLedger(olds: Inputs, news: Inputs): Promise<Ledger> {
    const [kind, session] = [this.#kind, this.#session()];
    if (kind.decide !== undefined) {
      const decision = await kind.decide(session, olds, storedLedger(kind, olds));
      session.shareFacts({ decision, identities: fieldByHost(decision.ledger, "identity") });
      return decision.ledger;
    }
    const { decision } = session.sharedFacts;
    if (decision === undefined) return ledgerWithoutDecision(kind, olds, news);
    const { removals } = session.chain.changeBasis(session.settings);
    return ledgerForResource({ kind, decision, removals, isLast: this.#isLastResource }, olds);
  }

  /** Builds the `ledger` input, adding the observed host names and ids. Preflight shares it with later resources. */
  #ledgerInput(checkedLedger: Ledger, world: World, change: Change): Inputs {
    const session = this.#session();
    const { decision } = session.sharedFacts;
    const newLedger = decision && this.#kind.recordObserved?.(world, change, decision);
    const ledger = withRecordedNames(newLedger ?? checkedLedger, change);
    if (newLedger)
      session.shareFacts({ decision: { ...decision, ledger }, identities: fieldByHost(ledger, "identity") });
    return Object.keys(ledger.hosts).length === 0 ? {} : { ledger };
  }

  #changeOf(ledger: Ledger, inputs: Inputs): Change {
    const { chain, settings, sharedFacts } = this.#session();
    // Only Preflight stores the hosts' identities, so other resources take them from the facts that it shares.
    const fullLedger = withField(ledger, "identity", { ...sharedFacts.identities, ...fieldByHost(ledger, "identity") });
    return changeOf(fullLedger, chain.changeBasis(settings), addressesOfInput(inputs[this.#kind.list]));
  }

  #plan(world: World, change: Change, inputs: Inputs): Step[] {
    return this.#kind.plan(world, changeToPlan(this.#kind, change), inputs);
  }

  /** Collects facts. A leaving host counts as unreachable if a different machine now has its address. */
  async #collectFacts(
    baseChange: Change,
    addedExtras: readonly ExtraFacts[] = [],
  ): Promise<{ world: World; change: Change }> {
    const session = this.#session();
    const extras = [...(this.#kind.extraFacts ?? []), ...addedExtras];
    const { world, change } = await session.collectFacts(baseChange, undefined, extras, session.sharedFacts.identities);
    return { change, world: { ...world, knownLines: session.sharedFacts.serverLines } };
  }

  /** Collects facts and runs the checks. Retries for up to `maxWaitSeconds` if all refusals are temporary. */
  async #collectAndCheck(
    getLedger: () => Ledger | Promise<Ledger>,
    olds: Inputs,
    news: Inputs,
  ): Promise<{ ledger: Ledger; world: World; change: Change; result: PreflightResult }> {
    const kind = this.#kind;
    const before = kind.list in olds ? addressesOfInput(olds[kind.list]) : undefined;
    const addedExtras = before === undefined && kind.decide !== undefined ? (["undeclared"] as const) : [];
    const { clock } = this.#session().driver;
    const deadline = clock.now() + maxWaitSeconds * 1000;
    for (let hasAnnounced = false; ; hasAnnounced = true) {
      const ledger = await getLedger();
      const { world, change } = await this.#collectFacts(this.#changeOf(ledger, news), addedExtras);
      const result = this.#runChecks(world, change, before);
      const refusals = [...result.refusals, ...result.transient];
      const shouldRetry = result.transient.length > 0 && result.refusals.length === 0 && clock.now() < deadline;
      if (!shouldRetry) return { ledger, world, change, result: { ...result, refusals } };
      if (!hasAnnounced)
        this.#showProgress(
          news,
          `waiting up to ${maxWaitSeconds} s for this problem to clear (no action is needed yet): ${result.transient.map(({ explanation }) => explanation.summary).join(" ")}`,
        );
      await clock.sleep(2);
      this.#session().forget();
    }
  }

  #runChecks(world: World, change: Change, before: HostAddresses | undefined): PreflightResult {
    const kind = this.#kind;
    const emptyResult: PreflightResult = { refusals: [], transient: [], notes: [] };
    if (kind.checkChange === undefined) return emptyResult;
    const decision = this.#session().sharedFacts.decision ?? noDecision;
    const { refusals, ignoredMasters, remarks } = decision;
    // If Preflight refused to decide which hosts leave, skip the checks, because they could examine the wrong host.
    if (refusals.length > 0) return { ...emptyResult, refusals };
    const checkResult = kind.checkChange(world, change, before && withoutHosts(before, ignoredMasters), decision);
    return mergeCheckResults([
      remarks,
      checkResult,
      { notes: Object.values(ignoredMasters).filter((reason) => reason !== "") },
    ]);
  }

  /** Checks whether the resource is new or its inputs have changed. Steps pending from a failed run are ignored. */
  #needsUpdate(olds: Inputs, news: Inputs): boolean {
    return !(this.#kind.list in olds) || this.#haveInputsChanged(olds, news);
  }

  #haveInputsChanged(olds: Inputs, news: Inputs): boolean {
    const kind = this.#kind;
    const hasChanged = (key: string): boolean => sortedKeysJson(olds[key]) !== sortedKeysJson(news[key]);
    return [kind.list, ...(kind.updateOn ?? [])].some(hasChanged) || this.#newOperations(olds, news).length > 0;
  }

  #newOperations(olds: Inputs, news: Inputs): ListedOperation[] {
    return unprocessedOperations(this.#kind, storedLedger(this.#kind, news), olds);
  }

  /** Returns the hosts that this resource had at its last update, plus masters whose retirement it has not seen yet. */
  #previousHosts(olds: Inputs, news: Inputs): HostAddresses | undefined {
    const { list } = this.#kind;
    if (!(list in olds)) return undefined;
    const retiredEntries = this.#newOperations(olds, news).flatMap(({ name, role, operation }) =>
      role === "master" && operation.direction === "out" ? [[name, operation.address] as const] : [],
    );
    return { ...Object.fromEntries(retiredEntries), ...addressesOfInput(olds[list]) };
  }

  hasChanges(olds: Outputs, news: Inputs): boolean {
    const pendingLabels = asStringList(olds["pending"]);
    const [before, newLedger] = [storedLedger(this.#kind, olds), storedLedger(this.#kind, news)];
    // If the user reversed an operation (such as a retirement), its pending steps will never run, so hide them.
    const isReversed = openReturnsIn(newLedger).length > 0 || hasReplacedOperation(before, newLedger);
    if (pendingLabels.length > 0) this.#pages.markPending(this.#label(news), isReversed ? [] : pendingLabels);
    this.#showNotes(asStringList(olds["notes"]), newLedger);
    return this.#haveInputsChanged(olds, news) || pendingLabels.length > 0 || asStringList(news["due"]).length > 0;
  }

  /** Checks for outdated outputs and shows drift that no update repairs, because a plan's refresh skips both. */
  async hasOutdatedOutputs(olds: Outputs, news: Inputs): Promise<boolean> {
    const kind = this.#kind;
    if (!this.#pages.log.command.isRefreshedPlan || (kind.renewsOutputs ?? kind.notes) === undefined) return false;
    // Pulumi also calls `diff` during a refresh, before `check` has run. Nothing is compared in that case.
    if (!this.#session().sharedFacts.checked.includes(this.#label(news))) return false;
    const willUpdate = this.hasChanges(olds, news);
    if (willUpdate && !this.#pages.isPreview) return false;
    const [lastLedger, current] = [storedLedger(kind, olds), storedLedger(kind, news)];
    const { world, change } = await this.#collectFacts(this.#changeOf(current, news));
    const before = hasNoOperations(change)
      ? change
      : withObservedNames(world, this.#changeOf(withoutOpenOperations(lastLedger), olds));
    const notes = this.#pages.isPreview ? undefinedIfRefused(() => kind.notes?.(world, before, olds)) : [];
    this.#showNotes(notes ?? [], current);
    const renewsOutputs =
      kind.renewsOutputs === "until a return" ? openReturnsIn(lastLedger).length === 0 : kind.renewsOutputs;
    if (!renewsOutputs || willUpdate || !hasNoOperations(change) || unreachableIn(world).length > 0) return false;
    const facts = Object.entries(await this.#liveOutputs(world, change, news, olds));
    return facts.some(([key, value]) => sortedKeysJson(value) !== sortedKeysJson(olds[key]));
  }

  /** Shows notes about drift, except for a returning master, whose missing files are about to be restored. */
  #showNotes(notes: readonly string[], ledger: Ledger): void {
    const returnedNames = openReturnsIn(ledger);
    for (const note of notes) if (!returnedNames.some((name) => note.startsWith(`${name} `))) this.#pages.addNote(note);
  }

  /** Collects facts, plans, applies and verifies. Work that is already done is not repeated. */
  async applyUpdate(news: Inputs, olds: Outputs): Promise<Outputs> {
    const kind = this.#kind;
    const session = this.#session();
    // An empty ledger is omitted from the inputs, so a missing `ledger` does not prove that Preflight was skipped.
    const hasDecision = "ledger" in news || session.sharedFacts.decision !== undefined;
    const ledger = hasDecision ? storedLedger(kind, news) : ledgerWithoutDecision(kind, olds, news);
    const baseChange = this.#changeOf(ledger, news);
    const earlier = structuredClone((olds["record"] ?? {}) as RetirementSteps);
    // Include masters whose return has finished, because a killed run may have left their retirement record here.
    const returnedNames = listOperations(ledger).flatMap(({ name, operation }) => (isReturn(operation) ? [name] : []));
    const record = filterKeys(earlier, (name) => !returnedNames.includes(name));
    const progress: StepProgress = { startTimes: new Map(), doneSteps: new Set(), records: [], postponed: new Map() };
    let steps: Step[] = [];
    const before = new Map(session.connections.sentTo);
    try {
      const { world, change, result } = await this.#collectAndCheck(() => ledger, olds, news);
      if (result.refusals.length > 0)
        throw Refusal.ofAll(
          "change-refused",
          result.refusals,
          "The safety checks no longer pass, so no step was started.",
        );
      steps = this.#plan(world, change, news);
      if (steps.length > 0) refuseSkippedResources(session, this.#label(news));
      const context = {
        session,
        change,
        sharedFacts: session.sharedFacts,
        log: (text: string) => this.#showDetail(news, text),
      };
      const begin = (text: string, step?: Step) => {
        if (step !== undefined) this.#pages.stepStarted(step);
        this.#stepPrefix = /^\d+\/\d+ /.exec(text)?.[0] ?? "";
        this.#showProgress(news, text);
      };
      const refused = (step: Step) => refusalOfUnshownEdit(step, news);
      this.#pages.startTimer();
      const note = (step: Step, duration: string) => {
        addToRetirements(record, kind, hostsRetiredBy(kind, step, baseChange), step, duration);
        this.#pages.stepFinished(this.#label(news), step);
      };
      const replan = async () => {
        session.forget();
        const current = await this.#collectFacts(baseChange);
        return { ...current, due: this.#plan(current.world, current.change, news) };
      };
      for (let left: readonly Step[] | undefined = steps; left !== undefined;) {
        const plan: PlannedSteps = { resource: kind.type, steps: left, refused, begin, note };
        left = await applyPlanWithReadBack(context, plan, progress, kind.always === true ? undefined : replan);
        steps = [
          ...steps.filter((step) => progress.doneSteps.has(step)),
          ...(left ?? steps.filter((step) => !progress.doneSteps.has(step))),
        ];
      }
      const finalState = await this.#collectFacts(baseChange);
      const dueSteps = kind.always === true ? [] : this.#plan(finalState.world, finalState.change, news);
      const undone = dueSteps.filter((step) => !isSkipped(step, progress));
      const failedSteps = undone.filter((step) => step.apart !== true);
      if (failedSteps.length > 0)
        throw new ExplainedError({
          summary: "The steps ran, but some of them did not take effect.",
          details: [
            "A check of the hosts shows that these steps are still needed:",
            ...failedSteps.map((step) => `- ${stepLabel(step)}`),
          ],
          fix: "Check whether a person or another tool, such as Ansible, is undoing these changes.",
        });
      const isDue = !hasNoOperations(baseChange) && this.#needsUpdate(olds, news);
      const unreachable = Object.entries(kind.unreachableHosts?.(finalState.world) ?? {}).filter(
        ([host]) => isDue || host in asStringMap(olds["left"]),
      );
      const left = postponedHosts(unreachable, undone, progress.postponed);
      const skippedSteps = steps.filter((step) => step.host in left && !progress.doneSteps.has(step));
      if (progress.doneSteps.size > 0)
        this.#showDetail(
          news,
          this.#pages.log.isVerbose
            ? `verified that the steps took effect. ${describeCommandsSent(steps, before, session.connections)}`
            : `${pluralize(progress.doneSteps.size, "step")} done and verified`,
        );
      for (const [host, reason] of Object.entries(left)) {
        this.#showProgress(news, `postponed the work on ${host}. The next run tries again. Cause: ${reason}`);
        this.#pages.addPostponedHost(host, reason);
        session.shareFacts({ hasSkippedHosts: true });
        session.record.leftBehind(kind.type, host, reason);
      }
      session.record.ended(kind.type);
      if (this.#isLastResource) {
        for (const { step, record: stepResult } of progress.records) this.#pages.recordStepResult(step, stepResult);
        await this.#showSummary(baseChange, olds, news);
      }
      const endTime = new Date(session.driver.clock.now()).toISOString();
      for (const retirement of Object.values(record)) retirement.at ||= endTime;
      return {
        ...mergedOutputs(kind, news, olds),
        ...(await this.#liveOutputs(finalState.world, finalState.change, news, olds)),
        ...kind.outputsFromSteps?.(progress.records, olds, returnedNames),
        ...(kind.unreachableHosts === undefined ? {} : { left }),
        pending: pendingSteps(left, [...undone, ...skippedSteps]),
        record,
        unreachable: [],
      };
    } catch (error) {
      session.record.ended(kind.type, error);
      const left = steps.filter((step) => !progress.doneSteps.has(step));
      const hasStarted = progress.startTimes.size > 0 && !(error instanceof Interrupted);
      const aftermath = [
        ...describeRunningSteps(left, progress.startTimes),
        ...(hasStarted ? await describeClusterAfterFailure(session, baseChange) : []),
      ];
      const message = renderFailure(error, aftermath, this.#pages.log.columns);
      // The report and a node's retirement must be retried, even if the next run finds the host already retired.
      const hasUnprocessedNode =
        kind.retiresNodes === "until done" && this.#newOperations(olds, news).some(({ role }) => role === "node");
      const keepsInputs = this.#isLastResource || hasUnprocessedNode;
      throw errorForPulumi(kind, message, { news, olds, left, records: progress.records, record, keepsInputs });
    } finally {
      await session.connections.flushJournals();
    }
  }

  /** Computes outputs from the facts. On an error, the old outputs are kept, so that the retirement continues. */
  async #liveOutputs(world: World, change: Change, inputs: Inputs, before: Outputs): Promise<Outputs> {
    try {
      return { ...this.#kind.liveOutputs?.(world, change, inputs, before) };
    } catch (error) {
      if (!(error instanceof Refusal)) await this.#reportBug(inputs, error);
      return {};
    }
  }

  async #reportBug(inputs: Inputs, error: unknown): Promise<void> {
    await this.#pages.log.print(
      `Warning: The outputs of ${this.#label(inputs)} could not be updated, so they keep their previous values. This is a bug in openshift-masters. Please report it with this error: ${messageOf(error)}`,
    );
  }

  /** Refreshes the outputs and never throws. If a host is unreachable, it is reported and the old outputs are kept. */
  async read(props: Outputs): Promise<Outputs> {
    try {
      const kind = this.#kind;
      const session = this.#session();
      const { newerBackups, lostFiles } = await checkBackupFiles(kind, props, session.driver.probes);
      const withPending = (undone: readonly string[]): Outputs => ({
        ...filterKeys(props, (key) => key !== "notes"),
        ...newerBackups,
        pending: [...new Set([...asStringList(props["pending"]), ...lostFiles, ...undone])],
      });
      if (this.#pages.log.command.isRefreshedPlan) return withPending([]);
      // Retired hosts stay in the stored state, but a refresh must not plan any steps for them.
      const baseChange = this.#changeOf(withoutOpenOperations(storedLedger(kind, props)), props);
      const extras =
        kind.checkChange === undefined ? (kind.extraFacts ?? []).filter((extra) => !planOnlyFacts.includes(extra)) : [];
      const { world, change } = await session.collectFacts(baseChange, undefined, extras);
      const steps = kind.always === true ? [] : this.#plan(world, change, props);
      const notes = kind.notes?.(world, change, props) ?? [];
      for (const drift of [...lostFiles, ...steps.map(describeStepDrift), ...notes])
        this.#pages.addDrift(this.#label(props), `drift: ${drift}`);
      for (const [host, reason] of Object.entries(asStringMap(props["left"])))
        this.#pages.addDrift(
          this.#label(props),
          `An earlier run postponed the work on ${host}. The next run tries again. Cause: ${reason}`,
        );
      if (this.#isLastResource) await this.#pages.showDrift();
      const unreachable = unreachableIn(world);
      const facts = unreachable.length > 0 ? {} : await this.#liveOutputs(world, change, props, props);
      const storedFacts = kind.storedFacts?.(world, change, props, props) ?? {};
      return {
        ...withPending(steps.map(stepLabel)),
        ...facts,
        ...storedFacts,
        ...(notes.length > 0 && { notes }),
        unreachable,
      };
    } catch (error) {
      // Without a session, `#reportBug` fails too, and that error is ignored.
      if (!(error instanceof Refusal)) await this.#reportBug(props, error).catch(() => undefined);
      return { ...props, unreachable: [messageOf(error)] };
    }
  }
}

/** Checks whether a host is being returned, rejoined or adopted. That may start services, so its end is recorded. */
const hasJoiningHost = (ledger: Ledger): boolean =>
  listOperations(ledger).some(
    ({ operation }) => operation.state === "open" && operation.direction === "in" && !mustNotStartServices(operation),
  );

const openReturnsIn = (ledger: Ledger): string[] =>
  listOperations(ledger).flatMap(({ name, operation }) =>
    isReturn(operation) && operation.state === "open" ? [name] : [],
  );

const unreachableIn = ({ hosts, balancers }: World): string[] =>
  [...Object.entries(hosts), ...Object.entries(balancers)].flatMap(([name, facts]) =>
    "unreachable" in facts ? [`${name}: ${facts.unreachable}`] : [],
  );

function hasReplacedOperation(before: Ledger, current: Ledger): boolean {
  const ids = new Set(listOperations(current).map(({ operation }) => operation.id));
  return listOperations(before).some(({ operation }) => operation.state === "open" && !ids.has(operation.id));
}

/** Finds lost backup files. Searches for newer backups only if one is lost, because the search hashes all backups. */
async function checkBackupFiles(
  kind: ResourceKind,
  outputs: Outputs,
  probes: LocalProbes,
): Promise<{ newerBackups: Outputs; lostFiles: string[] }> {
  const lostFiles = (await kind.lost?.(outputs, probes)) ?? [];
  if (lostFiles.length === 0 || kind.superseded === undefined) return { newerBackups: {}, lostFiles };
  const newerBackups = { ...(await kind.superseded(outputs, probes)) };
  return { newerBackups, lostFiles: (await kind.lost?.({ ...outputs, ...newerBackups }, probes)) ?? [] };
}

/** On a lab cluster, this environment variable allows a run that skips some resources. */
const partialRunVariable = "OPENSHIFT_MASTERS_PARTS";

/** @throws Refusal if `--target` or `--exclude` skipped earlier resources, which include checks and backups */
export function refuseSkippedResources(session: Session, label: string): void {
  if (!session.pages.log.hasEngine || (session.settings.lab && process.env[partialRunVariable] !== undefined)) return;
  const skippedLabels = allDependenciesOf(session.chain, session.settings, label).filter(
    (earlier) => !session.sharedFacts.checked.includes(earlier),
  );
  if (skippedLabels.length > 0)
    throw new Refusal("run-partial", {
      summary: "This run skips Pulumi resources that the change depends on.",
      details: [
        `Skipped: ${skippedLabels.join(", ")}.`,
        "Without these resources, the change cannot be checked for safety. Nothing was changed.",
      ],
      fix: `Run \`${pulumiCli("up")}\` without --target and --exclude.`,
    });
}
