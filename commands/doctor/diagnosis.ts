/** The result of `doctor`: the state of each master, and whether it could be retired now. */
import { z } from "zod";
import { lastDrillsSchema } from "../../providers/backup/drill/collect-last-drills.ts";
import { memberCountRisks } from "../../providers/checks/broken-hosts.ts";
import { findDependents } from "../../providers/checks/dependents/dependents.ts";
import { isFailedCheck } from "../../providers/checks/not-checked.ts";
import { findStaleRisks } from "../../providers/checks/stale-risks.ts";
import { isServerUp, toggleableApiLines } from "../../providers/cluster/haproxy/server-state.ts";
import { isFreshInstall } from "../../providers/cluster/master/facts.ts";
import { changeOf, withRetirements } from "../../providers/engine/ledger/change.ts";
import { type Ledger, emptyLedger } from "../../providers/engine/ledger/ledger.ts";
import { withSharedBalancers } from "../../providers/engine/ledger/shared-balancers.ts";
import { declaredResources } from "../../providers/engine/lifecycle/declared-resources.ts";
import { aliasesByHost, allWithRole, leavesAs, staysAs } from "../../providers/engine/model/change-hosts.ts";
import {
  type Finding,
  componentOf,
  describeCauses,
  explainGroup,
  explains,
  groupCauses,
  healthComponents,
  partOf,
  rootOf,
} from "../../providers/engine/model/health/findings.ts";
import { cordonedMasters, faultsOfMasters } from "../../providers/engine/model/health/health.ts";
import { allEtcdHosts } from "../../providers/engine/model/identity.ts";
import { currentEtcdMembers } from "../../providers/engine/model/members.ts";
import { identityAtBalancer, isApiBalancer } from "../../providers/engine/model/pools.ts";
import type { Step } from "../../providers/engine/model/step.ts";
import type { Change, Observation, World } from "../../providers/engine/model/world.ts";
import { outlineOf } from "../../providers/engine/pages/outline.ts";
import { filterKeys, mapValues } from "../../providers/formats/collections.ts";
import { type HostAddresses, isReachable } from "../../providers/formats/facts.ts";
import { addressesOf } from "../../providers/formats/roles.ts";
import type { Settings } from "../../providers/formats/settings.ts";
import { joinSentences, linesOfParagraphs } from "../../providers/formats/text/explained-error.ts";
import { pulumiCli } from "../../providers/formats/text/own-command.ts";
import { escapeAsOneLine } from "../../providers/formats/text/quote.ts";
import { type RefusalCode, manualLocationByCode } from "../../providers/formats/text/refusal-codes.ts";
import {
  Refusal,
  acknowledgeLine,
  missingRisks,
  refusalTexts,
  undefinedIfRefused,
} from "../../providers/formats/text/refusal.ts";
import { resourceChain, retirementChain } from "../../providers/resources/chain.ts";
import { runPreflightChecks } from "../../providers/resources/preflight/run-checks.ts";
import { driftSchema } from "./drift.ts";

const textSchema = z.string();
const textsSchema = z.array(textSchema);

