/** Limits the number of cases that expensive tests try. */
import { isThoroughRun } from "../../scripts/testing/tiers.ts";

/** True in `npm run test:all`. */
export const isFullRun = "OPENSHIFT_MASTERS_TEST_ALL" in process.env;

/** Slow variants of what `npm test` covers run only in `npm run test:all`, or if their file is selected by name. */
export const onlyWithAll = isFullRun ? {} : { skip: "npm run test:all" };

/** True with `--full-grid`. Every step then meets every fault, on the lab and on the simulator. */
export const isFullGrid = "OPENSHIFT_MASTERS_TEST_FULL_GRID" in process.env;

/** True in CI, and in every run that includes more than CI. */
export const isThorough = isThoroughRun();

/** Returns the full count in a thorough run, such as CI, otherwise a quarter. Use it for expected counts too. */
export const samples = (count: number): number => (isThorough ? count : Math.ceil(count / 4));

/** Returns all cases in a thorough run, such as CI, otherwise one in `every`, and at least one. */
export const sampleOf = <T>(cases: readonly T[], every = 8): T[] =>
  cases.filter((_case, at) => isThorough || at % every === 5 % Math.min(every, cases.length));

/** Like `sampleOf`, for cases that each cost a whole run. CI tries one in `everyInCi`, and a full run tries them all. */
export const sampleOfRuns = <T>(cases: readonly T[], every = 8, everyInCi = 3): T[] =>
  isThorough && !isFullRun && !isFullGrid
    ? cases.filter((_case, at) => at % everyInCi === 1 % cases.length)
    : sampleOf(cases, every);
