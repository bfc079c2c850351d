/** Runs a program of `examples/` as a user would: copied from the packed package, with the real engine. */
import assert from "node:assert/strict";
import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { stringify } from "yaml";
import type { HostAddresses } from "../../providers/formats/facts.ts";
import {
  type CommandEnvironment,
  makeProjectFolder,
  npmInstall,
  runInFolder,
  tarball,
  tryCommand,
} from "../lab/installed.ts";

/** The hosts on which the examples run: simulated ones, or the lab's. */
export interface ExampleSite {
  readonly masters: HostAddresses;
  /** The other `openshift-masters:` keys. */
  readonly settings: Readonly<Record<string, unknown>>;
  /** A shell command that destroys the machine of `$host`. */
  readonly destroyCommand: string;
  /** Points a new project at the hosts. */
  connect(folder: string): void;
  countMembers(): Promise<number>;
  isRunning(host: string): Promise<boolean>;
}

/** The command of `examples/machines`. The machines exist already, so `create` only gives one a new id. */
export const machineScript = ({ masters, destroyCommand }: ExampleSite): string => `echo "$1 \${2%%/*}" >>calls.log
host=\${2%%/*}
[ "$1" = create ] || { ${destroyCommand}; exit; }
case $host in
${Object.entries(masters)
  .map(([name, address]) => `${name}) echo "$host/$$ ${address}" ;;`)
  .join("\n")}
esac`;

export interface StoredResource {
  readonly urn: string;
  readonly id?: string;
  readonly outputs?: Record<string, unknown>;
}

/** A killed engine leaves its plugins running, so each command gets a session of its own, which is killed afterwards. */
const inOwnSession = `setsid node_modules/.bin/openshift-masters "$@" >output.log 2>&1 & pid=$!
wait $pid; status=$?; [ $status != 137 ] || pkill -KILL -s $pid; cat output.log; exit $status`;

export class ExampleProject {
  readonly folder: string;

  private constructor(folder: string) {
    this.folder = folder;
  }

  /** @param command the shell script that the example runs */
  static async create(name: string, site: ExampleSite, command: string): Promise<ExampleProject> {
    const project = new ExampleProject(makeProjectFolder(name));
    const packed = await tarball();
    await runInFolder(project.folder, "tar", "-xzf", packed, "--strip-components=3", `package/examples/${name}`);
    await npmInstall(project.folder, packed);
    mkdirSync(join(project.folder, "state"));
    writeFileSync(join(project.folder, "command.sh"), `#!/bin/sh\nset -e\n${command}\n`, { mode: 0o755 });
    const settings = Object.entries({ ...site.settings, lab: true });
    const config = Object.fromEntries(settings.map(([key, value]) => [`openshift-masters:${key}`, value]));
    project.write("Pulumi.prod.yaml", stringify({ config: { ...config, [`${name}:command`]: "./command.sh" } }));
    site.connect(project.folder);
    await project.succeeds("stack init prod");
    return project;
  }

  read(file: string): string {
    return readFileSync(join(this.folder, file), "utf8");
  }

  write(file: string, text: string): void {
    writeFileSync(join(this.folder, file), text);
  }

  /** Returns the command's output on one line. `tests/installation.lab.test.ts` checks the examples' types. */
  async #run(command: string, more: CommandEnvironment, shouldSucceed: boolean): Promise<string> {
    const environment = {
      PULUMI_BACKEND_URL: `file://${this.folder}/state`,
      PULUMI_SKIP_CONFIRMATIONS: "true",
      PULUMI_NODEJS_TRANSPILE_ONLY: "true",
      ...more,
    };
    const { code, stdout } = await tryCommand(
      this.folder,
      environment,
      "bash",
      "-c",
      inOwnSession,
      "",
      ...command.split(" "),
    );
    assert.equal(code === 0, shouldSucceed, `${command}\n${stdout.slice(-6000)}`);
    return stdout.replaceAll(/\s+/g, " ");
  }

  succeeds(command: string, environment: CommandEnvironment = {}): Promise<string> {
    return this.#run(command, environment, true);
  }

  fails(command: string, environment: CommandEnvironment = {}): Promise<string> {
    return this.#run(command, environment, false);
  }

  /** Also leaves the state in `state.json`, from which it can be imported again. */
  async resources(): Promise<StoredResource[]> {
    await this.succeeds("stack export --file state.json");
    const { deployment } = JSON.parse(this.read("state.json")) as { deployment: { resources?: StoredResource[] } };
    return deployment.resources ?? [];
  }
}