const hostSchema = z.object({
  name: textSchema,
  address: textSchema,
  called: textsSchema.describe("Other names of the host"),
  api: textSchema.describe("`ready`, or the reason why the API server is not ready"),
  etcd: textSchema.describe("`leads` (the leader), `member`, `none` (not a member), `not healthy` or `unknown`"),
  pools: z
    .record(textSchema, z.enum(["up", "not up", "not there", "unknown"]))
    .describe("The state of the master on each load balancer"),
  certificateEnds: textSchema
    .optional()
    .describe("The earliest expiry of the certificates that etcd and the API server need, in ISO 8601"),
  backup: textSchema
    .optional()
    .describe("The time of the newest complete backup set on this machine that includes the master, in ISO 8601"),
  healthy: z.boolean().describe("True if the master has no faults"),
  fault: textSchema.optional().describe("The part that fails first, in one word"),
  faults: z.array(z.object({ part: z.enum(healthComponents), problem: textSchema, fix: textSchema })),
  cordoned: z.boolean().describe("True if the master's Node is unschedulable, which is not a fault"),
  retiring: z.boolean().describe("True if the master's entry was deleted. Its faults are then not checked"),
});
const answerSchema = z.object({
  name: textSchema,
  answer: z.enum(["yes", "with a risk", "no"]),
  against: textsSchema.describe("The problems to fix or accept before the master can be retired"),
  obstacles: textsSchema.describe("`against`, without what follows from `problems` or from the number of masters"),
  risks: textsSchema.describe("The risks to add to `openshift-masters:acknowledge`"),
  accept: textSchema.optional().describe("The line for `Pulumi.<stack>.yaml` that accepts these risks"),
  seconds: z.number().optional(),
  dependents: textsSchema
    .optional()
    .describe("The data, egress IPs and workloads that depend on the master. Absent if they were not checked"),
  uncheckedDependents: textsSchema.optional().describe("The lines of `dependents` that report a failed check"),
  leftToYou: textsSchema,
  toKnow: textsSchema,
});
const problemSchema = z.object({
  code: textSchema.describe("An error code, `not-checked`, or the `part` of a fault that has no error code"),
  hosts: textsSchema.describe("The hosts to repair"),
  outage: z.boolean().describe("True if the whole cluster is down or in danger"),
  summary: textSchema,
  details: textsSchema,
  fix: textsSchema.describe("Paragraphs, of which the first is the next thing to do"),
  affects: z.array(z.enum(healthComponents)).describe("The parts of the masters that fail as a result"),
  manual: textSchema.describe("A page of the manual, relative to the package"),
});
export const diagnosisSchema = z
  .object({
    format: z.literal(1),
    made: textSchema,
    stack: textSchema.optional(),
    summary: textSchema.optional().describe("The cluster's state in one sentence"),
    attention: textsSchema.optional().describe("The topics that need attention. `--strict` fails if there are any"),
    problems: z.array(problemSchema).describe("The causes of all faults, the most urgent first"),
    pending: textsSchema.describe("The hosts whose retirement or removal from etcd is requested, but not finished"),
    urgent: textsSchema.optional().describe("An unfinished run or recovery, a foreign state, and hosts that are back"),
    standing: textSchema,
    hosts: z.array(hostSchema),
    masters: z.array(answerSchema),
    ...driftSchema.shape,
    notChecked: textsSchema.optional().describe("Every check that could not run, unless that follows from `problems`"),
    backupProblems: textsSchema
      .optional()
      .describe("What `backup check --quick` reports: missing, old or damaged backups"),
    lostKeys: textsSchema.optional().describe("The CA keys and encryption keys that only older backups have"),
    drills: lastDrillsSchema.optional().describe("The latest drills (test boots of a backup)"),
  })
  .describe("The result of `openshift-masters doctor`");

export type Diagnosis = z.infer<typeof diagnosisSchema>;
export type Problem = z.infer<typeof problemSchema>;
export type HostState = z.infer<typeof hostSchema>;
export type RetirementAnswer = z.infer<typeof answerSchema>;

const manualByCode = {
  ...manualLocationByCode,
  "run-unfinished": "docs/stopped-run.md",
  "etcd-down": "docs/outage.md",
};

/** These codes say only that a part of a master fails, so that part is not listed as a result too. */
const plainFaultCodes: readonly Finding["code"][] = [...healthComponents, "api-not-ready", "not-checked"];

/** Lists each cause once. A failed check is a problem only if it leaves a part of a master unknown. */
export const listProblems = (findings: readonly Finding[], change: Change): Problem[] =>
  groupCauses(findings.filter((each) => !isFailedCheck(each))).map((group) => {
    const [first] = group;
    const { summary, details, fix } = explainGroup(group);
    const isPlainFault = plainFaultCodes.includes(first.code) && componentOf(first) !== undefined;
    const effects = faultsOfMasters(findings, change).filter(
      (each) =>
        group.includes(rootOf(each)) && each.code !== "not-checked" && (each.causedBy !== undefined || !isPlainFault),
    );
    return {
      code: first.code,
      hosts: [...new Set(group.flatMap(({ host }) => host || []))],
      outage: partOf(first) === "cluster" || partOf(first) === "alarm",
      summary,
      details: linesOfParagraphs(details),
      fix: first.code === "member-undeclared" ? undeclaredMemberAdvice() : linesOfParagraphs(fix),
      affects: healthComponents.filter((each) => effects.some((effect) => componentOf(effect) === each)),
      manual: isPlainFault ? "docs/outage.md#read-doctors-result" : manualByCode[first.code as RefusalCode],
    };
  });

