/**
 * A separate process that takes the lock on the masters, then reads one command per line from stdin and responds with
 * one JSON line each. Its arguments are the engine's address (or `-`) and an Order as JSON.
 */
import { createInterface } from "node:readline";
import { messageOf } from "../../../providers/formats/text/explained-error.ts";
import { type Lock, type LockTimeouts, lockAllHosts } from "../../../providers/remote/lock/take-lock.ts";
import { ConnectionPool } from "../../../providers/remote/ssh/connections.ts";
import type { SshSettings } from "../../../providers/remote/ssh/settings.ts";

export interface LockRunOptions {
  readonly run: string;
  readonly masters: readonly { readonly name: string; readonly address: string; readonly settings: SshSettings }[];
  readonly times?: LockTimeouts | undefined;
}

const order = JSON.parse(process.argv[3] ?? "") as LockRunOptions;
const printAnswer = (answer: object) => console.log(JSON.stringify({ ...answer, at: Date.now() }));
// Each master is a separate sshd on its own port.
const all = order.masters.map(({ settings, ...target }) => {
  const connections = new ConnectionPool(settings);
  return { connections, host: connections.host(target) };
});
const hosts = all.map(({ host }) => host);
const end = async () => {
  await Promise.all(all.map(({ connections }) => connections.close()));
  process.exit(0);
};

const verbs: Readonly<Record<string, (lock: Lock) => Promise<void>>> = {
  verify: (lock) => lock.verify(),
  work: async () => {
    for (const host of hosts) await host.run("echo worked >>/run/lock/work", { what: "working", deadline: 60 });
  },
  /** Verifies the lock, and is then suspended before it sends the command. */
  sleep: async (lock) => {
    await lock.verify();
    process.kill(process.pid, "SIGSTOP");
    await verbs["work"]?.(lock);
  },
  release: (lock) => {
    lock.release();
    return Promise.resolve();
  },
};

try {
  const lock = await lockAllHosts(hosts, order.run, order.times);
  for (const { connections } of all) connections.setGuard((decided) => lock.guard(decided));
  printAnswer({ did: "locked" });
  for await (const verb of createInterface({ input: process.stdin }))
    await (verbs[verb]?.(lock) ?? Promise.reject(new Error("what?"))).then(
      () => printAnswer({ did: verb }),
      (error: unknown) => printAnswer({ failed: verb, why: messageOf(error) }),
    );
} catch (error) {
  printAnswer({ failed: "lock", why: messageOf(error) });
}
await end();
