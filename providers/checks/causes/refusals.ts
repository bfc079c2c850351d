/** Tells causes from symptoms among refusals. A symptom that outlives its cause is refused in the next run. */
import type { PreflightResult } from "../../engine/model/check-result.ts";
import type { RefusalCode } from "../../formats/text/refusal-codes.ts";
import type { Refusal } from "../../formats/text/refusal.ts";
import type { Cause } from "./cause.ts";

/** Nothing that needs the API can work while etcd is down. */
const symptomsOfEtcdDown: readonly RefusalCode[] = [
  "api-not-ready",
  "api-unreachable-via-balancer",
  "server-down",
  "no-controllers",
  "cluster-query-failed",
  "pdb-query-failed",
  "capacity-query-failed",
  "volume-query-failed",
  "egress-query-failed",
];

const failedPods: readonly RefusalCode[] = ["api-not-ready", "member-unhealthy"];

/** For each cause, the refusals that it explains on the same host. `member-unhealthy` names expired certificates. */
const symptomsOnHost: Partial<Record<RefusalCode, readonly RefusalCode[]>> = {
  "disk-full": failedPods,
  "disk-read-only": failedPods,
  "runtime-down": failedPods,
  "node-service-stopped": failedPods,
  "manifest-duplicate": ["api-not-ready"],
  "config-file-missing": ["api-not-ready"],
  "member-unhealthy": ["etcd-certificate-expiry"],
};

export const hostOfRefusal = ({ about }: Refusal): string => about.replace(/:? .*/s, "");

const explains = (cause: Refusal, symptom: Refusal): boolean =>
  cause.code === "etcd-down"
    ? symptomsOfEtcdDown.includes(symptom.code)
    : hostOfRefusal(cause) === hostOfRefusal(symptom) && (symptomsOnHost[cause.code] ?? []).includes(symptom.code);

type Refusals = Pick<PreflightResult, "refusals" | "transient">;

/** Puts a lost quorum first. A transient refusal explains nothing, because it may be a symptom itself. */
export function withoutSymptoms({ refusals, transient }: Refusals): Refusals {
  const isCause = (refusal: Refusal): boolean => !refusals.some((other) => explains(other, refusal));
  const rank = ({ code }: Refusal): number => (code === "etcd-down" ? 0 : 1);
  return {
    refusals: refusals.filter(isCause).toSorted((a, b) => rank(a) - rank(b)),
    transient: transient.filter(isCause),
  };
}

/** The refusals that say only that a host, or its member, does not work. */
const symptomsOfFailedHost: readonly RefusalCode[] = [
  ...failedPods,
  "host-unreachable",
  "leaving-unreachable",
  "member-unreachable",
  "survivor-unhealthy",
  "node-service-stopped",
  "host-check-failed",
];

/** Checks whether a refusal of a retirement only repeats one of the causes that `doctor` reports. */
export const followsFromCauses = (refusal: Refusal, causes: readonly Cause[]): boolean =>
  causes.some(({ code, hosts, isOutage, breaks }) => {
    if (isOutage === true || (code === refusal.code && hosts.length === 0)) return true;
    if (!hosts.includes(hostOfRefusal(refusal))) return false;
    return code === refusal.code || (breaks.length > 0 && symptomsOfFailedHost.includes(refusal.code));
  });
