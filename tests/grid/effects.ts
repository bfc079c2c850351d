/**
 * Measures on the hosts what really happened to the cluster: its etcd members, how often the remaining masters' static
 * pods were started, and whether etcd always had a quorum.
 */
import type { ClientHttp2Session } from "node:http2";
import { connectToEtcd, putKey, readKeys } from "../../lab/etcd-grpc.ts";
import { memberIdsOn, runScriptOn } from "../lab/stack.ts";

export interface ClusterEffects {
  /** The ids of etcd's members. */
  readonly ids: readonly string[];
  /** How often the kubelet has started each container, keyed like `master-1 api`. */
  readonly starts: Readonly<Record<string, number>>;
}

/** Counts the static pods' containers that have started since the first call. docker itself keeps only 256 events. */
const startsScript = `set -e; starts=/run/lab-container-starts
[ -e $starts ] || { touch $starts; systemd-run -q --unit lab-container-starts -p StandardOutput=append:$starts \\
  docker events --since "$(date +%s)" --filter event=start --format '{{.Actor.Attributes.name}}'; }
systemctl -q is-active lab-container-starts
sed -En 's/^k8s_(api|controllers|etcd)_.*/\\1/p' $starts | sort | uniq -c`;

export async function effectsOn(masters: readonly string[]): Promise<ClusterEffects> {
  const starts: Record<string, number> = {};
  for (const host of masters) {
    const { code, output } = await runScriptOn(host, startsScript);
    if (code !== 0) throw new Error(`Could not count the containers of ${host}: ${output}`);
    for (const [, count, name = ""] of output.matchAll(/(\d+) (\w+)/g)) starts[`${host} ${name}`] = Number(count);
  }
  return { ids: await memberIdsOn(masters[0] ?? ""), starts };
}

/** What an undisturbed operation does. It never restarts the controllers or etcd of a remaining master. */
export interface ExpectedEffects {
  readonly removedMembers: number;
  /** How often the API server of each remaining master is restarted. */
  readonly apiRestarts: number;
}

/**
 * Lists the effects beyond the expected ones.
 * @param ended how often each host's controllers exited on their own and were restarted by the kubelet
 */
export function duplicatesBetween(
  [before, after]: readonly [ClusterEffects, ClusterEffects],
  { removedMembers, apiRestarts }: ExpectedEffects,
  ended: Readonly<Record<string, number>>,
): string[] {
  const gone = before.ids.filter((id) => !after.ids.includes(id));
  const more = Object.entries(after.starts).flatMap(([name, count]) => {
    const times = count - (before.starts[name] ?? 0);
    const [host = "", pod = ""] = name.split(" ");
    const wanted = pod === "api" ? apiRestarts : pod === "controllers" ? (ended[host] ?? 0) : 0;
    return Array.from({ length: Math.max(0, times - wanted) }, () => `${name} was started once more than needed`);
  });
  return [...gone.slice(removedMembers).map((id) => `member ${id} is gone as well`), ...more];
}

/**
 * Finds the logs of controllers that exited on their own, as they do after a long API outage. On a normal shutdown,
 * the lab's controllers log nothing (see lab/openshift/main.go).
 */
const exitedLogsScript = "grep -ls 'openshift (lab): ' /var/log/pods/kube-system_master-controllers*/*/*.log";

/** This file exists while a host is being watched. */
const watchMarker = "/run/controllers-are-watched";

/**
 * Counts how often each host's controllers exit on their own. Each host polls continuously, because the kubelet deletes
 * an exited container's log as soon as the next one exits.
 */
export async function watchControllers(hosts: readonly string[]): Promise<{ stop(): Promise<Record<string, number>> }> {
  const logs = async (host: string, script: string): Promise<string[]> =>
    (await runScriptOn(host, script)).output.split("\n").filter(Boolean);
  const running = await Promise.all(
    hosts.map(async (host) => {
      const old = new Set(await logs(host, `touch ${watchMarker}; ${exitedLogsScript}`));
      const seen = logs(host, `while [ -e ${watchMarker} ]; do ${exitedLogsScript}; sleep 0.5; done | sort -u`);
      return { host, count: async () => (await seen).filter((message) => !old.has(message)).length };
    }),
  );
  return {
    stop: async () => {
      await Promise.all(hosts.map((host) => runScriptOn(host, `rm ${watchMarker}`)));
      const counts = running.map(async ({ host, count }) => [host, await count()] as const);
      return Object.fromEntries(await Promise.all(counts));
    },
  };
}

export interface QuorumGaps {
  /** The longest time, in seconds, without a response that requires a quorum. */
  readonly longest: number;
  /** The number of gaps that lasted longer than an election. */
  readonly lost: number;
}

/** Seconds without a response after which the quorum counts as lost. An election takes 1 to 3 s in the lab. */
const maxElectionSeconds = 10;

/**
 * Sends the remaining members requests that need a quorum, once a second. It sends a read, like `etcdctl endpoint
 * health`, and also a write, because after a leader change etcd 3.2 may answer no read for 10 s while writes still
 * succeed.
 */
export function watchQuorum(addresses: readonly string[]): { stop(): Promise<QuorumGaps> } {
  const sessions = new Map<string, ClientHttp2Session>();
  const seen = { longest: 0, lost: 0 };
  let ended = false;
  let last = Date.now();
  const ask = async (address: string): Promise<void> => {
    const session = sessions.get(address) ?? connectToEtcd(address);
    sessions.set(address, session);
    try {
      await Promise.any([
        readKeys(session, "health", "health\0", 1),
        putKey(session, "/openshift-masters-lab/quorum", ""),
      ]);
    } catch (error) {
      session.destroy();
      sessions.delete(address);
      throw error;
    }
  };
  const answered = (): void => {
    const gap = (Date.now() - last) / 1000;
    seen.longest = Math.max(seen.longest, gap);
    if (gap > maxElectionSeconds) {
      seen.lost += 1;
      console.log(`no member answered for ${gap.toFixed(1)} s, until ${new Date().toISOString()}`);
    }
    last = Date.now();
  };
  const running = (async () => {
    while (!ended) {
      await Promise.any(addresses.map(ask)).then(answered, () => undefined);
      await new Promise((resolve) => setTimeout(resolve, 1000));
    }
  })();
  return {
    stop: async () => {
      ended = true;
      await running;
      answered();
      for (const session of sessions.values()) session.destroy();
      return seen;
    },
  };
}
