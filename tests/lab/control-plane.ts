/** Inspects a master's control plane processes, whose names and command lines differ between the lab and real 3.11. */
import { eventually, runScriptOn } from "./stack.ts";

/** All the names that these processes may have. */
export const controlPlaneProcesses = "openshift 3.11 kube-apiserver kube-controller-manager kube-scheduler etcd";

/**
 * Prints the pid of the process that serves API clients, or fails if there is none. It ignores the second process that
 * the lab's API has at 127.0.0.2.
 */
export const apiProcessScript = `ss -Hltnp 'sport = :8443 and not src 127.0.0.2' | grep -oP 'pid=\\K\\d+'`;

/**
 * The lab's API has the URLs on its command line. A real API read them from its configuration file at startup, so the
 * file must be older than the process.
 */
const script = `set -e
pid=$(${apiProcessScript}) file=/etc/origin/master/master-config.yaml
tr '\\0' '\\n' </proc/$pid/cmdline | grep ^--etcd-servers= && exit
started=$(($(date +%s) - $(ps -o etimes= -p $pid)))
[ $started -ge $(stat -c %Y $file) ] || { echo "$file is newer than the API"; exit 1; }
echo "--etcd-servers=$(awk '/^[^ #]/ { inside = /^etcdClientInfo:/ } inside && $1 == "-" { print $2 }' $file | paste -sd,)"`;

/** Returns the etcd URLs that a master's running API server uses. */
export async function etcdOfApi(host: string): Promise<string[]> {
  const { code, output } = await runScriptOn(host, script);
  const urls = /^--etcd-servers=(\S+)\n$/.exec(output)?.[1];
  if (code !== 0 || urls === undefined)
    throw new Error(`${host} does not tell with which etcd its API runs: ${output}`);
  return urls.split(",");
}

/** Returns the master that holds each controller lease, according to this host's API. */
export async function leaseHoldersOn(host: string): Promise<string[]> {
  const { output } = await runScriptOn(host, "oc get configmaps -n kube-system -o yaml");
  return [...output.matchAll(/"holderIdentity":"(master-\d)/g)].map(([, name = ""]) => name);
}

/** Stops the other masters' controllers until this master holds all three leases. */
export async function giveLeasesTo(master: string, others: readonly string[]): Promise<void> {
  const manifest = "/etc/origin/node/pods/controller.yaml";
  const wrong = async (): Promise<string | undefined> => {
    const seen = await leaseHoldersOn(master);
    return seen.length === 3 && seen.every((name) => name === master) ? undefined : seen.join();
  };
  await Promise.all(others.map((name) => runScriptOn(name, `mv ${manifest} /root/`)));
  const listens = "ss -Hltn 'sport = :8444' | grep -q .";
  await Promise.all(others.map((name) => runScriptOn(name, `while ${listens}; do sleep 0.5; done`)));
  await eventually(`${master} leads the controllers`, 120, wrong);
  await Promise.all(
    others.map((name) =>
      runScriptOn(name, `mv /root/controller.yaml ${manifest}; until ${listens}; do sleep 0.5; done`),
    ),
  );
}
