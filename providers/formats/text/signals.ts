/** A script's clean-up, which no signal may cut short: `timeout` signals all its children, and we may send more. */

/** From here on the script and its children ignore these signals. */
const ignoreSignals = 'trap "" HUP INT PIPE TERM';

const codes = { HUP: 129, INT: 130, PIPE: 141, TERM: 143 } as const;
const signals = Object.entries(codes).map(([signal, code]) => `trap '${ignoreSignals}; exit ${code}' ${signal}`);

/** Runs `work` (without single quotes) at the end, whole; $code is what the script ends with. */
export const atScriptEnd = (work: string): string =>
  [`trap 'code=$?; ${ignoreSignals}; ${work}' EXIT`, ...signals].join("; ");
