/** Asks `ansible-inventory` what the planned edit does, on copies on the machine that has the inventory. */
import { leavingIdentities } from "../../actions/inventory/leaving.ts";
import { type FileReplacement, isReachable } from "../../cluster/host/facts.ts";
import {
  type AnsibleAnswer,
  type ExpectedHosts,
  type FileBeforeAndAfter,
  ansibleCheckInput,
  ansibleCheckScript,
  ansibleTimeout,
  readAnsibleAnswer,
} from "../../cluster/inventory/ansible-check.ts";
import {
  type InventoryFacts,
  type InventoryFileFacts,
  editableFiles,
  inventoryFiles,
} from "../../cluster/inventory/facts.ts";
import type { LookAccess } from "../../engine/lifecycle/fact-access.ts";
import type { AnsibleCheck, InventoryProbes } from "../../engine/lifecycle/probes.ts";
import { identityOf } from "../../engine/model/identity.ts";
import type { Change, World } from "../../engine/model/world.ts";
import { leavingNamesIn } from "../../formats/inventory/edit.ts";
import { namesInInventory } from "../../formats/inventory/files.ts";
import { groupsKeptWith } from "../../formats/inventory/model/leave-group.ts";
import { messageOf } from "../../formats/text/refusal.ts";
import { sha256Hex } from "../../formats/text/sha256.ts";
import { encodeLike, originalBytes } from "../../remote/host/files.ts";
import type { ScriptRunner } from "../../remote/host/host.ts";
import { thisMachine } from "../../remote/machine/local-host.ts";
import { findOwnChanges } from "./own-changes.ts";
import type { PlannedEdit } from "./plan-commit.ts";
import { planReturnAfter } from "./plan-return.ts";
import { namesOfLeaving, planRemoval } from "./plan.ts";
import { withTexts } from "./returning.ts";

/** Ansible takes seconds to start, and says the same of the same bytes: a run's answers, by the hash of the question. */
const answersOfRun = new WeakMap<LookAccess, Map<string, string>>();

/** The part `ansible` of the world, when the inventory is to be edited. Never throws. */
export async function askAnsible(session: LookAccess, world: World, change: Change): Promise<Partial<World>> {
  const { host, address } = change.settings.inventory;
  const machine = host === undefined ? thisMachine : session.host(host, address ?? host);
  const known = answersOfRun.get(session) ?? new Map<string, string>();
  answersOfRun.set(session, known);
  return askAnsibleOn(machine, world, change, known, session.driver.probes);
}

export async function askAnsibleOn(
  machine: ScriptRunner,
  world: World,
  change: Change,
  known = new Map<string, string>(),
  probes: Pick<InventoryProbes, "ansible"> = { ansible: compareInAnsible },
): Promise<Partial<World>> {
  const { inventory } = world;
  if (!isReachable(inventory)) return {};
  const compare = (facts: InventoryFacts, planned: readonly PlannedEdit[], expected: ExpectedHosts) => {
    const edits = planned.flatMap(({ path, text }) =>
      editableFiles(facts).flatMap((before) => (before.path === path ? [{ before, after: text }] : [])),
    );
    return probes.ansible(machine, { inventory: facts, edits, expected, known });
  };
  try {
    const ownChanges = findOwnChanges(inventory, world, change);
    const removals = planRemoval(inventory, world, change, ownChanges).edits;
    const out =
      removals.length === 0 ? undefined : await compare(inventory, removals, hostsTakenOut(inventory, change));
    if (out !== undefined && "difference" in out) return { ansible: out };
    const { edits } = planReturnAfter(removals, { inventory, world, change }, ownChanges);
    if (edits[0] === undefined) return out === undefined ? {} : { ansible: out };
    // the return is compared with what the removal leaves, so that a difference belongs to one of the two
    const { back } = edits[0];
    const between = { ...inventory, texts: withTexts(inventory.texts, removals) };
    const then = withTexts(between.texts, edits).read();
    const names = new Set(back.flatMap((name) => [...namesInInventory(then, identityOf(name, change))]));
    const answer = await compare(between, edits, { names, back: true });
    return { ansible: { ...("agrees" in answer ? (out ?? answer) : answer), back, ...(out && { alsoOut: true }) } };
  } catch (error) {
    return { ansible: { unanswered: messageOf(error) } };
  }
}

function hostsTakenOut(inventory: InventoryFacts, change: Change): ExpectedHosts {
  const hosts = leavingIdentities(change);
  const onlyEtcd = namesOfLeaving(
    inventory,
    hosts.filter((host) => host.onlyEtcd),
  );
  const all = inventory.texts.read();
  const keeps = new Map(
    [...leavingNamesIn(all, hosts).keeps].map(([name, kept]) => [name, groupsKeptWith(all.resolved, kept)]),
  );
  return { names: namesOfLeaving(inventory, hosts), onlyEtcd, keeps, back: false };
}

const textAfterEdits = (edits: readonly FileReplacement[], { path, text }: InventoryFileFacts): string =>
  edits.find(({ before }) => before.path === path)?.after ?? text;

export async function compareInAnsible(
  machine: ScriptRunner,
  { inventory, edits, expected, known }: AnsibleCheck,
): Promise<AnsibleAnswer> {
  const strays = (inventory.strays ?? []).filter(({ path }) => edits.some(({ before }) => before.path === path));
  const files = [...inventoryFiles(inventory), ...strays].map((file): FileBeforeAndAfter => {
    const before = originalBytes(file);
    return { path: file.path, before, after: encodeLike(before, textAfterEdits(edits, file)) };
  });
  const [script, stdin] = [ansibleCheckScript(files), ansibleCheckInput(files)];
  const question = `${sha256Hex(script)} ${sha256Hex(stdin)}`;
  const options = { what: "asking ansible-inventory", deadline: 2 * ansibleTimeout + 20, stdin, limit: 256 * 2 ** 20 };
  const stdout = known.get(question) ?? (await machine.ask(script, options)).stdout;
  const answer = readAnsibleAnswer(stdout, expected);
  // a time-out, or a program that was missing, may be over
  if ("agrees" in answer) known.set(question, stdout);
  return answer;
}
