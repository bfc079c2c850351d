/** Limits the number of cases that expensive tests try. */

const isThorough = ["OPENSHIFT_MASTERS_TEST_THOROUGH", "OPENSHIFT_MASTERS_TEST_ALL"].some(
  (name) => name in process.env,
);

/** Returns the full count in `.ci/run` and `npm run test:all`, otherwise a quarter. Use it for expected counts too. */
export const samples = (count: number): number => (isThorough ? count : Math.ceil(count / 4));

/** Returns all cases in `.ci/run` and `npm run test:all`, otherwise every eighth. */
export const sampleOf = <T>(cases: readonly T[]): T[] =>
  cases.filter((_case, at) => isThorough || at % 8 === 5 % cases.length);
