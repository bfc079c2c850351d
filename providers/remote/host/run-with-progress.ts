import { RemoteError } from "./errors.ts";
import type { RemoteHost, StreamOptions } from "./host.ts";

/** More output than this causes a RemoteError, because a script could print forever and fill the memory. */
const maxOutputBytes = 2 ** 20;

/** Like `RemoteHost.stream`, but calls `onLine` for each stdout line as it arrives. Returns only the end of stderr. */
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
    const [firstPiece = "", ...laterPieces] = chunk.split("\n");
    const completeLines = [partialLine + firstPiece, ...laterPieces];
    partialLine = completeLines.pop() ?? "";
    for (const line of completeLines) onLine(line);
    lines.push(...completeLines);
  });
  const stdoutClosed = new Promise((resolve) => stdout.once("close", resolve));
  const { code, stderr } = await done.catch((error: unknown) => {
    if (receivedBytes <= maxOutputBytes) throw error;
    const seen = `the command printed more than ${maxOutputBytes} bytes and was stopped`;
    throw new RemoteError({ host: host.name, what: options.what, outcome: "unknown", seen, cause: error });
  });
  await stdoutClosed;
  return { code, lines: partialLine === "" ? lines : [...lines, partialLine], stderr };
}
