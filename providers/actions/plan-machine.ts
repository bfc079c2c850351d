/** Plans to restore a master's files and start its node service, for a return, a replacement or a recovery. */
import { unitCommand } from "../cluster/commands.ts";
import { defaultEtcdFolders, etcdFoldersOf, parentsOfMemberFolders } from "../cluster/etcd/folders.ts";
import { findConfiguredPaths } from "../cluster/master/configured-files.ts";
import type { MasterFacts } from "../cluster/master/facts.ts";
import { firstStartCommands, formatFirstStart, type FirstStart } from "../cluster/master/first-start.ts";
import type { MasterArchive } from "../cluster/master/return-facts.ts";
import { etcdPod, masterPaths, sdnCniFile, sdnStateFiles, staticPodManifests } from "../cluster/paths.ts";
import { requireMasterFacts } from "../engine/model/planner.ts";
import { pendingArchive } from "../engine/model/returns.ts";
import type { Step } from "../engine/model/step.ts";
import type { World } from "../engine/model/world.ts";
import { parentFolder } from "../formats/host-paths.ts";
import type { MachineIdentity } from "../formats/machines.ts";
import { sh } from "../formats/text/quote.ts";
import { undefinedIfRefused } from "../formats/text/refusal.ts";

declare module "../engine/model/step.ts" {
  interface Steps {
    "restore-master": Pick<MasterArchive, "archive" | "paths"> & {
      /** The machine that the user has confirmed. */
      readonly machine: MachineIdentity;
      readonly privateFolders?: readonly string[];
    };
    /** If `sdn` is set, the step first removes a stale CNI file. */
    "start-node-service": {
      readonly unit: string;
      readonly staysDisabled?: true;
      readonly first?: FirstStart;
      readonly sdn?: SdnHost;
    };
  }
}

export interface SdnHost {
  readonly name: string;
  /** The remaining master on which `oc` is run to list the `sdn` pods. */
  readonly through: string;
}

/** The archive has neither etcd's folders, nor the folder of a key that was saved on its own. */
function privateFoldersOf(facts: MasterFacts, paths: readonly string[]): string[] {
  const { secrets } = findConfiguredPaths(facts.files.masterConfig?.text ?? "", facts.manifests);
  return [
    ...parentsOfMemberFolders(undefinedIfRefused(() => etcdFoldersOf(facts)) ?? defaultEtcdFolders),
    ...secrets.filter((path) => paths.includes(path)).map(parentFolder),
  ].filter((folder) => folder !== "/");
}

export function restoreSteps(host: string, world: World, machine: MachineIdentity): Step[] {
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
      machine,
      privateFolders: privateFoldersOf(requireMasterFacts(world, host), paths),
      title: `restore the master's files from ${archive} (taken ${takenAt}) to the new machine, and verify the files`,
      commands: [`tar -xpf - ${excludeFlags} -C / ${sh`${paths.map((path) => path.slice(1))}`}`],
      notes: [
        `Owners, modes, links and SELinux labels are restored too. Before a file is overwritten, a copy is saved as <file>.before-restore-<run>. The static pod manifests go to ${masterPaths.disabled}, so no pod starts yet.`,
      ],
    },
  ];
}

interface FirstStartOptions extends Pick<FirstStart, "from"> {
  readonly apiPort: number;
  readonly hasEtcd: boolean;
  readonly hasFlannel: boolean;
}

/** A first start restarts docker, so there is none if a static pod may be running. */
export function firstStartOf(
  facts: MasterFacts,
  { from, apiPort, hasEtcd, hasFlannel }: FirstStartOptions,
): FirstStart | undefined {
  if (facts.pods.some((manifest) => staticPodManifests.includes(manifest))) return undefined;
  return {
    restartsNetworkManager: facts.nodeService?.active !== true,
    commands: firstStartCommands(hasFlannel),
    from,
    ports: [apiPort, ...(hasEtcd ? [etcdPod.port, etcdPod.peerPort] : [])],
  };
}

export function startServiceSteps(
  host: string,
  { nodeService }: MasterFacts,
  first: FirstStart | undefined,
  sdnHost?: SdnHost,
  staysDisabled?: true,
): Step[] {
  if (nodeService === undefined || (nodeService.active && (nodeService.enabled || staysDisabled))) return [];
  const { unit, active } = nodeService;
  // The CNI file is kept if the kubelet is running: it has read the file, and its `sdn` pod would not write it again.
  const sdn = active ? undefined : sdnHost;
  const commands = [
    ...(first ? formatFirstStart(first) : []),
    ...(sdn ? [sh`rm -f ${sdnCniFile}   # skipped if this host still has an sdn pod`] : []),
    ...(staysDisabled ? [] : [unitCommand("enable", unit)]),
    unitCommand("start", unit),
  ];
  const titlePrefix = first
    ? `load the restored system settings, and restart the network services and the container runtime; verify that ${first.from} can reach ${host} on ${first.ports.length === 1 ? "port" : "ports"} ${first.ports.join(", ")}; then `
    : "";
  const title = `${titlePrefix}${staysDisabled ? "" : "enable and "}start ${unit}`;
  return [
    {
      do: "start-node-service",
      host,
      unit,
      title,
      commands,
      ...(staysDisabled && { staysDisabled }),
      ...(first && { first }),
      ...(sdn && { sdn }),
    },
  ];
}
