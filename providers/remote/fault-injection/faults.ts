/** Parses `OPENSHIFT_MASTERS_FAULT`, a comma-separated list of `<resource>:<step number or action>:<phase>:<kind>`. */
import { verbatim } from "../../formats/text/explained-error.ts";
import { Refusal } from "../../formats/text/refusal.ts";

const faultPhases = ["before", "in", "after"] as const;

/** When a fault occurs: `before` the step, `in` its first command that changes a host, or `after` it was verified. */
export type FaultPhase = (typeof faultPhases)[number];

const anyPhaseRule = { phases: faultPhases, why: "" };
const commandOnlyRule = (why: string) => ({ phases: ["in"] as readonly FaultPhase[], why });

/** For each kind of fault: the phases in which it can occur, and why it cannot occur in the other phases. */
const faultRules = {
  /** The pulumi process is killed with SIGKILL. Its provider keeps running. */
  "kill-engine": anyPhaseRule,
  /** The provider, which runs the steps, is killed with SIGKILL. The pulumi process keeps running. */
  "kill-provider": anyPhaseRule,
  /** The TCP connection to the step's host is destroyed. */
  "drop-link": anyPhaseRule,
  /** The host runs the command, but its response never arrives. */
  "lose-answer": commandOnlyRule("no command is running whose response could be lost"),
  /** In the phase `in`, the command exits with 1 before it does anything. In other phases, the step throws. */
  fail: anyPhaseRule,
  /** The command does nothing on the host, and hangs until its deadline. */
  hang: commandOnlyRule("no command is running that could hang"),
  /** For the rest of the step, every write to a file on the step's host fails. */
  "disk-full": commandOnlyRule("no file is being written"),
} as const satisfies Readonly<Record<string, { readonly phases: readonly FaultPhase[]; readonly why: string }>>;

export type FaultKind = keyof typeof faultRules;
export const faultKinds = Object.keys(faultRules) as FaultKind[];

export const phasesOf = (kind: FaultKind): readonly FaultPhase[] => faultRules[kind].phases;

export interface Fault {
  readonly resource: string;
  readonly step: string;
  readonly phase: FaultPhase;
  readonly kind: FaultKind;
}

/** Identifies a running step, so that the configured faults can be matched against it. */
export interface FaultSite {
  readonly resource: string;
  /** The step's position, starting at 1, among the steps that were pending when its resource began to run. */
  readonly number: number;
  readonly does: string;
}

/** @throws Refusal if an entry is malformed, or its kind cannot occur in its phase */
export const parseFaults = (text: string): Fault[] =>
  text
    .split(",")
    .filter((word) => word !== "")
    .map(parseFault);

function parseFault(text: string): Fault {
  const [resource = "", step = "", phaseText, kindText, ...extraFields] = text.split(":");
  const phase = faultPhases.find((word) => word === phaseText);
  const kind = faultKinds.find((word) => word === kindText);
  if (phase === undefined || kind === undefined || resource === "" || step === "" || extraFields.length > 0)
    throw new Refusal("fault-injection", {
      summary: `OPENSHIFT_MASTERS_FAULT has an invalid entry: "${text}".`,
      fix: [
        "Write each entry in this form:",
        verbatim(`<resource>:<step>:<${faultPhases.join("|")}>:<${faultKinds.join("|")}>`),
      ],
    });
  if (!phasesOf(kind).includes(phase))
    throw new Refusal("fault-injection", {
      summary: `OPENSHIFT_MASTERS_FAULT has a fault that cannot occur: "${text}".`,
      details: `In the phase \`${phase}\`, ${faultRules[kind].why}.`,
      fix: `Use ${kind} with the phase \`${phasesOf(kind).join("` or `")}\`.`,
    });
  return { resource, step, phase, kind };
}

/** Finds the fault that is configured for this step and phase. The resource `*` matches every resource. */
export const findFault = <F extends Fault>(faults: readonly F[], site: FaultSite, phase: FaultPhase): F | undefined =>
  faults.find(
    (fault) =>
      fault.phase === phase &&
      (fault.resource === "*" || fault.resource === site.resource) &&
      (fault.step === String(site.number) || fault.step === site.does),
  );

/** An injected hang is stopped after this many seconds, even if the command's own deadline is longer. */
const maxHangSeconds = 3;

export interface TimedScript {
  readonly script: string;
  readonly deadline: number;
}

export const commandFaultKinds = ["fail", "hang", "disk-full"] as const satisfies readonly FaultKind[];

export function commandWithFault(
  kind: (typeof commandFaultKinds)[number],
  { script, deadline }: TimedScript,
): TimedScript {
  switch (kind) {
    case "fail":
      return { script: "echo 'fault: the command failed on purpose, before it did anything' >&2; exit 1", deadline };
    case "hang":
      return { script: "exec sleep 86400", deadline: Math.min(deadline, maxHangSeconds) };
    case "disk-full":
      // With SIGXFSZ ignored, a write fails as it does on a full disk, although with EFBIG instead of ENOSPC.
      return { script: `trap '' XFSZ; ulimit -f 0\n${script}`, deadline };
  }
}
