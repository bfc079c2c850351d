/** Predicts the facts after MasterAddition, from which a preview plans the later resources and Preflight checks them. */
import { serialNumberOf } from "../../actions/ca-holders.ts";
import type { ClusterNode } from "../../cluster/api/facts.ts";
import { hasSurveyResult } from "../../cluster/etcd/member-survey.ts";
import type { CaFacts, MasterFacts } from "../../cluster/master/facts.ts";
import { apiPod, controllersPod, etcdPod } from "../../cluster/paths.ts";
import { siblingOf } from "../../engine/model/additions.ts";
import { returningHosts } from "../../engine/model/change-hosts.ts";
import { deviationsOf } from "../../engine/model/deviations.ts";
import { nodeNameOf } from "../../engine/model/identity.ts";
import { isNodeRestored } from "../../engine/model/joining.ts";
import { matchingMembers } from "../../engine/model/members.ts";
import type { Step } from "../../engine/model/step.ts";
import type { Change, World } from "../../engine/model/world.ts";
import { bracketIpv6 } from "../../formats/addresses.ts";
import { filterKeys, mapValues } from "../../formats/collections.ts";
import { type FileFacts, fileWithText, ifReachable, isReachable } from "../../formats/facts.ts";
import { parentFolder } from "../../formats/host-paths.ts";

/** etcd chooses a member's id when the member is added. */
const futureMemberId = "0".repeat(16);

/** Signing makes the CA's other copies outdated, so a retirement in the same run must renew them. */
function afterSigning(ca: CaFacts, host: string, steps: readonly Step[]): CaFacts {
  const signed = steps
    .flatMap((step) => (step.do === "issue-certificates" ? step.orders.map((order) => step.signers[order.ca]) : []))
    .filter((signer) => signer.host === host && signer.folder === parentFolder(ca.path));
  const serial = ((serialNumberOf(ca) ?? 0n) + BigInt(signed.length)).toString(16).toUpperCase();
  return signed.length === 0 ? ca : { ...ca, serial: serial.length % 2 === 0 ? serial : `0${serial}` };
}

/** @param steps the remaining steps of MasterAddition */
export function withFinishedMaster(name: string, steps: readonly Step[], world: World, change: Change): World {
  const [own, master] = [ifReachable(world.hosts[name]), returningHosts(change)[name]];
  const [siblingName = "", sibling] = siblingOf(name, world, change) ?? [];
  if (own === undefined || master === undefined || sibling === undefined) return world;
  if (isNodeRestored(name, world, change)) return world;
  const { address, roles, marks, left } = master;
  const hasEtcd = roles.includes("etcd");
  const urlAt = (port: number): string => `https://${bracketIpv6(address)}:${port}`;
  const id = matchingMembers(name, change, sibling.etcd?.members ?? [])[0]?.id ?? futureMemberId;
  const urls = { peerURLs: [urlAt(etcdPod.peerPort)], clientURLs: [urlAt(etcdPod.port)] };
  const member = { id, name, ...urls, started: true, learner: false };
  const status = sibling.etcd?.status && { ...sibling.etcd.status, memberId: id, endpoint: urlAt(etcdPod.port) };
  const edited = (file: FileFacts): FileFacts => {
    const edits = steps.flatMap((step) => (step.do === "edit" && step.host === name ? step.edit : []));
    return fileWithText(file, edits.findLast(({ before }) => before.path === file.path)?.after ?? file.text);
  };
  const [now, running] = [own.identity.time, { active: true, enabled: true, stale: false }];
  const finished: MasterFacts = {
    ...own,
    files: mapValues<FileFacts | undefined, FileFacts>(own.files, (file) => file && edited(file)),
    pods: [apiPod, controllersPod, ...(hasEtcd ? [etcdPod] : [])].map(({ manifest }) => manifest),
    disabledPods: [],
    configChanged: now - 1,
    listeners: [own.apiPort, controllersPod.port, ...(hasEtcd ? [etcdPod.port] : [])].map((port) => ({
      port,
      since: now,
    })),
    nodeService: own.nodeService && { ...own.nodeService, ...running },
    flanneld: sibling.flanneld?.active ? { ...sibling.flanneld, ...running } : own.flanneld,
    certificates: sibling.certificates,
    readiness: { ...own.readiness, ready: true },
    ...(hasEtcd && { etcdData: true, etcd: sibling.etcd && { ...sibling.etcd, status } }),
    ...(hasEtcd && sibling.recovery && { recovery: sibling.recovery }),
  };
  const hosts = mapValues({ ...world.hosts, [name]: finished }, (facts, host) => {
    if (!isReachable(facts)) return facts;
    const { etcd, authority } = facts;
    const members = [...(etcd?.members ?? []).filter((other) => other.id !== id), member];
    const counted = authority.map((ca) => afterSigning(ca, host, steps));
    return { ...facts, authority: counted, ...(hasEtcd && etcd && { etcd: { ...etcd, members } }) };
  });
  const called = nodeNameOf(name, change);
  const node: ClusterNode = {
    ...{ name, address, addresses: [address, called], master: true, ready: true, returned: left },
    ...{ machine: master.machine, unschedulable: deviationsOf(name, change).cordoned === true },
    ...(called !== name && { called }),
    ...(marks && { marks }),
  };
  const { cluster, survey, siteFiles, fitness } = world;
  const surveyed = hasEtcd && hasSurveyResult(survey) ? survey.members[siblingName] : undefined;
  return {
    ...world,
    hosts,
    cluster: isReachable(cluster)
      ? {
          ...cluster,
          nodes: [...cluster.nodes.filter((other) => other.name !== name), node],
          endpoints: { ...cluster.endpoints, addresses: [...new Set([...cluster.endpoints.addresses, address])] },
        }
      : cluster,
    ...(hasSurveyResult(survey) &&
      surveyed && {
        survey: {
          ...survey,
          members: {
            ...survey.members,
            [name]: { ...surveyed, id, status: surveyed.status && { ...surveyed.status, memberId: id } },
          },
        },
      }),
    ...(siteFiles?.[siblingName] && { siteFiles: { ...siteFiles, [name]: siteFiles[siblingName] } }),
    // What the new machine can do is checked against its present facts.
    ...(fitness && { fitness: filterKeys(fitness, (host) => host !== name) }),
  };
}
