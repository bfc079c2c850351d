/** Asks the new machine and the hosts that will talk to it about names, routes and CAs. */
import { findCaHolders } from "../../actions/ca-holders.ts";
import { collectProfiles } from "../../checks/master-comparison/collect.ts";
import { type FactCollector, probeHosts } from "../../engine/lifecycle/fact-access.ts";
import { beforeRetirements, derivationOf, masterToBuild } from "../../engine/model/additions.ts";
import { returningMasters, stayingAs } from "../../engine/model/change-hosts.ts";
import { isIpLiteral } from "../../formats/addresses.ts";
import { filterKeys, valueAt } from "../../formats/collections.ts";
import { hostOfUrl } from "../../formats/etcd/conf.ts";
import { ifReachable } from "../../formats/facts.ts";
import { parentFolder } from "../../formats/host-paths.ts";
import { parseMasterSettings } from "../../formats/master-config.ts";
import { isHostName } from "../../formats/settings.ts";

export const collectAdditionFacts: FactCollector = async (session, world, wholeChange) => {
  const name = masterToBuild(wholeChange);
  const derivation = name === undefined ? undefined : derivationOf(name, world, wholeChange);
  if (name === undefined || derivation === undefined) return {};
  const { sibling, renames, hasEtcd } = derivation;
  const change = beforeRetirements(wholeChange);
  const settings = parseMasterSettings(ifReachable(world.hosts[sibling])?.files.masterConfig?.text ?? "");
  const urls = [valueAt(settings, ["etcdClientInfo", "urls"]), valueAt(settings, ["oauthConfig", "masterURL"])].flat();
  const names = [
    ...Object.entries(renames).flat(),
    ...urls.flatMap((url) => (typeof url === "string" ? hostOfUrl(url) : [])),
  ];
  const holders = (["etcd", "openshift"] as const).flatMap((ca) => findCaHolders(world, change, ca).holder ?? []);
  // flanneld on a node will connect to the new member too.
  const nodes = filterKeys(
    stayingAs(change, "node"),
    (node) => hasEtcd && !!ifReachable(world.nodes[node])?.flanneldFile,
  );
  const hosts = { ...stayingAs(change, "master", "etcd"), ...nodes, ...returningMasters(change) };
  const [neighbours, profiles] = await Promise.all([
    probeHosts(session, world, hosts, (host, each) =>
      session.driver.probes.neighbour(host, {
        names: [...new Set(names)].filter((word) => !isIpLiteral(word) && isHostName(word)),
        peer: (each === name ? Object.keys(renames) : Object.values(renames)).find(isIpLiteral) ?? "",
        caFolders: holders.filter((holder) => holder.host === each).map(({ path }) => parentFolder(path)),
      }),
    ),
    collectProfiles(session, world, stayingAs(wholeChange, "master")),
  ]);
  return { addition: { neighbours, profiles } };
};
