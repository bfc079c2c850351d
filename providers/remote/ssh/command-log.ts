/** Logs each remote command when it starts and ends, for `--show-commands`. Its input and output are never logged. */
import { appendFileSync } from "node:fs";
import { tryOrUndefined } from "../../formats/text/explained-error.ts";
import { escapeAsOneLine, escapeControls } from "../../formats/text/quote.ts";
import { redact } from "../host/errors.ts";

/** The environment variable with the path of the log. */
export const commandLogVariable = "OPENSHIFT_MASTERS_COMMAND_LOG";

let commandCount = 0;
/** A long script is sent many times, so later commands refer to the first one that had it. */
const firstUses = new Map<string, number>();

/** @returns the function that logs how the command ended */
export function logCommand(
  host: string,
  what: string,
  script: string,
  secrets: readonly string[],
): (result: string) => void {
  const path = process.env[commandLogVariable];
  if (!path) return () => undefined;
  const [number, startedAt] = [(commandCount += 1), Date.now()];
  const append = (text: string, more = ""): void => {
    const line = `${new Date().toISOString()} ${host} #${number} ${escapeAsOneLine(redact(text, secrets))}`;
    // A step must not fail because it cannot be logged.
    tryOrUndefined(() => appendFileSync(path, `${line}\n${more}`, { mode: 0o600 }));
  };
  const firstUse = script.includes("\n") ? firstUses.get(script) : undefined;
  if (firstUse === undefined) {
    firstUses.set(script, number);
    append(what, `${escapeControls(redact(script, secrets).trim(), true).replace(/^/gm, "    ")}\n`);
  } else append(`${what} (the script of #${firstUse})`);
  return (result) => append(`${result} after ${((Date.now() - startedAt) / 1000).toFixed(1)} s`);
}
