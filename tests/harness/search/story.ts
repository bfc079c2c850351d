/** Runs a generated scenario ("story"): rounds of events, each followed by an `up` that may be interrupted. */
import type { Step } from "../../../providers/engine/model/step.ts";
import { type StackConfig, hostEntriesOf, hostLists, smallClusterRisks } from "../../../simulator/config.ts";
import { describeStep } from "../describe.ts";
import { reachableAt } from "../../../simulator/driver/probes.ts";
import type { Stop } from "../interruption.ts";
import { followAdvice } from "../invariants/advice.ts";
import { announcesSecondRun, checkNothingLeft, checkRetryHelps } from "../invariants/second-run.ts";
import { type Violation, describeViolation } from "../invariants/violation.ts";
import { ageCluster } from "../../../simulator/model/aged.ts";
import { type ClusterShape, site } from "../../../simulator/model/install.ts";
import { shortName } from "../../../simulator/model/texts.ts";
import { preparedOnce } from "../prepared-stacks.ts";
import { type Run, Stack, type UpOptions } from "../stack.ts";
import { type EventContext, type EventName, storyEvents } from "./events.ts";
import { type HostFailure, hostFailures } from "./failures.ts";

export const storyShapes = {
  "4 masters": { masters: 4 },
  "3 masters": { masters: 3 },
  "5 masters, no flannel": { masters: 5, flannel: false },
  "4 masters with /etc/hosts": { hostsFiles: true },
  "4 masters, etcd on 3 hosts of its own": { members: [0, 1, 2].map(site.etcd) },
  "4 masters, etcd on 2 of them and 1 other host": { members: [site.master(0), site.master(1), site.etcd(2)] },
  "4 aged masters": { clones: true },
} as const satisfies Record<string, ClusterShape>;

export interface StoryEvent {
  readonly name: EventName;
  /** The random numbers that determine the event's choices. */
  readonly choices: readonly number[];
}

export interface StoryRound {
  readonly events: readonly StoryEvent[];
  readonly stop: Stop | undefined;
  readonly failure?: HostFailure | undefined;
  readonly targets: readonly string[] | undefined;
  readonly reversed: boolean;
}

export interface Story {
  readonly shape: keyof typeof storyShapes;
  readonly rounds: readonly StoryRound[];
}

export interface StoryResult {
  /** A readable log of what happened. */
  readonly lines: readonly string[];
  /** The first violation. The story stops there, because later violations may only be its consequences. */
  readonly violation: Violation | undefined;
  readonly runs: number;
  /** The remedies that the simulator could not follow, each as `<refusal code>: <kind>`. */
  readonly unfollowed: readonly string[];
  /** The number of rounds that were run. */
  readonly rounds: number;
}

const startingStack = (shape: Story["shape"]): Promise<Stack> =>
  preparedOnce(`a story on ${shape}`, async () => {
    const stack = await Stack.adopt(
      { ...storyShapes[shape], nodes: 2 },
      {
        retireNodes: true,
        acknowledge: [...smallClusterRisks],
        ...("hostsFiles" in storyShapes[shape] && { etcHosts: "clean" }),
      },
    );
    if (shape === "4 aged masters") {
      ageCluster(stack.cluster);
      stack.nightlyBackup();
    }
    return stack;
  });

function describeRun({ refusal, error, plan, stoppedAt }: Run, { stop, targets }: UpOptions): string {
  const command = targets === undefined ? "up" : `up --target ${targets.join()}`;
  const oneLine = (text: string): string => shortName(text.replace(/\s+/g, " ")).slice(0, 300);
  if (refusal !== "") return `${command}: ${oneLine(refusal)}`;
  const title = oneLine(plan.split("\n\n", 1)[0] ?? "");
  if (stoppedAt) return `${command}: ${title} [${stop?.how} ${stop?.phase} ${describeStep(stoppedAt)}]`;
  return `${command}: ${title}${error === "" ? "" : ` [failed: ${oneLine(error)}]`}`;
}

class StoryRunner {
  readonly lines: string[] = [];
  readonly violations: Violation[] = [];
  readonly unfollowed: string[] = [];
  runs = 0;
  readonly #stack: Stack;
  readonly #everDeclared: StackConfig;
  readonly #past: EventContext["past"][number][] = [];
  #lastHost: string | undefined;
  #isUnfinished = false;

  constructor(stack: Stack) {
    this.#stack = stack;
    this.#everDeclared = structuredClone(stack.config);
    this.#remember();
  }

