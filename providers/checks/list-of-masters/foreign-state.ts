/** A Pulumi state belongs to one cluster. Projects that share a backend can open each other's stacks by mistake. */
import {
  type Ledger,
  declaredHostsIn,
  isRemoval,
  isSparselyRecorded,
  operationsOn,
  retirementIn,
} from "../../engine/ledger/ledger.ts";
import { stayingAs } from "../../engine/model/change-hosts.ts";
import { stayingEtcd } from "../../engine/model/members.ts";
import type { Observation } from "../../engine/model/world.ts";
import { ifReachable } from "../../formats/facts.ts";
import { isSameMachine } from "../../formats/machines.ts";
import { pulumiCli } from "../../formats/text/own-command.ts";
import { Refusal } from "../../formats/text/refusal.ts";

/** Refuses a state that shares no master, etcd member or Node with the cluster. A rebuilt master keeps its entry. */
export function refuseForeignState(ledger: Ledger, { world, change }: Observation): Refusal | undefined {
  const [members, nodes] = [stayingEtcd(world, change)?.etcd.members, ifReachable(world.cluster)?.nodes];
  const masters = Object.entries(declaredHostsIn(ledger, "master")).map(([name, address]) => `${name} (${address})`);
  if (masters.length === 0 || !members || !nodes?.length) return undefined;
  const declared = stayingAs(change, "master", "etcd");
  const isShared = Object.entries(ledger.hosts).some(([name, { lines, identity = {}, node: bound }]) => {
    const [address, node] = [lines?.master ?? lines?.etcd, nodes.find((each) => each.name === name)];
    if (address === undefined) return bound?.created !== undefined && bound.created === node?.created;
    const hasMember = members.some((each) => (identity.member ? each.id === identity.member : each.name === name));
    const hasNode = identity.machine ? isSameMachine(node?.machine, identity.machine) : node !== undefined;
    return declared[name] === address || hasMember || hasNode;
  });
  const explanation = {
    summary: "The Pulumi state belongs to another cluster.",
    details: `It has the masters ${masters.join(", ")}. None of them is in the configured cluster.`,
    fix: [
      "If these masters are another cluster, give this one its own stack: run `init` again with `--stack <new name>`, and delete this project's old stack file.",
      `Only if this cluster has replaced them all since the state was saved, clear the state with \`${pulumiCli("destroy")}\`, which changes no host. Then run \`${pulumiCli("up")}\`.`,
    ],
  };
  return isShared ? undefined : new Refusal("state-foreign", explanation, { remedies: [{ do: "clear-state" }] });
}

/** Earlier releases accepted such a state. That run adopted the oldest masters, and retired only masters without a Node. */
export function mayBeOfOtherCluster(name: string, ledger: Ledger): boolean {
  const run = retirementIn(ledger.hosts[name] ?? {})?.id.slice(0, -8) ?? "";
  const operations = operationsOn(ledger, "master");
  const ofRun = Object.values(operations).filter((each) => run && each.id.startsWith(run) && !isSparselyRecorded(each));
  const hasOlder = Object.keys(declaredHostsIn(ledger, "master")).some((each) => (operations[each]?.id ?? "") < run);
  return !hasOlder && ofRun.some((each) => !isRemoval(each)) && !ofRun.some((each) => "marks" in each);
}
