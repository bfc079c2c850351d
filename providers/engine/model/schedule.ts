/** Decides the order of a plan's steps, and which steps and load balancers are worked on in parallel. */
import type { Settings } from "../../formats/settings.ts";
import type { Step } from "./step.ts";

/** A group of step sequences (`chains`) that may run in parallel. The next stage waits for all of them. */
export interface ScheduleStage {
  readonly chains: readonly (readonly Step[])[];
  readonly atOnce: number;
  /** True if each sequence of steps is for one host, and a failure only postpones that host to the next run. */
  readonly apart: boolean;
}

/**
 * Groups the steps into stages, keeping each host's order. Consecutive steps run in parallel if they are backups, are
 * marked `apart` (on at most `atOnce` hosts), or have the same `wave`. A `beside` step joins the previous stage.
 */
export function scheduleOf(steps: readonly Step[], atOnce: number): ScheduleStage[] {
  const stages: { chains: Step[][]; atOnce: number; apart: boolean }[] = [];
  for (const step of steps) {
    const isPerHost = step.apart === true;
    const previous = stages.at(-1);
    const chain = step.beside
      ? undefined
      : previous?.chains.find(([first]) => first !== undefined && chainKeyOf(first) === chainKeyOf(step));
    const isSameWave = step.wave !== undefined && previous?.chains[0]?.[0]?.wave?.number === step.wave.number;
    const fitsPreviousStage =
      previous !== undefined &&
      (isPerHost
        ? previous.apart
        : step.beside === true || isSameWave || (areBackups(previous.chains) && step.do === "backup" && !chain));
    if (!fitsPreviousStage) stages.push({ chains: [[step]], atOnce: isPerHost ? atOnce : 1, apart: isPerHost });
    else if (chain) chain.push(step);
    else previous.chains.push([step]);
    if (fitsPreviousStage && !isPerHost) previous.atOnce = previous.chains.length;
  }
  return stages;
}

const chainKeyOf = ({ wave, host }: Step): string => wave?.node ?? host;

const areBackups = (chains: readonly (readonly Step[])[]): boolean =>
  chains.flat().every(({ do: kind }) => kind === "backup");

/**
 * Groups load balancers into batches. The first runs alone, as a canary. Later haproxies run in parallel, except one
 * that needs a restart, which causes downtime. Load balancers of the kind `command` always run alone.
 */
export function balancerBatches(names: readonly string[], { loadBalancers }: Settings): string[][] {
  const canRunInParallel = (name: string | undefined): boolean => {
    const entry = loadBalancers[name ?? ""];
    return entry?.kind === "haproxy" && !entry.restart;
  };
  const batches: string[][] = [];
  for (const name of names) {
    const previous = batches.length > 1 ? batches.at(-1) : undefined;
    if (previous !== undefined && canRunInParallel(name) && canRunInParallel(previous[0])) previous.push(name);
    else batches.push([name]);
  }
  return batches;
}
