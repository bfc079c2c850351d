/** All uses of private parts of Pulumi, its gRPC server and ssh2. Check this file when one of them is updated. */
import type { Duplex } from "node:stream";
import type { Resource } from "@pulumi/pulumi";
import type { Client } from "ssh2";

/** Logs a message for the resource `urn`, or else for the stack. An ephemeral message disappears after the run. */
export type EngineLogger = (urn: string, text: string, isEphemeral: boolean) => Promise<void>;

/** Connects the Pulumi SDK's logger to the engine. In a provider process, the SDK does not know the address. */
export async function connectEngineLog(address: string): Promise<EngineLogger> {
  const { runtime, getProject, log, output } = await import("@pulumi/pulumi");
  runtime.resetOptions(getProject(), "", -1, address, "", false, "");
  return async (urn, text, isEphemeral) => {
    // The SDK reads only the URN of this fake resource. An invalid URN is left out, as it would crash the engine.
    const resource = { urn: output(urn.startsWith("urn:pulumi:") ? urn : "") } as unknown as Resource;
    await log.info(text, resource, 0, isEphemeral);
  };
}

/** Calls `listener` when the engine sends Cancel. Pulumi's provider server ignores that request, so gRPC is patched. */
export async function onCancelRequest(listener: () => void): Promise<void> {
  const { Server } = await import("@grpc/grpc-js");
  const server = Server.prototype as unknown as { _retrieveHandler?: (path: string) => unknown };
  const originalMethod = server._retrieveHandler;
  // Without this private gRPC method, a cancelled run still stops, but only after the current resource.
  if (typeof originalMethod !== "function") return;
  server._retrieveHandler = function (path) {
    if (path === "/pulumirpc.ResourceProvider/Cancel") listener();
    return originalMethod.call(this, path);
  };
}

/** Destroys the TCP socket, or a hung host could delay our exit by 15 min. ssh2's `destroy` is a no-op after `end`. */
export function destroySshSocket(client: Client): void {
  (client as unknown as { _sock?: Duplex })._sock?.destroy();
}
