/** Updates the lists of etcd members and masters in a returning master's own configuration files. */
import { masterPaths } from "../../cluster/paths.ts";
import { retiredMasters, stayingMasters } from "../../engine/model/change-hosts.ts";
import { wasUnlisted } from "../../engine/model/deviations.ts";
import { identityOf } from "../../engine/model/identity.ts";
import { type ListUpdateInput, savedCopiesOf, urlDifferences } from "../../engine/model/joining.ts";
import { requireMasterFacts } from "../../engine/model/planner.ts";
import { type HostIdentity, canonicalAddress, isAddressOf } from "../../formats/addresses.ts";
import { addEndpoint, dropEndpoint, parseFlannelEndpoints } from "../../formats/flanneld.ts";
import {
  addClientUrl,
  addNoProxy,
  clientUrls,
  dropMasterFromConfig,
  dropNoProxy,
  noProxyList,
  withMasterCount,
} from "../../formats/master-config.ts";
import { undefinedIfRefused } from "../../formats/text/refusal.ts";

/** Compares the URLs in one of the master's files with those in the same file of its peer. */
function compareWithPeer(file: "flanneld" | "masterConfig", text: string, lists: ListUpdateInput) {
  const urlsIn = file === "flanneld" ? parseFlannelEndpoints : clientUrls;
  const peerSetting = urlsIn(requireMasterFacts(lists.world, lists.peer).files[file]?.text ?? text);
  return urlDifferences(masterPaths[file], urlsIn(text), peerSetting, lists);
}

export function withCurrentEndpoints(text: string, lists: ListUpdateInput): string {
  const { lacking, stale } = compareWithPeer("flanneld", text, lists);
  const longerText = lacking.reduce((current, url) => addEndpoint(current, () => url), text);
  return stale.reduce((current, host) => dropEndpoint(current, host).text, longerText);
}

export function withCurrentClientUrls(text: string, lists: ListUpdateInput): string {
  const { lacking, stale } = compareWithPeer("masterConfig", text, lists);
  const count = stayingMasters(lists.change).length;
  const longerText = lacking.reduce((current, url) => addClientUrl(current, url), withMasterCount(text, count));
  return stale.reduce((current, host) => dropMasterFromConfig(current, host, count).text, longerText);
}

export function withCurrentNoProxy(text: string, lists: ListUpdateInput): string {
  const { peer, world, change } = lists;
  const peerSetting = requireMasterFacts(world, peer).files.masterEnv?.text ?? "";
  const masters = stayingMasters(change).map((master) => identityOf(master, change));
  const unlisted = masters.filter(({ name }) => wasUnlisted(name, change, masterPaths.masterEnv, lists.name));
  const longerText = addNoProxy(text, (items, key) => {
    const masterItems = masters
      .filter((master) => !items.some((item) => isAddressOf(master, item)))
      .flatMap((master) => noProxyList(peerSetting, key).filter((item) => isAddressOf(master, item)));
    const listedItems = new Set(items.map(canonicalAddress));
    const wantedItems = new Set([...masterItems, ...newNoProxyItems(key, lists)]);
    return [...wantedItems].filter(
      (item) => !listedItems.has(canonicalAddress(item)) && !unlisted.some((master) => isAddressOf(master, item)),
    );
  });
  const isListedOnPeer = (host: HostIdentity): boolean => dropNoProxy(peerSetting, host).dropped.length > 0;
  return Object.entries(retiredMasters(change))
    .map(([retired, address]): HostIdentity => ({ name: retired, addresses: [address] }))
    .reduce((current, host) => (isListedOnPeer(host) ? current : dropNoProxy(current, host).text), longerText);
}

/** Matches a NO_PROXY item that a shell reads the same way whether or not it is quoted. */
const shellSafePattern = /^[\w.*:/[\]-]+$/;

/** Returns the NO_PROXY items that all remaining masters have gained since the returning master was retired. */
function newNoProxyItems(key: string, { name, peer, world, change }: ListUpdateInput): string[] {
  // Other returning masters are left out here. They have no saved file copies in `returnFacts.kept`.
  const otherMasters = stayingMasters(change).filter((master) => master === peer || world.returnFacts?.kept[master]);
  const [first = [], ...others] = otherMasters.map((master) =>
    noProxyList(requireMasterFacts(world, master).files.masterEnv?.text ?? "", key),
  );
  const identity = identityOf(name, change);
  // Ignore the other master's saved copies if master.env comes from an archive, which may be older than all of them.
  const copies = world.returnFacts?.archives?.[name] ? [] : savedCopiesOf(peer, masterPaths.masterEnv, world);
  const itemsAtRetirement = copies
    .map((copy) => undefinedIfRefused(() => noProxyList(copy, key)) ?? [])
    .find((items) => items.some((item) => isAddressOf(identity, item)));
  return [...new Set(first)]
    .filter((item) => others.every((items) => items.includes(item)) && itemsAtRetirement?.includes(item) !== true)
    .filter((item) => shellSafePattern.test(item) && !isAddressOf(identity, item));
}
