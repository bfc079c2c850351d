/** All uses of private parts of Pulumi, its gRPC server and ssh2. Check this file when one of them is updated. */
import type { Duplex } from "node:stream";
import type { Resource } from "@pulumi/pulumi";
import type { Client } from "ssh2";

/** Logs a message under the resource `urn`, or the stack. An `ephemeral` message disappears when the run finishes. */
export type EngineLogger = (urn: string, text: string, ephemeral: boolean) => Promise<void>;

/** Connects the Pulumi SDK's logger to the engine. In a provider process, the SDK does not know the address. */
export async function connectEngineLog(address: string): Promise<EngineLogger> {
  const { runtime, getProject, log, output } = await import("@pulumi/pulumi");
  runtime.resetOptions(getProject(), "", -1, address, "", false, "");
  return async (urn, text, ephemeral) => {
    // The SDK reads only the URN of a resource, and the engine crashes on an invalid URN.
    const resource = { urn: output(urn.startsWith("urn:pulumi:") ? urn : "") } as unknown as Resource;
    await log.info(text, resource, 0, ephemeral);
  };
}

/** Pulumi's dynamic provider server ignores the engine's Cancel request, so this hooks into the gRPC server. */
export async function onCancelRequest(listener: () => void): Promise<void> {
  const { Server } = await import("@grpc/grpc-js");
  const server = Server.prototype as unknown as { _retrieveHandler?: (path: string) => unknown };
  const retrieve = server._retrieveHandler;
  // If this private method is missing, a cancelled run stops after the current resource, not the current step.
  if (typeof retrieve !== "function") return;
  server._retrieveHandler = function (path) {
    if (path === "/pulumirpc.ResourceProvider/Cancel") listener();
    return retrieve.call(this, path);
  };
}

/** ssh2's `destroy` does nothing after `end`, so a hung host would keep this process alive for 15 minutes. */
export function destroySshSocket(client: Client): void {
  (client as unknown as { _sock?: Duplex })._sock?.destroy();
}
