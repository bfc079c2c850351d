/** The `demo` command creates a project with simulated hosts, and does to them what no other command may. */
import { appendFileSync, existsSync, readFileSync, readdirSync, rmSync, statSync } from "node:fs";
import { wrapText } from "../providers/engine/pages/layout.ts";
import { ownValue } from "../providers/formats/collections.ts";
import { messageOf } from "../providers/formats/text/explained-error.ts";
import { cliCommand, manualLink } from "../providers/formats/text/own-command.ts";
import { escapeControls } from "../providers/formats/text/quote.ts";
import { Refusal } from "../providers/formats/text/refusal.ts";
import { expandHome } from "../providers/remote/machine/home.ts";
import { simulatedStack } from "../providers/remote/machine/simulation.ts";
import { alignColumns } from "../providers/remote/record/show.ts";
import type { Cluster } from "../simulator/model/cluster.ts";
import { installCluster, reinstall, setPower, site } from "../simulator/model/install.ts";
import { type Machine, isStarted } from "../simulator/model/machine.ts";
import { parseServers } from "../simulator/model/parsed.ts";
import { canBeSick, cureMachine, makeSick } from "../simulator/model/sickness.ts";
import { sicknesses } from "../simulator/model/sicknesses.ts";
import { shortName } from "../simulator/model/texts.ts";
import { SimulatedProject } from "../simulator/pulumi-project.ts";
import { pulumiProgram, queryPulumi } from "../tools/engine.ts";
import { withProgress } from "../tools/progress.ts";
import { writeDemoFiles } from "./demo/files.ts";
import { UnknownSubcommand, resolveUserPath, optionParser } from "./options.ts";
import { enterSimulation, isSimulation, projectFolder, suggestRun } from "./project.ts";

/** These addresses are reserved for documentation, so no machine has them. */
const network = "192.0.2";

const usageRefusal = (summary: string, fix: string): Refusal =>
  new Refusal("usage", { summary: escapeControls(summary), fix });

function giveFault(cluster: Cluster, machine: Machine, name: string): void {
  const possible = sicknesses.filter((sickness) => canBeSick(machine, sickness));
  const sickness = possible.find((each) => each === name);
  if (sickness === undefined)
    throw usageRefusal(
      `${machine.name} cannot get the fault "${name}".`,
      `Choose one of these: ${possible.join(", ")}.`,
    );
  makeSick(cluster, machine, sickness);
}

/** Installs an empty machine for a new master, and returns its entry. Higher numbers would get a node's address. */
function createMachine(cluster: Cluster, wanted: string): string {
  const unused = [4, 5, 6, 7, 8, 9].map(site.master).filter(({ name }) => !cluster.usedNames.includes(name));
  const host = unused.find(({ name }) => shortName(name) === shortName(wanted));
  const names = unused.map(({ name }) => shortName(name)).join(", ");
  const fix = names ? `Choose one of these: ${names}.` : `To start again, run \`${cliCommand("demo", "reset")}\`.`;
  if (host === undefined) throw usageRefusal(`A new machine cannot have the name ${wanted}.`, fix);
  const { name, address } = reinstall(cluster, { ...host, address: host.address.replace(/.*(?=\.)/, network) });
  return `    ${name}: { address: ${address} }`;
}

const hostActions: Readonly<Record<string, (cluster: Cluster, machine: Machine, fault: string) => unknown>> = {
  break: giveFault,
  cure: cureMachine,
  "power-off": (cluster, machine) => setPower(cluster, machine, false),
  "power-on": (cluster, machine) => setPower(cluster, machine, true),
  reinstall: (cluster, machine) => {
    if (machine.name.startsWith("master-")) return reinstall(cluster, machine);
    throw usageRefusal(`${machine.name} is not a master.`, "Only a master can be restored on an empty machine.");
  },
};

const demoOptions = optionParser("demo", ({ subcommand, operands }) => {
  const folder = subcommand === "" ? operands[0] : undefined;
  // Within a simulated project, a mistyped subcommand must not become a folder.
  if (folder !== undefined && !folder.includes("/") && isSimulation()) throw new UnknownSubcommand(folder);
  return { folder, verb: subcommand || "show", operands };
});

