/** Checks that a haproxy running on a master or a node can be distinguished from the host's other services. */
import type { BalancerFacts } from "../cluster/haproxy/facts.ts";
import { portOfApi } from "../cluster/haproxy/probe.ts";
import { allWithRole, leavesAs, returningMasters } from "../engine/model/change-hosts.ts";
import { type PreflightCheck, type PreflightResult, mergeCheckResults } from "../engine/model/check-result.ts";
import { identityOf } from "../engine/model/identity.ts";
import type { Change, World } from "../engine/model/world.ts";
import { hostApiPort, isAddressOf, isIpLiteral, isLoopback } from "../formats/addresses.ts";
import { ifReachable } from "../formats/facts.ts";
import { type Bind, allBinds, bindsEveryAddress, describeBind, isBoundAt } from "../formats/haproxy/binds.ts";
import { type ServerLine, addressPart, lineLocation, portPart } from "../formats/haproxy/servers.ts";
import { bindAddressOf } from "../formats/master-config.ts";
import type { HaproxySettings } from "../formats/settings.ts";
import type { Explanation } from "../formats/text/explained-error.ts";
import { escapeControls } from "../formats/text/quote.ts";
import { Refusal, undefinedIfRefused } from "../formats/text/refusal.ts";

export const checkSharedBalancers: PreflightCheck = (world, change) =>
  mergeCheckResults(Object.keys(world.balancers).map((name) => checkSharedBalancer(name, world, change)));

function checkSharedBalancer(name: string, world: World, change: Change): Partial<PreflightResult> {
  const [entry, facts] = [change.settings.loadBalancers[name], ifReachable(world.balancers[name])];
  if (entry?.kind !== "haproxy" || facts === undefined) return {};
  const isMaster = name in allWithRole(change, "master") || name in returningMasters(change);
  if (!isMaster && !leavesAs(name, change, "node")) return {};
  const apiPort = isMaster ? hostApiPort(identityOf(name, change)) : undefined;
  const portProblem = isMaster && apiPortProblem(name, entry, facts, world, change);
  const problems = [
    ...(portProblem ? [portProblem] : []),
    ...loopbackServers(facts, apiPort).map(({ line, address }): Explanation => ({
      summary: `haproxy on ${name} refers to its own host by a loopback address.`,
      details: `The server line at ${lineLocation(line)} uses ${escapeControls(address)}. When ${name} is retired, this program would not recognize that line, and would leave it in place.`,
      fix: `Change the address in that line to ${entry.address}, and reload haproxy.`,
    })),
  ];
  return {
    refusals: problems.map(
      (explanation, index) => new Refusal("balancer-on-host", explanation, { about: `${name} ${index}` }),
    ),
  };
}

/** Checks that haproxy shares the port of the API on the same host only if each of them has its own address. */
function apiPortProblem(
  name: string,
  { api }: HaproxySettings,
  facts: BalancerFacts,
  world: World,
  change: Change,
): Explanation | undefined {
  const identity = identityOf(name, change);
  const port = hostApiPort(identity);
  const masterConfig = ifReachable(world.hosts[name])?.files.masterConfig;
  const own = bindAddressOf(masterConfig?.text ?? "");
  const hasOwnAddress = isIpLiteral(addressPart(own)) && !bindsEveryAddress({ address: addressPart(own) });
  // A master that is yet to be restored has no file, and another check reports one that could not be read.
  const isInTheWay = (bind: Bind): boolean =>
    bindsEveryAddress(bind) || (masterConfig !== undefined && (!hasOwnAddress || isBoundAt(bind, own)));
  const bind = undefinedIfRefused(() => allBinds(facts.config))?.find((each) => each.port === port && isInTheWay(each));
  if (bind !== undefined)
    return {
      summary: `haproxy and the API server on ${name} use the same port.`,
      details: `haproxy binds ${describeBind(bind)}. The API server has no other address of its own, so this program cannot tell the two apart.`,
      fix: "Configure haproxy to listen on another port. Or give each its own IP address, with `bind` in haproxy.cfg and `servingInfo.bindAddress` in master-config.yaml.",
    };
  const isOwnApi = api !== undefined && Number(portOfApi(api)) === port && isAddressOf(identity, addressPart(api));
  if (!isOwnApi) return undefined;
  return {
    summary: `The \`api\` setting of the load balancer ${name} does not point to haproxy.`,
    details: `The setting is ${api}, which is the address of the API server on the same host.`,
    fix: `Set \`openshift-masters:loadBalancers.${name}.api\` to the address of haproxy, or delete that setting.`,
  };
}

const isLocal = ({ bareHost }: ServerLine): boolean => isLoopback(bareHost);

/** Finds the haproxy server lines with a loopback address that use the API's port or share a pool with other hosts. */
function loopbackServers({ config }: BalancerFacts, apiPort: number | undefined): ServerLine[] {
  const servers = undefinedIfRefused(() => config.servers) ?? [];
  return servers.filter(isLocal).filter(({ section, address }) => {
    const port = portPart(address);
    const isOtherHostInPool = (otherServer: ServerLine): boolean =>
      otherServer.section === section && !isLocal(otherServer) && portPart(otherServer.address) === port;
    return (port !== undefined && port === apiPort) || servers.some(isOtherHostInPool);
  });
}
