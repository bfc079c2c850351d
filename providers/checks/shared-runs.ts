/**
 * Decides which operations may share one `pulumi up`. Removals can always be combined, and the user can turn any return
 * or rejoin into a removal in the configuration. So there is always a sequence of runs that works.
 */
import { isFreshInstall } from "../cluster/master/facts.ts";
import { type DecisionInput, settleOperation } from "../engine/ledger/decision.ts";
import { type OperationPhase, operationPhase } from "../engine/ledger/kinds.ts";
import {
  type Ledger,
  type ListedOperation,
  type OperationUpdate,
  editsOnlyLists,
  isHostFinished,
  isReturn,
  listOperations,
  onlyListEdits,
  updateOperations,
} from "../engine/ledger/ledger.ts";
import { stayingMasters } from "../engine/model/change-hosts.ts";
import { balancerWarning } from "../engine/model/declared-hosts.ts";
import { identityOf } from "../engine/model/identity.ts";
import { hasMember } from "../engine/model/members.ts";
import { groupBy } from "../formats/collections.ts";
import { isReachable } from "../formats/facts.ts";
import { mastersWithoutEtcd } from "../formats/settings.ts";
import type { Paragraphs } from "../formats/text/explained-error.ts";
import { pulumiCli } from "../formats/text/own-command.ts";
import { truncatedList } from "../formats/text/quote.ts";
import type { RefusalCode } from "../formats/text/refusal-codes.ts";
import { type Remedy, Refusal } from "../formats/text/refusal.ts";
import { listsEtcdHost } from "./etcd/members.ts";
import { isDisabledInPools, isMissingFromLists } from "./list-of-masters/returns.ts";

const returnKinds = ["return", "reversal", "replacement"] as const;
const rejoinKinds = ["rejoin", "late rejoin"] as const;
/** These only add a working master to the lists and pools that lack it. */
const listingKinds: readonly OperationPhase[] = ["adoption", "late return"];

type Conflict = readonly [
  kinds: readonly OperationPhase[],
  otherKinds: readonly OperationPhase[],
  code: RefusalCode,
  unless?: (arrival: RunOperation, input: DecisionInput) => boolean,
];

/** The combinations of operations that need separate runs. All others may run together. */
const conflicts: readonly Conflict[] = [
  [["return", "replacement"], ["return", "replacement"], "restore-not-alone"],
  [returnKinds, ["retirement", "member removal", ...rejoinKinds, ...listingKinds], "restore-not-alone"],
  // A returning master would not be added to the files of a half-retired master. A replaced master is still in them.
  [["return", "replacement"], ["reversal"], "restore-not-alone", isReplacementInEtcdUrls],
  [
    ["addition"],
    ["addition", ...returnKinds, ...rejoinKinds, "member removal", "node retirement"],
    "addition-not-alone",
  ],
  [["rejoin"], ["rejoin"], "join-not-alone"],
  [rejoinKinds, ["retirement", "member removal"], "join-not-alone"],
  [[...returnKinds, ...rejoinKinds], ["node retirement"], "node-not-alone"],
];

/** Some commands include the name of every leaving node, and a command line is limited to 128 KiB. */
const maxLeavingNodes = 100;

interface RunOperation extends ListedOperation {
  readonly kind: OperationPhase;
  /** The operation has not started, so the user can postpone it by reverting the configuration change. */
  readonly isNew: boolean;
}

export interface CombinedOperations {
  readonly ledger: Ledger;
  readonly refusals: readonly Refusal[];
  readonly manualSteps: readonly string[];
}

