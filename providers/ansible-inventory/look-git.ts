/** Asks git how an inventory of this machine stands in its work tree. Reads only. */
import { homedir } from "node:os";
import type { Change, World } from "../change/world.ts";
import { isReachable } from "../openshift/host/facts.ts";
import { largestFile } from "../openshift/host/framed-answers.ts";
import {
  type InventoryFacts,
  editableFiles,
  inventoryFiles,
  keptCopiesProbe,
  withGitFacts,
  withKeptCopies,
} from "../openshift/inventory/facts.ts";
import { gitProbe, readGitFacts } from "../openshift/inventory/git.ts";
import { type ScriptRunner, askHost } from "../remote/host/host.ts";
import { thisMachine } from "../remote/machine/local-host.ts";
import { hasUncommittedFiles } from "./plan-commit.ts";

/** The inventory, if it is of this machine, with what git says; with kept copies, where what is not committed may be of an earlier run. */
export async function askWorkTree({ inventory }: World, change: Change, home = homedir()): Promise<Partial<World>> {
  if (!isReachable(inventory) || change.settings.inventory.host !== undefined) return {};
  const known = await askGit(inventory, home);
  const isRead =
    inventoryFiles(known).some(({ former }) => former !== undefined) || !hasUncommittedFiles(known, change);
  return { inventory: isRead ? known : await readKeptCopies(thisMachine, known) };
}

/** Without an answer it is in no work tree: git is asked for a courtesy. Never throws. */
export async function askGit(facts: InventoryFacts, home = homedir()): Promise<InventoryFacts> {
  const paths = editableFiles(facts).map(({ path, real = path }) => real);
  const asked = { what: "asking git for the inventory", deadline: 30, limit: 8 * largestFile };
  const said = await askHost(thisMachine, gitProbe(paths, home), asked, (stdout) => readGitFacts(stdout, paths.length));
  return "unreachable" in said ? facts : withGitFacts(facts, said);
}

/** Without an answer there are no copies. Never throws. */
export async function readKeptCopies(machine: ScriptRunner, facts: InventoryFacts): Promise<InventoryFacts> {
  const asked = { what: "reading kept copies of the inventory", deadline: 60, limit: 8 * largestFile };
  const read = await askHost(machine, keptCopiesProbe(facts), asked, (stdout) => withKeptCopies(facts, stdout));
  return "unreachable" in read ? facts : read;
}
