/** How many random cases an expensive property tries. */

const isThorough = ["OPENSHIFT_MASTERS_TEST_THOROUGH", "OPENSHIFT_MASTERS_TEST_ALL"].some(
  (name) => name in process.env,
);

/** All of them in `.ci/run` and `npm run test:all`, otherwise a quarter. Use it for the expected counts too. */
export const samples = (count: number): number => (isThorough ? count : Math.ceil(count / 4));
