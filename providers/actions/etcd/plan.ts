/** Steps and helpers for an etcd host that are used by the plans of several resources. */
import { unitCommand } from "../../cluster/commands.ts";
import { etcdFoldersOf, memberFolders } from "../../cluster/etcd/folders.ts";
import { clientUrl } from "../../cluster/etcd/shell.ts";
import { type MasterFacts, etcdConfReader, hasEtcdService } from "../../cluster/master/facts.ts";
import { etcdManifest, etcdPod, etcdUnit, masterPaths } from "../../cluster/paths.ts";
import { stayingAs } from "../../engine/model/change-hosts.ts";
import { identityOf } from "../../engine/model/identity.ts";
import { stayingEtcd } from "../../engine/model/members.ts";
import { requireMasterFacts } from "../../engine/model/planner.ts";
import type { Step } from "../../engine/model/step.ts";
import type { Change, World } from "../../engine/model/world.ts";
import type { ConfReader } from "../../formats/etcd/conf.ts";
import { findOwnEndpoint } from "../../formats/etcd/manifest.ts";
import type { FileFacts } from "../../formats/facts.ts";
import { sh } from "../../formats/text/quote.ts";
import { FactsUnavailable, withRefusalContext } from "../../formats/text/refusal.ts";
import { disableManifestSteps } from "../static-pods/plan.ts";

export const disableEtcdCommands = [unitCommand("disable --now", etcdUnit)];

/** Plans to stop and disable etcd on the host, whether it runs as a service or as a static pod. */
export function disableEtcdSteps(facts: MasterFacts, host: string): Step[] {
  if (!hasEtcdService(facts)) return disableManifestSteps(facts, host, etcdPod.manifest, etcdPod.port, false);
  const title = "stop and disable the etcd service, and wait until port 2379 is closed";
  return [{ do: "stop-etcd-service", host, title, commands: disableEtcdCommands }];
}

export function setAsideDataStep(host: string, facts: MasterFacts): Step {
  const folders = etcdFoldersOf(facts);
  const paths = memberFolders(folders);
  const walNote = paths.length > 1 ? ", and its write-ahead log likewise" : "";
  return {
    do: "set-aside-data",
    host,
    folders,
    title: `rename the etcd data folder ${folders.member} to member.removed-<run>${walNote} (nothing is deleted)`,
    commands: paths.map((path) => sh`mv -T ${path} ${path}.removed-<run>`),
  };
}

/** @throws FactsUnavailable if the file is unreadable */
export function requireHostFile(world: World, host: string, name: "etcdConf" | "masterConfig"): FileFacts {
  const file = requireMasterFacts(world, host).files[name];
  if (file !== undefined) return file;
  const summary = `Could not read ${masterPaths[name]} on ${host}.`;
  throw new FactsUnavailable({ summary, fix: "Check that the file exists and is readable." }, { about: host });
}

/** Returns the host's etcd.conf and which kind of program reads it. @throws FactsUnavailable if it is unreadable */
export const etcdConfOf = (world: World, host: string): { file: FileFacts; reader: ConfReader } => ({
  file: requireHostFile(world, host, "etcdConf"),
  reader: etcdConfReader(requireMasterFacts(world, host)),
});

/**
 * Returns the etcd URL for taking a snapshot: from the static pod manifest (`named` is true), or else built from the
 * host's address. Throws a Refusal if the manifest refers to another host.
 */
export function snapshotEndpoint(host: string, world: World, change: Change): { endpoint: string; named: boolean } {
  const { manifest } = requireMasterFacts(world, host).files;
  const endpoint =
    manifest &&
    withRefusalContext(`${host}: ${etcdManifest}`, () => findOwnEndpoint(manifest.text, identityOf(host, change)));
  return {
    endpoint: endpoint ?? clientUrl(stayingAs(change, "etcd")[host] ?? ""),
    named: endpoint !== undefined,
  };
}

export function requireStayingEtcd(world: World, change: Change, purpose: string) {
  const view = stayingEtcd(world, change);
  if (view !== undefined) return view;
  throw new FactsUnavailable({
    summary: "Could not query a healthy etcd member on any remaining host.",
    details: `The member list is needed to plan ${purpose}.`,
    fix: "Check that the remaining etcd hosts are reachable and that etcd is healthy on them.",
  });
}
