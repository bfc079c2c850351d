/** Checks invariant 6: an administrator who only follows the advice in refusals reaches a change that is accepted. */
import { type Refusal, type Remedy, missingRisks } from "../../../providers/formats/text/refusal.ts";
import { type StackConfig, hostEntriesOf, hostLists } from "../../../simulator/config.ts";
import { reachableAt } from "../../../simulator/driver/probes.ts";
import { mergeEncryptionKeys } from "../../../simulator/model/encryption.ts";
import { releaseAddress } from "../../../simulator/model/floating-address.ts";
import { setPower } from "../../../simulator/model/install.ts";
import type { Machine } from "../../../simulator/model/machine.ts";
import { setPeerUrls } from "../../../simulator/model/restored-apart.ts";
import { cureMachine, disarmAlarms } from "../../../simulator/model/sickness.ts";
import { shortName } from "../../../simulator/model/texts.ts";
import type { Stack } from "../stack.ts";
import type { Violation } from "./violation.ts";

export interface AdvisedAction {
  readonly label: string;
  apply(stack: Stack): void;
}

/** Applies a remedy. What the model cannot do, such as most commands or a repair of a deleted machine, has no effect. */
export function applyRemedy(stack: Stack, remedy: Remedy, accepted: StackConfig): void {
  if ("hosts" in remedy) for (const host of remedy.hosts) hostActions[remedy.do](stack, host, accepted);
  else if (remedy.do === "declare") declareHost(stack, remedy);
  else if (remedy.do === "acknowledge") acknowledge(stack, remedy.risk);
  else if (remedy.do === "clear-state") stack.restoreState();
  else if (remedy.do === "restart-later") stack.configure({ restart: "later" });
  else if (remedy.do === "disarm") disarmAlarms(stack.cluster);
  const [, id, url] = (remedy.do === "run" && /member update (\S+) '?--peer-urls=([^\s']+)/.exec(remedy.command)) || [];
  if (url) setPeerUrls(stack.cluster, id, [url]);
  if (remedy.and) applyRemedy(stack, remedy.and, accepted);
}

/** @param accepted the configuration of the last `up` that was not refused */
type HostEffect = (stack: Stack, host: string, accepted: StackConfig) => unknown;

const changeMachine =
  ({ powered, ...fields }: Partial<Machine>): HostEffect =>
  ({ cluster }, host) => {
    const machine = cluster.findMachine(host);
    if (machine === undefined) return;
    setPower(cluster, Object.assign(machine, fields), powered ?? machine.powered);
    if (powered !== false) cureMachine(cluster, machine);
  };

const hostActions: Record<Extract<Remedy, { hosts: unknown }>["do"], HostEffect> = {
  "undo-edit": (stack, host, accepted) => {
    stack.deleteLine(host);
    for (const list of hostLists) {
      const entry = hostEntriesOf(accepted, list)[host];
      if (entry) stack.putLine(host, entry, list);
    }
  },
  "delete-entry": (stack, host) => stack.deleteLine(host, "masters").deleteLine(host, "etcd"),
  "delete-balancer": (stack, host) => stack.deleteLine(host, "loadBalancers"),
  "leave-etcd": ({ config }, host) => Object.assign(config.masters[host] ?? {}, { etcd: false }),
  "keep-etcd": ({ config }, host) => delete config.masters[host]?.etcd,
  repair: changeMachine({ powered: true, ssh: true, commandError: undefined, missingFiles: [] }),
  "repair-etcd": changeMachine({ etcdFault: undefined }),
  save: (stack, host) => stack.saveHost(host),
  "remove-member": ({ cluster }, host) => cluster.removeMember(cluster.memberOn(cluster.machine(host))?.id ?? ""),
  "release-address": ({ cluster, config }, host) =>
    releaseAddress(cluster, cluster.machine(host), Object.keys(config.masters)),
  "merge-keys": ({ cluster }, host) => mergeEncryptionKeys(cluster, cluster.machine(host)),
  "power-off": changeMachine({ powered: false }),
};

/** If the remedy has no address, the administrator looks up the machine's real one. */
function declareHost(stack: Stack, remedy: Extract<Remedy, { do: "declare" }>): void {
  const { host, list, address = stack.cluster.findMachine(host)?.address } = remedy;
  if (address !== undefined) stack.putLine(host, { address }, list === "etcd.hosts" ? "etcd" : list);
}

