/** MasterConfig's part in a return: master-config.yaml and master.env, of the other masters and of the returning one. */
import { masterPaths } from "../../cluster/paths.ts";
import { retiredMasters, stayingHosts, stayingMasters } from "../../engine/model/change-hosts.ts";
import { identityOf } from "../../engine/model/identity.ts";
import {
  type ListReturn,
  type OwnLists,
  keptTextsOf,
  listReturnStep,
  noProxyItems,
  urlDifferences,
} from "../../engine/model/joining.ts";
import { stayingMasterFacts } from "../../engine/model/planner.ts";
import { knowsTooFewMembers } from "../../engine/model/restart-reasons.ts";
import { afterReturn, asJoining } from "../../engine/model/returns.ts";
import type { Planner } from "../../engine/model/world.ts";
import { type HostIdentity, canonicalAddress, isAddressOf } from "../../formats/addresses.ts";
import {
  addClientUrl,
  addNoProxy,
  clientUrls,
  dropMaster,
  dropNoProxy,
  noProxyList,
  withMasterCount,
} from "../../formats/master-config.ts";
import { unlessRefused } from "../../formats/text/refusal.ts";
import { clientUrlsEditor, keepingFileTime, mastersInRestartOrder, noProxyEditor, restartStep } from "./plan.ts";

/** Nothing is restarted: a running API works without the added endpoint. */
export const planMasterConfigIn: Planner = (world, change) => {
  const joining = asJoining(change);
  const { add, drop } = clientUrlsEditor(world, joining, () => Object.keys(stayingHosts(change)));
  const config: ListReturn = {
    where: "etcdClientInfo.urls and masterCount (the API is not restarted)",
    role: "etcd",
    prepare: (text) => withMasterCount(text, stayingMasters(joining).length),
    drop,
    add: (text, name) => (drop(text, name).text === text ? add(text, name) : text),
  };
  const env: ListReturn = {
    where: "NO_PROXY (the API is not restarted)",
    role: "master",
    drop: noProxyEditor(change).drop,
    // a list that has the master again stays as it was before the retirement, even if it lacks one of its names
    add: (text, name) =>
      addNoProxy(text, (items) =>
        items.some((item) => isAddressOf(identityOf(name, change), item)) ? [] : noProxyItems(items, name, change),
      ),
  };
  return stayingMasters(change).flatMap((host) => {
    const { masterConfig, masterEnv } = stayingMasterFacts(world, host).files;
    const edits = [
      listReturnStep(host, masterConfig, config, world, change),
      listReturnStep(host, masterEnv, env, world, change),
    ];
    return edits.filter((step) => step !== undefined).map(keepingFileTime);
  });
};

/** The restarts of the APIs that would know too few members. They come last, once the returning master serves. */
export const planRestartsAfterReturn: Planner = (world, change) => {
  if (change.settings.restart !== "now") return [];
  const edits = planMasterConfigIn(world, change).flatMap((step) =>
    step.do === "edit" && step.edit.before.path === masterPaths.masterConfig ? [step.host] : [],
  );
  return mastersInRestartOrder(world, change)
    .filter((host) => knowsTooFewMembers(stayingMasterFacts(world, host), change, edits.includes(host)))
    .map((host) => restartStep(host, world, afterReturn(change)));
};

/** The returning master's own master-config.yaml. */
export function withCurrentClientUrls(text: string, lists: OwnLists): string {
  const theirs = clientUrls(stayingMasterFacts(lists.world, lists.peer).files.masterConfig?.text ?? text);
  const { lacking, stale } = urlDifferences(clientUrls(text), theirs, lists);
  const count = stayingMasters(lists.change).length;
  const added = lacking.reduce((now, url) => addClientUrl(now, url), withMasterCount(text, count));
  return stale.reduce((now, host) => dropMaster(now, host, count).text, added);
}

/** The returning master's own master.env. */
export function withCurrentNoProxy(text: string, lists: OwnLists): string {
  const { peer, world, change } = lists;
  const theirs = stayingMasterFacts(world, peer).files.masterEnv?.text ?? "";
  const masters = stayingMasters(change).map((master) => identityOf(master, change));
  const added = addNoProxy(text, (items, key) => {
    const ofMasters = masters
      .filter((master) => !items.some((item) => isAddressOf(master, item)))
      .flatMap((master) => noProxyList(theirs, key).filter((item) => isAddressOf(master, item)));
    const listed = new Set(items.map(canonicalAddress));
    const wanted = new Set([...ofMasters, ...gainedNoProxyItems(key, lists)]);
    return [...wanted].filter((item) => !listed.has(canonicalAddress(item)));
  });
  const isInUse = (host: HostIdentity): boolean => dropNoProxy(theirs, host).dropped.length > 0;
  return Object.entries(retiredMasters(change))
    .map(([retired, address]): HostIdentity => ({ name: retired, addresses: [address] }))
    .reduce((now, host) => (isInUse(host) ? now : dropNoProxy(now, host).text), added);
}

/** An item that means the same to a shell with any quotes or none. */
const plainItem = /^[\w.*:/[\]-]+$/;

/** The items that all remaining masters have, except those that the peer already had when this master was retired. */
function gainedNoProxyItems(key: string, { name, peer, world, change }: OwnLists): string[] {
  // copies are read only on remaining hosts, so this leaves out the other returning masters
  const remaining = stayingMasters(change).filter((master) => master === peer || world.forReturn?.kept[master]);
  const [first = [], ...others] = remaining.map((master) =>
    noProxyList(stayingMasterFacts(world, master).files.masterEnv?.text ?? "", key),
  );
  const identity = identityOf(name, change);
  // files from an archive may be older than any copy
  const copies = world.forReturn?.archives?.[name] ? [] : keptTextsOf(peer, masterPaths.masterEnv, world);
  const atRetirement = copies
    .map((copy) => unlessRefused(() => noProxyList(copy, key)) ?? [])
    .find((items) => items.some((item) => isAddressOf(identity, item)));
  return [...new Set(first)]
    .filter((item) => others.every((items) => items.includes(item)) && atRetirement?.includes(item) !== true)
    .filter((item) => plainItem.test(item) && !isAddressOf(identity, item));
}
