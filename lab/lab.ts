/**
 * `npm run lab -- up [--masters 3..7] [--etcd 3.2.32|3.3.25|3.4] [--shape NAME,…] [--programs FOLDER] [--tools FOLDER]
 * [--grace SECONDS] | down | reset | etcdctl32 | etcd-in-pod | lose <master> | new-machine <master> | reboot <host> | scale-up | nodes | status
 * | break <master> <kind> | cure <master> <kind> | ssh <host> [command…] | env`
 */
import { spawnSync } from "node:child_process";
import { existsSync } from "node:fs";
import { delimiter, join } from "node:path";
import { parseArgs } from "node:util";
import { Failed } from "../tools/command.ts";
import { engine, hasEngine } from "../tools/engine.ts";
import { main, showProgress, withProgress } from "../tools/progress.ts";
import { bootCluster } from "./boot.ts";
import { breakHost, cureHost } from "./break.ts";
import { buildLab } from "./build.ts";
import {
  type LabHosts,
  domain,
  everyHost,
  isMasterName,
  labHosts,
  sshAddress,
  workFolder,
  workerHosts,
} from "./cluster.ts";
import { writeDrillPrograms } from "./drill-programs.ts";
import { keepEtcdOnlyInPods } from "./etcd-in-pod.ts";
import { oldEtcd } from "./etcd32.ts";
import { initialStateFolder, makeInitialState } from "./golden.ts";
import { checkLabHealth, isHealthy } from "./health.ts";
import { toolsFolderOf, toolsVariable } from "./host-tools.ts";
import { containerName, hostExists, podman, removeHosts } from "./hosts.ts";
import { takeLab, useLab } from "./lab-lock.ts";
import { currentLabHosts, loseMachine, newMachineFor, publishName, rebootHost } from "./new-machine.ts";
import { addNodes, hasAddedNodes, simulateWorkers } from "./nodes.ts";
import { type EtcdVersion, etcdVersions, programsIn, programsVariable, versionsScript } from "./programs.ts";
import { scaleUpMaster } from "./scale-up.ts";
import { labShapes, parseShapes } from "./shapes.ts";
import { sicknesses } from "../simulator/model/sicknesses.ts";
import {
  type LabOptions,
  labHostsSoFar,
  labKindOf,
  saveLabOptions,
  savedOptions,
  stackFiles,
  writeStack,
} from "./stack.ts";

/**
 * Builds what is missing and starts the lab in its initial state, replacing whatever an earlier run left.
 * @param options an `etcd` of "3.2" selects the 3.2 release that is available soonest
 */
export async function startLab(options: Omit<LabOptions, "etcd"> & { etcd?: EtcdVersion | "3.2" }): Promise<LabHosts> {
  if (options.masters < 3 || options.masters > 7) throw new Failed(`--masters takes 3 to 7, not ${options.masters}.`);
  if (options.programs !== undefined) programsIn(options.programs);
  const etcd = await buildLab(options.etcd, (version) => prepareLab({ ...options, etcd: version }));
  return resetLab({ ...options, etcd });
}

/** `npm run test:lab` passes the folders of `--programs` and `--tools` to the test processes in variables. */
function withTestPrograms(options: LabOptions): LabOptions {
  const [programs, tools] = [process.env[programsVariable], process.env[toolsVariable]];
  return { ...(programs !== undefined && { programs }), ...(tools !== undefined && { tools }), ...options };
}

/** Creates and caches the initial state for `reset`, and leaves no host running. The lab must have been built. */
export async function prepareLab(wanted: LabOptions): Promise<void> {
  const options = withTestPrograms(wanted);
  const [hosts, kind] = [labHosts(options.masters, options.shape), labKindOf(options)];
  if (!existsSync(initialStateFolder(hosts, kind))) await useLab(() => makeInitialState(hosts, kind));
}

