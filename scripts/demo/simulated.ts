/** The demo for any machine: the real Pulumi engine and the real program, against simulated hosts. It needs no root. */
import { spawn } from "node:child_process";
import { appendFileSync } from "node:fs";
import { join, relative } from "node:path";
import { text } from "node:stream/consumers";
import { withDefaultOptions } from "../../commands/pulumi-args.ts";
import type { Step } from "../../providers/engine/model/step.ts";
import { filterKeys } from "../../providers/formats/collections.ts";
import { cliCommand, ownCliVariable, programRoot, suggestProject } from "../../providers/formats/text/own-command.ts";
import { quote } from "../../providers/formats/text/quote.ts";
import { type StackConfig, configFor } from "../../simulator/config.ts";
import { installCluster, site } from "../../simulator/model/install.ts";
import { parseServers } from "../../simulator/model/parsed.ts";
import { shortName } from "../../simulator/model/texts.ts";
import { SimulatedProject, simulatedStack } from "../../simulator/pulumi-project.ts";
import { Failed } from "../../tools/command.ts";
import { pulumiProgram } from "../../tools/engine.ts";
import { extractMessages } from "./pulumi-output.ts";
import { print, printTitle } from "./screen.ts";

const passphrase = "demo";
const up = ["up", "--yes", "--skip-preview"];

interface Expectation {
  /** The default is `succeeds`. */
  readonly outcome?: "succeeds" | "fails" | "is killed";
  /** The step after which pulumi is killed. Used only with `is killed`. */
  readonly after?: Step["do"];
  /** The message for the stack's history. */
  readonly message?: string;
}

class SimulatedDemo {
  readonly project: SimulatedProject;
  readonly log: string;
  readonly #config: StackConfig;

  constructor(folder: string) {
    const cluster = installCluster();
    cluster.now = Math.max(cluster.now, Math.floor(Date.now() / 1000));
    this.project = new SimulatedProject(folder);
    this.project.create(cluster);
    this.log = join(folder, "demo.log");
    this.#config = {
      ...configFor(cluster),
      inventory: { path: "/etc/ansible/hosts" },
      backup: { archive: "./backups" },
    };
  }

  /** Declares every host except these. */
  declareAllBut(...names: readonly string[]): void {
    this.project.writeConfig({
      ...this.#config,
      masters: filterKeys(this.#config.masters, (name) => !names.includes(name)),
    });
  }

  /** @returns the program's messages @throws Failed if the outcome is not the expected one */
  async pulumi(args: readonly string[], { outcome = "succeeds", after, message }: Expectation = {}): Promise<string> {
    const { program, env } = await pulumiProgram();
    const stackEnv = {
      PULUMI_BACKEND_URL: this.project.backend,
      PULUMI_CONFIG_PASSPHRASE: passphrase,
      PULUMI_STACK: simulatedStack,
    };
    const child = spawn(program, withDefaultOptions(args, message), {
      cwd: this.project.folder,
      env: { ...env, ...stackEnv, [ownCliVariable]: "1" },
      stdio: ["ignore", "pipe", "pipe"],
    });
    this.project.orderKill(after === undefined || child.pid === undefined ? undefined : { pid: child.pid, after });
    const exited = new Promise<number | null>((resolve, reject) => child.on("error", reject).on("exit", resolve));
    const [stdout, stderr, code] = await Promise.all([text(child.stdout), text(child.stderr), exited]);
    const [command, output] = [cliCommand("pulumi", ...args), stdout + stderr];
    appendFileSync(this.log, `\n$ ${command}\n${output}`);
    const actual = code === null ? "is killed" : code === 0 ? "succeeds" : "fails";
    if (actual === outcome) return extractMessages(output);
    throw new Failed(
      `${extractMessages(output)}\n\n\`${command}\` ${actual}, which the demo did not expect. The full output is in ${this.log}.`,
    );
  }

  async show(args: readonly string[], expectation?: Expectation): Promise<void> {
    print(`$ ${cliCommand("pulumi", ...args)}\n`);
    const page = await this.pulumi(args, expectation);
    if (page !== "") print(`${page}\n`);
  }

  /** Prints where the simulated cluster currently lists each master. */
  showCluster(): void {
    const cluster = this.project.loadCluster();
    const servers = parseServers(cluster.balancers[0]?.haproxy?.loaded ?? "");
    const rows = {
      "etcd members": cluster.members.map(({ name }) => name),
      "in the pools": servers.map(({ host }) => cluster.machineAt(host)?.name ?? host),
      "master Nodes": cluster.nodes.map(({ name }) => name).filter((name) => name in this.#config.masters),
      inventory: cluster.inventoryGroup("masters"),
    };
    print("\n    The simulated cluster now:\n");
    for (const [label, names] of Object.entries(rows))
      print(`      ${label.padEnd(14)}${shortName(names.join(", "))}\n`);
  }
}

/** @param folder the folder for the project, its state and the log; it is emptied first */
export async function runSimulatedDemo(folder = join(programRoot, ".demo")): Promise<number> {
  await pulumiProgram();
  suggestProject(quote(relative(programRoot, folder)));
  const demo = new SimulatedDemo(folder);
  const [third, fourth] = [site.master(2).name, site.master(3).name];
  const displayPath = (path: string): string => relative(process.cwd(), path);

  printTitle("THE HOSTS ARE SIMULATED: 4 masters with etcd, 2 load balancers and 1 node");
  print("    Pulumi, the checks, the plans and the edited files are real. No host is contacted,\n");
  print("    so steps take no time, and the hosts' files and backups exist only in the simulation.\n");
  await demo.pulumi(["stack", "init", simulatedStack]);

  printTitle("1. Adopt the cluster");
  demo.declareAllBut();
  await demo.show(up, { message: "adopt 4 masters" });

  printTitle("2. Delete the entries of two masters: the change is refused");
  demo.declareAllBut(third, fourth);
  await demo.show(["preview"], { outcome: "fails" });

  printTitle("3. Delete only the entry of master-3, and preview the plan");
  demo.declareAllBut(fourth);
  await demo.show(["preview"]);

  printTitle("4. Retire master-3, and kill pulumi right after the etcd member is removed");
  await demo.show(up, { outcome: "is killed", after: "remove-member", message: `retire ${fourth}` });
  print("    Killed\n");
  demo.showCluster();

  printTitle("5. The next run continues where the killed run stopped");
  await demo.show(["cancel", "--yes"]);
  await demo.show(up, { message: `retire ${fourth}` });
  demo.showCluster();

  printTitle("6. Put the entry back: master-3 is restored");
  demo.declareAllBut();
  await demo.show(up, { message: `bring back ${fourth}` });
  demo.showCluster();

  printTitle("Try it yourself, on the same simulated hosts");
  print(`# edit ${displayPath(demo.project.configFile)}, then\nexport PULUMI_CONFIG_PASSPHRASE=${passphrase}\n`);
  print(
    `${[cliCommand("doctor"), cliCommand("pulumi", "up"), cliCommand("report"), cliCommand("record")].join("\n")}\n\n`,
  );
  print(`The full output is in ${displayPath(demo.log)}.\n`);
  return 0;
}
