/** The plan as a JSON document with every detail, for programs and for the person who approves it. */
import { z } from "zod";
import { withRole } from "../../formats/roles.ts";
import { escapeControls } from "../../formats/text/quote.ts";
import { sha256Hex } from "../../formats/text/sha256.ts";
import { onlyLeavingAs } from "../model/change-edits.ts";
import {
  hasOperation,
  leavingHosts,
  leavingMembers,
  rejoiningMasters,
  returningHosts,
  returningMasters,
  stayingAs,
} from "../model/change-hosts.ts";
import { leavingNodeNames } from "../model/nodes.ts";
import { currentEtcdMembers } from "./cluster-status.ts";
import { type Plan, dependentsInChange, newlyLeavingHosts, goneMasterWarnings, outlineOf } from "./outline.ts";
import { planHash } from "./plan-hash.ts";
import { diffInStep, editsOfStep } from "./steps.ts";

const textSchema = z.string();
const textList = z.array(textSchema);
const secondsSchema = z.number().nonnegative();

const fileSchema = z.object({
  path: textSchema,
  before: textSchema.describe("SHA-256 of the file as it was seen"),
  after: textSchema.describe("SHA-256 of the file as it will be"),
  diff: textSchema.describe("Unified diff; what looks secret is masked"),
});
const stepSchema = z.object({
  host: textSchema,
  title: textSchema,
  commands: textList.describe("What is run there, as far as it is known beforehand"),
  notes: textList,
  files: z.array(fileSchema).describe("Files that are replaced"),
});
const partSchema = z.object({
  what: textSchema,
  on: textSchema,
  seconds: secondsSchema,
  open: textList.describe("What is due besides the steps: a host that was left behind and could not be asked since"),
  steps: z.array(stepSchema),
});
const masterSchema = z.object({
  name: textSchema,
  address: textSchema,
  leaves: z.boolean(),
  etcd: z.enum(["leader", "member", "none"]),
});
export const planSchema = z
  .object({
    format: z.literal(1),
    plan: textSchema.describe("Names the plan: equal as long as every file, command and host of it is"),
    made: textSchema.describe("ISO 8601"),
    title: textSchema,
    warnings: textList.optional().describe("Signs that the change may be a mistake"),
    standing: textSchema,
    seconds: secondsSchema,
    restoreFrom: z
      .number()
      .int()
      .optional()
      .describe("The part that removes a member of etcd, counted from 1: from there on its data never comes back"),
    goingBack: textSchema.optional().describe("How the change is undone"),
    cluster: z.object({
      balancers: textList,
      masters: z.array(masterSchema),
      etcd: textList.describe("Its other hosts"),
      membersLeave: textList.optional().describe("Hosts of which only the member of etcd leaves"),
      membersJoin: textList.optional().describe("Masters whose members are joined again"),
      nodesLeave: textList.optional().describe("Nodes that are retired"),
      mastersReturn: textList.optional().describe("Retired masters that come back"),
    }),
    parts: z.array(partSchema),
    accepted: textList.describe("Names of the risks that were acknowledged"),
    leftToYou: textList.describe("What no step does"),
    toKnow: textList,
  })
  .describe("A plan of openshift-masters");

export type PlanDocument = z.infer<typeof planSchema>;
export type StepDocument = z.infer<typeof stepSchema>;

/** Returns a suffix such as `; undone by putting the line back`, or an empty string. */
export const formatUndoHint = ({ goingBack }: PlanDocument): string =>
  goingBack === undefined ? "" : `; ${goingBack}`;

export function planDocument(plan: Plan, createdAt: Date): PlanDocument {
  const outline = outlineOf(plan);
  const { title, warnings, standing, parts, seconds, restoreFrom, goingBack, accepted } = outline;
  const escapeAll = (lines: readonly string[]): string[] => lines.map((line) => escapeControls(line));
  return {
    format: 1,
    plan: planHash(outline, plan.change),
    made: createdAt.toISOString(),
    title,
    ...(warnings.length > 0 && { warnings: escapeAll(warnings) }),
    standing,
    seconds: Math.round(seconds),
    ...(restoreFrom === undefined ? {} : { restoreFrom }),
    ...(goingBack !== "" && { goingBack }),
    cluster: clusterInPlan(plan),
    parts: parts.map(({ brief, steps, open, seconds }) => ({
      what: escapeControls(brief.what),
      on: escapeControls(brief.on),
      seconds: Math.round(seconds),
      open: escapeAll(open),
      steps: steps.map((step) => ({
        host: step.host,
        title: escapeControls(step.title),
        commands: escapeAll(step.commands ?? []),
        notes: escapeAll(step.notes ?? []),
        files: editsOfStep(step).map((edit) => ({
          path: edit.before.path,
          before: edit.before.sha256,
          after: sha256Hex(edit.after),
          diff: diffInStep(step, edit),
        })),
      })),
    })),
    accepted: [...accepted],
    leftToYou: escapeAll([
      ...goneMasterWarnings(plan).map((warning) => `never ${warning}`),
      ...(plan.degraded ?? []),
      ...plan.left,
    ]),
    toKnow: escapeAll([...dependentsInChange(plan.change), ...(plan.room ?? []), ...plan.notes]),
  };
}

function clusterInPlan({ world, change, before }: Plan): PlanDocument["cluster"] {
  const members = currentEtcdMembers(world, change) ?? [];
  const leavingNames = newlyLeavingHosts(onlyLeavingAs(change, "master"), before);
  const removedMemberNames = leavingMembers(change);
  const joiningMembers = [...rejoiningMasters(change), ...Object.keys(withRole(returningHosts(change), "etcd"))];
  const masters = {
    ...stayingAs(change, "master"),
    ...returningMasters(change),
    ...Object.fromEntries(leavingNames.map((name) => [name, leavingHosts(change)[name]?.address ?? ""])),
  };
  return {
    balancers: Object.keys(change.settings.loadBalancers),
    masters: Object.entries(masters).map(([name, address]) => {
      const member = members.find((candidate) => candidate.name === name);
      const etcd = member === undefined ? "none" : member.leader ? "leader" : "member";
      return { name, address, leaves: leavingNames.includes(name), etcd };
    }),
    etcd: members.filter(({ name }) => !(name in masters)).map(({ name }) => name),
    ...(removedMemberNames.length > 0 && { membersLeave: removedMemberNames }),
    ...(joiningMembers.length > 0 && { membersJoin: joiningMembers }),
    ...(hasOperation(change, "nodeRemoval") && { nodesLeave: leavingNodeNames(change) }),
    ...(hasOperation(change, "return") && { mastersReturn: Object.keys(returningHosts(change)) }),
  };
}
