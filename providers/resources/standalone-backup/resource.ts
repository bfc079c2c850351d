/**
 * Runs MasterBackup or EtcdSnapshot without a ControlPlane, as a chain of one resource. Each call has a session of its
 * own, so each backup is a separate set, and the lock is free again for the next resource.
 */
import { hostsInService } from "../../backup/plan.ts";
import { emptyLedger } from "../../engine/ledger/ledger.ts";
import { requirePreviewedPlan } from "../../engine/lifecycle/approval.ts";
import {
  type DynamicProvider,
  escapeForPulumi,
  refusalPage,
  unhideProperties,
  stackInUrn,
} from "../../engine/lifecycle/provider.ts";
import { checkBackupFiles } from "../../engine/lifecycle/read.ts";
import { ResourceCall } from "../../engine/lifecycle/resource-call.ts";
import type { ResourceKind } from "../../engine/lifecycle/resource-definition.ts";
import { Session, withSession } from "../../engine/lifecycle/session.ts";
import { ResourceUpdate } from "../../engine/lifecycle/update.ts";
import type { Inputs, Outputs } from "../../engine/model/inputs.ts";
import { stepLabel } from "../../engine/pages/steps.ts";
import { filterKeys, sortedKeysJson } from "../../formats/collections.ts";
import { addressesOf } from "../../formats/roles.ts";
import { messageOf } from "../../formats/text/explained-error.ts";
import { Refusal } from "../../formats/text/refusal.ts";
import { suggestEngineRun } from "../../remote/machine/engine-command.ts";
import { hasApprovedPlan } from "../../remote/record/origin.ts";

/** A new backup is taken if this input changes. Only a standalone resource has it. */
export const triggersInput = "triggers";

/** Nothing is pruned, because only a complete set may replace old backups. */
const standaloneKind = (kind: ResourceKind): ResourceKind => ({
  ...kind,
  plan: (world, change, ...rest) => {
    const { missed } = hostsInService(world, change);
    if (missed.length === 0) return kind.plan(world, change, ...rest).filter((step) => step.do !== "prune");
    throw new Refusal("host-unreachable", {
      summary: `${kind.type} needs every declared master and etcd host.`,
      details: missed.map((reason) => `- ${reason}`),
      fix: "Repair these hosts. To go on without them, leave them out of this resource's `masters` or `etcd.hosts`.",
    });
  },
});

const isTriggered = (olds: Outputs, news: Inputs): boolean =>
  sortedKeysJson(olds[triggersInput]) !== sortedKeysJson(news[triggersInput]);

function standaloneProvider(kind: ResourceKind, shared: () => Session): DynamicProvider {
  const withCall = <T>(olds: Outputs, news: Inputs, work: (call: ResourceCall) => Promise<T>): Promise<T> => {
    const { chain, settings, driver } = shared();
    const inputs = { ...unhideProperties(news), [kind.list]: addressesOf(settings.masters) };
    suggestEngineRun(stackInUrn(inputs));
    return withSession(
      new Session({ ...chain, kinds: () => [kind] }, settings, driver, { only: "backup" }),
      (session) => work(new ResourceCall(kind, session, olds, inputs)),
    );
  };
  const takeBackup = (news: Inputs): Promise<Outputs> =>
    withCall({}, news, async (call) => {
      const outputs = await new ResourceUpdate(call).run();
      await call.session.pages.log.print(`${kind.type} created and verified backup set ${call.session.set}.`);
      return { ...news, ...escapeForPulumi(filterKeys(outputs, (key) => kind.outputs?.includes(key) === true)) };
    });
  return {
    check: async (olds, { __preview: isPreview, ...inputs }) => {
      if (!isTriggered(olds, inputs)) return { inputs };
      return withCall({}, inputs, async (call) => {
        try {
          if (isPreview === true) await showSteps(call);
          else if (hasApprovedPlan()) requirePreviewedPlan();
          return { inputs };
        } catch (error) {
          if (!(error instanceof Refusal)) throw error;
          return { inputs, failures: [{ property: "", reason: refusalPage(call, [error]) }] };
        }
      });
    },
    diff: (_id, olds, news) => Promise.resolve({ changes: isTriggered(olds, news) || "pending" in olds }),
    create: async (inputs) => ({ id: kind.type.toLowerCase(), outs: await takeBackup(inputs) }),
    update: async (_id, _olds, news) => ({ outs: await takeBackup(news) }),
    // A refresh never fails, because `destroy` begins with one.
    read: async (id, props = {}) => {
      const { newerBackups, lostFiles } = await checkBackupFiles(new ResourceCall(kind, shared(), props, props)).catch(
        (error: unknown) => ({ newerBackups: {}, lostFiles: [messageOf(error)] }),
      );
      const stored = filterKeys({ ...props, ...newerBackups }, (key) => key !== "pending");
      return { id, props: { ...stored, ...(lostFiles.length > 0 && { pending: lostFiles }) } };
    },
  };
}

async function showSteps(call: ResourceCall): Promise<void> {
  const steps = call.plan(await call.observe(emptyLedger));
  const lines = [...steps.map(stepLabel), ...(call.kind.planNotes?.(steps) ?? [])].map((line) => `  ${line}`);
  await call.session.pages.log.print([`${call.label} will take a backup:`, ...lines].join("\n"));
}

/** Passes the calls for a standalone backup resource to its own provider, and all others to `inChain`. */
export function withStandaloneUse(
  inChain: DynamicProvider,
  kind: ResourceKind,
  session: () => Session,
): DynamicProvider {
  if (kind.lost === undefined) return inChain;
  const standalone = standaloneProvider(standaloneKind(kind), session);
  const providerOf = (properties: Inputs = {}) =>
    (triggersInput in properties ? standalone : inChain) as Required<DynamicProvider>;
  return {
    ...inChain,
    check: (olds, news) => providerOf(news).check(olds, news),
    diff: (id, olds, news) => providerOf(news).diff(id, olds, news),
    create: (inputs) => providerOf(inputs).create(inputs),
    update: (id, olds, news) => providerOf(news).update(id, olds, news),
    read: (id, props) => providerOf(props).read(id, props),
  };
}
