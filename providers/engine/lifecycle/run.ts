/**
 * The beginning and the end of a run. Pulumi only calls resources, so the run begins in the calls for the first resource
 * (decide, check) and ends in the calls for the last one (plan page, approval, summary).
 */
import type { HostAddresses } from "../../formats/facts.ts";
import { Refusal } from "../../formats/text/refusal.ts";
import { withRecordedNames } from "../ledger/change.ts";
import { type Decision, noDecision } from "../ledger/decision.ts";
import { type Ledger, fieldByHost, isRemoval, listOperations, mayHaveFinished } from "../ledger/ledger.ts";
import { ledgerInput } from "../ledger/parse.ts";
import { type PreflightResult, mergeCheckResults } from "../model/check-result.ts";
import { faultsOfMasters } from "../model/health/health.ts";
import { type Outputs, withoutHosts } from "../model/inputs.ts";
import { afterReturn } from "../model/returns.ts";
import type { StepRecord } from "../model/step.ts";
import type { Observation } from "../model/world.ts";
import type { Plan } from "../pages/outline.ts";
import { outdatedApprovalRefusals, requireApproval, withApproval } from "./approval.ts";
import { type PreparedCheck, RefusedCheck, followDecision, planResource } from "./check.ts";
import { resourceDependencies } from "./declared-resources.ts";
import { hasChanges } from "./diff.ts";
import { PreliminaryCall } from "./preliminary-run.ts";
import { readFirstResource, readResource } from "./read.ts";
import type { ResourceCall } from "./resource-call.ts";
import type { ResourceKind } from "./resource-definition.ts";
import { storedLedger } from "./resource-ledger.ts";
import { bindSavedPlan, usesSavedPlan } from "./saved-plan.ts";
import { ResourceUpdate } from "./update.ts";

interface Lifecycle {
  /** @returns the call with the inputs to store @throws Refusal or RefusedCheck */
  check(call: ResourceCall): Promise<ResourceCall>;
  update(call: ResourceCall): Promise<Outputs>;
  read(call: ResourceCall): Promise<Outputs>;
}

function asPreliminary(call: ResourceCall): PreliminaryCall | undefined {
  const { preliminary } = call.session.sharedFacts.decision ?? {};
  return preliminary && new PreliminaryCall(call, preliminary);
}

const beginning: Lifecycle = {
  check: decideAndCheck,
  update: (call) =>
    asPreliminary(call)?.update() ?? new ResourceUpdate(call).run({ observe: (ledger) => checkAgain(call, ledger) }),
  read: readFirstResource,
};

const middle: Lifecycle = {
  check: async (call) => asPreliminary(call) ?? planResource(await followDecision(call)),
  update: (call) => new ResourceUpdate(call).run(),
  read: readResource,
};

/** The run ends here and not with the process, because the user's later resources may take long, or need the lock. */
const end: Lifecycle = {
  check: async (call) => asPreliminary(call) ?? finishChecks(await followDecision(call)),
  update: async (call) => {
    const { pages } = call.session;
    // If only other resources had steps, `check` has ended the run, and only its summary is left to store.
    if (pages.summary && !hasChanges(call)) return { ...call.olds, summary: pages.summary };
    const outputs = await new ResourceUpdate(call)
      .run({ afterSteps: (ledger, records) => summarize(call, ledger, records) })
      .finally(() => call.session.endRun());
    return { ...outputs, ...(pages.summary && { summary: pages.summary }) };
  },
  read: (call) => readResource(call).finally(() => call.session.pages.showDrift()),
};

export const lifecycleOf = (kind: ResourceKind): Lifecycle =>
  kind.checkChange ? beginning : kind.endsRun ? end : middle;

/** How long Preflight and the final summary wait for a temporary problem to clear. */
const maxWaitSeconds = 60;

/** Decides which hosts leave or return, checks that change, and shares the decision with the later resources. */
async function decideAndCheck(call: ResourceCall): Promise<ResourceCall> {
  const { kind, session, olds } = call;
  const { world, change, result } = await checkUntilStable(call, async () => {
    const decided = (await kind.decide?.(session, olds, storedLedger(kind, olds))) ?? noDecision;
    share(call, decided);
    if (kind.findPreliminary === undefined) return decided.ledger;
    const observed = await call.observe(decided.ledger, []);
    const preliminary = kind.findPreliminary(observed.world, observed.change, decided, session.chain.plans);
    return share(call, { ...decided, ...(preliminary && { preliminary }) });
  });
  session.pages.addPreflightResult(call.label, result);
  const { decision = noDecision } = session.sharedFacts;
  const outdated = session.pages.isPreview
    ? []
    : outdatedApprovalRefusals(world, change, decision.preliminary !== undefined);
  const refusals = [...result.refusals, ...outdated];
  if (refusals.length > 0) throw new RefusedCheck(refusals);
  const planSteps = () => decision.preliminary?.plan(world, change) ?? session.chain.planAll(world, change);
  const bound = usesSavedPlan(session) ? call.withInputs(await bindSavedPlan(call, planSteps(), change)) : call;
  if (decision.preliminary) return new PreliminaryCall(bound, decision.preliminary).check({ world, change });
  const observed = withRecordedNames(kind.recordObserved?.(world, change, decision) ?? decision.ledger, change);
  const ledger = session.pages.isPreview ? observed : withApproval(observed);
  share(call, { ...decision, ledger });
  return planResource({ world, change, ledger, call: bound.withInputs(ledgerInput(ledger)) });
}

function share({ session }: ResourceCall, decision: Decision): Ledger {
  session.shareFacts({ decision, identities: fieldByHost(decision.ledger, "identity") });
  return decision.ledger;
}