  #remember(): void {
    const { config, state } = this.#stack;
    this.#past.push({ config: structuredClone(config), state });
    for (const list of hostLists)
      for (const [name, { address }] of Object.entries(hostEntriesOf(config, list)))
        hostEntriesOf(this.#everDeclared, list)[name] = { address };
  }

  #applyEvent({ name, choices }: StoryEvent): void {
    const remaining = [...choices];
    const pick = <T>(items: readonly T[]): T | undefined => items[(remaining.shift() ?? 0) % items.length];
    const pickHost = (names: readonly string[]): string | undefined => {
      const last = names.find((other) => other === this.#lastHost);
      const host = pick([last, undefined]) ?? pick(names);
      this.#lastHost = host ?? this.#lastHost;
      return host;
    };
    const [, handler] = storyEvents[name];
    const detail = handler({ stack: this.#stack, everDeclared: this.#everDeclared, past: this.#past, pick, pickHost });
    if (detail !== undefined) this.lines.push(detail === "" ? name : `${name}: ${detail}`);
  }

  /** Lets a host fail. @returns the function that repairs it */
  #failHost({ how, host }: HostFailure, step: Step): (() => unknown) | undefined {
    const { cluster } = this.#stack;
    const working = cluster.machines.filter((machine) => reachableAt(cluster, machine.address) === machine);
    const machine =
      host === undefined ? working.find(({ name }) => name === this.#lastHost) : working[host % working.length];
    if (machine === undefined) return undefined;
    this.lines.push(`in the next run, ${shortName(machine.name)} ${how} before ${describeStep(step)}`);
    const repair = hostFailures[how](cluster, machine);
    cluster.settle();
    return repair;
  }

  async #up(options: UpOptions): Promise<Run> {
    const run = await this.#stack.up(options);
    this.runs += 1;
    this.lines.push(`  ${describeRun(run, options)}`);
    this.violations.push(...run.violations);
    return run;
  }

  /** @returns whether following the advice led to a change that is accepted */
  async #followAdvice({ reasons }: Run): Promise<boolean> {
    const accepted = this.#past.at(-1)?.config ?? this.#everDeclared;
    const outcome = await followAdvice(this.#stack, accepted, reasons, this.unfollowed);
    if ("violation" in outcome) this.violations.push(outcome.violation);
    if (!("moves" in outcome)) return false;
    for (const move of outcome.moves) move.apply(this.#stack);
    this.lines.push(`as advised: ${outcome.moves.map(({ label }) => label).join("; ")}`);
    return true;
  }

  /** @returns whether the story can continue */
  async play({ events, failure, ...rest }: StoryRound): Promise<boolean> {
    let repair: (() => unknown) | undefined;
    const incident = failure && { at: failure.at, happen: (step: Step) => (repair = this.#failHost(failure, step)) };
    const options = { ...rest, incident };
    // After an unfinished run, people try again within minutes. Otherwise a month passes.
    this.#stack.waitDays(this.#isUnfinished ? 0.01 : 30);
    for (const event of events) this.#applyEvent(event);
    let run = await this.#up(options);
    if (run.reasons.length > 0 && this.violations.length === 0 && (await this.#followAdvice(run)))
      run = await this.#up(options);
    if ((run.refusal !== "" && repair === undefined) || this.violations.length > 0) return false;
    this.#remember();
    if (repair !== undefined) {
      if (failure?.isRepaired === true) {
        repair();
        this.#stack.cluster.settle();
        this.lines.push("the host is repaired");
      }
      this.#isUnfinished = true;
      return true;
    }
    const isFullRun = options.targets === undefined;
    // A node that fails is skipped and left for the next run, as the manual describes.
    const isPostponed = run.stoppedAt?.apart === true || announcesSecondRun(run);
    this.#isUnfinished = !run.succeeded || !isFullRun || isPostponed;
    if (!this.#isUnfinished && run.updated.length > 0) this.violations.push(...(await checkNothingLeft(this.#stack)));
    if (isFullRun && run.error !== "" && !run.stoppedAt)
      this.violations.push(...(await checkRetryHelps(this.#stack, run)));
    return this.violations.length === 0;
  }
}

export async function playStory({ shape, rounds }: Story): Promise<StoryResult> {
  const runner = new StoryRunner(await startingStack(shape));
  let roundCount = 0;
  for (const round of rounds) {
    roundCount += 1;
    if (!(await runner.play(round))) break;
  }
  const { lines, violations, runs, unfollowed } = runner;
  const verdicts = violations.map((violation) => `=> ${describeViolation(violation)}`);
  return {
    lines: [`a cluster of ${shape}`, ...lines, ...verdicts.slice(0, 4)],
    violation: violations[0],
    runs,
    unfollowed,
    rounds: roundCount,
  };
}