export async function demoCommand(args: readonly string[]): Promise<number> {
  const { folder, verb, operands } = demoOptions(args);
  if (folder !== undefined) return createDemo(resolveUserPath(folder));
  const action = ownValue(hostActions, verb);
  if (!isSimulation())
    throw usageRefusal(
      `\`demo ${verb}\` works only in a project with simulated hosts. Nothing was changed.`,
      `To create one, run \`${cliCommand("demo", expandHome("~/practice"))}\`.`,
    );
  const project = new SimulatedProject(projectFolder());
  if (verb === "reset") await adoptNewCluster(project);
  const cluster = project.loadCluster();
  if (verb === "create") {
    const entry = createMachine(cluster, operands[0] ?? "");
    project.saveCluster(cluster);
    console.log(`To build a master on the new machine, add this to openshift-masters:masters:\n\n${entry}\n`);
  } else if (action !== undefined) {
    const machines = (verb === "break" ? operands.slice(0, 1) : operands).map((name) => findHost(cluster, name));
    const off = machines.find(({ powered }) => !powered && ["break", "cure"].includes(verb));
    if (off)
      throw usageRefusal(`${off.name} is off.`, `Run \`${cliCommand("demo", "power-on", shortName(off.name))}\`.`);
    // Clients have written since the last backup, so a recovery has a real choice.
    cluster.acceptWrites();
    for (const machine of machines) action(cluster, machine, operands[1] ?? "");
    project.saveCluster(cluster);
  }
  console.log(describeSimulation(cluster).join("\n"));
  return 0;
}

function findHost({ machines }: Cluster, name: string): Machine {
  const machine = machines.find((each) => shortName(each.name) === shortName(name));
  if (machine !== undefined) return machine;
  const names = machines.map((each) => shortName(each.name)).sort();
  throw usageRefusal(`There is no simulated host ${name}.`, `Choose one of these: ${names.join(", ")}.`);
}

async function createDemo(folder: string): Promise<number> {
  if (existsSync(folder) && !(statSync(folder).isDirectory() && readdirSync(folder).length === 0))
    throw usageRefusal(`${folder} already exists, and is not an empty folder.`, "Choose a new folder.");
  await pulumiProgram();
  const project = new SimulatedProject(folder);
  try {
    writeDemoFiles(folder);
  } catch (error) {
    throw usageRefusal(`Could not create ${folder}: ${messageOf(error)}`, "Choose a folder that you can write to.");
  }
  enterSimulation();
  await adoptNewCluster(project);
  console.log(`${describeSimulation(project.loadCluster()).join("\n")}\n
Created a project in ${folder}, and adopted its cluster. Next:\n
  ${cliCommand("doctor")}\n
${manualLink("docs/tutorial.md")}`);
  return 0;
}

async function adoptNewCluster(project: SimulatedProject): Promise<void> {
  project.reset(installCluster({ network }));
  suggestRun({}, project.folder);
  const config = readFileSync(project.configFile, "utf8");
  const adopt = async (): Promise<void> => {
    rmSync(project.configFile);
    // The salt that Pulumi writes stays first, so that the user can add settings at the end.
    await queryPulumi(["stack", "init", simulatedStack], project.folder).finally(() =>
      appendFileSync(project.configFile, config),
    );
    await queryPulumi(["up", "--yes", "--skip-preview", "--message", "adopt the simulated cluster"], project.folder);
  };
  await withProgress("adopting the simulated cluster", adopt).catch((error: unknown) => {
    throw new Refusal("usage", {
      summary: "Pulumi could not adopt the simulated cluster.",
      details: messageOf(error),
      fix: `Fix this error, then run \`${cliCommand("demo", "reset")}\`.`,
    });
  });
}

function describeSimulation(cluster: Cluster): string[] {
  const pooled = cluster.balancers.flatMap(({ haproxy }) =>
    parseServers(haproxy?.loaded ?? "").map(({ host }) => host),
  );
  const rows = cluster.machines.map((machine) => {
    const { name, address, powered, sickness, files } = machine;
    const node = cluster.findNode(name);
    const isMember = cluster.members.some((member) => member.name === name);
    return [
      shortName(name),
      powered ? (sickness ?? (Object.keys(files).length === 0 ? "empty" : "on")) : "off",
      cluster.voters.includes(machine) ? "member" : isMember ? "member, down" : "-",
      cluster.serves(machine) ? "ready" : isStarted(machine, "apiserver.yaml") ? "failing" : "-",
      pooled.includes(address) ? "listed" : "-",
      node === undefined ? "-" : cluster.isReady(node) ? "Ready" : "NotReady",
      cluster.inventoryGroup("all").includes(name) ? "yes" : "-",
    ];
  });
  const titles = ["host", "machine", "etcd", "API", "pools", "Node", "inventory"];
  const sets = new Set(cluster.archives.filter(({ etcd }) => etcd).map(({ set }) => set));
  const quorum = `etcd has ${cluster.hasQuorum ? "a" : "no"} quorum: ${cluster.voters.length} of ${cluster.members.length} members work.`;
  return [
    ...alignColumns([titles, ...rows.toSorted(([a = ""], [b = ""]) => a.localeCompare(b))]),
    "",
    ...wrapText(`${quorum} The newest backup set is ${[...sets][0] ?? "missing"}.`, 79),
  ];
}
