/**
 * What happened to the cluster for real, counted on the hosts: who is a member, how often the static pods of those that
 * stay were started, and whether etcd had a quorum all the time.
 */
import type { ClientHttp2Session } from "node:http2";
import { connectToEtcd, putKey, readKeys } from "../../lab/etcd-grpc.ts";
import { memberIdsOn, runScriptOn } from "../lab/stack.ts";

export interface ClusterEffects {
  /** Ids of etcd's members. */
  readonly ids: readonly string[];
  /** `master-1 api` → how often the kubelet has started it. */
  readonly starts: Readonly<Record<string, number>>;
}

/** The kubelet counts the starts of a container in the names of its logs. */
const startsScript = `for d in /var/log/pods/kube-system_master-*/*/; do
  n=$(ls "$d" | sed -n 's/^\\([0-9][0-9]*\\)\\.log$/\\1/p' | sort -n | tail -n 1)
  [ -z "$n" ] || echo "$(basename "$d") $((n + 1))"
done`;

export async function effectsOn(staying: readonly string[]): Promise<ClusterEffects> {
  const starts: Record<string, number> = {};
  for (const host of staying) {
    const { output } = await runScriptOn(host, startsScript);
    const lines = output.trim().split("\n");
    if (!lines.some((line) => /^api \d+$/.test(line))) throw new Error(`${host} does not tell its starts: ${output}`);
    for (const [name = "", count] of lines.map((line) => line.split(" ")))
      starts[`${host} ${name}`] = (starts[`${host} ${name}`] ?? 0) + Number(count);
  }
  return { ids: await memberIdsOn(staying[0] ?? ""), starts };
}

/**
 * Effects beyond those of an undisturbed decommission of one master: there, one member goes, the API of each master
 * that stays is started once, and its controllers and etcd are not.
 * @param ended how often the controllers of a host ended by themselves meanwhile, and were started by the kubelet
 */
export function duplicatesBetween(
  before: ClusterEffects,
  after: ClusterEffects,
  ended: Readonly<Record<string, number>>,
): string[] {
  const gone = before.ids.filter((id) => !after.ids.includes(id));
  const more = Object.entries(after.starts).flatMap(([name, count]) => {
    const times = count - (before.starts[name] ?? 0);
    const [host = "", pod = ""] = name.split(" ");
    const wanted = pod === "api" ? 1 : pod === "controllers" ? (ended[host] ?? 0) : 0;
    return Array.from({ length: Math.max(0, times - wanted) }, () => `${name} was started once more than needed`);
  });
  return [...gone.slice(1).map((id) => `member ${id} is gone as well`), ...more];
}

/**
 * Logs of controllers that ended by themselves, as they do when their API is away for long: told to end, the lab's say
 * nothing (lab/openshift/main.go).
 */
const endedScript = "grep -ls 'openshift (lab): ' /var/log/pods/kube-system_master-controllers*/*/*.log";

/** There while a host is watched. */
const watchMarker = "/run/controllers-are-watched";

/**
 * Counts how often the controllers of each host end by themselves. The kubelet deletes the log of one that ended as
 * soon as the next one has, so each host looks by itself all the time.
 */
export async function watchControllers(hosts: readonly string[]): Promise<{ stop(): Promise<Record<string, number>> }> {
  const logs = async (host: string, script: string): Promise<string[]> =>
    (await runScriptOn(host, script)).output.split("\n").filter(Boolean);
  const running = await Promise.all(
    hosts.map(async (host) => {
      const old = new Set(await logs(host, `touch ${watchMarker}; ${endedScript}`));
      const seen = logs(host, `while [ -e ${watchMarker} ]; do ${endedScript}; sleep 0.5; done | sort -u`);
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
  /** Seconds without any answer that needs a quorum, at most. */
  readonly longest: number;
  /** How often it was more than an election takes. */
  readonly lost: number;
}

/** Seconds without an answer after which the quorum counts as lost; an election takes 1 to 3 on the lab. */
const election = 10;

/**
 * Asks the members that stay once a second for what only a quorum can answer: a read, as `etcdctl endpoint health`
 * does, and a write, since an etcd 3.2 whose leader has changed may answer no read for ten seconds while it goes on
 * writing.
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
    if (gap > election) {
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