/** `doctor` may have no state, and then cannot tell a pending retirement. */
const undeclaredMemberAdvice = (): string[] => [
  `If you deleted its host's entry in order to retire it, run \`${pulumiCli("preview")}\`.`,
  "Otherwise, add the host to `openshift-masters:masters` or `openshift-masters:etcd.hosts`.",
];

const findingCodes: Partial<Record<RefusalCode, RefusalCode>> = {
  "member-alarm": "etcd-alarm",
  "leaving-unreachable": "host-unreachable",
};

/** Checks whether a refusal only repeats a finding, or follows from one. */
const followsFrom = (refusal: Refusal, finding: Finding): boolean =>
  explains(finding, refusal) ||
  (finding.host === refusal.host && finding.code === (findingCodes[refusal.code] ?? refusal.code));

/** Returns a Change in which no host is added or removed, except for the `pending` removals. */
export const noChangeOf = (settings: Settings, pending = emptyLedger): Change => changeOf(pending, settings);

/** Returns the Change that would retire one of the masters, together with the `pending` removals. */
export function retirementOf(name: string, settings: Settings, pending: Ledger = emptyLedger): Change {
  const masters = filterKeys(settings.masters, (other) => other !== name);
  const leaving = filterKeys(addressesOf(settings.masters), (other) => other === name);
  return changeOf(withRetirements(withSharedBalancers(pending, settings, false), leaving), {
    ...settings,
    masters,
  });
}

/** Checks whether this master could be retired. Refusals that remain after accepting all risks need a repair. */
export function checkRetirement(
  name: string,
  { world, change }: Observation,
  secondsOf: (step: Step) => number,
  findings: readonly Finding[] = [],
): RetirementAnswer {
  const before = allWithRole(change, "master");
  const result = runPreflightChecks(world, change, before, resourceChain);
  const against = [...result.refusals, ...result.transient];
  const { acknowledge } = change.settings;
  // Never suggest accepting the risk of an unreachable host (it may still be running), of a member that is down (it
  // needs repair), of a lost encryption key, or of a check that could not run.
  const risks = missingRisks(against.filter(({ code }) => !code.endsWith("-query-failed"))).filter(
    (risk) => !/^(?:host-gone|member-down|key-lost):/.test(risk),
  );
  const accepted = {
    ...change,
    settings: { ...change.settings, acknowledge: [...acknowledge, ...risks] },
  };
  const withRisks = risks.length === 0 ? result : runPreflightChecks(world, accepted, before, resourceChain);
  const faults = [...withRisks.refusals, ...withRisks.transient];
  const { notes, routine = [], left = [], degraded = [], dependents } = withRisks;
  const seconds =
    faults.length > 0 ? undefined : undefinedIfRefused(() => retirementSeconds(world, accepted, before, secondsOf));
  const reasons = faults.length > 0 ? faults : against;
  // A failure that may clear within a minute is not worth a look while its likely cause is known.
  const causes = findings.filter((each) => !isFailedCheck(each));
  const symptoms = causes.length > 0 ? withRisks.transient : [];
  const obstacles = reasons.filter(
    (reason) =>
      !memberCountRisks.includes(reason.code) &&
      !symptoms.includes(reason) &&
      !causes.some((cause) => followsFrom(reason, cause)),
  );
  return {
    name,
    answer: faults.length > 0 ? "no" : risks.length > 0 ? "with a risk" : "yes",
    against: refusalTexts(reasons),
    obstacles: refusalTexts(obstacles),
    risks,
    ...(faults.length > 0 || risks.length === 0
      ? {}
      : { accept: acknowledgeLine(acknowledge, findStaleRisks({ world, change }), risks) }),
    ...(seconds === undefined ? {} : { seconds: Math.round(seconds) }),
    ...(dependents && world.storage && { dependents: [...dependents] }),
    uncheckedDependents: findDependents(name, world, change).unchecked.map(({ text }) => escapeAsOneLine(text)),
    leftToYou: [...describeCauses(degraded), ...left],
    toKnow: notes.filter((note) => !routine.includes(note)),
  };
}

