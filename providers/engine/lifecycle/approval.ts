/** Refuses a run if its plan, or a file that the plan edits, has changed since the approval, or if it is partial. */
import { existsSync, readFileSync, writeFileSync } from "node:fs";
import type { z } from "zod";
import { groupBy } from "../../formats/collections.ts";
import { pulumiCli } from "../../formats/text/own-command.ts";
import { Refusal } from "../../formats/text/refusal.ts";
import { approvedPlanEnvVar, hasApprovedPlan } from "../../remote/record/origin.ts";
import { noDecision } from "../ledger/decision.ts";
import { type Ledger, listOperations } from "../ledger/ledger.ts";
import { approvalSchema } from "../ledger/schema.ts";
import { inventoryHost } from "../model/inventory.ts";
import type { Change, World } from "../model/world.ts";
import { type PlanDocument, planDocument, planSchema } from "../pages/document.ts";
import { truncateItems } from "../pages/layout.ts";
import type { Plan } from "../pages/outline.ts";
import { fixedPartsOf, planId } from "../pages/plan-hash.ts";
import { allDependenciesOf } from "./declared-resources.ts";
import type { ResourceCall } from "./resource-call.ts";
import type { Session } from "./session.ts";

/** The environment variable with the path to which a preview writes its plan as JSON. */
export const planFileVariable = "OPENSHIFT_MASTERS_PLAN";

/** What a preview writes to that file. `approval` names the plan whose approval lets this one be applied. */
export const previewedPlanSchema = planSchema.extend({ approval: approvalSchema });

/**
 * Saves the plan if that was requested, and returns its id.
 * @param call the last resource, or the first in a preliminary run
 * @throws Refusal unless this plan was approved, or is the rest of the approved plan
 */
export function requireApproval(plan: Plan, call: ResourceCall): string {
  const [id, path, begun] = [planId(plan), process.env[planFileVariable], begunApproval(call)];
  if (path === undefined && !(approvedPlanEnvVar in process.env)) return id;
  const [parts, allowed] = [fixedPartsOf(plan), new Set(begun?.parts)];
  const excess = begun ? [...parts].flatMap(([hash, text]) => (allowed.has(hash) ? [] : text)) : [];
  const approval = begun && excess.length === 0 ? begun : { plan: id, parts: [...parts.keys()] };
  if (path !== undefined)
    writeFileSync(path, JSON.stringify({ ...planDocument(plan, new Date()), approval }), { mode: 0o600 });
  refuseUnlessApproved(approval.plan, excess);
  return id;
}

/** Returns the stored approval if this run has it too, its run has not ended, and no other operation has begun since. */
function begunApproval({ session, kind, newOperations }: ResourceCall): Ledger["approval"] {
  const { ledger } = session.sharedFacts.decision ?? noDecision;
  const { approval } = ledger;
  const open = listOperations(ledger).filter(({ operation }) => operation.state === "open");
  // The last resource stores an operation only when a run has reached its end.
  const unfinished = kind.endsRun ? newOperations : open;
  const began = new Set(approval?.operations);
  const isSame = [...open, ...unfinished].every(({ operation }) => began.has(operation.id));
  return approval?.plan === process.env[approvedPlanEnvVar] && unfinished.length > 0 && isSame ? approval : undefined;
}

/** Adds the approval of this update to the ledger that its first resource stores, before any host changes. */
export function withApproval(ledger: Ledger): Ledger {
  if (!hasApprovedPlan()) return ledger;
  const operations = listOperations(ledger).map(({ operation }) => operation.id);
  return { ...ledger, approval: { ...requirePreviewedPlan().approval, operations } };
}

