/** Checks whether a running API must be restarted, and finds the masters whose restart is postponed. */
import { faultTolerance } from "../../cluster/etcd/quorum.ts";
import type { MasterFacts } from "../../cluster/master/facts.ts";
import { type HostIdentity, isAddressOf } from "../../formats/addresses.ts";
import { hostOfUrl } from "../../formats/etcd/conf.ts";
import { ifReachable } from "../../formats/facts.ts";
import { clientUrls, masterCountOf } from "../../formats/master-config.ts";
import { undefinedIfRefused } from "../../formats/text/refusal.ts";
import { hasOperation, returningHosts, stayingMasters } from "./change-hosts.ts";
import { stayingEtcdHosts, identityOf } from "./identity.ts";
import { asRejoining } from "./returns.ts";
import type { Change, World } from "./world.ts";

/** The API's start time in seconds since the epoch. Undefined if the API is not running, or the time is unknown. */
const apiStartOf = ({ listeners, apiPort }: MasterFacts): number | undefined =>
  listeners.find(({ port, since }) => port === apiPort && since > 0)?.since;

export const isApiOlderThanConfig = (facts: MasterFacts): boolean =>
  (apiStartOf(facts) ?? Infinity) <= facts.configChanged;

/** A run writes a master's two files, and copies them, within this many seconds. */
const editSeconds = 60;

/**
 * True if this program has changed the API's list of members or masters, and the restart was interrupted or postponed.
 * An edit that needs no restart only adds to the lists, and keeps the file's time.
 * @param returning the masters that this run puts back into the lists
 */
export function hasUnloadedLists(facts: MasterFacts, returning: readonly HostIdentity[] = []): boolean {
  const { loaded, configChanged, files } = facts;
  if (!loaded || !isApiOlderThanConfig(facts)) return false;
  const text = files.masterConfig?.text ?? "";
  const now = undefinedIfRefused(() => ({ urls: clientUrls(text), count: masterCountOf(text) }));
  // The restart's own check then refuses the file.
  if (!now) return true;
  const isKept = (url: string): boolean =>
    now.urls.includes(url) || returning.some((host) => isAddressOf(host, hostOfUrl(url)));
  const hasFewer =
    (now.count ?? Infinity) + returning.length < (loaded.masterCount ?? 0) || !loaded.etcdUrls.every(isKept);
  const hasMore =
    (now.count ?? 0) > (loaded.masterCount ?? 0) || now.urls.some((url) => !loaded.etcdUrls.includes(url));
  return hasFewer || (hasMore && Math.abs(configChanged - loaded.edited) <= editSeconds);
}

/** The start time of a process is only accurate to about a second. */
const toleranceSeconds = 2;

/** True if an interrupted run has requested a restart of this API, so the kubelet may stop it at any moment. */
export const isRestartUnderWay = (facts: MasterFacts): boolean =>
  (apiStartOf(facts) ?? Infinity) + toleranceSeconds < (facts.restartRequested ?? 0);

/**
 * True if the API uses so few etcd members that it could lose all of them while etcd still has quorum. A running API
 * never picks up new etcd endpoints. `isEdited` means that this run adds members to the API's configuration.
 */
export function usesTooFewMembers(facts: MasterFacts, change: Change, isEdited: boolean): boolean {
  const configuredUrls = () => undefinedIfRefused(() => clientUrls(facts.files.masterConfig?.text ?? ""));
  const hosts = (facts.loaded?.etcdUrls ?? (isEdited ? configuredUrls() : undefined) ?? []).map(hostOfUrl);
  if (hosts.length === 0) return false;
  const finalChange = hasOperation(change, "return") ? asRejoining(change) : change;
  const members = Object.keys(stayingEtcdHosts(finalChange)).map((name) => identityOf(name, finalChange));
  const usedCount = members.filter((member) => hosts.some((host) => isAddressOf(member, host))).length;
  // If no URL matches a member, the API reaches etcd in another way, such as through a proxy.
  return usedCount > 0 && usedCount <= faultTolerance(members.length);
}

/** Returns the masters whose API needs a restart that is postponed, because this run brings back a retired master. */
export function restartsAfterReturn(world: World, change: Change): string[] {
  if (!hasOperation(change, "return") || change.settings.restart !== "now") return [];
  const returning = Object.keys(returningHosts(change)).map((name) => identityOf(name, change));
  return stayingMasters(change).filter((host) => {
    const facts = ifReachable(world.hosts[host]);
    return facts !== undefined && hasUnloadedLists(facts, returning);
  });
}