function retirementSeconds(
  world: World,
  change: Change,
  before: HostAddresses,
  secondsOf: (step: Step) => number,
): number {
  const parts = declaredResources(retirementChain, change.settings).map(({ kind, inputs }) => ({
    type: kind.type,
    beside: kind.beside,
    steps: kind.plan(world, change, inputs, resourceChain),
  }));
  return outlineOf({ world, change, before, parts, notes: [], left: [], secondsOf }).seconds;
}

/** @param backups the time of each host's newest complete backup on this machine, in ms since the epoch */
export function hostStates(
  { world, change }: Observation,
  findings: readonly Finding[],
  backups: Readonly<Record<string, number>>,
): HostState[] {
  const members = currentEtcdMembers(world, change);
  const balancers = filterKeys(world.balancers, (name) => isApiBalancer(name, world, change));
  // A load balancer that is down is not a fault of a master, even of one on the same host.
  const isOfBalancer = (each: Finding) => partOf(rootOf(each))?.endsWith("balancer") && componentOf(each) !== "node";
  const ofStaying = findings.filter((each) => staysAs(each.host, change, "master") && !isFailedCheck(each));
  return Object.entries(allWithRole(change, "master")).map(([name, address]) => {
    const facts = world.hosts[name];
    const { node, others = [] } = aliasesByHost(change)[name] ?? {};
    const member = members?.find((candidate) => candidate.name === name);
    const own = ofStaying.filter((each) => each.host === name && !isOfBalancer(each));
    // A deeper cause is not listed again if a failing part already has its fix.
    const explained = new Set(own.filter(componentOf).map(rootOf));
    const listed = own.filter((fault) => componentOf(fault) ?? !explained.has(fault));
    const faults = listed.map((fault) => {
      const [part = "host", fix] = [componentOf(fault), joinSentences(rootOf(fault).explanation.fix ?? [])];
      return { part, problem: fault.explanation.summary, fix };
    });
    const common = {
      name,
      address,
      called: [...new Set([...(node === undefined ? [] : [node]), ...others])],
      pools: mapValues(balancers, (_facts, balancer) => poolState(balancer, name, world, change)),
      ...(backups[name] === undefined ? {} : { backup: new Date(backups[name]).toISOString() }),
      healthy: faults.length === 0,
      ...(own[0] && { fault: own[0].code === "not-checked" ? "unknown" : (partOf(own[0]) ?? "host") }),
      faults,
      cordoned: cordonedMasters(world, change).includes(name),
      retiring: leavesAs(name, change, "master"),
    };
    if (!isReachable(facts)) return { ...common, api: facts?.unreachable ?? "not checked", etcd: "unknown" };
    const ends = facts.certificates.flatMap((certificate) => certificate.ends ?? []);
    // Without a healthy member there is no member list, so it is not known who is a member.
    const withoutList =
      name in allEtcdHosts(change) ? (facts.etcd || isFreshInstall(facts) ? "not healthy" : "unknown") : "none";
    const inList = member === undefined ? "none" : !member.healthy ? "not healthy" : member.leader ? "leads" : "member";
    const etcd = members === undefined ? withoutList : inList;
    return {
      ...common,
      api: facts.readiness.ready ? "ready" : facts.readiness.seen,
      etcd,
      ...(ends.length === 0 ? {} : { certificateEnds: new Date(Math.min(...ends) * 1000).toISOString() }),
    };
  });
}

function poolState(balancer: string, name: string, world: World, change: Change): HostState["pools"][string] {
  const facts = world.balancers[balancer];
  if (!isReachable(facts) || facts.stats === undefined) return "unknown";
  const lines = toggleableApiLines(facts.config, identityAtBalancer(facts, name, change));
  const rows = facts.stats;
  if (lines.length === 0) return "not there";
  return lines.every((line) => isServerUp(rows, line)) ? "up" : "not up";
}
