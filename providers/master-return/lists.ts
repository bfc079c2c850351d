/** The lists of masters and members in a returning master's own files: it has missed whatever changed meanwhile. */
import { stayingMasterFacts } from "../change/planner.ts";
import type { Change, World } from "../change/world.ts";
import { addEndpoint, dropEndpoint, endpointsIn } from "../flannel-network/edit-endpoints.ts";
import { hostAndPort } from "../openshift/etcd/conf.ts";
import { isAddressOf } from "../openshift/host/addresses.ts";
import { type HostIdentity, hostsOfStayingMembers, identityOf } from "../openshift/host/identity.ts";
import { asMasters, stayingMasters } from "../openshift/host/roles.ts";
import {
  addClientUrl,
  addNoProxy,
  clientUrls,
  dropMaster,
  dropNoProxy,
  withMasterCount,
} from "../openshift/master/config.ts";

interface OwnLists {
  readonly name: string;
  /** A master that stays, whose lists are those of today. */
  readonly peer: string;
  readonly world: World;
  /** With the returning masters among those that stay. */
  readonly change: Change;
}

const hostOfUrl = (url: string): string => hostAndPort(url)?.host ?? "";

/** The peer's URLs of members that the list lacks, and the list's hosts that neither have a member nor are the peer's. */
function differences(own: readonly string[], theirs: readonly string[], { name, change }: OwnLists) {
  const members = Object.keys(hostsOfStayingMembers(change)).map((member) => identityOf(member, change));
  const memberAt = (url: string) => members.find((member) => isAddressOf(member, hostOfUrl(url)))?.name;
  // a list without any member leads to etcd in a way of its own
  if (![own, theirs].every((urls) => urls.some((url) => memberAt(url) !== undefined)))
    return { lacking: [], stale: [] };
  const isListed = (url: string): boolean => own.some((other) => memberAt(other) === memberAt(url));
  const isStale = (url: string): boolean =>
    memberAt(url) === undefined && !theirs.map(hostOfUrl).includes(hostOfUrl(url));
  return {
    lacking: theirs.filter((url) => ![undefined, name].includes(memberAt(url)) && !isListed(url)),
    stale: own.filter(isStale).map((url): HostIdentity => ({ name: hostOfUrl(url), addresses: [] })),
  };
}

export function configOfToday(text: string, lists: OwnLists): string {
  const theirs = clientUrls(stayingMasterFacts(lists.world, lists.peer).files.masterConfig?.text ?? text);
  const { lacking, stale } = differences(clientUrls(text), theirs, lists);
  const count = stayingMasters(lists.change).length;
  const added = lacking.reduce((now, url) => addClientUrl(now, url), withMasterCount(text, count));
  return stale.reduce((now, host) => dropMaster(now, host, count).text, added);
}

export function flannelOfToday(text: string, lists: OwnLists): string {
  const theirs = endpointsIn(stayingMasterFacts(lists.world, lists.peer).files.flanneld?.text ?? text);
  const { lacking, stale } = differences(endpointsIn(text), theirs, lists);
  const added = lacking.reduce((now, url) => addEndpoint(now, () => url), text);
  return stale.reduce((now, host) => dropEndpoint(now, host).text, added);
}

export function envOfToday(text: string, { peer, world, change }: OwnLists): string {
  const theirs = stayingMasterFacts(world, peer).files.masterEnv?.text ?? "";
  const masters = stayingMasters(change).map((master) => identityOf(master, change));
  const added = addNoProxy(text, (items) =>
    masters
      .filter((master) => !items.some((item) => isAddressOf(master, item)))
      .flatMap((master) => [...new Set(dropNoProxy(theirs, master).dropped.map(({ value }) => value))]),
  );
  const retired = { stays: {}, leaves: asMasters(change.retired ?? {}) };
  const isInUse = (host: HostIdentity): boolean => dropNoProxy(theirs, host).dropped.length > 0;
  return Object.keys(retired.leaves)
    .map((name) => identityOf(name, retired))
    .reduce((now, host) => (isInUse(host) ? now : dropNoProxy(now, host).text), added);
}
