/** The demo for any machine: it plays a story with the real commands, in a project that `demo` creates. */
import { spawn } from "node:child_process";
import { appendFileSync, existsSync, readFileSync, readdirSync, readlinkSync, rmSync, writeFileSync } from "node:fs";
import { constants } from "node:os";
import { join, relative } from "node:path";
import { text } from "node:stream/consumers";
import { isOwnCommand } from "../../commands/help-texts.ts";
import { tryOrUndefined } from "../../providers/formats/text/explained-error.ts";
import { invocation, setInvocation } from "../../providers/formats/text/invocation.ts";
import { cliCommand, programRoot } from "../../providers/formats/text/own-command.ts";
import { simulationNotice } from "../../providers/remote/machine/simulation.ts";
import { SimulatedProject } from "../../simulator/pulumi-project.ts";
import { Failed } from "../../tools/command.ts";
import { hasEngine, pulumiProgram } from "../../tools/engine.ts";
import { setupAnnouncement, setupParts } from "../../tools/first-run.ts";
import { showProgress } from "../../tools/progress.ts";
import { print, printTitle } from "./screen.ts";

const folder = join(programRoot, ".demo");
const log = join(folder, "demo.log");
const up = ["up", "--yes", "--skip-preview"];

type Outcome = "succeeds" | "fails" | "is killed";

const typed = ([verb = "", ...args]: readonly string[]): string =>
  isOwnCommand(verb) ? cliCommand(verb, ...args) : cliCommand("pulumi", verb, ...args);

/** A killed engine leaves its plugins running. Their environment has the fault. */
function killLeftovers(): void {
  for (const pid of tryOrUndefined(() => readdirSync("/proc")) ?? [])
    tryOrUndefined(() => {
      const hasFault = readFileSync(`/proc/${pid}/environ`, "latin1").includes(":after:kill-engine");
      if (hasFault && readlinkSync(`/proc/${pid}/cwd`) === folder) process.kill(Number(pid), "SIGKILL");
    });
}

/** @returns stdout and stderr @throws Failed if the outcome is not the expected one */
async function runInDemo(args: readonly string[], outcome: Outcome = "succeeds"): Promise<[string, string]> {
  const fault = { OPENSHIFT_MASTERS_FAULT: "EtcdMembership:remove-member:after:kill-engine" };
  const cli = [join(programRoot, "commands/cli.ts"), ...args, ...(existsSync(folder) ? ["--cwd", folder] : [])];
  const child = spawn(process.execPath, [...process.execArgv, ...cli], {
    env: { ...process.env, ...(outcome === "is killed" && fault) },
    stdio: ["ignore", "pipe", "pipe"],
  });
  const exited = new Promise<number | null>((resolve, reject) => child.on("error", reject).on("exit", resolve));
  const output = Promise.all([text(child.stdout), text(child.stderr)]);
  const code = await exited;
  const isKilled = code === 128 + constants.signals.SIGKILL;
  if (isKilled) killLeftovers();
  const [stdout, stderr] = await output;
  appendFileSync(log, `\n$ ${typed(args)}\n${stdout}${stderr}`);
  const actual = isKilled ? "is killed" : code === 0 ? "succeeds" : "fails";
  if (actual === outcome) return [stdout, stderr.replace(simulationNotice, "")];
  throw new Failed(`${stdout}${stderr}\n\`${typed(args)}\` ${actual}, which the demo did not expect.`);
}

/** Prints the command and its result. @returns everything that it printed */
async function play(args: readonly string[], outcome?: Outcome): Promise<string> {
  print(`$ ${typed(args)}\n`);
  const [stdout, stderr] = await runInDemo(args, outcome);
  const page = stdout.replaceAll(/^(?=.)/gm, "    ");
  if (outcome === "is killed") print("    Killed\n");
  else if (page !== "") print(`${page.trimEnd()}\n`);
  return stdout + stderr;
}

export async function runSimulatedDemo(): Promise<number> {
  if (!hasEngine()) showProgress(setupAnnouncement([setupParts.engine]));
  await pulumiProgram();
  printTitle("THE HOSTS ARE SIMULATED: 4 masters with etcd, 2 load balancers and 1 node");
  print("    Pulumi, the checks, the plans and the edited files are real. No host is contacted,\n");
  print("    so steps take no time, and the hosts' files and backups exist only in the simulation.\n");

  printTitle("1. Create a project, and adopt the cluster");
  rmSync(folder, { recursive: true, force: true });
  print(`$ ${cliCommand("demo", relative(programRoot, folder))}\n`);
  await runInDemo(["demo", folder]);
  setInvocation({ ...invocation, cwd: relative(programRoot, folder) });
  await play(["demo", "show"]);
  const { configFile } = new SimulatedProject(folder);
  const config = readFileSync(configFile, "utf8");
  const declareAllBut = (masters: string, more = ""): void =>
    writeFileSync(configFile, config.replaceAll(new RegExp(`^ +master-[${masters}]\\..*\\n`, "gm"), "") + more);

  printTitle("2. Delete the entries of two masters: the change is refused");
  declareAllBut("23");
  await play(["preview"], "fails");

  printTitle("3. Delete only the entry of master-3, and preview the plan");
  // `lab` allows the fault that kills pulumi.
  declareAllBut("3", "  openshift-masters:lab: true\n");
  await play(["preview"]);

  printTitle("4. Retire master-3, and kill pulumi right after the etcd member is removed");
  await play(up, "is killed");
  await play(["demo", "show"]);

  printTitle("5. The next run continues where the killed run stopped");
  await play(["cancel", "--yes"]);
  await play(up);
  await play(["demo", "show"]);

  printTitle("6. Put the entry back: master-3 is restored");
  declareAllBut("");
  await play(up);

  printTitle("7. Two masters are lost: doctor names the cause, and recover brings the API back");
  await play(["demo", "power-off", "master-0", "master-2"]);
  await play(["doctor"], "fails");
  const advised = (page: string): string[] => /.* (--from.*?) --cwd/.exec(page)?.[1]?.split(" ") ?? [];
  const recover = ["recover", ...advised(await play(["recover"]))];
  const [, refusal] = await runInDemo(recover, "fails");
  await play([...recover, "--approved", /--approved (\S+)/.exec(refusal)?.[1] ?? ""]);
  await play(["demo", "show"]);

  printTitle("Go on yourself, on the same simulated hosts");
  print(`# edit ${relative(process.cwd(), configFile)} as the summary says, then\n`);
  print(`${[["up"], ["doctor"], ["record"], ["demo", "reset"]].map(typed).join("\n")}\n\n`);
  print(`The exercises are in docs/tutorial.md. The full output is in ${relative(process.cwd(), log)}.\n`);
  return 0;
}