/** @param excess what keeps the current plan from being the rest of the approved one */
function refuseUnlessApproved(id: string, excess: readonly string[] = []): void {
  const approvedId = process.env[approvedPlanEnvVar] ?? id;
  if (approvedId === id) return;
  throw new Refusal("not-approved", {
    summary: "The current plan is not the plan that was approved.",
    details: [
      `The approved plan has the id ${approvedId}, but the current plan has the id ${id}.`,
      ...(excess.length === 0 ? [] : ["An earlier run began the approved plan, but what remains differs from it in:"]),
      ...truncateItems(excess, 10, "see the current plan").map((text) => `- ${text}`),
    ],
    fix: `Review the current plan with \`${pulumiCli("preview")}\`, and approve that plan if it is correct.`,
  });
}

export const refuseUnplanned = (): Refusal =>
  new Refusal("not-approved", {
    summary: "The preview made no plan for the cluster, so no change to it is approved.",
    details:
      "A preview makes no plan while a setting depends on a resource that does not exist yet, or if --target or --exclude skips the control plane.",
    fix: `Once those resources exist, run \`${pulumiCli("preview")}\` without these options, and approve its plan.`,
  });

/**
 * Returns the plan that the preview of this update has saved. A preview without errors proves nothing by itself,
 * because Pulumi may have skipped its checks. @throws Refusal unless that is the approved plan
 */
export function requirePreviewedPlan(): z.infer<typeof previewedPlanSchema> {
  const path = process.env[planFileVariable];
  if (path === undefined || !existsSync(path)) throw refuseUnplanned();
  const plan = previewedPlanSchema.parse(JSON.parse(readFileSync(path, "utf8")));
  refuseUnlessApproved(plan.approval.plan);
  return plan;
}

/** Refuses an update if, since its preview, a file has changed, or a preliminary run has become due or needless. */
export function outdatedApprovalRefusals(world: World, change: Change, isPreliminary: boolean): Refusal[] {
  if (process.env[approvedPlanEnvVar] === undefined) return [];
  const plan = requirePreviewedPlan();
  const fix = `Review the new plan with \`${pulumiCli("preview")}\`, and approve that plan if it is correct.`;
  if ((plan.recovery ?? false) !== isPreliminary)
    return [
      new Refusal("not-approved", { summary: "A host has failed or come back since the plan was approved.", fix }),
    ];
  return changedFiles(plan, world, change).map((file) => {
    const summary = `${file} has changed since the plan was approved.`;
    const details = "The approved plan edits this file, and is based on its earlier content.";
    return new Refusal("file-changed", { summary, details, fix }, { about: file });
  });
}

export function changedFiles({ parts }: Pick<PlanDocument, "parts">, world: World, change: Change): string[] {
  const currentFiles = new Map<string, FileHash>([
    ...[world.hosts, world.balancers, world.nodes].flatMap((hosts) =>
      Object.entries(hosts).flatMap(([host, facts]) =>
        filesIn(facts).map((file) => [`${host}: ${file.path}`, file] as const),
      ),
    ),
    ...filesIn(world.inventory).map((file) => [`${inventoryHost(change)}: ${file.path}`, file] as const),
  ]);
  const plannedEdits = parts.flatMap(({ steps }) =>
    steps.flatMap(({ host, files }) => files.map(({ path, before }) => ({ where: `${host}: ${path}`, before }))),
  );
  // Only a file's first planned edit is compared with the current file, because later edits build on the first.
  const firstEdits = [...groupBy(plannedEdits, ({ where }) => where).values()].map(([edit]) => edit);
  return firstEdits.flatMap(({ where, before }) =>
    (currentFiles.get(where)?.sha256 ?? before) === before ? [] : where,
  );
}

interface FileHash {
  readonly path: string;
  readonly sha256: string;
}

/** Finds every object with a `path` and a `sha256` in the collected facts, at any depth. */
function filesIn(facts: unknown): FileHash[] {
  if (typeof facts !== "object" || facts === null || ArrayBuffer.isView(facts)) return [];
  const files =
    "path" in facts && "sha256" in facts && typeof facts.path === "string" && typeof facts.sha256 === "string"
      ? [{ path: facts.path, sha256: facts.sha256 }]
      : [];
  return [...files, ...Object.values(facts).flatMap(filesIn)];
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
