/** Asks `ansible-inventory` what the planned edit does, on copies on the machine that has the inventory. */
import type { LookAccess } from "../change/look-access.ts";
import { editsOfStep } from "../change/show.ts";
import type { Change, World } from "../change/world.ts";
import type { AnsibleCheck, InventoryProbes } from "../lifecycle/probes.ts";
import { type FileReplacement, isReachable } from "../openshift/host/facts.ts";
import { identityOf } from "../openshift/host/identity.ts";
import {
  type AnsibleAnswer,
  type FileBeforeAndAfter,
  type ExpectedHosts,
  readAnsibleAnswer,
  ansibleCheckScript,
  ansibleCheckInput,
  ansibleTimeout,
} from "../openshift/inventory/ansible-check.ts";
import { leavingNamesIn } from "../openshift/inventory/edit.ts";
import { type InventoryFacts, type InventoryFileFacts, inventoryFiles } from "../openshift/inventory/facts.ts";
import { namesInInventory } from "../openshift/inventory/files.ts";
import { groupsKeptWithEtcd } from "../openshift/inventory/model/leave-group.ts";
import { encodeLike, originalBytes } from "../remote/host/files.ts";
import type { ScriptRunner } from "../remote/host/host.ts";
import { thisMachine } from "../remote/machine/local-host.ts";
import { messageOf } from "../text/refusal.ts";
import { sha256Hex } from "../text/sha256.ts";
import { leavingIdentities } from "./leaving.ts";
import { missingMasters, planInventoryReturn } from "./plan-return.ts";
import { namesOfLeaving, planInventory } from "./plan.ts";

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
  const compare = (edits: readonly FileReplacement[], expected: ExpectedHosts): Promise<AnsibleAnswer> =>
    probes.ansible(machine, { inventory, edits, expected, known });
  try {
    const out = planInventory(world, change).flatMap(editsOfStep);
    if (out.length > 0) {
      const hosts = leavingIdentities(change);
      const names = namesOfLeaving(inventory, hosts);
      const onlyEtcd = namesOfLeaving(
        inventory,
        hosts.filter((host) => host.onlyEtcd),
      );
      const all = inventory.texts.read();
      const keepsEtcd = { names: leavingNamesIn(all, hosts).keepsEtcd, groups: groupsKeptWithEtcd(all.resolved) };
      return { ansible: await compare(out, { names, onlyEtcd, keepsEtcd, back: false }) };
    }
    const edits = planInventoryReturn(world, change).flatMap(editsOfStep);
    if (edits.length === 0) return {};
    const { back, names } = hostsPutBack(inventory, edits, change);
    return { ansible: { ...(await compare(edits, { names, back: true })), back } };
  } catch (error) {
    return { ansible: { unanswered: messageOf(error) } };
  }
}

/** The hosts that the edits put back, and every name of theirs. */
function hostsPutBack(inventory: InventoryFacts, edits: readonly FileReplacement[], change: Change) {
  const texts = inventory.texts.other(
    inventoryFiles(inventory).map((file) => ({ ...file, text: textAfterEdits(edits, file) })),
  );
  const still = missingMasters({ texts }, change);
  const back = missingMasters(inventory, change).filter((name) => !still.includes(name));
  const then = texts.read();
  const names = new Set(back.flatMap((name) => [...namesInInventory(then, identityOf(name, change))]));
  return { back, names };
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
