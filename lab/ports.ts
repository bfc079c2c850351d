/** Finds local ports for tests: one to listen on, and one that is guaranteed to refuse connections. */
import { once } from "node:events";
import { connect, createServer, type AddressInfo, type Server } from "node:net";

/** Returns a port on which nothing is listening right now. */
export async function freePort(): Promise<number> {
  const server = await startServer();
  const { port } = server.address() as AddressInfo;
  server.close();
  await once(server, "close");
  return port;
}

/**
 * Reserves a port on which nothing can listen, by making it the local end of a connection. The port is bound
 * explicitly, because the kernel may reuse a port that it chose itself for the next client, which would then connect to
 * itself.
 */
export async function reserveClosedPort(): Promise<{ port: number; free: () => void }> {
  const server = await startServer();
  const target = { host: "127.0.0.1", port: (server.address() as AddressInfo).port };
  for (;;) {
    const localPort = await freePort();
    const socket = connect({ ...target, localPort });
    try {
      await once(socket, "connect");
    } catch (error) {
      // Another process took the port in the meantime.
      if ((error as NodeJS.ErrnoException).code === "EADDRINUSE") continue;
      throw error;
    }
    server.close();
    return { port: localPort, free: () => socket.destroy() };
  }
}

async function startServer(): Promise<Server> {
  const server = createServer().listen(0, "127.0.0.1");
  await once(server, "listening");
  return server;
}
