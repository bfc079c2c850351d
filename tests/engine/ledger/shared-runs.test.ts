/** For operations that cannot share a run, following the refusal's advice literally must produce the desired cluster. */
import assert from "node:assert/strict";
import { it } from "node:test";
import { newMachineRisk, smallClusterRisks } from "../../../simulator/config.ts";
import { killAt } from "../../harness/interruption.ts";
import { reinstall, setPower } from "../../../simulator/model/install.ts";
import { adoptedStack, preparedOnce } from "../../harness/prepared-stacks.ts";
import type { Stack } from "../../harness/stack.ts";
import { assertNoAction, masterName, nodeName, quickUp } from "../../simulation/support.ts";
import { sampleOf } from "../../support/samples.ts";

const [m2, m3, m4, node1] = [masterName(2), masterName(3), masterName(4), nodeName(1)];

type Edit = (stack: Stack) => Stack;

const retire =
  (name: string): Edit =>
  (stack) =>
    stack.deleteLine(name);
const setEtcdFalse =
  (name: string): Edit =>
  (stack) =>
    stack.putLine(name, { etcd: false });
const declare =
  (name: string): Edit =>
  (stack) =>
    stack.putLine(name);
const replace =
  (name: string): Edit =>
  (stack) =>
    stack.acknowledge(
      ...stack.config.acknowledge,
      newMachineRisk(reinstall(stack.cluster, stack.cluster.machine(name))),
    );

/** Changes that are finished before the conflict arises. */
const starts = {
  "five masters": [],
  "one retired": [retire(m4)],
  "two retired": [retire(m3), retire(m4)],
  "one without a member": [setEtcdFalse(m4)],
  "two without a member": [setEtcdFalse(m3), setEtcdFalse(m4)],
  "one of each": [setEtcdFalse(m3), retire(m4)],
} satisfies Record<string, Edit[]>;

const startWith = (start: keyof typeof starts): Promise<Stack> =>
  preparedOnce(`shared runs: ${start}`, async () => {
    const stack = await adoptedStack(
      { masters: 5, nodes: 2 },
      { retireNodes: true, acknowledge: [...smallClusterRisks] },
    );
    for (const edit of starts[start]) edit(stack);
    await quickUp(stack);
    return stack;
  });

interface Conflict {
  readonly start: keyof typeof starts;
  /** A change that is started first, and killed before the given step. */
  readonly interrupted?: readonly [Edit, Parameters<typeof killAt>[0]];
  readonly edits: readonly Edit[];
  readonly code: string;
  readonly wayOut: keyof typeof remedies;
}

/** Each remedy has a pattern that captures the hosts in the advice, and the edit that postpones a host's operation. */
const remedies = {
  postpone: {
    words: /Make one change at a time\. Undo your change for (.*?) in the stack configuration and run/,
    apply: (stack: Stack, name: string, { masters, nodes }: Stack["config"]) => {
      const line = masters[name] ?? nodes[name];
      return line === undefined ? stack.deleteLine(name) : stack.putLine(name, line);
    },
  },
  "retire the lost machine": {
    words:
      /First retire (.*?)\. Retirements can share a run\. Then restore \1 onto the new machines?\. Delete \1 from `openshift-masters:masters` and run/,
    apply: (stack: Stack, name: string) => stack.deleteLine(name),
  },
  "delete the entry": {
    words: /Postpone the restore of (.*?)\. To do that, temporarily delete the entry of \1 in `/,
    apply: (stack: Stack, name: string) => stack.deleteLine(name),
  },
  "remove the member": {
    words: /Postpone the etcd rejoin of (.*?)\. To do that, temporarily add `etcd: false` to the entry of \1 in `/,
    apply: (stack: Stack, name: string) => stack.putLine(name, { etcd: false }),
  },
};