async function checkAgain(call: ResourceCall, ledger: Ledger): Promise<Observation> {
  const { world, change, result } = await checkUntilStable(call, () => Promise.resolve(ledger));
  if (result.refusals.length === 0) return { world, change };
  throw Refusal.ofAll("change-refused", result.refusals, "The safety checks no longer pass, so no step was started.");
}

/** Collects facts and runs the checks. Retries for up to `maxWaitSeconds` if all refusals are temporary. */
async function checkUntilStable(
  call: ResourceCall,
  decide: () => Promise<Ledger>,
): Promise<Observation & { result: PreflightResult }> {
  const extras = (call.kind.extraFacts ?? []).concat(call.oldHosts ? [] : "undeclared");
  const { clock } = call.session.driver;
  const deadline = clock.now() + maxWaitSeconds * 1000;
  for (let hasAnnounced = false; ; hasAnnounced = true) {
    const ledger = await decide();
    const observed = await (asPreliminary(call) ?? call).observe(ledger, extras);
    const { preliminary } = call.session.sharedFacts.decision ?? {};
    const result =
      (preliminary && (await call.kind.checkPreliminary?.(call.session, preliminary, observed))) ??
      checkOnce(call, observed);
    if (result.transient.length === 0 || result.refusals.length > 0 || clock.now() >= deadline)
      return { ...observed, result: { ...result, refusals: [...result.refusals, ...result.transient] } };
    if (!hasAnnounced)
      call.showProgress(
        `waiting up to ${maxWaitSeconds} s for this problem to clear (no action is needed yet): ${result.transient.map(({ explanation }) => explanation.summary).join(" ")}`,
      );
    await clock.sleep(2);
    call.session.forget();
  }
}

function checkOnce({ kind, session, oldHosts }: ResourceCall, { world, change }: Observation): PreflightResult {
  const { decision = noDecision } = session.sharedFacts;
  const { refusals, ignoredMasters, remarks } = decision;
  // If Preflight refused to decide which hosts leave, skip the checks, because they could examine the wrong host.
  if (refusals.length > 0) return { refusals, transient: [], notes: [] };
  const before = oldHosts && withoutHosts(oldHosts, ignoredMasters);
  const result = kind.checkChange?.(world, change, before, decision, session.chain.plans);
  return mergeCheckResults([remarks, result ?? {}, { notes: Object.values(ignoredMasters).filter(Boolean) }]);
}

/** Plans the last resource. A preview then ends with the plan, and an `up` with its summary if no update follows. */
async function finishChecks({ call: given, world, change, ledger }: PreparedCheck): Promise<ResourceCall> {
  const due = hasJoiningHost(ledger) && !given.hasNewInputs ? { due: ["record the end"] } : {};
  const call = planResource({ call: given.withInputs(due), world, change, ledger });
  const { pages, chain, settings } = call.session;
  if (!pages.isPreview && !hasChanges(call)) await summarize(call, ledger, []).then(() => call.session.endRun());
  if (pages.isPreview && pages.log.hasEngine) {
    const labels = [...resourceDependencies(chain, settings).keys()];
    const earlier = earlierOperations(call.session.sharedFacts.decision ?? noDecision);
    const plan = { ...(await pages.wholePlan(world, change, previousHosts(call), labels)), ...earlier };
    await pages.showPlan(plan, requireApproval(plan, call), labels);
  }
  return call;
}

/** Finds the stored operations of the hosts that this run works on. */
function earlierOperations({ ledger, oldLedger }: Decision): Pick<Plan, "resumed" | "follows"> {
  const pairs = listOperations(ledger).flatMap(({ name, role, operation: { id, state } }) => {
    const oldId = oldLedger.hosts[name]?.operations?.[role]?.id;
    return state === "open" && oldId !== undefined ? { name, oldId, isSame: id === oldId } : [];
  });
  return {
    resumed: pairs.flatMap(({ name, isSame }) => (isSame ? name : [])),
    follows: pairs.map(({ oldId }) => oldId),
  };
}

/** Checks whether a host is being returned, rejoined or adopted. That may start services, so its end is recorded. */
const hasJoiningHost = (ledger: Ledger): boolean =>
  listOperations(ledger).some(
    ({ operation }) => operation.state === "open" && !isRemoval(operation) && !mayHaveFinished(operation),
  );

/** Returns the hosts at the end of the last run, plus masters whose retirement has not been reported yet. */
function previousHosts({ oldHosts, newOperations }: ResourceCall): HostAddresses | undefined {
  const retiredEntries = newOperations.flatMap(({ name, operation }) =>
    operation.kind === "retirement" ? [[name, operation.address] as const] : [],
  );
  return oldHosts && { ...Object.fromEntries(retiredEntries), ...oldHosts };
}

/** Shows the final summary. Waits for new faults to clear, as controllers and health checks lag after a restart. */
async function summarize(call: ResourceCall, ledger: Ledger, records: readonly StepRecord[]): Promise<void> {
  const { pages, driver } = call.session;
  if (!pages.hasSummary) return;
  const deadline = driver.clock.now() + maxWaitSeconds * 1000;
  for (;;) {
    // Drop all cached facts, because a step on one master may have stopped the controllers of another.
    call.session.forget();
    const fault = pages.newFault(await call.observe(ledger, ["sdn"]));
    if (fault === undefined || driver.clock.now() >= deadline) break;
    call.showProgress(`waiting up to ${maxWaitSeconds} s for this problem to clear: ${fault.explanation.summary}`);
    await driver.clock.sleep(3);
  }
  const { world, change } = await call.observe(ledger, ["sdn", "examined"]);
  const faults = faultsOfMasters(
    call.session.chain.diagnose({ world, change: afterReturn(change) }),
    afterReturn(change),
  );
  await pages.showSummary({ world, change }, faults, previousHosts(call), records, new Date(driver.clock.now()));
}