function acknowledge(stack: Stack, risk: string): void {
  stack.acknowledge(...new Set([...stack.config.acknowledge, risk]));
  // The error page says that `host-gone` is for a machine that is permanently off, so power it off.
  for (const machine of stack.cluster.machines)
    if (!machine.ssh && risk === `host-gone:${machine.name}`) setPower(stack.cluster, machine, false);
}

function describeRemedy({ and, ...remedy }: Remedy): string {
  return (
    shortName([...new Set(Object.values(remedy).flat())].join(" ").trim()) + (and ? `, ${describeRemedy(and)}` : "")
  );
}

/** Refusals are meant to be fixed in order, so this uses the remedies of only the first, but the risks of all. */
function remediesToTry({ config }: Stack, reasons: readonly Refusal[]): Remedy[] {
  const acknowledgeAll = missingRisks(reasons)
    .filter((risk) => !config.acknowledge.includes(risk))
    .reduceRight<Remedy[]>(([and], risk) => [{ do: "acknowledge", risk, ...(and && { and }) }], []);
  return [...acknowledgeAll, ...(reasons[0]?.remedies ?? []).filter((remedy) => remedy.do !== "acknowledge")];
}

/** Serializes everything that a move can change, ignoring the order of the configuration's entries. */
function fingerprint({ config, state, cluster }: Stack): string {
  const lines = hostLists.map((list) => Object.entries(hostEntriesOf(config, list)).sort());
  const machines = cluster.machines.map(({ address, powered, etcdFault, sickness, missingFiles = [] }) => [
    reachableAt(cluster, address) !== undefined,
    powered,
    etcdFault,
    sickness,
    missingFiles,
  ]);
  return JSON.stringify([
    lines,
    config.acknowledge.toSorted(),
    config.restart,
    machines,
    cluster.machines.map(({ keepalived, loadedKeys, keys }) => [keepalived, loadedKeys, keys.entries]),
    cluster.alarms,
    cluster.members.map(({ peerURLs }) => peerURLs),
    state.settings === undefined,
  ]);
}

/** If the search needs more trials than this, its result is "undecided". */
const maxTrials = 30;

export type AdviceOutcome =
  | { readonly moves: readonly AdvisedAction[] }
  /** Some advice cannot be simulated, such as running a playbook. */
  | { readonly undecided: true }
  | { readonly violation: Violation };

/**
 * Tries all sequences of remedies, breadth-first, until Preflight accepts the change.
 * @param unfollowed receives `<code>: <kind>` for each remedy that has no effect on the model, and `<code>: no data`
 * for each refusal without remedies
 */
export async function followAdvice(
  start: Stack,
  accepted: StackConfig,
  reasons: readonly Refusal[],
  unfollowed: string[] = [],
): Promise<AdviceOutcome> {
  const seen = new Set([fingerprint(start)]);
  const queue = [{ stack: start, reasons, moves: [] as readonly AdvisedAction[] }];
  const codes = new Set<string>();
  let isUndecided = false;
  for (const { stack, reasons: given, moves } of queue) {
    const { code = "", remedies = [] } = given[0] ?? {};
    codes.add(code);
    if (remedies.length === 0) unfollowed.push(`${code}: no data`);
    const trials = [];
    for (const remedy of remediesToTry(stack, given)) {
      const next = { label: describeRemedy(remedy), apply: (target: Stack) => applyRemedy(target, remedy, accepted) };
      const trial = stack.copy();
      next.apply(trial);
      const key = fingerprint(trial);
      if (key !== fingerprint(stack)) {
        trials.push({ next, trial, key });
        continue;
      }
      unfollowed.push(`${code}: ${remedy.do}`);
      // A person can do more of these than the model, which repairs only the etcd faults that it has injected.
      isUndecided ||= ["manual", "run", "repair-etcd"].includes(remedy.do);
    }
    for (const { next, trial, key } of trials) {
      if (seen.has(key)) continue;
      if (seen.add(key).size > maxTrials) return { undecided: true };
      const result = await trial.preflight();
      if (result.refusal === "") return { moves: [...moves, next] };
      queue.push({ stack: trial, reasons: result.reasons, moves: [...moves, next] });
    }
    isUndecided ||= trials.length === 0 || remedies.length === 0;
  }
  if (isUndecided) return { undecided: true };
  return { violation: { invariant: 6, kind: "the refusals lead in a circle", detail: [...codes].join(" → ") } };
}
