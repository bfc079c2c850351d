/** The plan as a JSON document with every detail, for programs and for the person who approves it. */
import { z } from "zod";
import { apiPod, controllersPod } from "../../cluster/paths.ts";
import { ifReachable, isReachable } from "../../formats/facts.ts";
import { withRole } from "../../formats/roles.ts";
import { haproxiesIn } from "../../formats/settings.ts";
import { invocation } from "../../formats/text/invocation.ts";
import { escapeAsOneLine, escapeControls } from "../../formats/text/quote.ts";
import { onlyLeavingAs } from "../model/change-edits.ts";
import {
  hasOperation,
  leavesAs,
  leavingHosts,
  leavingMembers,
  rejoiningMasters,
  returningHosts,
  returningMasters,
  stayingAs,
} from "../model/change-hosts.ts";
import { currentEtcdMembers } from "../model/members.ts";
import { isLeavingNode, leavingNodeNames } from "../model/nodes.ts";
import type { Step } from "../model/step.ts";
import { isAcknowledgedGone } from "../model/world.ts";
import { type Plan, dependentsInChange, goneMasterWarnings, newlyLeavingHosts, outlineOf } from "./outline.ts";
import { planId } from "./plan-hash.ts";
import { stepDocument } from "./steps.ts";

const textSchema = z.string();
const textList = z.array(textSchema);
const secondsSchema = z.number().nonnegative();

const fileSchema = z.object({
  path: textSchema,
  before: textSchema.describe("SHA-256 of the file before the edit"),
  after: textSchema.describe("SHA-256 of the file after the edit"),
  diff: textSchema.describe("Unified diff, with possible secrets masked"),
});
const stepSchema = z.object({
  host: textSchema,
  title: textSchema,
  commands: textList.describe("The commands that run on the host, as far as they are known in advance"),
  notes: textList,
  files: z.array(fileSchema).describe("The files that the step edits"),
});
const partSchema = z.object({
  what: textSchema,
  on: textSchema,
  seconds: secondsSchema,
  open: textList.describe("Pending work that has no steps yet, such as work on a host that is still unreachable"),
  steps: z.array(stepSchema),
});
const masterSchema = z.object({
  name: textSchema,
  address: textSchema,
  leaves: z.boolean(),
  etcd: z.enum(["leader", "member", "none"]),
  apiStopped: z.literal(true).optional().describe("Set if the master leaves, and its API server is already stopped"),
});
export const planSchema = z
  .object({
    format: z.literal(1),
    plan: textSchema.describe("The plan's id. It changes only if the plan's files, commands or hosts change"),
    stack: textSchema.optional(),
    made: textSchema.describe("When the plan was made, in ISO 8601"),
    title: textSchema,
    continues: textSchema.optional().describe("Set if an earlier run began the change. It says what is already done"),
    warnings: textList.optional().describe("Warnings about an outage, or about a change that may be a mistake"),
    recovery: z.literal(true).optional().describe("Set if the run only starts what a retirement had stopped"),
    standing: textSchema,
    seconds: secondsSchema,
    restoreFrom: z
      .number()
      .int()
      .optional()
      .describe(
        "The number of the first item in `parts` that removes an etcd member, counting from 1. From this item on, undoing the change requires the host to rejoin etcd as a new member. The old member's data cannot be used again",
      ),
    goingBack: textSchema.optional().describe("How to undo the change"),
    cluster: z.object({
      balancers: textList,
      masters: z.array(masterSchema),
      etcd: textList.describe("The etcd hosts that are not masters"),
      membersLeave: textList.optional().describe("The hosts whose etcd member is removed, without retiring a master"),
      membersJoin: textList.optional().describe("The masters that rejoin etcd"),
      nodesLeave: textList.optional().describe("The nodes that are retired"),
      mastersReturn: textList.optional().describe("The retired masters that are restored"),
    }),
    parts: z.array(partSchema),
    accepted: textList.describe("The names of the acknowledged risks"),
    leftToYou: textList.describe("Manual steps, which the run does not do"),
    toKnow: textList,
  })
  .describe("A plan made by openshift-masters");

export type PlanDocument = z.infer<typeof planSchema>;

/** Returns a suffix such as `; to undo, …`, or an empty string. Unlike the terminal page, it says where an entry is. */
export function formatUndoHint({ goingBack }: PlanDocument): string {
  if (goingBack === undefined) return "";
  const list = "`openshift-masters:masters` in the stack configuration";
  return `; ${goingBack}`
    .replace(/the (entry|entries) back$/, `the deleted $1 back into ${list}`)
    .replace(/the (entry|entries) again$/, `the added $1 from ${list}`);
}

