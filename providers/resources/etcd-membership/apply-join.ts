/** Adds a master to the etcd cluster, and waits until its member has caught up with the others. */
import { etcdRetrySeconds, queryMember } from "../../actions/etcd/apply-view.ts";
import {
  memberAddedText,
  requestMemberChange,
  retryableEtcdErrors,
  waitForStableEtcd,
} from "../../actions/etcd/apply.ts";
import { moveManifestBack } from "../../actions/static-pods/apply.ts";
import { masterLogsCommand } from "../../cluster/commands.ts";
import { revisionOf } from "../../cluster/etcd/member-survey.ts";
import { etcdPod } from "../../cluster/paths.ts";
import { awaitNeeds, backoffSeconds } from "../../engine/lifecycle/needs.ts";
import type { StepContext } from "../../engine/lifecycle/session.ts";
import { pollUntilDone, requireChangeAllowed } from "../../engine/lifecycle/step-context.ts";
import { memberOfHost, stayingEtcd } from "../../engine/model/members.ts";
import type { Step } from "../../engine/model/step.ts";
import { ExplainedError } from "../../formats/text/explained-error.ts";
import { pulumiCli } from "../../formats/text/own-command.ts";

type JoinStep = Step<"join-member">;

/** The maximum wait for a new etcd member. It covers the kubelet's longest back-off and the copying of etcd's data. */
const memberSyncSeconds = 600;

/**
 * Enables the etcd pod first (it fails until the member exists), and then adds the member. In the opposite order, a
 * killed run could leave a member that never starts, and a two-member cluster would lose its quorum for good.
 */
export async function joinMember(context: StepContext, step: JoinStep): Promise<void> {
  const revisionToReach = await pollUntilDone(
    context,
    {
      what: `${step.host} is an etcd member`,
      fix: `Check that etcd is healthy on the current members, then run \`${pulumiCli("up")}\` again.`,
    },
    etcdRetrySeconds,
    async (isRetry) => {
      if (isRetry) await awaitNeeds(context, step);
      const { world, change } = await context.session.collectFacts(context.change);
      const etcd = stayingEtcd(world, change)?.etcd;
      if (etcd === undefined) return { seen: "no healthy etcd member returned the member list" };
      const doneResult = { done: revisionOf(etcd.status) };
      if (memberOfHost(step.host, change, etcd.members)) return doneResult;
      const output = await enablePodAndAddMember(context, step);
      // Do not confirm this with another query: a two-member etcd cluster does not answer until the new member runs.
      return output.includes(memberAddedText) ? doneResult : { seen: output };
    },
    backoffSeconds,
  );
  await enableEtcdPod(context, step.host);
  await waitForStableEtcd(context, await waitUntilCaughtUp(context, step.host, revisionToReach));
}

/** Returns the output of `etcdctl member add`. If it does not report success, the caller must check the member list. */
async function enablePodAndAddMember(context: StepContext, { host, joining, through }: JoinStep): Promise<string> {
  await enableEtcdPod(context, host);
  const args = ["add", joining.name, `--peer-urls=${joining.peerURLs.join()}`];
  const output = await requestMemberChange(context, through, args, `adding ${host} to etcd with etcdctl`);
  if (output.includes(memberAddedText) || /already exists/i.test(output) || retryableEtcdErrors.test(output))
    return output;
  throw new ExplainedError({
    summary: `Could not add ${host} to etcd.`,
    details: `\`etcdctl member add\` on ${through} reported: ${output}`,
    fix: `Fix the problem that etcdctl reported, then run \`${pulumiCli("up")}\` again.`,
  });
}

async function enableEtcdPod(context: StepContext, host: string): Promise<void> {
  await requireChangeAllowed(context);
  await moveManifestBack(context, host, etcdPod.manifest);
}

/** Waits until the host's etcd member is healthy and has reached `revision`. Returns the ids of all members. */
function waitUntilCaughtUp(context: StepContext, host: string, revision: string): Promise<string[]> {
  const what = `the etcd member on ${host} is healthy and has reached revision ${revision}`;
  const fix = `To find the cause, run \`${masterLogsCommand("etcd")}\` on ${host}. If you want to remove the new member instead, set \`etcd: false\` for ${host} in \`openshift-masters:masters\` and run \`${pulumiCli("up")}\`.`;
  return pollUntilDone(context, { what, fix }, memberSyncSeconds, async () => {
    const { etcd, seen } = await queryMember(context, host);
    if (etcd?.healthy !== true) return { seen: etcd?.detail ?? seen };
    const memberRevision = revisionOf(etcd.status);
    return BigInt(memberRevision) >= BigInt(revision)
      ? { done: etcd.members.map(({ id }) => id) }
      : { seen: `the member is at revision ${memberRevision}` };
  });
}
