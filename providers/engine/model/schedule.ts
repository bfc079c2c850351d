/** In which order the steps of a plan are carried out, and which of them beside each other. */
import type { Step } from "./step.ts";

/** Chains of steps that may run side by side; the next stage waits for all of them. */
export interface ScheduleStage {
  readonly chains: readonly (readonly Step[])[];
  /** How many chains run at the same time, at most. */
  readonly atOnce: number;
  /** Each chain is that of one host; where it fails, the host is left behind and the other chains go on. */
  readonly apart: boolean;
}

/**
 * Puts the steps into stages, keeping each host's order. Backups share a stage, and so do steps that go `apart` and
 * those of one wave; one that goes `beside` joins the stage before it; every other step is a stage of its own.
 * @param atOnce the most hosts that go apart at the same time
 */
export function scheduleOf(steps: readonly Step[], atOnce: number): ScheduleStage[] {
  const stages: { chains: Step[][]; atOnce: number; apart: boolean }[] = [];
  for (const step of steps) {
    const apart = step.apart === true;
    const last = stages.at(-1);
    const chain = step.beside
      ? undefined
      : last?.chains.find(([first]) => first !== undefined && chainOf(first) === chainOf(step));
    const isSameWave = step.wave !== undefined && last?.chains[0]?.[0]?.wave?.number === step.wave.number;
    const joins =
      last !== undefined &&
      (apart
        ? last.apart
        : step.beside === true || isSameWave || (areBackups(last.chains) && step.do === "backup" && !chain));
    if (!joins) stages.push({ chains: [[step]], atOnce: apart ? atOnce : 1, apart });
    else if (chain) chain.push(step);
    else last.chains.push([step]);
    if (joins && !apart) last.atOnce = last.chains.length;
  }
  return stages;
}

const chainOf = ({ wave, host }: Step): string => wave?.node ?? host;

const areBackups = (chains: readonly (readonly Step[])[]): boolean =>
  chains.flat().every(({ do: what }) => what === "backup");
