/** Plans the edits on the other hosts: what a retirement took out of their files and pools comes back. */
import { clientUrlBeside, joiningMember, noProxyItems } from "../change/joining.ts";
import { answeredBalancer, editOfHostFile, fileEditStep, stayingMasterFacts } from "../change/planner.ts";
import { afterReturn, asJoining } from "../change/returns.ts";
import type { Step } from "../change/step.ts";
import type { Change, Planner, World } from "../change/world.ts";
import { filterKeys, mapValues } from "../collections.ts";
import { dropFromInitialCluster, etcdConfOf } from "../etcd-membership/plan.ts";
import { addEndpoint, dropEndpoint } from "../flannel-network/edit-endpoints.ts";
import { flannelSteps } from "../flannel-network/plan.ts";
import { isOutOfPool } from "../load-balancer-pool/plan.ts";
import { planBalancerReturn } from "../node-drain/plan.ts";
import { addInitialMember } from "../openshift/etcd/conf.ts";
import { hostServerEntries } from "../openshift/haproxy/edit.ts";
import { type KnownLines, knownLinesOf } from "../openshift/haproxy/remembered-lines.ts";
import { identityAtBalancer } from "../openshift/haproxy/switch.ts";
import { type FileFacts, isReachable } from "../openshift/host/facts.ts";
import { type HostIdentity, identityOf, returningMasters } from "../openshift/host/identity.ts";
import { hasRole, stayingMasters, withRole } from "../openshift/host/roles.ts";
import {
  addClientUrl,
  addNoProxy,
  clientUrls,
  dropMaster,
  dropNoProxy,
  withMasterCount,
} from "../openshift/master/config.ts";
import { haproxiesIn } from "../settings.ts";
import { Refusal, Unanswered, unlessRefused } from "../text/refusal.ts";
import { poolsToLeave } from "./new-machine/plan.ts";
import { isNodeRestored } from "./plan-host.ts";
import { undoByCopy } from "./undo-removal.ts";

/** One kind of list in a file. */
interface ListEditor {
  /** Where the masters come back, for the step's title. */
  readonly where: string;
  /** A list of etcd's members, which has no master without one. */
  readonly ofMembers: boolean;
  readonly drop: (text: string, host: HostIdentity) => string;
  /** Adds a master unless it is there: for a file that has no kept copy, or whose list has changed since. */
  readonly add: (text: string, name: string) => string;
  /** Applied to the file and to its copies first. */
  readonly prepare?: (text: string) => string;
}

function keptTextsOf(host: string, path: string, { forReturn }: World): readonly string[] {
  const kept = forReturn?.kept[host];
  if (kept === undefined || "texts" in kept) return kept?.texts[path] ?? [];
  throw new Unanswered(`${host}: the copies kept of ${path} could not be read: ${kept.unknown}`, { about: host });
}

function listSteps(
  host: string,
  file: FileFacts | undefined,
  editor: ListEditor,
  world: World,
  change: Change,
): Step[] {
  if (file === undefined) return [];
  const { where, ofMembers, drop, add, prepare = (text: string): string => text } = editor;
  const names = Object.keys(withRole(change.returns ?? {}, ofMembers ? "etcd" : "master"));
  const without = (text: string): string => names.reduce((now, name) => drop(now, identityOf(name, change)), text);
  const copies = keptTextsOf(host, file.path, world).flatMap((copy) => unlessRefused(() => prepare(copy)) ?? []);
  const edit = editOfHostFile(host, file, (text) =>
    names.reduce((now, name) => add(now, name), undoByCopy(prepare(text), copies, without)),
  );
  return edit
    ? [fileEditStep(host, edit, `put ${Object.keys(returningMasters(change)).join(", ")} back into ${where}`, [])]
    : [];
}

