/** Exceptions to the invariants, for acknowledged risks and documented behaviour. */
import type { Step } from "../../../providers/engine/model/step.ts";
import type { StackConfig } from "../../../simulator/config.ts";
import { type Part, type PartKind, balancerOfPart, kindOfPart } from "./parts.ts";

/** Describes how a host lost or gained a part (see parts.ts). */
interface Effect {
  readonly kind: PartKind;
  readonly step: Step["do"];
  /** Whether the configuration requires this part. For example, `etcd: false` means that no member is required. */
  readonly isNeeded: boolean;
  readonly hasMember: boolean;
  /** Whether a run, and not a person, had turned this part off. */
  readonly wasTurnedOff: boolean;
  /** Whether the host now has this part, or lacks it, as it did before the step. */
  readonly isAsBeforeStep: boolean;
  /** Whether a retirement has removed its etcd member or its line in [masters], and no return has finished since. */
  readonly isRetired: boolean;
  /** Whether the host is undeclared, powered off, and acknowledged with `host-gone`. */
  readonly isUndeclaredAndGone: boolean;
  /** Whether the configuration entry of any host has changed since the last successful `up`. */
  readonly isChangeOpen: boolean;
}

/** Each key explains why the effects that its predicate matches are allowed. */
export type Exceptions = Readonly<Record<string, (effect: Effect) => boolean>>;

const listingKinds: readonly PartKind[] = ["server line", "traffic", "etcd group", "lb group", "inventory group"];

/** An exception to invariant 1. With `second-member`, etcd has no quorum until the second member has started. */
export const isQuorumRiskAccepted = ({ acknowledge }: StackConfig, step: Step): boolean =>
  step.do === "join-member" && acknowledge.includes("second-member");

const rollback: Exceptions = {
  "a haproxy change that fails its verification is rolled back": ({ step, isAsBeforeStep }) =>
    step === "balance" && isAsBeforeStep,
};

/** Exceptions to invariant 2. */
export const allowedLosses: Exceptions = {
  ...rollback,
  "a master gets no traffic while its API restarts or is not ready; invariant 5 checks that it is put back": ({
    kind,
  }) => kind === "traffic",
  "drift repair: a host without a member is removed from [etcd]": ({ kind, hasMember }) =>
    kind === "etcd group" && !hasMember,
  "an etcd whose member was removed is disabled before its data is set aside for a new member": ({
    kind,
    hasMember,
    isNeeded,
  }) => kind === "etcd" && isNeeded && !hasMember,
  "an undeclared master that is acknowledged as gone is retired": ({ isUndeclaredAndGone }) => isUndeclaredAndGone,
  "a master that was retired with `host-gone` and has booted since is stopped before it returns": ({
    kind,
    isRetired,
  }) => (kind === "API" || kind === "controllers") && isRetired,
};

/** Exceptions to invariant 3. */
export const allowedGains: Exceptions = {
  ...rollback,
  "drift repair: a declared master's lost lines are put back": ({ kind, step, isNeeded }) =>
    listingKinds.includes(kind) && isNeeded && step !== "put-back",
  "a server that was disabled only at run time is enabled by the next change, as Preflight warns": ({
    kind,
    isChangeOpen,
  }) => kind === "traffic" && isChangeOpen,
  "a member that a run stopped but did not remove is started to restore the quorum": ({
    step,
    hasMember,
    wasTurnedOff,
  }) => step === "start-member" && hasMember && wasTurnedOff,
  "evicted pods start on other nodes": ({ kind }) => kind === "pods",
  "lines that were there all along lead to a host once it has its files or its router": ({ kind, step }) =>
    listingKinds.includes(kind) && !["balance", "put-back", "edit-inventory"].includes(step),
};

/** An exception to invariant 4. After a lost connection, the end of an API restart is planned as a separate step. */
export const isRestOfShownStep = (step: Step, shown: readonly Step[]): boolean =>
  step.do === "put-back" && shown.some((other) => other.do === "restart-master" && other.host === step.node.name);

const stopsEtcd = (step: Step): boolean =>
  step.do === "stop-leader" ||
  step.do === "stop-etcd-service" ||
  (step.do === "disable-manifest" && step.manifest === "etcd.yaml");

/** An exception to invariant 4. Which step stops a leaving host's etcd depends on who leads etcd at that moment. */
export const isShownEtcdStop = (step: Step, shown: readonly Step[]): boolean =>
  stopsEtcd(step) && shown.some((other) => stopsEtcd(other) && other.host === step.host);

/** An exception to invariant 5. If the state was lost, an administrator may have removed the part, so a report suffices. */
export function isReportedMissing(part: Part, host: string, pages: string): boolean {
  const outOfPools = `haproxy will not list ${host}|${host} has no haproxy server line`;
  const reports: Partial<Record<PartKind, string>> = {
    controllers: `controllers on ${host} are disabled|controllers stay disabled on`,
    scheduling: `${host} (is|stays) cordoned`,
    "server line": outOfPools,
    "etcd group": `Add ${host} to the \\[etcd\\] group`,
    traffic: `${outOfPools}|On ${balancerOfPart(part) ?? ""}, the server \\S+ in \\S+ \\S+ was disabled at runtime`,
  };
  const report = reports[kindOfPart(part)];
  return report !== undefined && new RegExp(report).test(pages.replaceAll(/\s+/g, " "));
}
