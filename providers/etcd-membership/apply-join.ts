/** Joins a master's member to etcd, and proves it as far as the others. */
import { type StepContext, hostOfChange, permitChange, waitForAnswer } from "../change/apply-context.ts";
import { memberOfHost, stayingEtcd } from "../change/members.ts";
import type { Step } from "../change/step.ts";
import { revisionOf } from "../openshift/etcd/member-survey.ts";
import { masterPaths } from "../openshift/host/paths.ts";
import { sh } from "../text/quote.ts";
import { Refusal, refusalTexts } from "../text/refusal.ts";
import { etcdPatience, growingPause } from "./apply-judged.ts";
import { askMember } from "./apply-view.ts";
import { passingAnswers, requestMemberChange, waitUntilSettled } from "./apply.ts";
import { objectionsOfMembers } from "./join-objections.ts";

type JoinStep = Step<"join-member">;

/** Seconds for the kubelet's longest back-off, and for the copy of etcd's data. */
const catchUpSeconds = 600;

/**
 * The pod is switched on before its member is added, and fails until then. So no kill leaves a member that counts for
 * the quorum and that nobody starts: with two members, no later run could mend that.
 * @throws Refusal naming what was seen, when it may not be added now
 */
export async function joinMember(context: StepContext, step: JoinStep): Promise<void> {
  const end = Date.now() + etcdPatience * 1000;
  const added = await waitForAnswer<AddedMember | Refusal[]>(
    context,
    `${step.host} is a member of etcd`,
    etcdPatience,
    async () => {
      context.session.forget();
      const { world, change } = await context.session.look(context.change);
      const etcd = stayingEtcd(world, change)?.etcd;
      const member = etcd && memberOfHost(step.host, change, etcd.members);
      if (etcd && member) return { done: { all: etcd.members.map(({ id }) => id), revision: revisionOf(etcd.status) } };
      const refusals = objectionsOfMembers(step.host, world, change);
      if (refusals.length > 0)
        return Date.now() >= end ? { done: refusals } : { seen: refusalTexts(refusals).join("; ") };
      return { seen: await startAndAdd(context, step) };
    },
    growingPause,
  );
  if (Array.isArray(added))
    throw Refusal.ofAll("join-unsafe", added, `refused, ${step.host} was not added to etcd; seen just before: `);
  await enableEtcdPod(context, step.host);
  await waitUntilInStep(context, step.host, added.revision);
  await waitUntilSettled(context, added.all);
}

/** etcd, once it lists the new member. */
interface AddedMember {
  /** The ids of all members. */
  readonly all: readonly string[];
  /** Decimal; empty: unknown. */
  readonly revision: string;
}

/** @returns etcdctl's output; only the member list tells whether the member was added */
async function startAndAdd(context: StepContext, { host, joining, through }: JoinStep): Promise<string> {
  await enableEtcdPod(context, host);
  const words = ["add", joining.name, `--peer-urls=${joining.peerURLs.join()}`];
  const output = await requestMemberChange(context, through, words, `adding the etcd member of ${host}`);
  if (/ added to cluster |already exists/i.test(output) || passingAnswers.test(output)) return output;
  throw new Error(`etcd on ${through} did not add the member of ${host}: ${output}`);
}

async function enableEtcdPod(context: StepContext, host: string): Promise<void> {
  const [from, to] = [`${masterPaths.disabled}/etcd.yaml`, `${masterPaths.pods}/etcd.yaml`];
  await permitChange(context);
  const script = sh`[ -e ${to} ] || mv -T ${from} ${to}`;
  await hostOfChange(context, host).run(script, { what: "moving etcd.yaml back", deadline: 30 });
}

async function waitUntilInStep(context: StepContext, host: string, revision: string): Promise<void> {
  const what = `the etcd member of ${host} is healthy and has revision ${revision} (\`master-logs etcd etcd\` there tells why not; \`etcd: false\` takes it out again)`;
  await waitForAnswer(context, what, catchUpSeconds, async () => {
    const { etcd, seen } = await askMember(context, host);
    if (etcd?.healthy !== true) return { seen: etcd?.detail ?? seen };
    const has = revisionOf(etcd.status);
    return BigInt(has) >= BigInt(revision) ? { done: true } : { seen: `revision ${has}` };
  });
}
