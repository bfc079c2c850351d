/** How many random cases an expensive property tries. */

const isThorough = ["OPENSHIFT_MASTERS_TEST_THOROUGH", "OPENSHIFT_MASTERS_TEST_ALL"].some(
  (name) => name in process.env,
);

/** All of them in `.ci/run` and `npm run test:all`, otherwise a quarter. Use it for the expected counts too. */
export const samples = (count: number): number => (isThorough ? count : Math.ceil(count / 4));

/** All of the cases in `.ci/run` and `npm run test:all`, otherwise every eighth. */
export const sampleOf = <T>(cases: readonly T[]): T[] =>
  cases.filter((_case, at) => isThorough || at % 8 === 5 % cases.length);