/** Restores the hosts, their data and the stack to the initial state. The lab must have been built. */
export async function resetLab(wanted: LabOptions = savedOptions()): Promise<LabHosts> {
  await takeLab();
  const options = withTestPrograms(wanted);
  const kind = labKindOf(options);
  const { programs, shape } = kind;
  const hosts = labHosts(options.masters, shape);
  const folder = await makeInitialState(hosts, kind);
  await withProgress(`lab of ${options.masters} masters: back to its first state`, async () => {
    await removeHosts();
    await bootCluster(hosts, programs, join(folder, "trees"), { shape, data: join(folder, "etcd") });
    writeStack(hosts, shape);
    await writeDrillPrograms(stackFiles.programs, programs);
    saveLabOptions(options);
  });
  return hosts;
}

export async function removeLab(): Promise<void> {
  await takeLab();
  await withProgress("lab: removing its hosts", removeHosts);
}

/** Returns the environment variables that `pulumi -s lab …` needs. */
export async function labEnvironment(): Promise<Record<string, string>> {
  const { bin, env } = await engine();
  return {
    ...env,
    PATH: [bin, process.env["PATH"] ?? ""].join(delimiter),
    PULUMI_BACKEND_URL: `file://${stackFiles.state}?metadata=skip`,
    PULUMI_CONFIG_PASSPHRASE: "lab",
  };
}

/** Installs the etcdctl of OpenShift 3.11 on these masters, so newer commands fail. Their etcd is unchanged. */
async function installEtcdctl32(masters: readonly string[]): Promise<void> {
  const program = join(await oldEtcd("3.2.32"), "etcdctl");
  await Promise.all(masters.map((host) => podman("cp", program, `${containerName(host)}:/usr/bin/etcdctl`)));
}

function etcdVersion(text: string): EtcdVersion {
  const found = etcdVersions.find((version) => version === text);
  if (found === undefined) throw new Failed(`--etcd takes ${etcdVersions.join(", ")}, not ${text}.`);
  return found;
}

/** Adds the worker nodes if they are missing, and simulates their kubelets until the command is interrupted. */
async function runWorkerNodes(): Promise<never> {
  await useLab(async () =>
    hasAddedNodes() ? simulateWorkers() : withProgress("twelve nodes, a router and an application", addNodes),
  );
  showProgress("eight of the twelve nodes are simulated, and Ready for as long as this runs; Ctrl-C ends it");
  return new Promise<never>(() => undefined);
}

async function changeHealth(title: string, change: typeof breakHost, [host = "", ...kind]: string[]): Promise<number> {
  const sickness = sicknesses.find((name) => name === kind.join(" "));
  if (sickness === undefined) throw new Failed(`Name a master and one of these kinds: ${sicknesses.join(", ")}.`);
  await takeLab();
  await withProgress(`${title} ${host}: ${sickness}`, () => change(host, sickness));
  return 0;
}

async function showStatus(): Promise<number> {
  const { shape = [], etcd = "3.2.32", tools } = savedOptions();
  const hosts = labHostsSoFar();
  if (tools !== undefined) console.log(`every host has the tools of ${tools}`);
  for (const [host, address] of Object.entries({ ...hosts, ...(hasAddedNodes() ? workerHosts : {}) })) {
    const runs = await hostExists(host);
    console.log(`${host}.${domain}\t${address}\t${runs ? "running" : "not running"}`);
    if (runs) process.stdout.write(await podman("exec", containerName(host), "sh", "-c", versionsScript(host, etcd)));
  }
  if (hasEngine()) {
    const { origin, version } = await engine();
    const from = { path: "on PATH", download: "downloaded", build: "built here" }[origin];
    console.log(`this machine\n  pulumi (${from}): ${version}`);
  }
  const health = await checkLabHealth(await currentLabHosts(), shape);
  console.log(JSON.stringify(health));
  return isHealthy(health) ? 0 : 1;
}

/** Returns the `ssh` arguments that run `command` on a host as root, with the lab's own key and known_hosts. */
export function labSshArgs(host: string, command: readonly string[]): string[] {
  const address = everyHost[host.replace(`.${domain}`, "")];
  if (address === undefined)
    throw new Failed(`There is no host '${host}' in the lab; it has ${Object.keys(everyHost).join(", ")}.`);
  const settings = [`UserKnownHostsFile=${stackFiles.knownHosts}`, "StrictHostKeyChecking=yes", "BatchMode=yes"];
  const { shape = [] } = savedOptions();
  const options = [...settings, `HostKeyAlias=${host}`, "LogLevel=ERROR", "ConnectTimeout=5"].flatMap((setting) => [
    "-o",
    setting,
  ]);
  return ["-i", stackFiles.key, ...options, `root@${sshAddress(address, shape)}`, ...command];
}

