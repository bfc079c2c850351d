/** Checks invariant 6: an administrator who only follows the advice in refusals reaches a change that is accepted. */
import type { Refusal } from "../../providers/formats/text/refusal.ts";
import { type HostList, type StackConfig, hostEntriesOf, hostLists } from "../config.ts";
import { reachableAt } from "../driver/probes.ts";
import { setPower } from "../model/install.ts";
import { shortName } from "../model/texts.ts";
import type { Stack } from "../stack.ts";
import type { Violation } from "./violation.ts";

export interface AdvisedAction {
  readonly label: string;
  apply(stack: Stack): void;
}

interface RefusedRun {
  readonly stack: Stack;
  /** The configuration of the last `up` that was not refused. */
  readonly accepted: StackConfig;
  readonly message: string;
}

const listOf = (config: StackConfig, name: string): HostList | undefined =>
  hostLists.find((list) => name in hostEntriesOf(config, list));

const action = (what: string, name: string, apply: (stack: Stack) => unknown): AdvisedAction => ({
  label: `${what} ${shortName(name)}`,
  apply,
});

function revertEntry({ accepted }: RefusedRun, name: string): AdvisedAction {
  const list = listOf(accepted, name);
  return action("postpone the change of", name, (stack) => {
    stack.deleteLine(name);
    if (list !== undefined) stack.putLine(name, hostEntriesOf(accepted, list)[name], list);
  });
}

/** Declares the host with the entry that the refusal quotes, or else with its previous entry. */
function declareHost(situation: RefusedRun, name: string): AdvisedAction | undefined {
  const { stack, accepted, message } = situation;
  const address = new RegExp(`^ +${name}: \\{ address: ([\\d.]+) \\}`, "m").exec(message)?.[1];
  if (address !== undefined) {
    const list = message.includes("openshift-masters:etcd")
      ? "etcd"
      : message.includes("openshift-masters:nodes")
        ? "nodes"
        : "masters";
    return action("declare", name, (trial) => trial.deleteLine(name).putLine(name, { address }, list));
  }
  if (listOf(accepted, name) !== undefined) return revertEntry(situation, name);
  const isNew = listOf(stack.config, name) === undefined && stack.cluster.findMachine(name) !== undefined;
  return isNew ? action("declare", name, (trial) => trial.putLine(name)) : undefined;
}