const [returnCode, joinCode, nodeCode] = ["restore-not-alone", "join-not-alone", "node-not-alone"];
const postponed = (code: string, start: Conflict["start"], ...edits: readonly Edit[]): Conflict => ({
  start,
  edits,
  code,
  wayOut: "postpone",
});
const lose =
  (name: string): Edit =>
  (stack) => {
    setPower(stack.cluster, stack.cluster.machine(name), false);
    return stack.deleteLine(name).acknowledge(...stack.config.acknowledge, `host-gone:${name}`);
  };

const conflicts: Readonly<Record<string, Conflict>> = {
  "two returns": postponed(returnCode, "two retired", declare(m3), declare(m4)),
  "a return and a retirement": postponed(returnCode, "one retired", declare(m4), retire(m3)),
  "a return and a member's removal": postponed(returnCode, "one retired", declare(m4), setEtcdFalse(m3)),
  "a return and a rejoin": postponed(returnCode, "one of each", declare(m4), declare(m3)),
  "a return and a replacement": postponed(returnCode, "one retired", declare(m4), replace(m2)),
  "a return and a node's retirement": postponed(nodeCode, "one retired", declare(m4), retire(node1)),
  "two rejoins": postponed(joinCode, "two without a member", declare(m3), declare(m4)),
  "a rejoin and a retirement": postponed(joinCode, "one without a member", declare(m4), retire(m3)),
  "a rejoin and a node's retirement": postponed(nodeCode, "one without a member", declare(m4), retire(node1)),
  "two replacements": {
    start: "five masters",
    edits: [replace(m3), replace(m4)],
    code: returnCode,
    wayOut: "retire the lost machine",
  },
  "an unfinished retirement and a replacement": {
    start: "five masters",
    interrupted: [retire(m4), "remove-member"],
    edits: [replace(m3)],
    code: returnCode,
    wayOut: "retire the lost machine",
  },
  "an unfinished return and a dead master's retirement": {
    start: "one retired",
    interrupted: [declare(m4), "join-member"],
    edits: [lose(m3)],
    code: returnCode,
    wayOut: "delete the entry",
  },
  "an unfinished rejoin and a dead master's retirement": {
    start: "one without a member",
    interrupted: [declare(m4), "join-member"],
    edits: [lose(m3)],
    code: joinCode,
    wayOut: "remove the member",
  },
};

/** Runs `up`, and acknowledges the risks that it reports. */
async function upWithRisks(stack: Stack): Promise<void> {
  const risks = (await stack.preflight()).reasons.flatMap((reason) => reason.risks);
  await quickUp(stack.acknowledge(...stack.config.acknowledge, ...risks));
}

for (const [what, { start, interrupted, edits, code, wayOut: remedy }] of sampleOf(Object.entries(conflicts)))
  void it(`${what}: ${remedy}`, async () => {
    const stack = await startWith(start);
    if (interrupted) await quickUp(interrupted[0](stack), killAt(interrupted[1]));
    const before = structuredClone(stack.config);
    for (const edit of edits) edit(stack);
    const { masters, nodes } = structuredClone(stack.config);

    const [reason = assert.fail("it is not refused")] = (await stack.preflight()).reasons;
    assert.equal(reason.code, code, reason.message);
    const { words, apply } = remedies[remedy];
    const names = words.exec(reason.message)?.[1]?.match(/[\w-]+\.example\.com/g) ?? assert.fail(reason.message);
    for (const name of names) apply(stack, name, before);
    await upWithRisks(stack);
    for (const name of names) {
      const line = masters[name] ?? nodes[name];
      await quickUp(line === undefined ? stack.deleteLine(name) : stack.putLine(name, line));
    }

    await assertNoAction(stack);
    const namesOf = (some: readonly { readonly name: string }[]): string[] => some.map(({ name }) => name).sort();
    const wanted = Object.keys(masters).sort();
    assert.deepEqual(namesOf(stack.cluster.servingMasters), wanted);
    assert.deepEqual(
      namesOf(stack.cluster.voters),
      wanted.filter((name) => masters[name]?.etcd !== false),
    );
    assert.equal(stack.cluster.findNode(node1) !== undefined, node1 in nodes);
  });
