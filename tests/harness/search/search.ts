/** A seeded search for scenarios ("stories") that violate an invariant. The same seed always gives the same story. */
import fc from "fast-check";
import { messageOf } from "../../../providers/formats/text/explained-error.ts";
import { resourceChain } from "../../../providers/resources/chain.ts";
import type { Stop } from "../interruption.ts";
import { type Violation, classOf } from "../invariants/violation.ts";
import { type EventName, storyEvents } from "./events.ts";
import { type HostFailure, hostFailures } from "./failures.ts";
import { playOutages } from "./outage-story.ts";
import { type Story, type StoryEvent, type StoryResult, type StoryRound, playStory, storyShapes } from "./story.ts";

const eventAmong = (names: readonly EventName[]): fc.Arbitrary<StoryEvent> =>
  fc.record({
    name: fc.oneof(...names.map((name) => ({ weight: storyEvents[name][0], arbitrary: fc.constant(name) }))),
    choices: fc.array(fc.nat(59), { minLength: 6, maxLength: 6 }),
  });

/** Each story uses only a few kinds of events (swarm testing), so that rare combinations occur more often. */
const kindsOfEvents = fc
  .array(eventAmong(Object.keys(storyEvents) as EventName[]), { minLength: 4, maxLength: 12, size: "max" })
  .map((events) => [...new Set(events.map(({ name }) => name))]);

/** Later steps get extra weight, because the first ten steps of most runs are only backups. */
const stepIndex = fc.oneof(fc.nat(45), fc.integer({ min: 9, max: 22 }));

const stop: fc.Arbitrary<Stop> = fc.record({
  how: fc.constantFrom("kill", "fail", "kill", "fail", "lose-answer"),
  at: stepIndex,
  phase: fc.constantFrom("before", "within", "after"),
  effects: fc.integer({ min: 1, max: 4 }),
});

/** Generates a `--target` selection of one resource, with or without Preflight. */
const targets = fc
  .tuple(fc.boolean(), fc.constantFrom(...resourceChain.map(({ type }) => type)))
  .map(([withPreflight, type]) => (withPreflight ? ["Preflight", type] : [type]));

const sometimes = <T>(arbitrary: fc.Arbitrary<T>, percent: number): fc.Arbitrary<T | undefined> =>
  fc.oneof({ weight: 100 - percent, arbitrary: fc.constant(undefined) }, { weight: percent, arbitrary });

const failure: fc.Arbitrary<HostFailure> = fc.record({
  how: fc.constantFrom(...(Object.keys(hostFailures) as HostFailure["how"][])),
  at: stepIndex,
  host: sometimes(fc.nat(59), 70),
  isRepaired: fc.boolean(),
});

const stories: fc.Arbitrary<Story> = kindsOfEvents.chain((names) =>
  fc.record({
    shape: fc.constantFrom(...(Object.keys(storyShapes) as Story["shape"][])),
    rounds: fc.array(
      fc.record({
        events: fc.array(eventAmong(names), { minLength: 1, maxLength: 3 }),
        stop: sometimes(stop, 45),
        failure: sometimes(failure, 30),
        targets: sometimes(targets, 4),
        reversed: fc.boolean(),
      }),
      { minLength: 3, maxLength: 8, size: "max" },
    ),
  }),
);

/** Each story has its own seed, so that it can be repeated without running the earlier stories. */
const optionsFor = (seed: number) => ({ seed, numRuns: 1, unbiased: true });

function storyOfSeed(seed: number): Story {
  const [story] = fc.sample(stories, optionsFor(seed));
  if (story === undefined) throw new Error(`the seed ${seed} gives no story`);
  return story;
}

export interface SearchLimits {
  readonly firstSeed: number;
  readonly stories?: number;
  readonly seconds?: number;
  /** Selects the stories of outages and `recover`, instead of those of `up`. */
  readonly outages?: boolean;
}

export const playSeed = (seed: number, outages = false): Promise<StoryResult> =>
  outages ? playOutages(seed) : playStory(storyOfSeed(seed));

export interface SearchResult {
  readonly stories: number;
  readonly runs: number;
  /** Maps each class of violation that was found to the seeds that produce it. */
  readonly found: ReadonlyMap<string, readonly number[]>;
  /** How often each remedy could not be followed, by `<refusal code>: <kind>`. */
  readonly unfollowed: ReadonlyMap<string, number>;
}

/** @param shouldStop returns true for a violation that ends the search early */
export async function searchStories(
  { firstSeed, stories: maxStories = Infinity, seconds = Infinity, outages }: SearchLimits,
  shouldStop: (violation: Violation) => boolean = () => false,
): Promise<SearchResult> {
  const end = performance.now() + seconds * 1000;
  const result = { stories: 0, runs: 0, found: new Map<string, number[]>(), unfollowed: new Map<string, number>() };
  while (result.stories < maxStories && performance.now() < end) {
    const seed = firstSeed + result.stories;
    const { violation, runs, unfollowed } = await playSeed(seed, outages).catch((cause: unknown) => {
      throw new Error(`the story of seed ${seed} throws: ${messageOf(cause)}`, { cause });
    });
    result.stories += 1;
    result.runs += runs;
    for (const remedy of unfollowed) result.unfollowed.set(remedy, (result.unfollowed.get(remedy) ?? 0) + 1);
    if (violation === undefined) continue;
    result.found.set(classOf(violation), [...(result.found.get(classOf(violation)) ?? []), seed]);
    if (shouldStop(violation)) break;
  }
  return result;
}

/** Returns simpler replacements for a round: no round, the round minus one event, or the round without interruption. */
const simplerRounds = (round: StoryRound): StoryRound[][] => [
  [],
  ...(round.events.length > 1
    ? round.events.map((_event, at) => [{ ...round, events: round.events.toSpliced(at, 1) }])
    : []),
  ...(round.failure ? [[{ ...round, failure: undefined }]] : []),
  ...((round.stop ?? round.targets) ? [[{ ...round, stop: undefined, targets: undefined }]] : []),
];

/** Shrinks a seed's story as far as possible while it keeps a violation of that class. @returns its description */
async function shortestStory(seed: number, violationClass: string): Promise<readonly string[]> {
  const { shape, rounds: all } = storyOfSeed(seed);
  let [rounds, lines] = [all, [] as readonly string[]];
  const tryCandidate = async (candidate: readonly StoryRound[]): Promise<boolean> => {
    const result = await playStory({ shape, rounds: candidate });
    if (result.violation === undefined || classOf(result.violation) !== violationClass) return false;
    [rounds, lines] = [candidate.slice(0, result.rounds), result.lines];
    return true;
  };
  const simplify = async (at: number): Promise<boolean> => {
    const round = rounds[at];
    for (const simpler of round === undefined ? [] : simplerRounds(round))
      if (await tryCandidate(rounds.toSpliced(at, 1, ...simpler))) return true;
    return false;
  };
  // Simplifying a late round may make an early round unnecessary, so repeat until nothing changes.
  for (let hasChanged = await tryCandidate(all); hasChanged;) {
    hasChanged = false;
    for (let at = 0; at < rounds.length; at += 1) while (await simplify(at)) hasChanged = true;
  }
  return lines;
}

export async function describeFinding(seed: number, violationClass: string, outages = false): Promise<string> {
  const lines = outages ? (await playOutages(seed)).lines : await shortestStory(seed, violationClass);
  return [`seed ${seed} breaks invariant ${violationClass}`, ...lines].join("\n  ");
}
