/** Looks at earlier versions of the inventory: in its git work tree, and in the copies that we kept. */
import { homedir } from "node:os";
import { isReachable } from "../../cluster/host/facts.ts";
import { largestFile } from "../../cluster/host/framed-output.ts";
import {
  type InventoryFacts,
  editableFiles,
  inventoryFiles,
  keptCopiesProbe,
  withGitFacts,
  withKeptCopies,
} from "../../cluster/inventory/facts.ts";
import { gitProbe, readGitFacts } from "../../cluster/inventory/git.ts";
import type { InventoryProbes } from "../../engine/lifecycle/probes.ts";
import type { Change, World } from "../../engine/model/world.ts";
import { type ScriptRunner, askHost } from "../../remote/host/host.ts";
import { thisMachine } from "../../remote/machine/local-host.ts";
import { hasUncommittedFiles } from "./own-changes.ts";

/** Adds git's facts to a local inventory, and the kept copies if uncommitted changes may be ours. */
export async function askWorkTree(
  { inventory }: World,
  change: Change,
  probes: Pick<InventoryProbes, "git" | "inventoryCopies">,
): Promise<Partial<World>> {
  if (!isReachable(inventory) || change.settings.inventory.host !== undefined) return {};
  const known = await probes.git(inventory);
  const isRead =
    inventoryFiles(known).some(({ former }) => former !== undefined) || !hasUncommittedFiles(known, change);
  return { inventory: isRead ? known : await probes.inventoryCopies(thisMachine, known) };
}

/** If git does not answer, the inventory counts as outside any work tree. Never throws. */
export async function askGit(facts: InventoryFacts, home = homedir()): Promise<InventoryFacts> {
  const paths = editableFiles(facts).map(({ path, real = path }) => real);
  const options = { what: "asking git for the inventory", deadline: 30, limit: 8 * largestFile };
  const answer = await askHost(thisMachine, gitProbe(paths, home), options, (stdout) =>
    readGitFacts(stdout, paths.length),
  );
  return "unreachable" in answer ? facts : withGitFacts(facts, answer);
}

/** Without an answer there are no copies. Never throws. */
export async function readKeptCopies(machine: ScriptRunner, facts: InventoryFacts): Promise<InventoryFacts> {
  const options = { what: "reading kept copies of the inventory", deadline: 60, limit: 8 * largestFile };
  const read = await askHost(machine, keptCopiesProbe(facts), options, (stdout) => withKeptCopies(facts, stdout));
  return "unreachable" in read ? facts : read;
}
