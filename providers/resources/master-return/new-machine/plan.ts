/** Plans to disable a freshly installed master in haproxy, remove its old etcd member, and start it beside its peers. */
import { firstStartOf } from "../../../actions/plan-machine.ts";
import { describePoolRemoval, balancersToDisableIn } from "../../../actions/pools/plan-out-of-service.ts";
import { removeMemberCommand } from "../../../cluster/commands.ts";
import type { MasterFacts } from "../../../cluster/master/facts.ts";
import { type FirstStart } from "../../../cluster/master/first-start.ts";
import { returningHosts, stayingMasters } from "../../../engine/model/change-hosts.ts";
import { identityOf } from "../../../engine/model/identity.ts";
import { stayingEtcd } from "../../../engine/model/members.ts";
import { afterReturn, lostMemberOf } from "../../../engine/model/returns.ts";
import type { Step } from "../../../engine/model/step.ts";
import type { Change, World } from "../../../engine/model/world.ts";
import { type HostIdentity, hostApiPort } from "../../../formats/addresses.ts";
import { ifReachable } from "../../../formats/facts.ts";
import { hasRole } from "../../../formats/roles.ts";

declare module "../../../engine/model/step.ts" {
  interface Steps {
    "take-out": { readonly node: HostIdentity; readonly balancers: readonly string[] };
    /** `of` is the master whose etcd data was lost with its old machine. */
    "remove-lost-member": { readonly member: string; readonly of: string };
  }
}

export function disableInPoolsSteps(host: string, world: World, change: Change): Step[] {
  const balancers = balancersToDisableIn(host, world, change);
  if (balancers.length === 0) return [];
  const title = `disable this master on ${balancers.join(", ")} until its API server is ready`;
  const commands = balancers.map((name) => `${name}: ${describePoolRemoval(world, name, host, afterReturn(change))}`);
  return [{ do: "take-out", host, node: identityOf(host, change), balancers, title, commands }];
}

export function removeLostMemberSteps(masterName: string, world: World, change: Change): Step[] {
  const [member, host = ""] = [lostMemberOf(masterName, world, change), stayingEtcd(world, change)?.host];
  if (member === undefined) return [];
  const title = `repeat the safety checks, and remove etcd member ${member}, whose data was lost with the old machine of ${masterName}`;
  return [{ do: "remove-lost-member", host, member, of: masterName, title, commands: [removeMemberCommand(member)] }];
}

export function planFirstStart(name: string, facts: MasterFacts, world: World, change: Change): FirstStart | undefined {
  if (returningHosts(change)[name]?.isReinstalled !== true) return undefined;
  const [from = ""] = stayingMasters(change);
  return firstStartOf(facts, {
    from,
    apiPort: hostApiPort(identityOf(name, change)),
    hasEtcd: hasRole(returningHosts(change), name, "etcd"),
    hasFlannel: facts.flanneld !== undefined && ifReachable(world.hosts[from])?.flanneld?.active === true,
  });
}
