/** A provider keeps running if the Pulumi engine is killed, so it checks that the engine is alive before each change. */
import { once } from "node:events";
import { connect } from "node:net";
import { ExplainedError } from "../../formats/text/explained-error.ts";
import { pulumiCli } from "../../formats/text/own-command.ts";
import { errorCode } from "../host/errors.ts";

/** The engine's address is the provider's first argument, `127.0.0.1:port`. In tests there is no such argument. */
export const engineAddress = (): string | undefined => /^[\d.]+:\d+$/.exec(process.argv[2] ?? "")?.[0];

/**
 * After the engine dies, output goes to a broken pipe. If that error were not handled here, Pulumi's own handler would
 * print it and fail again, in an endless loop (observed: 2.7 GB after 2 minutes, with the lock still held).
 */
for (const stream of [process.stdout, process.stderr]) stream.on("error", () => undefined);

export async function isEngineAlive(): Promise<boolean> {
  const [host, port] = engineAddress()?.split(":") ?? [];
  return host === undefined || !(await refusesConnections(host, Number(port)));
}

/**
 * Only a refusal proves that nothing listens. There is no timer, because it would fire first after this process has
 * stalled. Any other error, such as a lack of file descriptors, says nothing about the port.
 */
export async function refusesConnections(host: string, port: number): Promise<boolean> {
  const socket = connect({ host, port });
  const failure = await once(socket, "connect").then(() => "", errorCode);
  socket.destroy();
  return failure === "ECONNREFUSED";
}

export async function requireEngineAlive(): Promise<void> {
  if (await isEngineAlive()) return;
  throw new ExplainedError({
    summary: "The pulumi process has exited, so this run makes no further changes.",
    fix: `To continue, run \`${pulumiCli("cancel")}\` to unlock the stack, and then \`${pulumiCli("up")}\`.`,
  });
}