/** Checks which retirements and returns can share this run. `presentNodes` lists leaving nodes that still have a Node. */
export function combineOperations(
  decidedLedger: Ledger,
  input: DecisionInput,
  presentNodes: readonly string[],
): CombinedOperations {
  const presentNodeSet = new Set(presentNodes);
  const operations = listOperations(decidedLedger)
    .filter(({ name, role, operation }) => operation.state === "open" && (role !== "node" || presentNodeSet.has(name)))
    .map((entry) => asRunOperation(entry, input));
  const hasKind = (...kinds: readonly OperationPhase[]): boolean => operations.some(({ kind }) => kinds.includes(kind));
  const hasOtherWork = operations.some(({ kind }) => kind !== "late return");
  const hasReturn = operations.some(({ operation }) => isReturn(operation) && !isHostFinished(operation));
  const updates = new Map<string, OperationUpdate>();
  const left: string[] = [];
  for (const { name, kind, operation } of operations) {
    const isAfterReturn = hasReturn && isHostFinished(operation);
    if (!listingKinds.includes(kind) || !(hasOtherWork || isAfterReturn)) continue;
    const hasWork = !isReturn(operation) || isMissingFromLists(name, input) || isDisabledInPools(name, input);
    // The master already works, so adding it to host lists and pools can wait until the more urgent work is done.
    const isMoveUndone = operation.kind === "addition" && hasKind(...returnKinds);
    const mustWait = hasKind("replacement") || isAfterReturn || isMoveUndone;
    if (!hasWork) updates.set(operation.id, settleOperation(operation, input));
    else if (mustWait) updates.set(operation.id, { state: "waiting" });
    else if (isReturn(operation) && !hasKind(...returnKinds)) updates.set(operation.id, onlyListEdits);
    if (hasWork && mustWait)
      left.push(
        `After this run, run \`${pulumiCli("up")}\` again to add ${name} to the configuration files and load balancers that do not list this master yet.`,
      );
  }
  for (const { name } of operations.filter((item) => hasStaleEtcdEntry(item, input)))
    left.push(
      `After this run, run \`${pulumiCli("up")}\` again to remove ${name} from the configuration files that list the etcd members.`,
    );
  const openOperations = operations.filter(({ operation }) => (updates.get(operation.id)?.state ?? "open") === "open");
  return {
    ledger: updateOperations(decidedLedger, ({ operation }) => updates.get(operation.id)),
    refusals: [
      ...refuseConflict(openOperations, input),
      ...refuseSameHostConflict(openOperations, input),
      ...refuseTooManyNodes(presentNodeSet.size),
    ],
    manualSteps: left,
  };
}

const hasStaleEtcdEntry = ({ name, operation }: RunOperation, input: DecisionInput): boolean =>
  isReturn(operation) && !operation.roles.includes("etcd") && isListedAsMember(name, input);

function isReplacementInEtcdUrls({ name, kind }: RunOperation, input: DecisionInput): boolean {
  return kind === "replacement" && isListedAsMember(name, input);
}

const isListedAsMember = (name: string, { world, change }: DecisionInput): boolean =>
  stayingMasters(change).some((master) => listsEtcdHost(world.hosts[master], identityOf(name, change)));

function asRunOperation(entry: ListedOperation, input: DecisionInput): RunOperation {
  const { name, role, operation } = entry;
  const kind = operationPhase(entry, input);
  const storedOperation = input.ledger.hosts[name]?.operations?.[role];
  // Calling an addition off can wait, because the new master can be finished.
  const isOpen = storedOperation?.state === "open" && storedOperation.kind !== "addition";
  const hasStarted = isOpen || storedOperation?.id === operation.id;
  // In the first run, any retirement was begun by an earlier run whose Pulumi state is lost, so it is not new.
  const isNew = !hasStarted && !input.isFirstRun && !editsOnlyLists(operation);
  const facts = input.world.hosts[name];
  const isLost = role === "master" && kind !== "addition" && (!isReachable(facts) || isFreshInstall(facts));
  // Undoing the removal of an unhealthy member would only lead to the advice to remove it.
  const isSick =
    (kind === "retirement" || kind === "member removal") &&
    isReachable(facts) &&
    facts.etcd?.healthy !== true &&
    hasMember(name, input.world, input.change) === true;
  return {
    ...entry,
    kind,
    isNew: isNew && !isLost && !isSick && kind !== "replacement" && !listingKinds.includes(kind),
  };
}

