/** Acknowledged risks and documented behaviour that the invariants would otherwise report. */
import type { Step } from "../../providers/engine/model/step.ts";
import type { StackConfig } from "../config.ts";
import { type Part, type PartKind, balancerOfPart, kindOfPart } from "./parts.ts";

/** A host has lost or gained a part. */
interface Effect {
  readonly kind: PartKind;
  readonly step: Step["do"];
  /** The host's lines say that it has this part. `etcd: false` says that it has no member. */
  readonly isNeeded: boolean;
  readonly hasMember: boolean;
  /** A retirement has removed its member or its line in [masters], and no return has finished since. */
  readonly isRetired: boolean;
  /** It has no line, it is off, and `host-gone` is acknowledged for it. */
  readonly isUndeclaredAndGone: boolean;
  /** The lines of some host have changed since the last successful `up`. */
  readonly isChangeOpen: boolean;
}

/** Each with its reason. */
export type Exceptions = Readonly<Record<string, (effect: Effect) => boolean>>;

const listings: readonly PartKind[] = ["server line", "traffic", "etcd group", "lb group", "inventory group"];

/** Invariant 1: with `second-member`, etcd has no quorum until the second member has started. */
export const isQuorumRiskAccepted = ({ acknowledge }: StackConfig, step: Step): boolean =>
  step.do === "join-member" && acknowledge.includes("second-member");

/** Invariant 2. */
export const allowedLosses: Exceptions = {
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

/** Invariant 3. */
export const allowedGains: Exceptions = {
  "drift repair: a declared master's lost lines are put back": ({ kind, step, isNeeded }) =>
    listings.includes(kind) && isNeeded && step !== "put-back",
  "a server that was disabled only at run time is enabled by the next change, as Preflight warns": ({
    kind,
    isChangeOpen,
  }) => kind === "traffic" && isChangeOpen,
  "evicted pods start on other nodes": ({ kind }) => kind === "pods",
  "lines that were there all along lead to a host once it has its files or its router": ({ kind, step }) =>
    listings.includes(kind) && !["balance", "put-back", "edit-inventory"].includes(step),
};

/** Invariant 4: after a lost answer, the last part of an API's restart is planned as a step of its own. */
export const isRestOfShownStep = (step: Step, shown: readonly Step[]): boolean =>
  step.do === "put-back" && shown.some((other) => other.do === "restart-master" && other.host === step.node.name);

/** Invariant 5: without the state, a missing part may be an administrator's doing, so reporting it is enough. */
export function isReportedMissing(part: Part, host: string, pages: string): boolean {
  const reports: Partial<Record<PartKind, string>> = {
    controllers: `the controllers of ${host} are disabled`,
    scheduling: `${host} is cordoned`,
    "etcd group": `${host} has a member of etcd: put it into \\[etcd\\]`,
    traffic: `${balancerOfPart(part) ?? ""}: \\S+ of \\S+ \\S+ was taken out of service at run time`,
  };
  const report = reports[kindOfPart(part)];
  return report !== undefined && new RegExp(report).test(pages.replaceAll(/\s+/g, " "));
}
