/** Asks the user on a terminal. */
import { createInterface } from "node:readline";
import { Writable } from "node:stream";

/** Returns undefined after Ctrl-C or Ctrl-D. */
function ask(question: string, output: NodeJS.WritableStream): Promise<string | undefined> {
  const terminal = createInterface({ input: process.stdin, output, terminal: process.stderr.isTTY });
  return new Promise((resolve) => {
    terminal.once("close", () => resolve(undefined));
    terminal.question(question, (answer) => {
      resolve(answer);
      terminal.close();
    });
  });
}

/** Returns true if the user answers yes. */
export const promptToConfirm = async (question: string): Promise<boolean> =>
  /^y(es)?$/i.test((await ask(`${question} (yes/no) `, process.stderr))?.trim() ?? "");

export async function promptForSecret(question: string): Promise<string | undefined> {
  // The terminal's echo is off before the question appears.
  const answer = ask("", new Writable({ write: (_chunk, _encoding, done) => done() }));
  process.stderr.write(question);
  return answer.finally(() => process.stderr.write("\n"));
}
