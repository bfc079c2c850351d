/** How a master whose member is joined again is written into the lists of etcd's members and clients. */
import { type NamedMember, hostAndPort, ownMember } from "../openshift/etcd/conf.ts";
import { bracketed, isAddressOf, isIpLiteral } from "../openshift/host/addresses.ts";
import { identityOf } from "../openshift/host/identity.ts";
import { masterPaths } from "../openshift/host/paths.ts";
import { withRole } from "../openshift/host/roles.ts";
import { isHostName } from "../settings.ts";
import { escapeControls } from "../text/quote.ts";
import { Refusal, refusedAt } from "../text/refusal.ts";
import { stayingMasterFacts } from "./planner.ts";
import type { Change, World } from "./world.ts";

/** The member as the host's own etcd.conf describes it. @throws Refusal when that is missing, or another host's */
export function joiningMember(name: string, world: World, change: Change): NamedMember {
  const conf = stayingMasterFacts(world, name).files.etcdConf;
  return refusedAt(`${name}: ${masterPaths.etcdConf}`, () => {
    if (conf === undefined) throw new Refusal("etcd-conf-missing", "it is not there; put it back from a backup");
    const member = ownMember(conf.text);
    const other = member.peerURLs.find((url) => !isAddressOf(identityOf(name, change), hostAndPort(url)?.host ?? ""));
    if (other === undefined) return member;
    const text = `ETCD_INITIAL_ADVERTISE_PEER_URLS has ${escapeControls(other)}, which is not this host; correct it`;
    throw new Refusal("initial-member-elsewhere", text);
  });
}

/**
 * Its client URL, by name or by address as a list has the other members. Undefined where the list has it already, or
 * has none of the others: such a list leads to etcd in a way of its own.
 */
export function clientUrlBeside(
  urls: readonly string[],
  name: string,
  world: World,
  change: Change,
): string | undefined {
  const listed = urls.flatMap((url) => hostAndPort(url) ?? []);
  const entryOf = (member: string) => listed.find(({ host }) => isAddressOf(identityOf(member, change), host));
  const [like] = Object.keys(withRole(change.stays, "etcd")).flatMap((member) => entryOf(member) ?? []);
  if (like === undefined || entryOf(name) !== undefined) return undefined;
  // its certificate is valid for the member's name, and for the address
  const called = joiningMember(name, world, change).name;
  const isByName = !isIpLiteral(like.host) && isAddressOf(identityOf(name, change), called) && isHostName(called);
  return `https://${isByName ? called : bracketed(change.stays[name]?.address ?? name)}:${like.port || "2379"}`;
}
