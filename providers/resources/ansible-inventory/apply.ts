/** Edits and commits the Ansible inventory, and moves files out of and back into its `host_vars` folder. */
import { homedir } from "node:os";
import { posix } from "node:path";
import { originalHostVarsPath } from "../../cluster/inventory/facts.ts";
import { commitScript } from "../../cluster/inventory/git.ts";
import type { StepContext } from "../../engine/lifecycle/session.ts";
import { remoteHostOf, savedCopyPath } from "../../engine/lifecycle/step-context.ts";
import type { Step } from "../../engine/model/step.ts";
import { encodeText } from "../../formats/text/encoding.ts";
import { sh } from "../../formats/text/quote.ts";
import { replaceFile } from "../../remote/host/files.ts";
import type { ScriptRunner } from "../../remote/host/host.ts";
import { localRunner } from "../../remote/machine/local-host.ts";

/** Replaces an inventory file unless it changed after it was read. Keeps a backup copy, and deletes surplus copies. */
export async function replaceInventoryFile(context: StepContext, step: Step<"edit-inventory">): Promise<void> {
  const { edit, real, surplus } = step;
  const machine = inventoryMachine(context, step);
  const backupPath = await findUnusedCopyPath(machine, savedCopyPath(context, real));
  // The second pattern matches the temporary file, which remains if the machine loses power.
  await ignoreOnMachine(machine, posix.dirname(real), ["*.before-*.cfg", "/.*.????????????"]);
  await replaceFile(machine, {
    path: real,
    expected: edit.before.sha256,
    content: encodeText(edit.after),
    backupPath,
    remove: surplus.filter((path) => posix.dirname(path) === posix.dirname(real)),
    deadline: 60,
  });
}

/** Does what `ignoreInGit` does, on any host. It needs no git, and also covers a repository that is created later. */
export const ignoreInGitScript = (folder: string, patterns: readonly string[]): string => sh`cd -- ${folder} || exit 1
[ ! -L .gitignore ] || { echo "$PWD/.gitignore is a symbolic link, which git does not read. Replace it with a file." >&2; exit 1; }
[ -e .gitignore ] || { : >.gitignore && { chown --reference=. .gitignore 2>/dev/null || :; }; } || exit 1
for pattern in ${patterns}; do
  sed 's/^[#!] *//' .gitignore | grep -qxF -e "$pattern" && continue
  { [ -z "$(tail -c 1 .gitignore)" ] || echo; printf '%s\\n' "$pattern"; } >>.gitignore || exit 1
done`;

const ignoreOnMachine = (machine: ScriptRunner, folder: string, patterns: readonly string[]): Promise<unknown> =>
  machine.run(ignoreInGitScript(folder, patterns), { what: `updating ${folder}/.gitignore`, deadline: 30 });

/** Prints an unused backup name. It must end in `.cfg`, or openshift-ansible would read the copy as an inventory. */
export const unusedCopyPathScript = (path: string): string => sh`n=1; to=${path}.cfg
while [ -e "$to" ] || [ -L "$to" ]; do n=$((n + 1)); to=${path}.$n.cfg; done
printf %s "$to"`;

async function findUnusedCopyPath(machine: ScriptRunner, path: string): Promise<string> {
  const options = { what: `finding an unused name for the backup copy ${path}`, deadline: 30 };
  return (await machine.ask(unusedCopyPathScript(path), options)).stdout;
}

const inventoryMachine = (context: StepContext, { local, host }: { local: boolean; host: string }): ScriptRunner =>
  local ? localRunner : remoteHostOf(context, host);

/** A missing file was already moved by an earlier run. */
export function moveHostVarsScript(path: string, folder: string): string {
  const destination = posix.join(folder, posix.basename(path));
  return sh`[ -e ${path} ] || [ -L ${path} ] || exit 0
[ -d ${folder} ] || mkdir -m 700 -- ${folder} || exit 1
if [ -e ${destination} ] || [ -L ${destination} ]; then echo ${destination} already exists >&2; exit 1; fi
mv -T -- ${path} ${destination} && [ ! -e ${path} ] && { [ -e ${destination} ] || [ -L ${destination} ]; }`;
}

/** Moves retired hosts' `host_vars` files into a subfolder. */
export async function moveHostVars(context: StepContext, step: Step<"move-host-vars">): Promise<void> {
  for (const path of step.paths) {
    const folder = posix.join(posix.dirname(path), `retired-${context.session.run}`);
    await ignoreOnMachine(inventoryMachine(context, step), posix.dirname(path), ["/retired-[0-9]*/"]);
    const options = { what: `moving ${path} to ${folder}`, deadline: 30 };
    await inventoryMachine(context, step).run(moveHostVarsScript(path, folder), options);
  }
}

export function restoreHostVarsScript(path: string): string {
  const destination = originalHostVarsPath(path);
  return sh`if [ -e ${destination} ] || [ -L ${destination} ]; then echo ${destination} already exists >&2; exit 1; fi
mv -T -- ${path} ${destination} && { rmdir -- ${posix.dirname(path)} 2>/dev/null || :; }`;
}

/** Moves a returning host's variable files back into `host_vars`, without overwriting any existing file. */
export async function restoreHostVars(context: StepContext, step: Step<"restore-host-vars">): Promise<void> {
  for (const path of step.paths) {
    const options = { what: `moving ${path} back into host_vars`, deadline: 30 };
    await inventoryMachine(context, step).run(restoreHostVarsScript(path), options);
  }
}

/** @throws RemoteError if git does not commit, for example because a hook rejects it or no author is configured */
export async function commitInventory(_context: StepContext, step: Step<"commit-inventory">): Promise<void> {
  await localRunner.run(commitScript(step.commit, homedir()), {
    what: "committing the inventory to git",
    deadline: 120,
  });
}
