/** All uses of private parts of Pulumi, its gRPC server and ssh2. Check this file when one of them is updated. */
import type { Duplex } from "node:stream";
import type { Resource } from "@pulumi/pulumi";
import type { Client } from "ssh2";

/** Logs beside the resource `urn`, or beside the stack. An `ephemeral` message is gone at the end of the run. */
export type EngineLogger = (urn: string, text: string, ephemeral: boolean) => Promise<void>;

/** The SDK's log, which in a provider's process has to be told where the engine is. */
export async function connectEngineLog(address: string): Promise<EngineLogger> {
  const { runtime, getProject, log, output } = await import("@pulumi/pulumi");
  runtime.resetOptions(getProject(), "", -1, address, "", false, "");
  return async (urn, text, ephemeral) => {
    // the SDK reads only the URN of a resource, and the engine crashes on an invalid one
    const resource = { urn: output(urn.startsWith("urn:pulumi:") ? urn : "") } as unknown as Resource;
    await log.info(text, resource, 0, ephemeral);
  };
}

/** Pulumi's server of dynamic providers ignores the engine's Cancel request, so we listen where requests arrive. */
export async function onCancelRequest(listener: () => void): Promise<void> {
  const { Server } = await import("@grpc/grpc-js");
  const server = Server.prototype as unknown as { _retrieveHandler?: (path: string) => unknown };
  const retrieve = server._retrieveHandler;
  // without this method, a run ends after the current resource instead of the current step
  if (typeof retrieve !== "function") return;
  server._retrieveHandler = function (path) {
    if (path === "/pulumirpc.ResourceProvider/Cancel") listener();
    return retrieve.call(this, path);
  };
}

/** ssh2's `destroy` does nothing after `end`: a hanging host would keep this process alive for 15 minutes. */
export function destroySshSocket(client: Client): void {
  (client as unknown as { _sock?: Duplex })._sock?.destroy();
}
