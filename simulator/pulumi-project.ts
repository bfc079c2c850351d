/** A Pulumi project whose hosts are simulated. Its name makes it so, and one of its files holds the cluster. */
import { existsSync, mkdirSync, readFileSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { deserialize, serialize } from "node:v8";
import { cliCommand } from "../providers/formats/text/own-command.ts";
import { Refusal } from "../providers/formats/text/refusal.ts";
import { simulatedStack } from "../providers/remote/machine/simulation.ts";
import { packageVersion } from "../providers/remote/record/origin.ts";
import { configFor } from "./config.ts";
import { Cluster } from "./model/cluster.ts";

export class SimulatedProject {
  readonly folder: string;

  constructor(folder: string) {
    this.folder = folder;
  }

  #path(name: string): string {
    return join(this.folder, name);
  }

  get configFile(): string {
    return this.#path(`Pulumi.${simulatedStack}.yaml`);
  }

  /** Deletes the state and the audit record, and declares every host of this cluster, one on each line. */
  reset(cluster: Cluster): void {
    for (const name of ["state", "backups"]) rmSync(this.#path(name), { recursive: true, force: true });
    mkdirSync(this.#path("state"));
    this.saveCluster(cluster);
    const { masters, loadBalancers, nodes } = configFor(cluster);
    const lists = Object.entries({ masters, loadBalancers, nodes }).map(([key, hosts]) => {
      const lines = Object.entries(hosts).map(([name, { address }]) => `    ${name}: { address: ${address} }\n`);
      return `  openshift-masters:${key}:\n${lines.join("")}`;
    });
    writeFileSync(
      this.configFile,
      `config:\n${lists.join("")}  openshift-masters:inventory: { path: /etc/ansible/hosts }\n`,
    );
  }

  /** The model's clock stands still between commands, so it catches up here. @throws Refusal */
  loadCluster(): Cluster {
    const path = this.#path("cluster.bin");
    const [version, saved] = existsSync(path) ? tryDeserialize(readFileSync(path)) : [];
    if (version !== packageVersion() || saved === undefined)
      throw new Refusal("usage", {
        summary: `The simulated cluster in ${path} is missing, damaged or from another release.`,
        fix: `To start again, run \`${cliCommand("demo", "reset")}\`.`,
      });
    const cluster = Cluster.from(saved);
    cluster.now = Math.max(cluster.now, Math.floor(Date.now() / 1000));
    return cluster;
  }

  saveCluster(cluster: Cluster): void {
    writeFileSync(this.#path("cluster.new"), serialize([packageVersion(), cluster]));
    renameSync(this.#path("cluster.new"), this.#path("cluster.bin"));
  }
}

function tryDeserialize(bytes: Buffer): [version?: string, cluster?: Cluster] {
  try {
    return [...(deserialize(bytes) as [string, Cluster])];
  } catch {
    return [];
  }
}
