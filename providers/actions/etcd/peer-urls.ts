/** Finds the peer URLs at which no member answers. A manual restore can leave one, and its member stays healthy. */
import { etcdctlCommand, etcdPodName } from "../../cluster/etcd/command.ts";
import { clientUrl } from "../../cluster/etcd/shell.ts";
import { type MasterFacts, etcdConfReader } from "../../cluster/master/facts.ts";
import { etcdPod, masterPaths } from "../../cluster/paths.ts";
import { isIdentifyingName } from "../../engine/model/host-names.ts";
import { identityOf, nodeNameOf, stayingEtcdHosts } from "../../engine/model/identity.ts";
import type { Change, World } from "../../engine/model/world.ts";
import { bracketIpv6, isAddressOf, isIpLiteral } from "../../formats/addresses.ts";
import { confReaders, hostAndPort, hostOfUrl } from "../../formats/etcd/conf.ts";
import { ifReachable } from "../../formats/facts.ts";
import { splitItems } from "../../formats/shell-assignments.ts";
import { escapeAsOneLine } from "../../formats/text/quote.ts";
import { Refusal, undefinedIfRefused } from "../../formats/text/refusal.ts";

const schemeAndPort = (url: string): string => `${url.replace(/:.*/, "")} ${hostAndPort(url)?.port ?? ""}`;

/** Compares URLs with the host's addresses and its etcd.conf. `right` is what its member should have. */
function peerUrlsOn(name: string, facts: MasterFacts, change: Change) {
  const [advertised = [], listened = []] = ["INITIAL_ADVERTISE", "LISTEN"].map((key) => {
    const read = () => confReaders[etcdConfReader(facts)](facts.files.etcdConf?.text ?? "", `ETCD_${key}_PEER_URLS`);
    return splitItems(undefinedIfRefused(read)?.value ?? "");
  });
  const served = listened.length > 0 ? listened : advertised;
  const identity = identityOf(name, change);
  const [address = name] = identity.addresses;
  const isUsable = (url: string): boolean => {
    const host = hostOfUrl(url);
    const [isKnown, isConfigured] = [isAddressOf(identity, host), advertised.includes(url) && isIdentifyingName(host)];
    // The stored state also knows the host by its former addresses.
    const isCurrent = isAddressOf({ name: address, addresses: facts.identity.addresses ?? [] }, host);
    const leadsHere = isIpLiteral(host) ? isCurrent || (isKnown && isConfigured) : isKnown || isConfigured;
    return leadsHere && (served.length === 0 || served.map(schemeAndPort).includes(schemeAndPort(url)));
  };
  const [scheme, port] = schemeAndPort(served[0] ?? `https://${bracketIpv6(address)}:${etcdPod.peerPort}`).split(" ");
  const right = advertised.find(isUsable) ?? `${scheme ?? ""}://${bracketIpv6(address)}:${port ?? ""}`;
  return { advertised, right, unusable: (urls: readonly string[]) => urls.filter((url) => !isUsable(url)).join(", ") };
}

/** Checks the URL that each running member has for itself. */
export const refuseWrongPeerUrls = (world: World, change: Change): Refusal[] =>
  Object.entries(stayingEtcdHosts(change)).flatMap(([host, address]) => {
    const facts = ifReachable(world.hosts[host]);
    const member = facts?.etcd?.members.find(({ id }) => id === facts.etcd?.status?.memberId);
    if (!facts?.etcd?.healthy || !member) return [];
    const { right, unusable } = peerUrlsOn(host, facts, change);
    if (unusable(member.peerURLs) === "") return [];
    const target = { endpoint: clientUrl(address), pod: etcdPodName(nodeNameOf(host, change)) };
    const command = etcdctlCommand(facts.etcd.via, 3, ["member", "update", member.id, `--peer-urls=${right}`], target);
    const explanation = {
      summary: `The peer URL ${escapeAsOneLine(unusable(member.peerURLs))} does not lead to the etcd member on ${host}.`,
      details: "A new member could not reach it, and would still count for the quorum. No member is added until then.",
      fix: `As root on ${host}, run \`${command}\`. etcd needs no restart.`,
    };
    const remedies = [{ do: "run", host, command }] as const;
    return new Refusal("peer-url-wrong", explanation, { about: member.id, host, remedies });
  });

/** Checks the URL with which a host would be added. */
export function refuseOwnPeerUrl(host: string, world: World, change: Change): Refusal[] {
  const facts = ifReachable(world.hosts[host]);
  const own = facts && peerUrlsOn(host, facts, change);
  if (!own?.unusable(own.advertised)) return [];
  const explanation = {
    summary: `${host} would join etcd with the peer URL ${escapeAsOneLine(own.unusable(own.advertised))}, where it does not listen.`,
    fix: `Set ETCD_INITIAL_ADVERTISE_PEER_URLS to ${escapeAsOneLine(own.right)} in ${masterPaths.etcdConf} on that host.`,
  };
  return [new Refusal("peer-url-wrong", explanation, { about: host, remedies: [{ do: "manual" }] })];
}
