/** Collects an inventory's files, variables, git state and backup copies, and checks inventory edits with Ansible. */
import { homedir } from "node:os";
import { posix, resolve } from "node:path";
import { type FileReplacement, type Unreachable, isReachable } from "../../formats/facts.ts";
import { type Variables, noVarsFiles } from "../../formats/inventory/model/inventory.ts";
import { InventoryTexts } from "../../formats/inventory/texts.ts";
import type { Settings } from "../../formats/settings.ts";
import { encodeText } from "../../formats/text/encoding.ts";
import { sha256Hex } from "../../formats/text/sha256.ts";
import { type ScriptRunner, queryHost } from "../../remote/host/host.ts";
import { expandHome } from "../../remote/machine/home.ts";
import { envWithoutSecrets, localRunner } from "../../remote/machine/local-host.ts";
import { maxFileBytes } from "../host/framed-output.ts";
import { copiesQuery } from "../host/kept-copies.ts";
import { parseFramedOutput } from "../host/sections.ts";
import {
  type AnsibleVerdict,
  type AnsibleCheck,
  ansibleCheckInput,
  ansibleCheckScript,
  ansibleTimeoutSeconds,
  parseAnsibleVerdict,
} from "./ansible-check.ts";
import { defaultInventory } from "./collect-default.ts";
import {
  type InventoryFacts,
  type InventoryFileFacts,
  editableFiles,
  parseInventoryFacts,
  inventoryFiles,
  inventoryProbe,
  inventoryCopiesProbe,
  withGitFacts,
  withInventoryCopies,
} from "./facts.ts";
import { gitProbe, parseGitFacts } from "./git.ts";
import { ansibleVariablesScript, environmentAsInput, parseAnsibleVariables } from "./variables/ansible.ts";
import { variableEntriesIn } from "./variables/files.ts";

const readOptions = { what: "reading the inventory", deadline: 60, limit: 10 * maxFileBytes };

/** Returns where the configured inventory is. `through` says how it was found, if it has no configured path. */
export function locateInventory(session: {
  readonly settings: Settings;
  host(name: string, address: string): ScriptRunner;
}): { machine: ScriptRunner; path: string; through?: string } {
  const { path, host, address } = session.settings.inventory;
  const location = path === undefined ? defaultInventory() : { path };
  return host === undefined
    ? { ...location, machine: localRunner, path: resolve(expandHome(location.path)) }
    : { ...location, machine: session.host(host, address ?? host) };
}

/** Returns the inventory's files and variable files by their paths in its folder. An unread file has no content. */
export async function readInventoryTree(
  machine: ScriptRunner,
  path: string,
): Promise<{ isFolder: boolean; files: Record<string, Buffer | undefined> }> {
  const { stdout } = await machine.ask(inventoryProbe(path), readOptions);
  const facts = parseInventoryFacts(stdout, path);
  if (!isReachable(facts)) throw new Error(facts.unreachable);
  const sections = parseFramedOutput(stdout);
  const files = new Map<string, Buffer | undefined>();
  for (const file of inventoryFiles(facts))
    files.set(posix.relative(facts.folder ?? posix.dirname(path), file.path), encodeText(file.text));
  for (const { path: name, part } of variableEntriesIn(sections))
    if (part.state !== "absent") files.set(name, part.state === "present" ? part.bytes : undefined);
  if (sections.text("vars-cut") !== "") files.set("remaining variable files", undefined);
  return { isFolder: facts.folder !== undefined, files: Object.fromEntries(files) };
}

/** Reads an inventory, and never throws. Ansible is run only if variable files exist and `previous` is out of date. */
export async function probeInventory(
  machine: ScriptRunner,
  path: string,
  pattern = "",
  previous?: InventoryTexts,
): Promise<InventoryFacts | Unreachable> {
  const read = (stdout: string) => parseInventoryFacts(stdout, path, previous, pattern);
  const facts = await queryHost(machine, inventoryProbe(path, pattern), readOptions, read);
  if (!isReachable(facts)) return facts;
  const { files, varsFiles } = facts.texts;
  if (varsFiles === noVarsFiles || varsFiles.byAnsible !== undefined) return facts;
  const ansibleVariables = await probeVariables(machine, path);
  if (!isReachable(ansibleVariables)) return ansibleVariables;
  const unread = ansibleVariables.size === 0 ? varsFiles.unread : [];
  return {
    ...facts,
    texts: new InventoryTexts(files, undefined, { ...varsFiles, byAnsible: ansibleVariables, unread }),
  };
}

function probeVariables(machine: ScriptRunner, path: string): Promise<Map<string, Variables> | Unreachable> {
  const isLocal = machine.name === localRunner.name;
  const stdin = environmentAsInput(isLocal ? envWithoutSecrets() : {});
  const script = ansibleVariablesScript(path, isLocal ? process.cwd() : ".");
  const options = {
    what: "running ansible-inventory",
    deadline: ansibleTimeoutSeconds + 20,
    limit: 256 * 2 ** 20,
    stdin,
  };
  return queryHost(machine, script, options, parseAnsibleVariables);
}

/** Adds the git state of each inventory file. If git fails, `gitError` has the reason. Never throws. */
export async function addGitFacts(facts: InventoryFacts, home = homedir()): Promise<InventoryFacts> {
  const paths = editableFiles(facts).map(({ path, real = path }) => real);
  const options = { what: "checking the git status of the inventory", deadline: 30, limit: 8 * maxFileBytes };
  const result = await queryHost(localRunner, gitProbe(paths, home), options, (stdout) =>
    parseGitFacts(stdout, paths.length),
  );
  return "unreachable" in result ? { ...facts, gitError: result.unreachable } : withGitFacts(facts, result);
}

/** Adds the content of the inventory's `.before-*` copies to the facts, if they can be read. Never throws. */
export async function readInventoryBackups(machine: ScriptRunner, facts: InventoryFacts): Promise<InventoryFacts> {
  const query = copiesQuery("of the inventory (.before-*)");
  const read = await queryHost(machine, inventoryCopiesProbe(facts), query, (out) => withInventoryCopies(facts, out));
  return "unreachable" in read ? { ...facts, notChecked: [`its saved copies (${read.unreachable})`] } : read;
}

const textAfterEdits = (edits: readonly FileReplacement[], { path, text }: InventoryFileFacts): string =>
  edits.find(({ before }) => before.path === path)?.after ?? text;

export async function verifyWithAnsible(
  machine: ScriptRunner,
  { inventory, edits, expected, outputCache: known }: AnsibleCheck,
): Promise<AnsibleVerdict> {
  const extraFiles = (inventory.ignoredFiles ?? []).filter(({ path }) =>
    edits.some(({ before }) => before.path === path),
  );
  const files = [...inventoryFiles(inventory), ...extraFiles].map((file) => ({
    path: file.path,
    before: encodeText(file.text),
    after: encodeText(textAfterEdits(edits, file)),
  }));
  const [script, stdin] = [ansibleCheckScript(files), ansibleCheckInput(files)];
  const cacheKey = `${sha256Hex(script)} ${sha256Hex(stdin)}`;
  const options = {
    what: "running ansible-inventory",
    deadline: 2 * ansibleTimeoutSeconds + 20,
    stdin,
    limit: 256 * 2 ** 20,
  };
  const stdout = known.get(cacheKey) ?? (await machine.ask(script, options)).stdout;
  const result = parseAnsibleVerdict(stdout, expected);
  // Failures, such as a timeout or a missing program, may be temporary, so they are not cached.
  if ("agrees" in result) known.set(cacheKey, stdout);
  return result;
}
