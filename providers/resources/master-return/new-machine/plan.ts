/** Plans to restore a freshly installed master's files, disable it in haproxy, and remove its old etcd member. */
import { describePoolRemoval, balancersToDisableIn } from "../../../actions/pools/plan-out-of-service.ts";
import { removeMemberCommand } from "../../../cluster/commands.ts";
import { defaultEtcdFolders, etcdFoldersOf, parentsOfMemberFolders } from "../../../cluster/etcd/folders.ts";
import { findConfiguredPaths } from "../../../cluster/master/configured-files.ts";
import type { MasterFacts } from "../../../cluster/master/facts.ts";
import { type FirstStart, firstStartCommands } from "../../../cluster/master/first-start.ts";
import type { MasterArchive } from "../../../cluster/master/return-facts.ts";
import { etcdPod, masterPaths, sdnStateFiles, staticPodManifests } from "../../../cluster/paths.ts";
import { returningHosts, stayingMasters } from "../../../engine/model/change-hosts.ts";
import { identityOf } from "../../../engine/model/identity.ts";
import { stayingEtcd } from "../../../engine/model/members.ts";
import { requireMasterFacts } from "../../../engine/model/planner.ts";
import { afterReturn, pendingArchive, lostMemberOf } from "../../../engine/model/returns.ts";
import type { Step } from "../../../engine/model/step.ts";
import type { Change, World } from "../../../engine/model/world.ts";
import { type HostIdentity, hostApiPort } from "../../../formats/addresses.ts";
import { ifReachable } from "../../../formats/facts.ts";
import { parentFolder } from "../../../formats/host-paths.ts";
import { hasRole } from "../../../formats/roles.ts";
import { sh } from "../../../formats/text/quote.ts";
import { undefinedIfRefused } from "../../../formats/text/refusal.ts";

declare module "../../../engine/model/step.ts" {
  interface Steps {
    "restore-master": Pick<MasterArchive, "archive" | "paths"> & { readonly privateFolders?: readonly string[] };
    "take-out": { readonly node: HostIdentity; readonly balancers: readonly string[] };
    /** `of` is the master whose etcd data was lost with its old machine. */
    "remove-lost-member": { readonly member: string; readonly of: string };
  }
}

/** The archive has neither etcd's folders, nor the folder of a key that was saved on its own. */
function privateFoldersOf(facts: MasterFacts, paths: readonly string[]): string[] {
  const { secrets } = findConfiguredPaths(facts.files.masterConfig?.text ?? "", facts.manifests);
  return [
    ...parentsOfMemberFolders(undefinedIfRefused(() => etcdFoldersOf(facts)) ?? defaultEtcdFolders),
    ...secrets.filter((path) => paths.includes(path)).map(parentFolder),
  ].filter((folder) => folder !== "/");
}

export function restoreSteps(host: string, world: World): Step[] {
  const archiveToRestore = pendingArchive(host, world);
  if (archiveToRestore === undefined) return [];
  const { archive, paths, takenAt } = archiveToRestore;
  const excludeFlags = sdnStateFiles.map((path) => sh`--exclude=${path.slice(1)}`).join(" ");
  return [
    {
      do: "restore-master",
      host,
      archive,
      paths,
      privateFolders: privateFoldersOf(requireMasterFacts(world, host), paths),
      title: `restore the master's files from ${archive} (taken ${takenAt}) to the new machine, and verify the files`,
      commands: [`tar -xpf - ${excludeFlags} -C / ${sh`${paths.map((path) => path.slice(1))}`}`],
      notes: [
        `Owners, modes, links and SELinux labels are restored too. Before a file is overwritten, a copy is saved as <file>.before-restore-<run>. The static pod manifests go to ${masterPaths.disabled}, so no pod starts yet.`,
      ],
    },
  ];
}

export function disableInPoolsSteps(host: string, world: World, change: Change): Step[] {
  const balancers = balancersToDisableIn(host, world, change);
  if (balancers.length === 0) return [];
  const title = `disable this master on ${balancers.join(", ")} until its API server is ready`;
  const commands = balancers.map((name) => `${name}: ${describePoolRemoval(world, name, host, afterReturn(change))}`);
  return [{ do: "take-out", host, node: identityOf(host, change), balancers, title, commands }];
}

export function removeLostMemberSteps(masterName: string, world: World, change: Change): Step[] {
  const [member, host = ""] = [lostMemberOf(masterName, world, change), stayingEtcd(world, change)?.host];
  if (member === undefined) return [];
  const title = `repeat the safety checks, and remove etcd member ${member}, whose data was lost with the old machine of ${masterName}`;
  return [{ do: "remove-lost-member", host, member, of: masterName, title, commands: [removeMemberCommand(member)] }];
}

/** Plans a new machine's first start. That restarts docker, so it returns undefined if a static pod may be running. */
export function planFirstStart(name: string, facts: MasterFacts, world: World, change: Change): FirstStart | undefined {
  const hasStaticPods = facts.pods.some((manifest) => staticPodManifests.includes(manifest));
  if (returningHosts(change)[name]?.isReinstalled !== true || hasStaticPods) return undefined;
  const [from = ""] = stayingMasters(change);
  const hasFlannel = facts.flanneld !== undefined && ifReachable(world.hosts[from])?.flanneld?.active === true;
  return {
    restartsNetworkManager: facts.nodeService?.active !== true,
    commands: firstStartCommands(hasFlannel),
    from,
    ports: [
      hostApiPort(identityOf(name, change)),
      ...(hasRole(returningHosts(change), name, "etcd") ? [etcdPod.port, etcdPod.peerPort] : []),
    ],
  };
}
