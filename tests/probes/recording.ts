/** What the lab's hosts answered to each probe, and the read-only commands that record and replay those answers. */
import { AsyncLocalStorage } from "node:async_hooks";
import { join } from "node:path";
import { noChangeOf } from "../../commands/doctor/diagnosis.ts";
import { driftAndCertificates } from "../../commands/doctor/drift.ts";
import { checkRetiredHosts } from "../../commands/report.ts";
import { collectCertificateReport } from "../../providers/checks/collect-certificates.ts";
import { collectProfiles } from "../../providers/checks/master-comparison/collect.ts";
import { defaultEtcdFolders } from "../../providers/cluster/etcd/folders.ts";
import type { Probes } from "../../providers/engine/lifecycle/probes.ts";
import { type Driver, Session } from "../../providers/engine/lifecycle/session.ts";
import type { Step } from "../../providers/engine/model/step.ts";
import { editsOfStep } from "../../providers/engine/pages/steps.ts";
import { checkSettings } from "../../providers/formats/check-settings.ts";
import { addressesOf } from "../../providers/formats/roles.ts";
import { sha256Hex } from "../../providers/formats/text/sha256.ts";
import type { CommandOptions, CommandResult, ScriptRunner } from "../../providers/remote/host/host.ts";
import { localRunner } from "../../providers/remote/machine/local-host.ts";
import { retirementChain } from "../../providers/resources/chain.ts";
import { describeStep } from "../harness/describe.ts";
import { type StackState, runPass } from "../harness/engine.ts";
import { storedRetirementsOf } from "../harness/stack.ts";

export const probeRecordingPath = join(import.meta.dirname, "../fixtures/probes.json.br");

export interface ProbeQuery {
  readonly probe: string;
  readonly host: string;
  readonly what: string;
}

export interface ProbeAnswer extends ProbeQuery {
  readonly stdout: string;
}

/** One command on the lab in one situation. */
export interface ProbeScene {
  readonly title: string;
  readonly command: "preview" | "doctor" | "report" | "recover";
  readonly config: { readonly backup: object } & Record<string, unknown>;
  readonly resources: StackState["resources"];
  /** In milliseconds since the epoch. */
  readonly time: number;
}

export interface ProbeRecording {
  readonly scenes: readonly (ProbeScene & { readonly answers: readonly ProbeAnswer[] })[];
  /** The newest archives of the retired master and the sibling, and their manifests, in base64, by relative path. */
  readonly backups: Readonly<Record<string, string>>;
}

export interface SceneOutcome {
  readonly refusal: string;
  /** The steps of a plan, the actions of a report, or the findings of a diagnosis. */
  readonly work: readonly string[];
  readonly notes: readonly string[];
}

export type Answerer = (
  query: ProbeQuery,
  options: CommandOptions,
  ask: () => Promise<CommandResult>,
) => Promise<CommandResult>;

/** Runs the scene's command with the real probes, parsers and checks. Every script goes through `answer`. */
export async function playScene(scene: ProbeScene, base: Driver, answer: Answerer): Promise<SceneOutcome> {
  const running = new AsyncLocalStorage<string>();
  const probes = Object.entries(base.probes).map(([name, probe]: [string, (...args: unknown[]) => unknown]) => [
    name,
    (...args: unknown[]) => running.run(name, probe, ...args),
  ]);
  const intercept =
    (runner: ScriptRunner): ScriptRunner["ask"] =>
    (script, options) => {
      const query = {
        probe: running.getStore() ?? "",
        host: runner.name,
        what: options.what,
      };
      return answer(query, options, () => runner.ask(script, options));
    };
  const connect: Driver["connect"] = (...args) => {
    const connections = base.connect(...args);
    const hostOf = connections.host.bind(connections);
    connections.host = (target) => ({
      ...hostOf(target),
      name: target.name,
      address: target.address,
      ask: intercept(hostOf(target)),
    });
    return connections;
  };
  const local = { ...localRunner };
  localRunner.ask = intercept(local);
  try {
    return await runSceneCommand(scene, { ...base, connect, probes: Object.fromEntries(probes) as Probes });
  } finally {
    Object.assign(localRunner, local);
    running.disable();
  }
}

async function runSceneCommand({ command, config, resources }: ProbeScene, driver: Driver): Promise<SceneOutcome> {
  const settings = checkSettings(config);
  if (command === "preview") {
    const { refusal, planned, notes } = await runPass({ resources }, settings, driver, {
      isPreview: true,
      isKilled: () => false,
    });
    return { refusal, work: planned.map(describeWork), notes };
  }
  const session = new Session(retirementChain, settings, driver);
  const outcomeOf = { doctor: doctorOutcome, report: reportOutcome, recover: recoverOutcome }[command];
  return outcomeOf(session, resources).finally(() => session.close());
}

const describeWork = (step: Step): string =>
  `${describeStep(step)} ${sha256Hex(JSON.stringify([step.commands, editsOfStep(step).map(({ after }) => after)])).slice(0, 8)}`;

/** Runs the part of `doctor` that is not Preflight's. */
async function doctorOutcome(session: Session): Promise<SceneOutcome> {
  const { world } = await session.collectFacts(noChangeOf(session.settings));
  const { unchecked, ...findings } = driftAndCertificates(
    await collectProfiles(session, world, addressesOf(session.settings.masters)),
    await collectCertificateReport(session, world),
    new Date(session.driver.clock.now()),
  );
  return {
    refusal: "",
    work: Object.values(findings)
      .flat()
      .map((each) => JSON.stringify(each)),
    notes: unchecked,
  };
}

async function reportOutcome(session: Session, resources: StackState["resources"]): Promise<SceneOutcome> {
  const { actions } = await checkRetiredHosts(session, storedRetirementsOf({ resources }), []);
  return {
    refusal: "",
    work: actions.map(({ title, commands }) => [title, ...commands].join(" ")),
    notes: actions.flatMap(({ details }) => details),
  };
}

/** Runs the probes that only a lost quorum needs. Its last master stands in for a host that is said to be gone. */
async function recoverOutcome(session: Session): Promise<SceneOutcome> {
  const masters = Object.entries(addressesOf(session.settings.masters));
  const host = session.host(...(masters[0] ?? ["", ""]));
  const endpoints = [2379, 2381].map((port) => `${masters.at(-1)?.[1] ?? ""}:${port}`);
  const { probes } = session.driver;
  const disk = await probes.memberDisk(host, defaultEtcdFolders);
  const copies = await probes.otherCopies(host, defaultEtcdFolders, session.settings.backup.directory, []);
  const answers = [
    disk,
    ...("unknown" in copies ? [copies] : Object.values(copies.byPath)),
    await probes.openPorts(host, endpoints),
    await probes.apiRead(host),
  ];
  return {
    refusal: answers.map((answer) => ("unknown" in answer ? String(answer.unknown) : "")).join(""),
    work: answers.map((answer) => JSON.stringify(answer)),
    // The ranking then says that the copy cannot be compared.
    notes: "unknown" in disk || disk.clusterId ? [] : ["Could not read the cluster ID."],
  };
}
