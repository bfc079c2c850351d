/** Runs a script and passes on each line of output as it arrives, so that long tasks can report progress. */
import { RemoteError } from "./errors.ts";
import type { RemoteHost, StreamOptions } from "./host.ts";

/** The output is limited because a host could print forever. */
const most = 2 ** 20;

/** Only the last part of stderr is returned. @throws RemoteError as `stream` does, or for too much output */
export async function runWithProgress(
  host: RemoteHost,
  script: string,
  options: StreamOptions,
  heard: (line: string) => void,
): Promise<{ code: number; lines: readonly string[]; stderr: string }> {
  const { stdout, done } = await host.stream(script, options);
  const lines: string[] = [];
  let taken = 0;
  let open = "";
  stdout.setEncoding("utf8");
  stdout.on("data", (part: string) => {
    taken += part.length;
    if (taken > most) {
      stdout.destroy();
      return;
    }
    const [first = "", ...more] = part.split("\n");
    const whole = [open + first, ...more];
    open = whole.pop() ?? "";
    for (const line of whole) heard(line);
    lines.push(...whole);
  });
  const ended = new Promise((resolve) => stdout.once("close", resolve));
  const { code, stderr } = await done.catch((error: unknown) => {
    throw taken > most ? tooMuch(host, options, error) : error;
  });
  await ended;
  return { code, lines: open === "" ? lines : [...lines, open], stderr };
}

const tooMuch = (host: RemoteHost, { what }: StreamOptions, cause: unknown): RemoteError =>
  new RemoteError({
    host: host.name,
    what,
    outcome: "unknown",
    seen: `more than ${most} bytes of output, so it was ended`,
    cause,
  });
