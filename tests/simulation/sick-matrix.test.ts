/** Each sickness, on each kind of host, in each operation: the run finishes, or each remedy of its refusal leads to the end. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { sicknesses } from "../../simulator/model/sicknesses.ts";
import { smallClusterRisks } from "../../simulator/config.ts";
import { applyRemedy, followAdvice } from "../harness/invariants/advice.ts";
import { canBeSick, makeSick } from "../../simulator/model/sickness.ts";
import { appPod } from "../../simulator/model/workloads.ts";
import { adoptedStack } from "../harness/prepared-stacks.ts";
import { Stack } from "../harness/stack.ts";
import { sampleOf, sampleOfRuns } from "../support/samples.ts";
import { requestedOperations } from "./requests.ts";
import { sickMatrix } from "./sick-matrix.ts";
import { masterName, nodeName, quickUp } from "./support.ts";

/** `n` selects the operation's host: the first master or the fourth. */
const places = [
  { title: "the first master, which it is about", n: 0, remaining: undefined },
  { title: "another host that it is about", n: 1, remaining: undefined },
  { title: "the first master, which remains", n: 1, remaining: masterName(0) },
  { title: "another remaining master", n: 0, remaining: masterName(1) },
];

const subjectOf = (operation: string, n: number): string =>
  ({ "a node's retirement": nodeName(n), "an adoption": masterName(5 + n), "an addition": masterName(7 + n) })[
    operation
  ] ?? masterName(3 * n);

/** @returns whether the run was accepted without further advice */
async function finish(stack: Stack, accepted: Stack["config"]): Promise<boolean> {
  const { reasons } = await stack.preflight();
  if (reasons.length > 0) {
    const way = await followAdvice(stack, accepted, reasons);
    assert.ok("moves" in way, `no way out of: ${reasons[0]?.message ?? ""}`);
    for (const move of way.moves) move.apply(stack);
  }
  await quickUp(stack);
  return reasons.length === 0;
}

for (const [column, [operation, { before, request }]] of sampleOf(
  [...Object.entries(requestedOperations).entries()],
  5,
))
  describe(operation, () => {
    const prepared: Promise<Stack>[] = [];
    // A repair usually leads to the same healthy cluster, whatever the sickness was.
    const finished = new Set<string>();
    const prepare = async (n: number): Promise<Stack> => {
      const stack = await adoptedStack(
        { masters: 5, nodes: 3 },
        { retireNodes: true, acknowledge: [...smallClusterRisks] },
      );
      stack.cluster.pods.push(appPod("shop", nodeName(n)));
      if (before?.(stack, n)) await quickUp(stack);
      return stack;
    };
    const cells = places.flatMap((place) => sicknesses.map((sickness) => ({ ...place, sickness })));
    // The sample has another sickness and place for each operation.
    const start = (column * (sicknesses.length + 2)) % cells.length;
    const sample = sampleOfRuns([...cells.slice(start), ...cells.slice(0, start)], cells.length, 5);
    for (const { title, n, remaining, sickness } of sample)
      it(`${sickness} on ${title}`, async () => {
        const stack = (await (prepared[n] ??= prepare(n))).copy();
        const accepted = structuredClone(stack.config);
        request(stack, n);
        const machine = stack.cluster.machine(remaining ?? subjectOf(operation, n));
        const isSick = canBeSick(machine, sickness);
        if (isSick) makeSick(stack.cluster, machine, sickness);

        const { reasons, refusal, error, violations, steps } = await stack.up({ skipPreview: true });
        const expected = isSick ? sickMatrix[sickness][column]?.[remaining === undefined ? 0 : 1] : "";
        assert.deepEqual(
          [reasons[0]?.code ?? "", error, violations],
          [expected, "", []],
          `${reasons.map(({ code }) => code).join()} ${refusal}${error}`,
        );
        if (reasons[0] === undefined) return;
        assert.deepEqual(steps, []);
        assert.ok(reasons[0].message.includes(machine.name));
        const remedies = reasons[0].remedies.filter((remedy) => remedy.do !== "manual");
        assert.notDeepEqual(remedies, [], `no remedy for ${refusal}`);

        let leftWhileSick = false;
        for (const remedy of remedies) {
          const trial = stack.copy();
          applyRemedy(trial, remedy, accepted);
          const { cluster } = trial;
          const situation = JSON.stringify([trial.config, cluster], (key, value: unknown) =>
            key === "now" || key === "journal" ? undefined : value,
          );
          if (finished.has(situation)) continue;
          finished.add(situation);
          const isWholeWay = await finish(trial, accepted);
          leftWhileSick ||=
            isWholeWay && cluster.machine(machine.name).sickness === sickness && !cluster.findNode(machine.name);
        }
        if (remaining === undefined && operation.endsWith("retirement"))
          assert.ok(leftWhileSick, "the host had to be repaired");
      });
  });
