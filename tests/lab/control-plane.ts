/** A master's own processes, whose names and command lines differ between the lab's programs and real ones. */
import { eventually, runScriptOn } from "./stack.ts";

/** All names that they have. */
export const controlPlaneProcesses = "openshift 3.11 kube-apiserver kube-controller-manager kube-scheduler etcd";

/**
 * Shell: the id of the process that answers the API's clients; fails without one. The lab's own has a second one behind
 * it, at 127.0.0.2.
 */
export const apiProcessScript = `ss -Hltnp 'sport = :8443 and not src 127.0.0.2' | grep -oP 'pid=\\K\\d+'`;

/**
 * The lab's own API has the URLs on its command line. A real one has read them in its file when it started, so the file
 * must be older.
 */
const script = `set -e
pid=$(${apiProcessScript}) file=/etc/origin/master/master-config.yaml
tr '\\0' '\\n' </proc/$pid/cmdline | grep ^--etcd-servers= && exit
started=$(($(date +%s) - $(ps -o etimes= -p $pid)))
[ $started -ge $(stat -c %Y $file) ] || { echo "$file is newer than the API"; exit 1; }
echo "--etcd-servers=$(awk '/^[^ #]/ { inside = /^etcdClientInfo:/ } inside && $1 == "-" { print $2 }' $file | paste -sd,)"`;

/** The URLs of etcd with which the API of a master runs. */
export async function etcdOfApi(host: string): Promise<string[]> {
  const { code, output } = await runScriptOn(host, script);
  const urls = /^--etcd-servers=(\S+)\n$/.exec(output)?.[1];
  if (code !== 0 || urls === undefined)
    throw new Error(`${host} does not tell with which etcd its API runs: ${output}`);
  return urls.split(",");
}

/** The master of each lease of the controllers, as the API of this one tells. */
export async function leaseHoldersOn(host: string): Promise<string[]> {
  const { output } = await runScriptOn(host, "oc get configmaps -n kube-system -o yaml");
  return [...output.matchAll(/"holderIdentity":"(master-\d)/g)].map(([, name = ""]) => name);
}

/** The others' controllers are away until this master holds all three leases. */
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
