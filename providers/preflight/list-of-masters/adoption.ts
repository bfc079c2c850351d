/** A newly declared master must work as one already: with a Node, an endpoint and its server lines. */
import { type PreflightCheck, hostNamesIn, orNothing, trueUnlessRefused } from "../../change/judgement.ts";
import { hostServerEntries } from "../../openshift/haproxy/edit.ts";
import { identityAtBalancer } from "../../openshift/haproxy/switch.ts";
import { isReachable, typedEntries } from "../../openshift/host/facts.ts";
import { nodeNameOf } from "../../openshift/host/identity.ts";
import { allWithRole, isEtcdApart, withRole } from "../../openshift/host/roles.ts";
import { clientUrls, masterCountOf } from "../../openshift/master/config.ts";
import { escapeControls } from "../../text/quote.ts";
import { Refusal } from "../../text/refusal.ts";
import { brokenHosts } from "../broken-hosts.ts";

/** Only new masters are checked; later drift is reported by the resources. */
export const checkAdoption: PreflightCheck = (world, change, before) => {
  // if no API is ready, another refusal says so
  const isSilent = hostNamesIn(withRole(change.stays, "master")).every((name) =>
    brokenHosts(world, change).api.has(name),
  );
  const unasked = isReachable(world.cluster) ? world.cluster.unknown : [world.cluster.unreachable];
  const clusterGone = (isSilent ? [] : unasked).map(
    (what) => new Refusal("cluster-unanswered", `the cluster could not be asked: ${what}`, { about: what }),
  );
  if (before !== undefined && hostNamesIn(withRole(change.stays, "master")).every((name) => name in before))
    return { passing: clusterGone };
  const fresh = hostNamesIn(withRole(change.stays, "master")).filter(
    (name) => before === undefined || !(name in before),
  );
  const cluster = isReachable(world.cluster) ? world.cluster : undefined;
  const missing = fresh.flatMap((name) => [
    ...(cluster !== undefined && cluster.unknown.length === 0 && !cluster.nodes.some((node) => node.name === name)
      ? [
          new Refusal("node-missing", `${name} is declared and has no Node object: register its node first`, {
            about: name,
          }),
        ]
      : []),
    ...(cluster !== undefined &&
    cluster.unknown.length === 0 &&
    !cluster.endpoints.addresses.includes(change.stays[name]?.address ?? "")
      ? [
          new Refusal(
            "endpoint-missing",
            `${name} is declared and ${change.stays[name]?.address ?? ""} is not among the addresses of the kubernetes service (${cluster.endpoints.addresses.join(", ")})`,
            { about: name },
          ),
        ]
      : []),
    ...typedEntries(world.balancers).flatMap(([balancer, facts]) =>
      isReachable(facts) &&
      facts.config.files.length > 0 &&
      !trueUnlessRefused(() => hostServerEntries(facts.config, identityAtBalancer(facts, name, change)).length > 0)
        ? [
            new Refusal(
              "server-line-missing",
              `${name} is declared and ${balancer} has no server line for ${change.stays[name]?.address ?? ""}: add it to the pool first`,
              { about: `${name} ${balancer}` },
            ),
          ]
        : [],
    ),
  ]);
  const counts = hostNamesIn(withRole(change.stays, "master")).flatMap((name) => {
    const facts = world.hosts[name];
    const config = isReachable(facts) ? facts.files.masterConfig : undefined;
    if (config === undefined) return [];
    const [count, urls] = [
      orNothing(() => masterCountOf(config.text)),
      orNothing(() => clientUrls(config.text))?.length,
    ];
    const expected = hostNamesIn(withRole(change.stays, "master")).length;
    const members = hostNamesIn(withRole(change.stays, "etcd")).length;
    return [
      ...(count !== undefined && count !== expected
        ? [`${name}: masterCount is ${count}, ${expected} masters are declared`]
        : []),
      ...(urls !== undefined && urls !== members
        ? [
            `${name}: etcdClientInfo.urls has ${urls} entries, ${members} ${isEtcdApart(change.stays) ? "hosts of etcd" : "masters"} are declared`,
          ]
        : []),
    ];
  });
  return { refusals: missing, passing: clusterGone, notes: counts };
};

/** Notes the Node of each new or leaving master whose Node has another name. */
export const checkNodeNames: PreflightCheck = (_world, change, before = {}) => {
  const pairs = hostNamesIn(allWithRole(change, "master")).flatMap((name) => {
    const node = nodeNameOf(name, change);
    const isNews = !(name in before) || name in change.leaves;
    return node === name || !isNews ? [] : [`${name} is the Node ${escapeControls(node)}`];
  });
  return { notes: pairs.length === 0 ? [] : [pairs.join(", ")] };
};
