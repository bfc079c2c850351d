/** Why a running API has to restart. */
import { faultTolerance } from "../../cluster/etcd/quorum.ts";
import type { MasterFacts } from "../../cluster/master/facts.ts";
import { isAddressOf } from "../../formats/addresses.ts";
import { hostAndPort } from "../../formats/etcd/conf.ts";
import { ifReachable } from "../../formats/facts.ts";
import { clientUrls } from "../../formats/master-config.ts";
import { undefinedIfRefused } from "../../formats/text/refusal.ts";
import { hasOperation, stayingMasters } from "./change-hosts.ts";
import { hostsOfStayingMembers, identityOf } from "./identity.ts";
import { noHostEverLeft } from "./planner.ts";
import { afterReturn, asJoining } from "./returns.ts";
import type { Change, World } from "./world.ts";

/** In seconds since the epoch; undefined if the API does not run, or its start is unknown. */
const apiStartOf = ({ listeners, apiPort }: MasterFacts): number | undefined =>
  listeners.find(({ port, since }) => port === apiPort && since > 0)?.since;

export const isApiOlderThanConfig = (facts: MasterFacts): boolean =>
  (apiStartOf(facts) ?? Infinity) <= facts.configChanged;

/** The start of a process is known to about a second. */
const clockTolerance = 2;

/** An interrupted run has edited the manifest, so the kubelet may stop this API at any moment. */
export const isRestartUnderWay = (facts: MasterFacts): boolean =>
  (apiStartOf(facts) ?? Infinity) + clockTolerance < (facts.restartRequested ?? 0);

/**
 * A running API never learns a new etcd endpoint. If it knows no more members than etcd may lose, a failure that etcd
 * survives can cut it off.
 * @param isEdited this run adds members to its configuration
 */
export function knowsTooFewMembers(facts: MasterFacts, change: Change, isEdited: boolean): boolean {
  const configured = () => undefinedIfRefused(() => clientUrls(facts.files.masterConfig?.text ?? ""));
  const hosts = (facts.apiEtcdUrls ?? (isEdited ? configured() : undefined) ?? []).map(
    (url) => hostAndPort(url)?.host ?? "",
  );
  if (hosts.length === 0) return false;
  const after = hasOperation(change, "return") ? asJoining(change) : change;
  const members = Object.keys(hostsOfStayingMembers(after)).map((name) => identityOf(name, after));
  const known = members.filter((member) => hosts.some((host) => isAddressOf(member, host))).length;
  // a list without any member leads to etcd in a way of its own, such as through a proxy
  return known > 0 && known <= faultTolerance(members.length);
}

/** A return does not finish a pending restart. These masters are restarted by the run after it. */
export const mastersRestartedAfterReturn = (world: World, change: Change): string[] =>
  hasOperation(change, "return") && change.settings.restart === "now" && !noHostEverLeft(afterReturn(change))
    ? stayingMasters(change).filter((host) => {
        const facts = ifReachable(world.hosts[host]);
        return facts !== undefined && isApiOlderThanConfig(facts);
      })
    : [];

/** Masters whose APIs still use a list that includes a removed host, because `restart` is `later`. */
export function mastersAwaitingRestart(world: World, change: Change): string[] {
  if (change.settings.restart === "now") return [];
  const now = { ...change, settings: { ...change.settings, restart: "now" as const } };
  return change.planners.masterConfig(world, now).flatMap((step) => (step.do === "restart-master" ? [step.host] : []));
}