async function labCommand(): Promise<number> {
  const [verb, ...rest] = process.argv.slice(2);
  if (verb === "ssh")
    return spawnSync("ssh", labSshArgs(rest[0] ?? "", rest.slice(1)), { stdio: "inherit" }).status ?? 255;
  const { values, positionals } = parseArgs({
    args: rest,
    allowPositionals: ["lose", "new-machine", "reboot", "break", "cure"].includes(verb ?? ""),
    options: {
      masters: { type: "string", default: "4" },
      grace: { type: "string", default: "0" },
      etcd: { type: "string", default: etcdVersions[0] },
      shape: { type: "string", default: "" },
      programs: { type: "string" },
      tools: { type: "string" },
    },
  });
  const master = positionals.join(" ");
  switch (verb ?? "") {
    case "up":
      await startLab({
        masters: Number(values.masters),
        grace: Number(values.grace),
        etcd: etcdVersion(values.etcd),
        shape: parseShapes(values.shape),
        ...(values.programs === undefined ? {} : { programs: values.programs }),
        ...(values.tools === undefined ? {} : { tools: toolsFolderOf(values.tools) }),
      });
      showProgress(
        `the stack 'lab' is in ${workFolder}; try: eval "$(npm run -s lab -- env)"; pulumi stack select --create lab; pulumi up`,
      );
      return 0;
    case "down":
      await removeLab();
      return 0;
    case "reset":
      await resetLab();
      return 0;
    case "etcd-in-pod":
      await withProgress("moving etcd and etcdctl into the pods", keepEtcdOnlyInPods);
      return 0;
    case "etcdctl32":
      if (savedOptions().etcd !== "3.4") showProgress("every master has the etcdctl of OpenShift 3.11 already");
      else
        await withProgress("etcdctl 3.2.32, which OpenShift 3.11 has, on every master", async () =>
          installEtcdctl32(Object.keys(await currentLabHosts()).filter(isMasterName)),
        );
      return 0;
    case "lose":
      await takeLab();
      await withProgress(`${master} loses its machine`, () => loseMachine(master));
      return 0;
    case "new-machine": {
      await takeLab();
      const { machineId, trustHostKey } = await withProgress(`a new machine for ${master}`, () =>
        newMachineFor(master),
      );
      trustHostKey();
      await publishName(master);
      showProgress(`its machine id is ${machineId}; ${stackFiles.knownHosts} has its new host key`);
      return 0;
    }
    case "reboot":
      await takeLab();
      await withProgress(`rebooting ${master}`, () => rebootHost(master));
      return 0;
    case "scale-up": {
      await takeLab();
      const added = await withProgress("one more master", scaleUpMaster);
      showProgress(`${added}.${domain} is a master; neither the load balancers nor the stack know it`);
      return 0;
    }
    case "break":
      return changeHealth("breaking", breakHost, positionals);
    case "cure":
      return changeHealth("curing", cureHost, positionals);
    case "nodes":
      return runWorkerNodes();
    case "status":
      return showStatus();
    case "env":
      for (const [name, value] of Object.entries(await labEnvironment()))
        console.log(`export ${name}='${value.replaceAll("'", "'\\''")}'`);
      return 0;
    default:
      throw new Failed(
        `usage: npm run lab -- up [--masters 3..7] [--etcd ${etcdVersions.join("|")}] [--shape ${labShapes.join(",")}] [--programs FOLDER] [--tools FOLDER] [--grace SECONDS] | down | reset | etcdctl32 | etcd-in-pod | lose <master> | new-machine <master> | reboot <host> | scale-up | nodes | status | break <master> <kind> | cure <master> <kind> | ssh <host> [command…] | env`,
      );
  }
}

if (process.argv[1] === import.meta.filename) await main(labCommand);
