/** Prepares a new machine for the first start of its node service, and checks its ports and DNS. */
import {
  type FirstStart,
  clusterDnsName,
  firstStartScript,
  notePrefix,
  optionalPorts,
  reloadUnitsCommand,
  restartNetworkManagerCommand,
} from "../../../cluster/master/first-start.ts";
import type { StepContext } from "../../../engine/lifecycle/session.ts";
import { pollUntilDone, remoteHostOf, requireChangeAllowed } from "../../../engine/lifecycle/step-context.ts";
import { addressInChange } from "../../../engine/model/change-hosts.ts";
import { ExplainedError, messageOf } from "../../../formats/text/explained-error.ts";
import { escapeControls, sh } from "../../../formats/text/quote.ts";
import { Refusal } from "../../../formats/text/refusal.ts";
import { parseUnitProperties } from "../../../formats/unit-properties.ts";
import { unknownOutcomeErrors } from "../../../remote/host/errors.ts";
import { queryHost } from "../../../remote/host/host.ts";

export async function prepareFirstStart(context: StepContext, name: string, firstStart: FirstStart): Promise<void> {
  const host = remoteHostOf(context, name);
  await host.run(reloadUnitsCommand, { what: "reloading the systemd units", deadline: 120 });
  if (firstStart.restartsNetworkManager) await restartNetworkManager(context, name);
  await requireChangeAllowed(context);
  const options = { what: "loading the restored system settings and restarting system services", deadline: 600 };
  const { stdout } = await host.run(firstStartScript(firstStart.commands), options);
  const notes = stdout.split("\n").filter((line) => line.startsWith(notePrefix));
  for (const note of notes.slice(0, firstStart.commands.length))
    context.session.pages.addFinding(
      `${name}: ${escapeControls(note.slice(notePrefix.length, 300))}. Fix this manually on that host.`,
    );
  await requireFreePorts(context, name, firstStart);
  await requireChangeAllowed(context);
}

const networkManagerStateCommand =
  "systemctl show -p ActiveState -p ActiveEnterTimestampMonotonic NetworkManager.service";

/** NetworkManager is active before its devices are configured. A device that never comes up must not block the run. */
const waitForNicsCommand = "! command -v nm-online >/dev/null || nm-online -s -q -t 30 || :";

async function restartNetworkManager(context: StepContext, name: string): Promise<void> {
  const host = remoteHostOf(context, name);
  const readState = async () => {
    const { stdout } = await host.ask(networkManagerStateCommand, { what: "checking NetworkManager", deadline: 20 });
    const properties = parseUnitProperties(stdout);
    const state = properties.get("ActiveState");
    if (!state)
      throw new ExplainedError({
        summary: `systemctl did not report whether NetworkManager is active on ${name}.`,
        fix: `Run \`${networkManagerStateCommand}\` on ${name} to find the cause, then try again.`,
      });
    return { state, since: properties.get("ActiveEnterTimestampMonotonic") };
  };
  const initialState = await readState();
  if (initialState.state !== "active") return;
  await host
    .run(restartNetworkManagerCommand, { what: "restarting NetworkManager", deadline: 20 })
    .catch((error: unknown) => {
      // The restart may drop the SSH connection before the command's result arrives.
      if (unknownOutcomeErrors(error).length === 0) throw error;
    });
  const checkRestarted = async (): Promise<{ done: true } | { seen: string }> => {
    const { state, since } = await readState();
    if (state !== "active") return { seen: `NetworkManager is ${escapeControls(state.slice(0, 40))}` };
    if (since === initialState.since) return { seen: "NetworkManager has not restarted yet" };
    await host.ask(waitForNicsCommand, { what: "waiting for NetworkManager's devices", deadline: 45 });
    return { done: true };
  };
  await pollUntilDone(
    context,
    {
      what: `${name} is reachable again and NetworkManager has restarted`,
      fix: `To find the cause, run \`journalctl -u NetworkManager\` on the console of ${name}.`,
    },
    180,
    () => checkRestarted().catch((error: unknown) => ({ seen: messageOf(error) })),
  );
}

