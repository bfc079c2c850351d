/** Reads an inventory on its machine, with the variables beside it. */
import { type Variables, nothingBeside } from "../../formats/inventory/model/inventory.ts";
import { InventoryTexts } from "../../formats/inventory/texts.ts";
import { type ScriptRunner, askHost } from "../../remote/host/host.ts";
import { administratorsEnvironment, thisMachine } from "../../remote/machine/local-host.ts";
import { type Unreachable, isReachable } from "../host/facts.ts";
import { largestFile } from "../host/framed-output.ts";
import { ansibleTimeout } from "./ansible-check.ts";
import { type InventoryFacts, inventoryFacts, inventoryProbe } from "./facts.ts";
import { ansibleVariablesScript, environmentAsInput, readAnsibleVariables } from "./variables/ansible.ts";

/**
 * Never throws. Ansible is asked only where there are files of variables, and again only when a file has changed.
 * @param words see `inventoryProbe`
 * @param like the texts of an earlier look
 */
export async function askForInventory(
  machine: ScriptRunner,
  path: string,
  words = "",
  like?: InventoryTexts,
): Promise<InventoryFacts | Unreachable> {
  const options = { what: "reading the inventory", deadline: 60, limit: 10 * largestFile };
  const read = (stdout: string) => inventoryFacts(stdout, path, like);
  const facts = await askHost(machine, inventoryProbe(path, words), options, read);
  if (!isReachable(facts)) return facts;
  const { files, beside } = facts.texts;
  if (beside === nothingBeside || beside.byAnsible !== undefined) return facts;
  const byAnsible = await askForVariables(machine, path);
  if (!isReachable(byAnsible)) return byAnsible;
  const unread = byAnsible.size === 0 ? beside.unread : [];
  return { ...facts, texts: new InventoryTexts(files, undefined, { ...beside, byAnsible, unread }) };
}

function askForVariables(machine: ScriptRunner, path: string): Promise<Map<string, Variables> | Unreachable> {
  const isHere = machine.name === thisMachine.name;
  const stdin = environmentAsInput(isHere ? administratorsEnvironment() : {});
  const script = ansibleVariablesScript(path, isHere ? process.cwd() : ".");
  const options = { what: "asking ansible-inventory", deadline: ansibleTimeout + 20, limit: 256 * 2 ** 20, stdin };
  return askHost(machine, script, options, readAnsibleVariables);
}
