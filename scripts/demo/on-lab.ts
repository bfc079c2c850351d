/** The demo on the lab: it adopts four masters and retires one. It prints a short summary, and logs the details. */
import { appendFileSync, readFileSync, writeFileSync } from "node:fs";
import { join, relative } from "node:path";
import { ProgressDisplay } from "../../commands/up/display.ts";
import { type LabHosts, qualifiedName, workFolder } from "../../lab/cluster.ts";
import { labKubectl } from "../../lab/health.ts";
import { containerName, podman } from "../../lab/hosts.ts";
import { labEnvironment, startLab } from "../../lab/lab.ts";
import { type LoadResult, describeLoad, startLoad } from "../../lab/load.ts";
import { stackFiles } from "../../lab/stack.ts";
import { cliCommand } from "../../providers/formats/text/own-command.ts";
import { escapeControls } from "../../providers/formats/text/quote.ts";
import { Failed } from "../../tools/command.ts";
import { withResumeHint } from "../../tools/first-run.ts";
import { demoSummary, patchBetween } from "../summary.ts";
import { type MasterMentions, comparisonTable, mastersByPlace } from "./comparison.ts";
import { type ProgramRun, runProgram, displayCommand } from "./program.ts";
import { extractMessages, extractPlanPage } from "./pulumi-output.ts";
import { print, printTitle } from "./screen.ts";

/** @param through a remaining master, on which etcdctl is run */
async function collectMentions(hosts: LabHosts, through: string): Promise<MasterMentions> {
  const runOn = (host: string, script: string) => podman("exec", containerName(host), "sh", "-c", script);
  const balancers = Object.keys(hosts).filter((host) => host.startsWith("lb-"));
  const [members, endpoints, ...servers] = await Promise.all([
    runOn(
      through,
      "ETCDCTL_API=3 etcdctl --cacert /etc/etcd/ca.crt --cert /etc/etcd/peer.crt --key /etc/etcd/peer.key --endpoints https://$(hostname):2379 member list",
    ),
    labKubectl(["get", "endpoints", "kubernetes", "-o", "jsonpath={.subsets[0].addresses[*].ip}"]),
    ...balancers.map((host) => runOn(host, "grep -E '^ +server ' /etc/haproxy/haproxy.cfg || true")),
  ]);
  return {
    members,
    endpoints,
    servers: Object.fromEntries(balancers.map((host, at) => [host, servers[at] ?? ""])),
    inventory: readFileSync(stackFiles.inventory, "utf8"),
  };
}

const [leavingHost, nextHost, stayingHost] = ["master-3", "master-2", "master-0"];
const log = join(workFolder, "demo.log");
const relativePath = (path: string): string => relative(process.cwd(), path);
const labEnvCommand = 'eval "$(npm run -s lab -- env)"';

const appendToLog = (text: string): void => appendFileSync(log, text);

/** @throws Failed with the program's error output */
function requireSuccess(result: ProgramRun): ProgramRun {
  if (result.code === 0) return result;
  throw new Failed(`
${extractMessages(result.output)}

\`${result.command}\` failed with exit code ${result.code}. The full output is in ${relativePath(log)}. The lab is still running.

# To continue after you have fixed the cause:
${labEnvCommand}
${displayCommand(["up"])}

# Or start the demo again (nothing is rebuilt):
npm run demo`);
}

/** Deletes a master's line from the stack configuration, as an administrator would. @returns the diff */
function deleteLine(master: string): string {
  const config = readFileSync(stackFiles.config, "utf8");
  const line = new RegExp(`^ *${qualifiedName(master).replaceAll(".", "\\.")}: .*\\n`, "m");
  writeFileSync(stackFiles.config, config.replace(line, ""));
  return patchBetween("Pulumi.lab.yaml", config, readFileSync(stackFiles.config, "utf8")).replace(/^[^]*?\n@@.*\n/, "");
}

