/** With an approved plan, `up` does exactly that plan on exactly the files that it showed, or nothing. */
import { readFileSync } from "node:fs";
import { groupBy } from "../../formats/collections.ts";
import { Refusal } from "../../formats/text/refusal.ts";
import { approvedVariable } from "../../remote/record/origin.ts";
import { inventoryHost } from "../model/inventory.ts";
import type { Change, World } from "../model/world.ts";
import { type PlanDocument, planSchema } from "../pages/document.ts";
import { allBefore } from "./declared-resources.ts";
import type { Session } from "./session.ts";

/** Names the file that a preview writes its plan to, as a document. */
export const planVariable = "OPENSHIFT_MASTERS_PLAN";

/** Why the plan of a preview may not be done; undefined when it is the approved one, or any will do. */
export function refusalUnlessApproved(plan: string): Refusal | undefined {
  const approved = process.env[approvedVariable];
  return approved === undefined || approved === plan
    ? undefined
    : new Refusal(
        "not-approved",
        `the plan is ${plan} now, and ${approved} is approved: look at the new one with preview`,
      );
}

/** Refuses each file that the approved plan edits and that has changed since. */
export function refusalsOfChangedFiles(world: World, change: Change): Refusal[] {
  const path = process.env[planVariable];
  if (process.env[approvedVariable] === undefined || path === undefined) return [];
  const plan = planSchema.parse(JSON.parse(readFileSync(path, "utf8")));
  return changedFiles(plan, world, change).map(
    (file) => new Refusal("file-changed", `${file} has changed since the approved plan was shown`, { about: file }),
  );
}

export function changedFiles({ parts }: Pick<PlanDocument, "parts">, world: World, change: Change): string[] {
  const current = new Map<string, ReadFile>([
    ...[world.hosts, world.balancers, world.nodes].flatMap((hosts) =>
      Object.entries(hosts).flatMap(([host, facts]) =>
        filesIn(facts).map((file) => [`${host}: ${file.path}`, file] as const),
      ),
    ),
    ...filesIn(world.inventory).map((file) => [`${inventoryHost(change)}: ${file.path}`, file] as const),
  ]);
  const edited = parts.flatMap(({ steps }) =>
    steps.flatMap(({ host, files }) => files.map(({ path, before }) => ({ where: `${host}: ${path}`, before }))),
  );
  // a second edit of a file is made on what the first one writes
  const first = [...groupBy(edited, ({ where }) => where).values()].map(([edit]) => edit);
  return first.flatMap(({ where, before }) => ((current.get(where)?.sha256 ?? before) === before ? [] : where));
}

interface ReadFile {
  readonly path: string;
  readonly sha256: string;
}

/** Every file among the facts, wherever it stands in them. */
function filesIn(facts: unknown): ReadFile[] {
  if (typeof facts !== "object" || facts === null || ArrayBuffer.isView(facts)) return [];
  const files =
    "path" in facts && "sha256" in facts && typeof facts.path === "string" && typeof facts.sha256 === "string"
      ? [{ path: facts.path, sha256: facts.sha256 }]
      : [];
  return [...files, ...Object.values(facts).flatMap(filesIn)];
}

/** Set on a lab, a run may do a part of the chain. */
const partsVariable = "OPENSHIFT_MASTERS_PARTS";

/** @throws Refusal when `--target` or `--exclude` skipped earlier resources, and with them checks or backups */
export function requireWholeRun(session: Session, label: string): void {
  if (!session.pages.log.hasEngine || (session.settings.lab && process.env[partsVariable] !== undefined)) return;
  const missing = allBefore(session.chain, session.settings, label).filter(
    (earlier) => !session.learnt.checked.includes(earlier),
  );
  if (missing.length > 0)
    throw new Refusal(
      "run-partial",
      `refused, nothing was touched: this run leaves out ${missing.join(", ")}, without which it is not known whether the change is safe: run \`pulumi up\` without --target and --exclude`,
    );
}
