/** Finds load balancers that send requests to the masters, but are missing from the stack configuration. */
import { forgottenBalancerRisk } from "../engine/ledger/shared-balancers.ts";
import { allWithRole, leavingMasters, leavingMembers } from "../engine/model/change-hosts.ts";
import type { PreflightResult } from "../engine/model/check-result.ts";
import { identityOf } from "../engine/model/identity.ts";
import { isApiBalancer } from "../engine/model/pools.ts";
import type { Change, KnownIdentities, World } from "../engine/model/world.ts";
import { hostApiPort, isAddressOf, isLoopback } from "../formats/addresses.ts";
import { ifReachable } from "../formats/facts.ts";
import { namesInInventory } from "../formats/inventory/files.ts";
import { manualPathInProject } from "../formats/text/own-command.ts";
import { escapeControls, truncatedList } from "../formats/text/quote.ts";
import { Refusal, undefinedIfRefused } from "../formats/text/refusal.ts";
import { hasRetirementBegun } from "./dependents/check.ts";
import { deletedBalancers, isRenamed } from "./host-identities.ts";
import { type ApiRoute, apiRoutes } from "./leftovers/api-url.ts";

interface UndeclaredBalancer {
  readonly name: string;
  readonly evidence: string;
}

/** True if the URL reaches an API server with nothing in between, as with round-robin DNS or a floating address. */
const leadsToMaster = ({ host, port, addresses = [] }: ApiRoute, world: World, change: Change): boolean =>
  Object.keys(allWithRole(change, "master")).some((name) => {
    const [identity, facts] = [identityOf(name, change), ifReachable(world.hosts[name])];
    const own = [...identity.addresses, ...(facts?.identity.addresses ?? []), ...(facts?.keepalived?.addresses ?? [])];
    const isOwn = (address: string): boolean => isLoopback(address) || isAddressOf({ name, addresses: own }, address);
    return port === hostApiPort(identity) && [host, ...addresses].some(isOwn);
  });

function undeclaredInInventory(world: World, change: Change): string[] {
  const inventory = undefinedIfRefused(() => ifReachable(world.inventory)?.texts.read());
  if (inventory === undefined) return [];
  const declared = Object.entries(change.settings.loadBalancers).flatMap(([name, entry]) => {
    const { addresses = [], hostname = "", fullName = "" } = ifReachable(world.balancers[name])?.identity ?? {};
    const own = ["address" in entry ? entry.address : name, hostname, fullName, ...addresses];
    return [...(undefinedIfRefused(() => namesInInventory(inventory, { name, addresses: own })) ?? [])];
  });
  return (inventory.resolved.groups.get("lb")?.hosts ?? []).filter((name) => !declared.includes(name));
}

function findUndeclaredBalancers(world: World, change: Change): UndeclaredBalancer[] {
  const declared = Object.entries(change.settings.loadBalancers);
  // Only its author knows which load balancers a command updates.
  if (declared.some(([, { kind }]) => kind === "command")) return [];
  const routes = apiRoutes(world, change);
  const indirect = routes.filter((route) => !leadsToMaster(route, world, change));
  // A public name need not resolve inside the cluster.
  const suspects = indirect.length < routes.length ? indirect.filter(({ addresses }) => addresses) : indirect;
  if (routes.length > 0 && suspects.length === 0) return [];
  const listed = undeclaredInInventory(world, change);
  // A declared haproxy is often reached through an address that is not its own.
  if (listed.length > 0 || declared.some(([name]) => isApiBalancer(name, world, change)))
    return listed.map((name) => ({ name, evidence: "It is in the [lb] group of the inventory." }));
  return [...new Map(suspects.map((route) => [route.host, route])).values()].map(({ url, host, addresses }) => ({
    name: host,
    evidence: addresses
      ? `The API's URL ${url} leads to ${truncatedList(addresses, 3)}, which is not an API server.`
      : `No host could resolve the API's URL ${url}, so it may lead to a load balancer.`,
  }));
}

/** @param resumed the hosts whose retirement was unfinished at the last `up` */
export function checkUndeclaredBalancers(
  world: World,
  change: Change,
  identities: KnownIdentities,
  resumed: readonly string[],
): Partial<PreflightResult> {
  const [masters, { acknowledge, restart }] = [leavingMasters(change), change.settings];
  const members = restart === "now" ? leavingMembers(change) : [];
  if (masters.length + members.length === 0) return {};
  const isNew = (name: string): boolean => !hasRetirementBegun(name, world, change, resumed.includes(name));
  // A member may have to leave so that a master's retirement can continue.
  const isStarting = (masters.length > 0 ? masters : members).some(isNew);
  // `checkChangedHosts` refuses to retire a master after a load balancer's entry was deleted.
  const deleted = masters.length > 0 ? deletedBalancers(world, change, identities) : [];
  const balancers = findUndeclaredBalancers(world, change)
    .filter(({ name }) => !deleted.includes(name) && !isRenamed(name, world, identities))
    .map(({ name, evidence }) => ({
      name: escapeControls(name),
      evidence: escapeControls(evidence),
      risk: forgottenBalancerRisk(name),
    }));
  const manualStep = (name: string): string =>
    masters.length > 0
      ? `take the master being retired out of the pools of ${name}`
      : `make sure that the health check of ${name} requests /healthz/ready`;
  const refused = balancers.filter(({ risk }) => isStarting && !acknowledge.includes(risk));
  return {
    refusals: refused.map(({ name, evidence, risk }) => {
      const explanation = {
        summary: `The load balancer ${name} is not in the stack configuration.`,
        details: [evidence, "This change would stop or restart API servers while they get its requests."],
        fix: [
          `Add it to \`openshift-masters:loadBalancers\`. A haproxy host needs only its \`address\`. For any other kind, see ${manualPathInProject("docs/load-balancers.md#another-load-balancer")}`,
          `Alternatively, ${manualStep(name)}, and acknowledge \`${risk}\`.`,
        ],
      };
      return new Refusal("balancer-forgotten", explanation, { about: name, risks: [risk] });
    }),
    left: balancers.map(({ name }) => `This run does not update ${name}. Before it starts, ${manualStep(name)}.`),
  };
}