export function planDocument(plan: Plan, createdAt: Date): PlanDocument {
  const { title, warnings, standing, parts, seconds, restoreFrom, goingBack, accepted } = outlineOf(plan);
  const [continues] = doneSoFar(plan);
  const escapeMessages = (messages: readonly string[]): string[] => messages.map(escapeAsOneLine);
  return {
    format: 1,
    plan: planId(plan),
    ...(invocation.stackName !== undefined && { stack: invocation.stackName }),
    made: createdAt.toISOString(),
    title,
    ...(continues !== undefined && { continues }),
    ...(plan.heading && { recovery: true }),
    ...(warnings.length > 0 && { warnings: escapeMessages(warnings) }),
    standing,
    seconds: Math.round(seconds),
    ...(restoreFrom === undefined ? {} : { restoreFrom }),
    ...(goingBack !== "" && { goingBack }),
    cluster: clusterInPlan(plan),
    parts: parts.map(({ brief, steps, open, seconds }) => ({
      what: escapeControls(brief.what),
      on: escapeControls(brief.on),
      seconds: Math.round(seconds),
      open: escapeMessages(open),
      steps: steps.map(stepDocument),
    })),
    accepted: [...accepted],
    leftToYou: escapeMessages([...goneMasterWarnings(plan), ...(plan.degraded ?? []), ...plan.left]),
    toKnow: escapeMessages([...dependentsInChange(plan.change), ...(plan.room ?? []), ...plan.notes]),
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
      const leaves = leavingNames.includes(name);
      const isStopped = leaves && ifReachable(world.hosts[name])?.pods.includes(apiPod.manifest) === false;
      return { name, address, leaves, etcd, ...(isStopped && { apiStopped: true as const }) };
    }),
    etcd: members.filter(({ name }) => !(name in masters)).map(({ name }) => name),
    ...(removedMemberNames.length > 0 && { membersLeave: removedMemberNames }),
    ...(joiningMembers.length > 0 && { membersJoin: joiningMembers }),
    ...(hasOperation(change, "nodeRemoval") && { nodesLeave: leavingNodeNames(change) }),
    ...(hasOperation(change, "return") && { mastersReturn: Object.keys(returningHosts(change)) }),
  };
}

/** Says what an interrupted run has already done. That follows from the steps that the plan no longer needs. */
export function doneSoFar({ world, change, parts, resumed = [] }: Plan): string[] {
  const steps = parts.flatMap((part) => part.steps);
  const hasPools = Object.keys(haproxiesIn(change.settings)).length > 0;
  // A host that cannot be queried has no steps either, but what runs on it is unknown.
  const isLive = (name: string): boolean =>
    isLeavingNode(name, change) ? !isAcknowledgedGone(name, world, change) : isReachable(world.hosts[name]);
  const isMaster = (name: string): boolean => leavesAs(name, change, "master");
  const hasNode = (name: string): boolean => isMaster(name) || isLeavingNode(name, change);
  const isReturning = (name: string): boolean => name in returningHosts(change);
  const isJoining = (name: string): boolean =>
    rejoiningMasters(change).includes(name) || returningHosts(change)[name]?.roles.includes("etcd") === true;
  const milestones: [text: string, concerns: (name: string) => boolean, Step["do"][], manifest?: string][] = [
    ["controllers stopped", (name) => isMaster(name) && isLive(name), ["disable-manifest"], controllersPod.manifest],
    ["removed from the pools", (name) => hasPools && isMaster(name), ["balance"]],
    ["drained", (name) => hasNode(name) && isLive(name), ["cordon", "drain", "drain-node"]],
    ["API server stopped", (name) => isMaster(name) && isLive(name), ["disable-manifest"], apiPod.manifest],
    ["etcd member removed", (name) => leavesAs(name, change, "etcd"), ["remove-member"]],
    ["Node deleted", hasNode, ["delete-node"]],
    ["etcd member added", isJoining, ["join-member"]],
    ["API server started", isReturning, ["enable-manifest"], apiPod.manifest],
    ["added to the pools", (name) => hasPools && isReturning(name), ["balance"]],
  ];
  if (resumed.length === 0 || steps.length === 0) return [];
  const done = milestones.flatMap(([text, concerns, kinds, manifest]) => {
    const isDue = (step: Step): boolean =>
      kinds.includes(step.do) && (!("manifest" in step) || step.manifest === manifest);
    return resumed.some(concerns) && !steps.some(isDue) ? text : [];
  });
  return [`An earlier run began this change.${done.length === 0 ? "" : ` Already done: ${done.join(", ")}.`}`];
}