/** A new kind may share a run with any other, unless it is entered in `conflicts` too. */
const kindTitles: Readonly<Record<OperationPhase, string>> = {
  retirement: "the retirement",
  "member removal": "the removal of the etcd member",
  "node retirement": "the retirement",
  return: "the restore",
  reversal: "the restore",
  replacement: "the replacement",
  addition: "the addition",
  rejoin: "the etcd rejoin",
  "late rejoin": "the etcd rejoin",
  "late return": "the restore",
  adoption: "the adoption",
};

const hostsOf = (operations: readonly RunOperation[]): string[] => operations.map(({ name }) => name);
const namesOf = (operations: readonly RunOperation[]): string => truncatedList(hostsOf(operations), 3);

const describeOperations = (operations: readonly RunOperation[]): string =>
  [...groupBy(operations, ({ kind }) => kindTitles[kind])]
    .map(([title, group]) => `${title} of ${namesOf(group)}`)
    .join(" and ");

/** Only the first conflict is reported, because resolving it may resolve the others too. */
function refuseConflict(operations: readonly RunOperation[], input: DecisionInput): Refusal[] {
  for (const [kinds, otherKinds, code, unless] of conflicts) {
    const arrivals = operations.filter((item) => kinds.includes(item.kind) && unless?.(item, input) !== true);
    const otherOperations = operations.filter((item) => otherKinds.includes(item.kind) && item !== arrivals[0]);
    if (arrivals.length === 0 || otherOperations.length === 0) continue;
    const firstOperations = arrivals.filter((item) => !otherOperations.includes(item));
    const { fix, remedy } = conflictAdvice(arrivals, otherOperations, input);
    // Another refusal may have advised the removal, for a fault that is not known here. Undoing it would be a loop.
    const mayBeUrgent =
      otherOperations.every(({ isNew, kind }) => isNew && (kind === "retirement" || kind === "member removal")) &&
      arrivals.every(({ kind }) => kind !== "reversal");
    const otherOrder = mayBeUrgent ? [conflictAdvice(arrivals, [], input)] : [];
    const explanation = {
      summary: "The stack configuration contains changes that need separate runs.",
      details: `A single run cannot combine ${describeOperations(firstOperations)} with ${describeOperations(otherOperations)}.`,
      fix: [
        fix,
        ...otherOrder.flatMap((advice) => [
          `If a fault means that ${describeOperations(otherOperations)} cannot wait, do this instead:`,
          advice.fix,
        ]),
      ].flat(),
    };
    return [new Refusal(code, explanation, { remedies: [remedy, ...otherOrder.map((advice) => advice.remedy)] })];
  }
  return [];
}

function conflictAdvice(
  arrivals: readonly RunOperation[],
  otherOperations: readonly RunOperation[],
  input: DecisionInput,
): { fix: Paragraphs; remedy: Remedy } {
  const up = `\`${pulumiCli("up")}\``;
  const postponableGroup = [otherOperations, arrivals].find(
    (operations) => operations.length > 0 && operations.every(({ isNew }) => isNew),
  );
  if (postponableGroup !== undefined) {
    const fix = `Make one change at a time. Undo your change for ${namesOf(postponableGroup)} in the stack configuration and run ${up}. Then make that change again in a second run.`;
    return { fix, remedy: { do: "undo-edit", hosts: hostsOf(postponableGroup) } };
  }
  const lostMasters = arrivals.filter(({ kind }) => kind === "replacement");
  if (lostMasters.length > 0) return replacementAdvice(lostMasters, input);
  const names = namesOf(arrivals);
  const [action, edit, result] = arrivals.some(({ role }) => role === "etcd")
    ? ["leave-etcd" as const, "add `etcd: false` to the entry", "without an etcd member"]
    : ["delete-entry" as const, "delete the entry", "retired"];
  const fix = [
    `Postpone ${describeOperations(arrivals)}. To do that, temporarily ${edit} of ${names} in \`openshift-masters:masters\` and run ${up}. That run leaves ${names} ${result}, and finishes any other change.`,
    `Then undo this temporary edit${arrivals.length === 1 ? "" : " for one master at a time,"} and run ${up} again.`,
  ];
  return { fix, remedy: { do: action, hosts: hostsOf(arrivals) } };
}

