import { RemoteError } from "./errors.ts";
import type { RemoteHost, StreamOptions } from "./host.ts";

/** Limits the output that is kept in memory, because a script could print forever. */
const maxOutputBytes = 2 ** 20;

/**
 * Runs a script and calls `onLine` for each line of stdout as it arrives, so that long tasks can report progress. Only
 * the end of stderr is returned. @throws RemoteError as `RemoteHost.stream` does, or for too much output
 */
export async function runWithProgress(
  host: RemoteHost,
  script: string,
  options: StreamOptions,
  onLine: (line: string) => void,
): Promise<{ code: number; lines: readonly string[]; stderr: string }> {
  const { stdout, done } = await host.stream(script, options);
  const lines: string[] = [];
  let receivedBytes = 0;
  let partialLine = "";
  stdout.setEncoding("utf8");
  stdout.on("data", (chunk: string) => {
    receivedBytes += chunk.length;
    if (receivedBytes > maxOutputBytes) {
      stdout.destroy();
      return;
    }
    const [first = "", ...more] = chunk.split("\n");
    const completeLines = [partialLine + first, ...more];
    partialLine = completeLines.pop() ?? "";
    for (const line of completeLines) onLine(line);
    lines.push(...completeLines);
  });
  const stdoutClosed = new Promise((resolve) => stdout.once("close", resolve));
  const { code, stderr } = await done.catch((error: unknown) => {
    if (receivedBytes <= maxOutputBytes) throw error;
    const seen = `more than ${maxOutputBytes} bytes of output, so it was ended`;
    throw new RemoteError({ host: host.name, what: options.what, outcome: "unknown", seen, cause: error });
  });
  await stdoutClosed;
  return { code, lines: partialLine === "" ? lines : [...lines, partialLine], stderr };
}
