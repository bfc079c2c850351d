/**
 * A Pulumi project for the real engine, whose providers work on a simulated cluster. A stored provider loads
 * `providers/runtime.ts` from its project's folder. This project replaces that file, and has a driver beside it for our
 * other commands.
 */
import { mkdirSync, readFileSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { join, relative } from "node:path";
import { deserialize, serialize } from "node:v8";
import { stringify } from "yaml";
import type { Step } from "../providers/engine/model/step.ts";
import { programRoot } from "../providers/formats/text/own-command.ts";
import type { StackConfig } from "./config.ts";
import { Cluster } from "./model/cluster.ts";

export const simulatedStack = "simulated";

const languageHostFile = "language-host.pid";

/** Instructs the providers to kill the pulumi process after a step of this kind. */
export interface KillOrder {
  readonly pid: number;
  readonly after: Step["do"];
}

export class SimulatedProject {
  readonly folder: string;

  /** @param folder for `create`, a folder inside the checkout, so that the project can use the checkout's packages */
  constructor(folder: string) {
    this.folder = folder;
  }

  #path(name: string): string {
    return join(this.folder, name);
  }

  get configFile(): string {
    return this.#path(`Pulumi.${simulatedStack}.yaml`);
  }

  get backend(): string {
    return `file://${this.#path("state")}`;
  }

  /** Creates the project, deleting any previous contents of the folder. */
  create(cluster: Cluster): void {
    rmSync(this.folder, { recursive: true, force: true });
    mkdirSync(this.#path("state"), { recursive: true });
    const root = relative(this.folder, programRoot);
    const project = readFileSync(join(programRoot, "Pulumi.yaml"), "utf8");
    writeFileSync(this.#path("Pulumi.yaml"), project + stringify({ backend: { url: this.backend } }));
    writeFileSync(
      this.#path("start.mjs"),
      `import { writeFileSync } from "node:fs";
writeFileSync("${languageHostFile}", String(process.ppid));
export { default } from "${root}/start.mjs";\n`,
    );
    this.simulate(cluster);
  }

  /** Makes the providers of the project in this folder work on the simulated cluster. */
  simulate(cluster: Cluster): void {
    const root = relative(this.folder, programRoot);
    mkdirSync(this.#path("providers"));
    writeFileSync(
      this.#path("providers/runtime.ts"),
      `import { loadBundled } from "../${root}/providers/remote/machine/bundled.ts";
export const { simulatedProviders: providers } = loadBundled("simulator/pulumi-providers.ts");\n`,
    );
    writeFileSync(
      this.#path("providers/driver.ts"),
      `export { simulatedProjectDriver as driver } from "../${root}/simulator/pulumi-providers.ts";\n`,
    );
    this.saveCluster(cluster);
    this.holdStep("");
  }

  /** Writes each host on one line, as users do. Keeps the salt that `pulumi stack init` has added. */
  writeConfig({ masters, loadBalancers, nodes, inventory, backup }: StackConfig): void {
    const lists = Object.entries({ masters, loadBalancers, nodes }).map(([key, hosts]) => {
      const lines = Object.entries(hosts).map(([name, { address }]) => `    ${name}: { address: ${address} }\n`);
      return `  openshift-masters:${key}:\n${lines.join("")}`;
    });
    const others = Object.entries({ inventory, backup }).map(
      ([key, value]) => `  openshift-masters:${key}: ${JSON.stringify(value)}\n`,
    );
    const salt = /^encryptionsalt: .*\n/m.exec(readFileSync(this.configFile, "utf8"))?.[0] ?? "";
    writeFileSync(this.configFile, `${salt}config:\n${[...lists, ...others].join("")}`);
  }

  loadCluster(): Cluster {
    return Cluster.from(deserialize(readFileSync(this.#path("cluster.bin"))) as Cluster);
  }

  saveCluster(cluster: Cluster): void {
    writeFileSync(this.#path("cluster.new"), serialize(cluster));
    renameSync(this.#path("cluster.new"), this.#path("cluster.bin"));
  }

  /** @param order the new kill order, or undefined to cancel the previous one */
  orderKill(order: KillOrder | undefined): void {
    if (order === undefined) rmSync(this.#path("kill.json"), { force: true });
    else writeFileSync(this.#path("kill.json"), JSON.stringify(order));
  }

  /** Makes each step of this kind wait, until it is released with an empty string. */
  holdStep(kind: Step["do"] | ""): void {
    writeFileSync(this.#path("hold"), kind);
  }

  get heldStep(): string {
    return readFileSync(this.#path("hold"), "utf8");
  }

  /** The id of the process that runs the program. It would keep running forever after the engine is killed. */
  get languageHost(): number {
    return Number(readFileSync(this.#path(languageHostFile), "utf8"));
  }

  get killOrder(): KillOrder | undefined {
    try {
      return JSON.parse(readFileSync(this.#path("kill.json"), "utf8")) as KillOrder;
    } catch {
      return undefined;
    }
  }
}
