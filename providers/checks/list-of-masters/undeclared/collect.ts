/** Looks at undeclared masters, and at the copies that earlier runs kept of the load balancers' files. */
import type { BalancerFacts } from "../../../cluster/haproxy/facts.ts";
import { isReachable } from "../../../cluster/host/facts.ts";
import { largestFile } from "../../../cluster/host/framed-output.ts";
import { type KeptFile, keptFacts, keptProbe, runThatKept } from "../../../cluster/host/kept-copies.ts";
import type { LookAccess } from "../../../engine/lifecycle/fact-access.ts";
import type { Change, World } from "../../../engine/model/world.ts";
import { filterKeys } from "../../../formats/collections.ts";
import { type RemoteHost, askHost } from "../../../remote/host/host.ts";
import { readJournalScript } from "../../../remote/record/journal-script.ts";
import { readEntry } from "../../../remote/record/read.ts";
import { undeclaredToVisit } from "./verdicts.ts";

/** The part `undeclared` of the world; nothing where every master is declared. Never throws. */
export async function lookAtUndeclared(session: LookAccess, world: World, change: Change): Promise<Partial<World>> {
  const wanted = undeclaredToVisit(world, change);
  if (Object.keys(wanted).length === 0) return {};
  const unanswered = filterKeys(wanted, (name) => !(name in world.hosts));
  const [hosts, kept] = await Promise.all([session.hosts(unanswered), lookAtKeptFiles(session, world)]);
  return { undeclared: { hosts, kept } };
}

async function lookAtKeptFiles(session: LookAccess, world: World) {
  const balancers = Object.entries(session.settings.loadBalancers).flatMap(([name, entry]) => {
    const facts = world.balancers[name];
    return entry.kind === "haproxy" && isReachable<BalancerFacts>(facts) && facts.config.files.length > 0
      ? [{ name, address: entry.address, paths: facts.config.files.map(({ path }) => path) }]
      : [];
  });
  const answers = balancers.map(async ({ name, address, paths }) => {
    return [name, await session.driver.probes.keptBalancerFiles(session.host(name, address), paths)] as const;
  });
  return Object.fromEntries(await Promise.all(answers));
}

export async function probeKeptFiles(host: RemoteHost, paths: readonly string[]): Promise<KeptFile[]> {
  const options = { what: "reading what earlier runs kept", deadline: 60, limit: 8 * largestFile };
  const kept = await askHost(host, keptProbe(paths), options, keptFacts);
  return "unreachable" in kept ? [] : addWhoLeft(host, kept);
}

/** Bytes of a run's lines in a load balancer's journal that are read. */
const mostJournalBytes = 2 ** 20;

/** Adds to each copy the hosts that its run retired. */
async function addWhoLeft(host: RemoteHost, kept: readonly KeptFile[]): Promise<KeptFile[]> {
  const runs = [...new Set(kept.flatMap((file) => runThatKept(file) ?? []))];
  const options = { what: "reading whom earlier runs retired", deadline: 60, limit: 2 * mostJournalBytes };
  const left = new Map<string, readonly string[]>();
  for (const run of runs) {
    const names = await askHost(host, readJournalScript(run, mostJournalBytes), options, (stdout) =>
      stdout.split("\n").flatMap((line) => {
        const entry = readEntry(line);
        return entry?.run === run && entry.kind === "run" && entry.state === "begin" ? entry.leaves : [];
      }),
    );
    left.set(run, "unreachable" in names ? [] : names);
  }
  return kept.map((file) => ({ ...file, left: left.get(runThatKept(file) ?? "") ?? [] }));
}