function summarizeLoadResult(loadResult: LoadResult): string {
  const { requests } = loadResult;
  const failed = loadResult.failed.map((line) => escapeControls(line));
  appendToLog(`\n== requests through both load balancers\n${[describeLoad(loadResult), ...failed].join("\n")}\n`);
  const first =
    failed.length === 0 ? "" : `\nFirst failure: ${failed[0] ?? ""}\nAll failures are listed in ${relativePath(log)}.`;
  return `Failed API requests: ${failed.length} of ${requests.toLocaleString("en")}${first}`;
}

const commandsToTry = `${labEnvCommand}

# Run a command on a host. Without a command, you get a shell.
npm run lab -- ssh ${stayingHost} oc get nodes

# List the files on ${stayingHost} that differ from its backup, taken before the retirement.
${cliCommand("restore", "--host", qualifiedName(stayingHost), "--list", "--skip-links")} \\
  --from $(ls ${relativePath(stackFiles.archive)}/${stayingHost}*/${stayingHost}*.tar.gz | tail -1)

# Try to retire another master. That is not safe, and the preview explains why.
sed -i --follow-symlinks /${nextHost}/d Pulumi.lab.yaml
${displayCommand(["preview"])}
`;

export async function runLabDemo(): Promise<number> {
  const hosts = await startLab({ masters: 4, etcd: "3.2" }).catch((error: unknown) => {
    throw withResumeHint(error);
  });
  const env = await labEnvironment();
  writeFileSync(log, "");
  const took: Record<string, string> = {};
  const run = async (label: string, args: readonly string[], more = {}): Promise<string> => {
    const result = await runProgram(args, { env: { ...env, ...more }, log });
    took[label] = result.took;
    return requireSuccess(result).output;
  };
  const up = ["up", "--yes", "--skip-preview"];
  const previewArgs = ["preview", "--diff"];

  printTitle(`The cluster: ${Object.keys(hosts).join(", ")}`);
  await run("stack", ["stack", "init", "lab"]);
  print(`$ ${displayCommand(up)}\n`);
  print(`${extractMessages(await run("adopt", up))}\n`);
  const before = await collectMentions(hosts, stayingHost);

  printTitle(`Delete the entry of ${leavingHost} from Pulumi.lab.yaml`);
  print(deleteLine(leavingHost));

  printTitle("Preview the change");
  print(`$ ${displayCommand(previewArgs)}\n`);
  const page = extractPlanPage(await run("preview", previewArgs));
  print(`${page}\n\n    (the file edits and commands are listed in ${relativePath(log)})\n`);

  printTitle("Apply it while clients call the API through both load balancers");
  print(`$ ${displayCommand(up)}\n`);
  const load = await startLoad(
    Object.entries(hosts).flatMap(([host, address]) => (host.startsWith("lb-") ? [address] : [])),
    { fresh: 200, kept: 160, reads: 1000, watches: true },
  );
  const display = new ProgressDisplay(process.stdout);
  const showInterruption = (): void => display.showInterruption();
  process.on("SIGINT", showInterruption);
  const retired = run("decommission", up, display.environment);
  display.finish(
    await retired.then(
      () => true,
      () => false,
    ),
  );
  process.removeListener("SIGINT", showInterruption);
  const loadResult = await load.stop();
  const requests = summarizeLoadResult(loadResult);
  print(`${extractMessages(await retired)}\n`);
  await run("history", ["stack", "history"]);

  const after = await collectMentions(hosts, stayingHost);
  printTitle("Where each master is listed, before → after");
  print(`${comparisonTable(mastersByPlace(before, hosts), mastersByPlace(after, hosts))}\n\n${requests}\n`);
  const state = join(stackFiles.state, ".pulumi/stacks/openshift-masters/lab.json");
  appendToLog(demoSummary({ before, after, archive: stackFiles.archive, state, took }));

  printTitle("The lab is still running: three things to try");
  print(`${commandsToTry}\nThe full output is in ${relativePath(log)}. To remove the lab: npm run lab -- down\n`);
  return loadResult.failed.length === 0 ? 0 : 1;
}