/** Tries each port, and prints `open` (connected), `free` (connection refused) or `shut` (blocked). */
export const portCheckScript = (address: string, ports: readonly number[]): string =>
  sh`for port in ${ports.map(String)}; do
  said=$(LC_ALL=C timeout 5 bash -c 'exec 3<>"/dev/tcp/$0/$1"' ${address} "$port" 2>&1) && said=open
  case $said in open) echo "$port open" ;; *"Connection refused"*) echo "$port free" ;; *) echo "$port shut" ;; esac
done`;

const addressOf = ({ change }: StepContext, name: string): string => addressInChange(name, change) ?? name;

async function checkPorts(
  context: StepContext,
  name: string,
  sourceHost: string,
  ports: readonly number[],
): Promise<string[]> {
  const options = { what: `running the port test (which connects to ${name})`, deadline: 60 };
  const { stdout } = await remoteHostOf(context, sourceHost).ask(
    portCheckScript(addressOf(context, name), ports),
    options,
  );
  return stdout.split("\n");
}

const formatPorts = (ports: readonly number[]): string =>
  `${ports.length === 1 ? "port" : "ports"} ${ports.join(", ")}`;

/** Verifies that the new machine's ports are reachable and unused. An unreachable etcd member would risk the quorum. */
async function requireFreePorts(
  context: StepContext,
  name: string,
  { from: sourceHost, ports }: FirstStart,
): Promise<void> {
  const [address, portStates] = [addressOf(context, name), await checkPorts(context, name, sourceHost, ports)];
  const openPorts = ports.filter((port) => portStates.includes(`${port} open`));
  if (openPorts.length > 0)
    throw new Refusal("restore-occupied", {
      summary: `Another machine seems to be using the address of ${name}.`,
      details: `Something at ${address} accepts connections from ${sourceHost} on ${formatPorts(openPorts)}. The new machine has not started its OpenShift services yet. The old machine is probably still running.`,
      fix: `Power off the old machine of ${name}, then try again.`,
    });
  const blockedPorts = ports.filter((port) => !portStates.includes(`${port} free`));
  if (blockedPorts.length > 0)
    throw new Refusal("restore-firewall", {
      summary: `${sourceHost} cannot reach ${name} on ${formatPorts(blockedPorts)}.`,
      details: `A firewall probably blocks the connection to ${address}.`,
      fix: `Open ${formatPorts(blockedPorts)} permanently in the firewall of ${name}, then try again.`,
    });
}

/** Resolves the cluster's DNS name, with retries, because the SDN's DNS server may start shortly after the network. */
export const resolveScript = (tries: number): string =>
  sh`left=${tries}; until timeout 5 getent hosts ${clusterDnsName} >/dev/null; do
  left=$((left - 1)); [ "$left" -gt 0 ] || { echo unresolved; exit; }; sleep 2
done; echo resolved`;

/** Reports blocked ports and DNS failures as notes. Never throws. @param sourceHost the remaining master to test from */
export async function checkPortsAndDns(context: StepContext, name: string, sourceHost: string): Promise<void> {
  const ports = optionalPorts.map(({ port }) => port);
  const portStates = await checkPorts(context, name, sourceHost, ports).catch(messageOf);
  if (typeof portStates === "string")
    context.session.pages.addFinding(
      `Could not test the ports of ${name}. Check manually that its firewall allows ports ${ports.join(", ")}. Cause: ${portStates}`,
    );
  else
    for (const { port, use } of optionalPorts.filter((each) => portStates.includes(`${each.port} shut`)))
      context.session.pages.addFinding(
        `${sourceHost} cannot reach port ${port} of ${name}, which is needed for ${use}. Open that port in the firewall of ${name}.`,
      );
  const tryDnsLookup = (host: string, tries: number) =>
    queryHost(
      remoteHostOf(context, host),
      resolveScript(tries),
      { what: "testing the cluster DNS", deadline: 60 },
      (stdout) => stdout.trim(),
    );
  // Compare with a remaining master, since a cluster may use another domain, or its hosts may not use the cluster DNS.
  if ((await tryDnsLookup(sourceHost, 1)) === "resolved" && (await tryDnsLookup(name, 5)) === "unresolved")
    context.session.pages.addFinding(
      `${name} cannot resolve ${clusterDnsName}, although ${sourceHost} can. Without the cluster DNS, image pulls from the cluster's registry fail. Check /etc/resolv.conf and dnsmasq on ${name}.`,
    );
}
