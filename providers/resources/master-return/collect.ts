/** Reads the copies that retirements kept beside the files they edited, and what a master that comes back lacks. */
import { hasApiManifest } from "../../backup/new-machine/files.ts";
import { type Unknown, ifReachable, isReachable, partText } from "../../cluster/host/facts.ts";
import { answerPartsInOrder, largestFile, scriptInParts } from "../../cluster/host/framed-output.ts";
import { hostPatterns } from "../../cluster/host/patterns.ts";
import { type MasterFacts, isEmptyMachine } from "../../cluster/master/facts.ts";
import type { KeptTexts, ReturnFacts } from "../../cluster/master/return-facts.ts";
import { masterPaths } from "../../cluster/paths.ts";
import { type LookAccess, answeringMasters } from "../../engine/lifecycle/fact-access.ts";
import { hasOperation, returningHosts, stayingAs } from "../../engine/model/change-hosts.ts";
import { identityOf } from "../../engine/model/identity.ts";
import { isNodeRestored } from "../../engine/model/joining.ts";
import type { Change, World } from "../../engine/model/world.ts";
import { awaitValues, filterKeys, mapValues } from "../../formats/collections.ts";
import { addressesOf } from "../../formats/roles.ts";
import { haproxiesIn } from "../../formats/settings.ts";
import { sh } from "../../formats/text/quote.ts";
import { type RemoteHost, askOrUnknown } from "../../remote/host/host.ts";
import { runConcurrently } from "../../remote/machine/concurrently.ts";

/** Different copies of one file that are read, and hosts that are asked at the same time. */
const [mostCopies, askedAtOnce] = [8, 20];

/** The part `forReturn` of the world, and the facts that empty machines will have. Never throws. */
export async function lookForReturn(session: LookAccess, world: World, change: Change): Promise<Partial<World>> {
  if (!hasOperation(change, "return")) return {};
  const isDue = (name: string): boolean => !isNodeRestored(name, world, change);
  const empty = mapValues(returningHosts(change), ({ address, anew }, name) => {
    const facts = ifReachable<MasterFacts>(world.hosts[name]);
    if (facts === undefined) return undefined;
    const isHalfFilled = anew === true && isDue(name) && !hasApiManifest([...facts.pods, ...facts.disabledPods]);
    return isEmptyMachine(facts) || isHalfFilled ? { host: session.host(name, address), facts } : undefined;
  });
  const out = filterKeys(
    returningHosts(change),
    (name, { wasOut }) => wasOut && isReachable(world.hosts[name]) && isDue(name) && !(name in empty),
  );
  const { probes } = session.driver;
  const peers = answeringMasters(world, change).map((master) => session.host(...master));
  const [kept, credentials, machines] = await Promise.all([
    lookAtKeptTexts(session, world, change),
    awaitValues(out, (master, name) => probes.missingCredentials(session, name, master)),
    awaitValues(empty, ({ host, facts }) => probes.newMachine(session, host, facts, peers)),
  ]);
  return {
    hosts: { ...world.hosts, ...mapValues(machines, ({ facts }) => facts) },
    forReturn: {
      kept,
      credentials: mapValues(credentials, (missing) => missing),
      archives: mapValues(machines, ({ archive }) => archive),
    },
  };
}

async function lookAtKeptTexts(session: LookAccess, world: World, change: Change): Promise<ReturnFacts["kept"]> {
  const { settings } = change;
  const words = Object.keys(returningHosts(change))
    .map((name) => hostPatterns(name, identityOf(name, change).addresses).short)
    .join("|");
  const hosts = { ...addressesOf(haproxiesIn(settings)), ...stayingAs(change, "master", "etcd", "node") };
  const kept: Record<string, ReturnFacts["kept"][string]> = {};
  await runConcurrently(Object.entries(hosts), askedAtOnce, async ([name, address]) => {
    const paths = editedPaths(name, world);
    if (paths.length > 0) kept[name] = await session.driver.probes.keptTexts(session.host(name, address), paths, words);
  });
  return kept;
}

export function probeKeptTexts(
  host: RemoteHost,
  paths: readonly string[],
  pattern: string,
): Promise<KeptTexts | Unknown> {
  const options = { what: "reading what retirements kept", deadline: 60, limit: 16 * largestFile };
  const parse = (stdout: string): KeptTexts => ({ texts: keptTexts(stdout, paths) });
  return askOrUnknown(host, keptTextsProbe(paths, pattern), options, parse);
}

function editedPaths(name: string, { hosts, balancers, nodes }: World): string[] {
  const { etcdConf, masterConfig, masterEnv, flanneld } = masterPaths;
  const paths = [
    ...(isReachable(hosts[name]) ? [etcdConf, masterConfig, masterEnv, flanneld] : []),
    ...(ifReachable(nodes[name])?.flanneldFile ? [flanneld] : []),
    ...(ifReachable(balancers[name])?.config.files ?? []).map(({ path }) => path),
  ];
  return [...new Set(paths)];
}

/** A copy has the time at which its text was written. @param words an extended regular expression */
export const keptTextsProbe = (paths: readonly string[], words: string): string =>
  scriptInParts(sh`kept() { real=$(readlink -f -- "$1") || return 0; sums=; count=0
  for one in "$real".before-[0-9]*; do [ ! -f "$one" ] || [ -L "$one" ] || stat -c '%.9Y %n' -- "$one"; done | sort -rn |
  while read -r _ one && [ $count -lt ${mostCopies} ]; do
    grep -av '^[[:space:]]*#' -- "$one" | grep -aiE -e ${words} >/dev/null || continue
    sum=$(sha256sum <"$one"); case $sums in *"$sum"*) continue ;; esac
    sums=$sums$sum count=$((count + 1)); file "$2" "$one"
  done; }
n=0; for path in ${paths}; do kept "$path" $n; n=$((n + 1)); done`);

export function keptTexts(stdout: string, paths: readonly string[]): Record<string, string[]> {
  const parts = answerPartsInOrder(stdout).filter(([, { state }]) => state === 0);
  const textsOf = (at: number): string[] =>
    parts.filter(([name]) => name === String(at)).map(([, part]) => partText(part));
  return Object.fromEntries(paths.map((path, at) => [path, textsOf(at)]));
}