/** Nothing is restarted: a running API does without an endpoint, and etcd reads its list only at its first start. */
export const planFilesBack: Planner = (world, change) => {
  const joining = asJoining(change);
  const count = stayingMasters(joining).length;
  const members = Object.keys(withRole(change.stays, "etcd")).flatMap((host) => {
    const { file, reader } = etcdConfOf(world, host);
    const conf: ListEditor = {
      where: "ETCD_INITIAL_CLUSTER (etcd is not restarted)",
      ofMembers: true,
      drop: (text, identity) => dropFromInitialCluster(text, identity, reader).text,
      add: (text, name) => addInitialMember(text, joiningMember(name, world, joining), reader),
    };
    return listSteps(host, file, conf, world, change);
  });
  const config: ListEditor = {
    where: "etcdClientInfo.urls and masterCount (the API is not restarted)",
    ofMembers: true,
    prepare: (text) => withMasterCount(text, count),
    drop: (text, identity) => dropMaster(text, identity, count, Object.keys(change.stays)).text,
    add: (text, name) => {
      const isThere = dropMaster(text, identityOf(name, change), count, Object.keys(change.stays)).text !== text;
      const url = isThere ? undefined : clientUrlBeside(clientUrls(text), name, world, joining);
      return url === undefined ? text : addClientUrl(text, url);
    },
  };
  const env: ListEditor = {
    where: "NO_PROXY (the API is not restarted)",
    ofMembers: false,
    drop: (text, identity) => dropNoProxy(text, identity).text,
    add: (text, name) => addNoProxy(text, (items) => noProxyItems(items, name, change)),
  };
  const masters = stayingMasters(change).flatMap((host) => {
    const { masterConfig, masterEnv } = stayingMasterFacts(world, host).files;
    return [...listSteps(host, masterConfig, config, world, change), ...listSteps(host, masterEnv, env, world, change)];
  });
  const keepingTime = (step: Step): Step =>
    step.do === "edit" ? { ...step, edit: { ...step.edit, keepsTime: true } } : step;
  return [...members, ...masters.map(keepingTime)];
};

/** The masters one after the other, then all reachable nodes side by side. */
export const planFlannelBack: Planner = (world, change) => {
  const joining = asJoining(change);
  const endpoints: ListEditor = {
    where: "the etcd endpoints",
    ofMembers: true,
    drop: (text, identity) => dropEndpoint(text, identity).text,
    add: (text, name) => addEndpoint(text, (urls) => clientUrlBeside(urls, name, world, joining)),
  };
  const masters = stayingMasters(change).flatMap((host) => {
    const { files, flanneld } = stayingMasterFacts(world, host);
    return flannelSteps(host, listSteps(host, files.flanneld, endpoints, world, change)[0], flanneld);
  });
  const nodes = Object.entries(world.nodes).flatMap(([host, facts]) =>
    isReachable(facts) && !hasRole(change.stays, host, "master")
      ? flannelSteps(host, listSteps(host, facts.flanneldFile, endpoints, world, change)[0], facts.flanneld)
      : [],
  );
  return [...masters, ...nodes.map((step): Step => ({ ...step, apart: true }))];
};

/** @throws Refusal where a haproxy would stay without a master that has not come back yet */
export const planPoolsBack: Planner = (world, change) => {
  const names = Object.keys(returningMasters(change));
  const after = afterReturn(change);
  // the steps before make their APIs ready
  const hosts = mapValues(
    filterKeys(world.hosts, (name) => names.includes(name)),
    (facts) => (isReachable(facts) ? { ...facts, readiness: { ...facts.readiness, ready: true } } : facts),
  );
  return Object.keys(haproxiesIn(change.settings)).flatMap((balancer): Step[] => {
    const lines = formerLines(balancer, world, change);
    const { step, missing } = planBalancerReturn({ ...world, hosts }, after, balancer, lines, names);
    for (const [name, why] of Object.entries(missing))
      if (!isNodeRestored(name, world, change))
        throw new Refusal(
          "server-line-missing",
          `${name} cannot be put back into the pools of ${balancer}: ${why}; add its server lines there first, with \`check\`, which keeps them DOWN until its API runs`,
          { about: `${name} ${balancer}` },
        );
    // a killed retirement may have left it drained; on a new machine it is kept out until now
    const out = names.filter(
      (name) => isOutOfPool(world, after, balancer, name) || poolsToLeave(name, world, change).includes(balancer),
    );
    const back = out.map((name): Step => {
      const title = `put ${name} back into the pools`;
      return { do: "put-back", host: balancer, balancer, node: identityOf(name, change), title };
    });
    return [...(step ? [step] : []), ...back];
  });
};

/** Where the masters' server lines stood, by the newest copy of each file that has some. */
function formerLines(balancer: string, world: World, change: Change): KnownLines {
  const facts = answeredBalancer(world, change, balancer);
  const identities = Object.keys(returningMasters(change)).map((name) => identityAtBalancer(facts, name, change));
  const former = facts.config.withTexts(({ path, text }) => {
    const hasServers = (copy: string): boolean => {
      const config = facts.config.withTexts((file) => (file.path === path ? copy : file.text));
      const servers = unlessRefused(() => identities.flatMap((host) => hostServerEntries(config, host)));
      return servers?.some(({ file }) => file === path) === true;
    };
    return hasServers(text) ? text : (keptTextsOf(balancer, path, world).find(hasServers) ?? text);
  });
  return knownLinesOf(former, identities);
}
