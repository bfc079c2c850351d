/** `lock show` reports who holds the lock on each master. `lock clear` frees it if its owner is certainly gone. */
import { hostLoginSettings } from "../providers/formats/settings.ts";
import { messageOf } from "../providers/formats/text/explained-error.ts";
import { escapeControls } from "../providers/formats/text/quote.ts";
import type { RemoteHost } from "../providers/remote/host/host.ts";
import { clearHostLock, probeHostLock } from "../providers/remote/lock/inspect.ts";
import { lockPath } from "../providers/remote/lock/script.ts";
import { formatLock } from "../providers/remote/lock/status.ts";
import { localMachineFacts } from "../providers/remote/machine/process.ts";
import { ConnectionPool } from "../providers/remote/ssh/connections.ts";
import { parseCommandLine } from "./options.ts";
import { openStack } from "./stack-settings.ts";

export async function lockCommand(args: readonly string[]): Promise<number> {
  const options = parseCommandLine("lock", args);
  const settings = await openStack(options);
  const connections = new ConnectionPool(settings.ssh);
  const hosts = Object.entries(settings.masters).map(([name, { address }]) =>
    connections.host({ name, address, logIn: hostLoginSettings(settings, name) }),
  );
  try {
    const report = options.subcommand === "show" ? showLockOf : clearLockOf;
    const reports = hosts.map(async (host) => {
      const { good, lines } = await report(host).catch((error: unknown) => ({
        good: false,
        lines: [`could not check the lock: ${messageOf(error)}`],
      }));
      console.log(`${host.name}: ${lines.map((line) => escapeControls(line, true)).join("\n")}`);
      return good;
    });
    return (await Promise.all(reports)).every(Boolean) ? 0 : 1;
  } finally {
    await connections.close();
  }
}

/** The output for one host. `good` is true if the command succeeded on that host. */
interface LockReport {
  readonly good: boolean;
  readonly lines: readonly string[];
}

async function showLockOf(host: RemoteHost): Promise<LockReport> {
  return { good: true, lines: formatLock(await probeHostLock(host), localMachineFacts()) };
}

async function clearLockOf(host: RemoteHost): Promise<LockReport> {
  const before = formatLock(await probeHostLock(host), localMachineFacts());
  const cleared = await clearHostLock(host, localMachineFacts);
  if (cleared.outcome === "free") return { good: true, lines: ["free"] };
  if (cleared.outcome === "kept")
    return { good: false, lines: [...before.slice(0, -1), `  The lock was not cleared: ${cleared.why}`] };
  const [holder = "", ...details] = before.slice(0, -1);
  return {
    good: true,
    lines: [
      `The lock was cleared. The run that held the lock has exited: ${cleared.proof}`,
      `  This command stopped the run's leftover process on ${host.name}. The file ${lockPath} stays on the master. This is normal.`,
      ...(holder === ""
        ? []
        : [`  Before it was cleared, the lock was ${holder}`, ...details.map((line) => `  ${line}`)]),
    ],
  };
}