function replacementAdvice(masters: readonly RunOperation[], { isFirstRun, change }: DecisionInput) {
  const names = namesOf(masters);
  const isSingle = masters.length === 1;
  const risks = masters.map(({ name }) => `\`host-gone:${name}\``);
  // The first run retires an undeclared master only if it is unreachable, so the machine must be powered off.
  const powerOffAdvice = isFirstRun
    ? `${isSingle ? `The new machine for ${names}` : "Each new machine"} must be unreachable during the retirement. Power it off. `
    : "";
  const fix = [
    `Split the work into separate runs. First retire ${names}. Retirements can share a run. Then restore ${names} onto the new ${isSingle ? "machine" : "machines"}.`,
    `${powerOffAdvice}Delete ${names} from \`openshift-masters:masters\` and run \`${pulumiCli("up")}\`. You may be asked to accept the ${isSingle ? "risk" : "risks"} ${truncatedList(risks, 3)}.`,
    ...(isFirstRun ? masters.map(({ name }) => balancerWarning(name, change)) : []),
    `After that run, ${isFirstRun ? `power ${isSingle ? "the" : "each"} new machine on again, and ` : ""}add ${names} to the list again${isSingle ? "" : ", one master per run"}.`,
  ];
  const retire: Remedy = { do: "delete-entry", hosts: hostsOf(masters) };
  return { fix, remedy: isFirstRun ? { do: "power-off" as const, hosts: retire.hosts, and: retire } : retire };
}

function refuseSameHostConflict(operations: readonly RunOperation[], { change }: DecisionInput): Refusal[] {
  const members = new Set(operations.flatMap(({ name, kind }) => (kind === "member removal" ? [name] : [])));
  return operations.flatMap(({ name, kind, operation }) => {
    if (kind === "node retirement" && members.has(name)) {
      const explanation = {
        summary: `${name} cannot be retired as a node and as an etcd host in the same run.`,
        details: "You deleted the host from both `openshift-masters:nodes` and `openshift-masters:etcd.hosts`.",
        fix: `Put one of its two entries back into the stack configuration and run \`${pulumiCli("up")}\`. Then delete that entry and run \`${pulumiCli("up")}\` again.`,
      };
      const remedies = (["nodes", "etcd.hosts"] as const).map((list): Remedy => ({ do: "declare", host: name, list }));
      return new Refusal("node-not-alone", explanation, { about: name, remedies });
    }
    const keepsMember = isReturn(operation) && kind !== "late return" && operation.roles.includes("etcd");
    if (!keepsMember || !mastersWithoutEtcd(change.settings).includes(name)) return [];
    const explanation = {
      summary: `${name} cannot be restored with \`etcd: false\` while it is still an etcd member.`,
      fix: [
        "Do one of the following in `openshift-masters:masters`:",
        `- Delete the entry of ${name} and run \`${pulumiCli("up")}\` to finish retiring the master. Then add the entry again.`,
        "- Restore the master without `etcd: false`, and add that setting in a later run.",
      ],
    };
    return new Refusal("restore-not-alone", explanation, { about: name, remedies: ["delete-entry", "keep-etcd"] });
  });
}

export function refuseTooManyNodes(count: number): Refusal[] {
  const explanation = {
    summary: `This change would retire ${count} nodes, but the limit is ${maxLeavingNodes} per run.`,
    fix: "Put the extra nodes back into `openshift-masters:nodes`, and retire them in a later run.",
  };
  return count > maxLeavingNodes ? [new Refusal("nodes-too-many", explanation)] : [];
}
