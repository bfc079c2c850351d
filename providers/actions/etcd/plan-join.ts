/** Plans how a master rejoins etcd: prepare its files, add its member, and wait for the member to catch up. */
import { enableManifestCommand } from "../../cluster/commands.ts";
import { newPodComment } from "../../cluster/master/restart-annotation.ts";
import { type EtcdFolders, etcdFoldersOf } from "../../cluster/etcd/folders.ts";
import { etcdPod } from "../../cluster/paths.ts";
import { rejoiningMasters } from "../../engine/model/change-hosts.ts";
import { joiningMember } from "../../engine/model/joining.ts";
import { memberOfHost } from "../../engine/model/members.ts";
import { editOfHostFile, fileEditStep, requireMasterFacts } from "../../engine/model/planner.ts";
import type { Step } from "../../engine/model/step.ts";
import type { Planner, World } from "../../engine/model/world.ts";
import { type EtcdPeer, editConfForJoin } from "../../formats/etcd/conf.ts";
import type { ListedMember } from "../../formats/etcd/etcdctl-output.ts";
import { sh } from "../../formats/text/quote.ts";
import { copyRecordSteps } from "../recovery/spread-record.ts";
import { disableEtcdSteps, etcdConfOf, requireStayingEtcd, setAsideDataStep } from "./plan.ts";

declare module "../../engine/model/step.ts" {
  interface Steps {
    /** Starts the host's etcd pod, adds the host as a member if necessary, and waits until the member has caught up. */
    "join-member": { readonly joining: EtcdPeer; readonly through: string; readonly folders: EtcdFolders };
  }
}

export const planJoiningHosts: Planner = (world, change) => {
  if (rejoiningMasters(change).length === 0) return [];
  const view = requireStayingEtcd(world, change, "how a master rejoins etcd");
  return rejoiningMasters(change).flatMap((host): Step[] => {
    const facts = requireMasterFacts(world, host);
    const member = memberOfHost(host, change, view.etcd.members);
    if (member?.started === true && facts.etcd?.healthy === true && facts.pods.includes(etcdPod.manifest)) return [];
    const [joining, through, folders] = [joiningMember(host, world, change), view.host, etcdFoldersOf(facts)];
    const peerUrls = joining.peerURLs.join();
    const startCommands = [newPodComment(etcdPod.manifest), enableManifestCommand(etcdPod.manifest)];
    const addCommands =
      member === undefined ? [sh`etcdctl member add ${joining.name} ${`--peer-urls=${peerUrls}`}`] : [];
    const description =
      member === undefined
        ? `repeat the safety checks, start the etcd pod, add the etcd member ${joining.name} (${peerUrls}) with etcdctl on ${through},`
        : `start etcd member ${member.id}`;
    const title = `${description} and wait until it is in sync with the other members`;
    const commands = [...startCommands, ...addCommands];
    const memberStep: Step = { do: "join-member", host, joining, through, folders, title, commands };
    return member === undefined ? [...prepareJoinSteps(host, view.etcd.members, world), memberStep] : [memberStep];
  });
};

/** Edits etcd.conf before moving the data away. With the old etcd.conf and no data, etcd would create a new cluster. */
function prepareJoinSteps(host: string, members: readonly ListedMember[], world: World): Step[] {
  const facts = requireMasterFacts(world, host);
  const { file } = etcdConfOf(world, host);
  const edit = editOfHostFile(host, file, (text) => editConfForJoin(text, members));
  const title = "list the current members in ETCD_INITIAL_CLUSTER, and set ETCD_INITIAL_CLUSTER_STATE=existing";
  return [
    ...disableEtcdSteps(facts, host),
    ...(edit ? [fileEditStep(host, edit, title, [])] : []),
    ...(facts.etcdData ? [setAsideDataStep(host, facts)] : []),
    ...copyRecordSteps(host, world, true),
  ];
}
