/** The inventory is edited, committed, and cleared of a retired host's variables, on this machine or on another. */
import { homedir } from "node:os";
import { posix } from "node:path";
import { placeOfHostVars } from "../../cluster/inventory/facts.ts";
import { commitScript } from "../../cluster/inventory/git.ts";
import type { StepContext } from "../../engine/lifecycle/session.ts";
import { remoteHostOf, keptCopyPath } from "../../engine/lifecycle/step-context.ts";
import type { Step } from "../../engine/model/step.ts";
import { sh } from "../../formats/text/quote.ts";
import { encodeLike, originalBytes, replaceFile } from "../../remote/host/files.ts";
import type { ScriptRunner } from "../../remote/host/host.ts";
import { thisMachine } from "../../remote/machine/local-host.ts";

/**
 * Replaces a file of the inventory, if it is still what was read. The old one is kept under a name that Ansible does
 * not read, should the folder be an inventory; older copies beyond the number that is kept go, once the new file is
 * proved.
 */
export async function replaceInventoryFile(context: StepContext, step: Step<"edit-inventory">): Promise<void> {
  const { edit, real, surplus } = step;
  const machine = inventoryMachine(context, step);
  const keepAs = await findFreeName(machine, keptCopyPath(context, real));
  await replaceFile(machine, {
    path: real,
    expected: edit.before.sha256,
    content: encodeLike(originalBytes(edit.before), edit.after),
    keepAs,
    remove: surplus.filter((path) => posix.dirname(path) === posix.dirname(real)),
    deadline: 60,
  });
}

/** The ending must stay the last: openshift-ansible reads `hosts.cfg.~1~` in a folder. */
async function findFreeName(machine: ScriptRunner, path: string): Promise<string> {
  const script = sh`n=1; to=${path}.cfg
while [ -e "$to" ] || [ -L "$to" ]; do n=$((n + 1)); to=${path}.$n.cfg; done
printf %s "$to"`;
  return (await machine.ask(script, { what: `looking for a name to keep ${path}`, deadline: 30 })).stdout;
}

const inventoryMachine = (context: StepContext, { local, host }: { local: boolean; host: string }): ScriptRunner =>
  local ? thisMachine : remoteHostOf(context, host);

/** Moves the variables of retired hosts into a folder beside them; a missing path was moved already. */
export async function moveHostVars(context: StepContext, step: Step<"move-host-vars">): Promise<void> {
  for (const path of step.paths) {
    const folder = posix.join(posix.dirname(path), `retired-${context.session.run}`);
    const to = posix.join(folder, posix.basename(path));
    const script = sh`[ -e ${path} ] || [ -L ${path} ] || exit 0
[ -d ${folder} ] || mkdir -m 700 -- ${folder} || exit 1
if [ -e ${to} ] || [ -L ${to} ]; then echo ${to} is there already >&2; exit 1; fi
mv -T -- ${path} ${to} && [ ! -e ${path} ] && { [ -e ${to} ] || [ -L ${to} ]; }`;
    await inventoryMachine(context, step).run(script, { what: `moving ${path} aside`, deadline: 30 });
  }
}

/** Never in place of variables that are there. */
export async function restoreHostVars(context: StepContext, step: Step<"restore-host-vars">): Promise<void> {
  for (const path of step.paths) {
    const to = placeOfHostVars(path);
    const script = sh`if [ -e ${to} ] || [ -L ${to} ]; then echo ${to} is there already >&2; exit 1; fi
mv -T -- ${path} ${to} && { rmdir -- ${posix.dirname(path)} 2>/dev/null || :; }`;
    await inventoryMachine(context, step).run(script, { what: `moving ${path} back`, deadline: 30 });
  }
}

/** @throws RemoteError when git does not commit: a hook says no, nobody is configured as author, … */
export async function commitInventory(_context: StepContext, step: Step<"commit-inventory">): Promise<void> {
  await thisMachine.run(commitScript(step.commit, homedir()), { what: "committing the inventory", deadline: 120 });
}