const declareAdvice = new RegExp(
  [
    /Put .*back|Set the address back|Add the deleted \w+ back/,
    /Add this entry|List the etcd hosts in|[Aa]dd (?:it|the host|the master) to (?:`openshift-masters:|the stack)/,
    /and (?:then add the entry again|add its new entry)/,
  ]
    .map(({ source }) => source)
    .join("|"),
);

/** Maps the wording of a refusal to the action that it advises for each host that it mentions. */
const advice: readonly (readonly [
  says: RegExp,
  moveFor: (situation: RefusedRun, name: string) => AdvisedAction | undefined,
])[] = [
  [
    /is unreachable|Could not (?:connect to|query)|Make .+ reachable|could not be read/,
    (_situation, name) =>
      action("repair", name, ({ cluster }) => {
        const machine = cluster.findMachine(name);
        if (machine) setPower(cluster, Object.assign(machine, { ssh: true, commandError: undefined }), true);
      }),
  ],
  [
    /Power it off\. Delete /,
    ({ message }, name) =>
      message.includes(`host-gone:${name}`)
        ? action("power off, and delete the line of", name, (trial) => {
            setPower(trial.cluster, trial.cluster.machine(name), false);
            trial.deleteLine(name);
          })
        : undefined,
  ],
  [declareAdvice, declareHost],
  [
    /[Dd]elete (?:its|the|that) entr(?:y|ies)|Delete .+ from `openshift-masters:masters`/,
    (_situation, name) => action("delete the line of", name, (stack) => stack.deleteLine(name)),
  ],
  [
    /`etcd: false`/,
    ({ stack }, name) => {
      const line = stack.config.masters[name];
      const toggled = line?.etcd === false ? { address: line.address } : { ...line, etcd: false };
      return line && action("change `etcd: false` of", name, (trial) => trial.putLine(name, toggled, "masters"));
    },
  ],
  [/one change at a time|Put one of its two entries back/, revertEntry],
  [/`(?:pulumi )?destroy`/, () => action("destroy", "the stack", (stack) => stack.restoreState())],
];

/** Refusals are meant to be fixed in order, so this uses the advice of only the first, but the risks of all. */
function advisedActions(stack: Stack, accepted: StackConfig, reasons: readonly Refusal[]): AdvisedAction[] {
  const risks = reasons.flatMap((reason) => reason.risks).filter((risk) => !stack.config.acknowledge.includes(risk));
  const message = reasons[0]?.message ?? "";
  const mentionedHosts = [...new Set(message.match(/[\w-]+\.example\.com/g))];
  const accept = (trial: Stack): void => {
    trial.acknowledge(...trial.config.acknowledge, ...new Set(risks));
    // The refusal says that `host-gone` is for a machine that is permanently off, so power it off.
    for (const machine of trial.cluster.machines)
      if (!machine.ssh && risks.includes(`host-gone:${machine.name}`)) setPower(trial.cluster, machine, false);
  };
  return [
    ...(risks.length > 0 ? [action("acknowledge", [...new Set(risks)].join(", "), accept)] : []),
    ...advice.flatMap(([pattern, actionFor]) =>
      pattern.test(message)
        ? mentionedHosts.flatMap((name) => actionFor({ stack, accepted, message }, name) ?? [])
        : [],
    ),
  ];
}

/** Serializes everything that a move can change, ignoring the order of the configuration's entries. */
function fingerprint({ config, state, cluster }: Stack): string {
  const lines = hostLists.map((list) => Object.entries(hostEntriesOf(config, list)).sort());
  const unreachable = cluster.machines
    .filter(({ address }) => reachableAt(cluster, address) === undefined)
    .map(({ address }) => address);
  return JSON.stringify([lines, config.acknowledge.toSorted(), unreachable, state.settings === undefined]);
}

/** If the search needs more trials than this, its result is "undecided". */
const maxTrials = 30;

export type AdviceOutcome =
  | { readonly moves: readonly AdvisedAction[] }
  /** Some advice cannot be simulated, such as running a playbook. */
  | { readonly undecided: true }
  | { readonly violation: Violation };

/** Tries all sequences of advised actions, breadth-first, until Preflight accepts the change. */
export async function followAdvice(
  start: Stack,
  accepted: StackConfig,
  reasons: readonly Refusal[],
): Promise<AdviceOutcome> {
  const seen = new Set([fingerprint(start)]);
  const queue = [{ stack: start, reasons, moves: [] as readonly AdvisedAction[] }];
  const codes = new Set<string>();
  let isUndecided = false;
  for (const { stack, reasons: given, moves } of queue) {
    codes.add(given[0]?.code ?? "");
    let hasAdvice = false;
    for (const next of advisedActions(stack, accepted, given)) {
      const trial = stack.copy();
      next.apply(trial);
      const key = fingerprint(trial);
      hasAdvice ||= key !== fingerprint(stack);
      if (seen.has(key)) continue;
      if (seen.add(key).size > maxTrials) return { undecided: true };
      const result = await trial.preflight();
      if (result.refusal === "") return { moves: [...moves, next] };
      queue.push({ stack: trial, reasons: result.reasons, moves: [...moves, next] });
    }
    isUndecided ||= !hasAdvice || /openshift-ansible|[Mm]anually|`etcdctl member remove`/.test(given[0]?.message ?? "");
  }
  if (isUndecided) return { undecided: true };
  return { violation: { invariant: 6, kind: "the refusals lead in a circle", detail: [...codes].join(" → ") } };
}
