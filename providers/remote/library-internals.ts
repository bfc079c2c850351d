/** All uses of private parts of Pulumi, its gRPC server and ssh2. Each warns if its part is missing. */
import { createRequire } from "node:module";
import type { Duplex } from "node:stream";
import type { Output, Resource } from "@pulumi/pulumi";
import type { Client } from "ssh2";
import { tryOrUndefined } from "../formats/text/explained-error.ts";

/** Does not throw, because a run is still safe without these parts. Pulumi shows a provider's stderr. */
const warnUnsupported = (library: string, effect: string): void =>
  console.error(`Warning: openshift-masters does not support this version of ${library}. ${effect}`);

/** Logs a message for the resource `urn`, or else for the stack. An ephemeral message disappears after the run. */
export type EngineLogger = (urn: string, text: string, isEphemeral: boolean) => Promise<void>;

/** Connects the Pulumi SDK's logger to the engine. In a provider process, the SDK does not know the address. */
export async function connectEngineLog(address: string): Promise<EngineLogger> {
  const { runtime, getProject, log, output } = await import("@pulumi/pulumi");
  runtime.resetOptions(getProject(), "", -1, address, "", false, "");
  if (runtime.getEngine() === undefined) warnUnsupported("@pulumi/pulumi", "Messages may be shown twice.");
  return async (urn, text, isEphemeral) => {
    // The SDK reads only the URN of this fake resource. An invalid URN is left out, as it would crash the engine.
    const resource = { urn: output(urn.startsWith("urn:pulumi:") ? urn : "") } as unknown as Resource;
    await log.info(text, resource, 0, isEphemeral);
  };
}

/** Like `apply`, but also runs for an unknown value. An SDK that lacks the second argument leaves that unknown. */
export const applyEvenIfUnknown = <T, U>(output: Output<T>, convert: (value: T) => U): Output<U> =>
  (output as unknown as { apply(func: typeof convert, runWithUnknowns: true): Output<U> }).apply(convert, true);

/** Calls `listener` when the engine sends Cancel. Pulumi's provider server ignores that request, so gRPC is patched. */
export function onCancelRequest(listener: () => void, serverScript = process.argv[1] ?? ""): void {
  const server = grpcServerPrototype(serverScript);
  const originalMethod = server?._retrieveHandler;
  if (server === undefined || typeof originalMethod !== "function") {
    warnUnsupported("@grpc/grpc-js", "Ctrl-C stops a run only after all steps of the current resource.");
    return;
  }
  server._retrieveHandler = function (path) {
    if (path === "/pulumirpc.ResourceProvider/Cancel") listener();
    return originalMethod.call(this, path);
  };
}

/** Uses the copy of gRPC that the SDK's script loads, because a project may have several copies of both. */
function grpcServerPrototype(serverScript: string): { _retrieveHandler?: (path: string) => unknown } | undefined {
  const load = () => createRequire(serverScript)("@grpc/grpc-js") as { Server: { prototype: object } };
  return tryOrUndefined(() => load().Server.prototype);
}

/** Destroys the TCP socket, or a hung host could delay our exit by 15 min. ssh2's `destroy` is a no-op after `end`. */
export function destroySshSocket(client: Client): void {
  if (!("_sock" in client)) warnUnsupported("ssh2", "A host that hangs may delay the end of the run.");
  else (client._sock as Duplex | undefined)?.destroy();
}
