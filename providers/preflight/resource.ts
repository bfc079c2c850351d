/**
 * The gate of the chain: asks everything, before anything changes, and refuses with every reason at once.
 * create/update touch nothing on the hosts. It never repairs.
 */
import { rememberedHostNames } from "../change/host-names.ts";
import { type MemberChanges, membersInInputs, withoutEmpty } from "../change/member-inputs.ts";
import { nodesInInputs } from "../change/nodes.ts";
import { returnsInInputs } from "../change/returns.ts";
import type { Change, World } from "../change/world.ts";
import type { Inputs, ResourceKind } from "../lifecycle/resource-definition.ts";
import type { HostAddresses } from "../openshift/host/facts.ts";
import { addressesOf } from "../openshift/host/roles.ts";
import { mastersWithoutEtcd } from "../settings.ts";
import { formerMemberNotes } from "./etcd/former-members.ts";
import { type MembersBefore, judgeMemberChanges } from "./etcd/member-changes.ts";
import {
  type LastUp,
  identitiesInState,
  identitiesToKeep,
  withRenewedMasters,
  withoutReturningMembers,
} from "./host-identities.ts";
import { judgeChange } from "./judge.ts";
import { refuseDeclaredAgain } from "./list-of-masters/changed-list.ts";
import { judgeDepartures, noDepartures } from "./list-of-masters/departures.ts";
import { refuseEmptyMachines } from "./list-of-masters/new-machines.ts";
import { refuseOtherReturn } from "./list-of-masters/returning-masters.ts";
import { halfRetiredHosts } from "./list-of-masters/undeclared/verdicts.ts";
import { judgeAdoptions } from "./list-of-masters/who-is-adopted.ts";
import { judgeReturns, withSettledReturns } from "./list-of-masters/who-returns.ts";
import { judgeNodeDepartures, refuseNodesInCompany } from "./nodes/departures.ts";

/** @param before its masters, without those who have left for good */
function lastUpIn(olds: Inputs, before: HostAddresses | undefined, world: World, change: Change): LastUp {
  const { begunReturns } = returnsInInputs(olds);
  const known = withRenewedMasters(identitiesInState(olds["known"]), begunReturns, world, change);
  return {
    known: withoutReturningMembers(known, membersInInputs(olds).out, change),
    before,
    begunReturns,
    acknowledged: Array.isArray(olds["acknowledge"]) ? olds["acknowledge"].map(String) : [],
  };
}

const mastersInState = ({ masters }: Inputs): HostAddresses | undefined => masters as HostAddresses | undefined;

const membersBefore = (olds: Inputs): MembersBefore & Required<MemberChanges> => ({
  ...membersInInputs(olds),
  masters: mastersInState(olds),
  etcdHosts: (olds["etcdHosts"] ?? {}) as HostAddresses,
  known: identitiesInState(olds["known"]),
  called: rememberedHostNames(olds["called"]),
});

export const preflight = {
  type: "Preflight",
  name: "preflight",
  inputs: ({ acknowledge, etcd, masters }) => ({
    acknowledge,
    ...withoutEmpty({ etcdHosts: addressesOf(etcd.hosts), withoutEtcd: mastersWithoutEtcd({ masters }) }),
  }),
  list: "masters",
  retiresNodes: "until done",
  also: ["acknowledge", "etcdHosts", "withoutEtcd"],
  asks: ["budgets", "volumes", "room", "leftovers", "survey", "ansible", "git", "forReturn"],
  plan: () => [],
  departures: (world, whole, olds) => {
    const change = withSettledReturns(world, whole, olds);
    const before = mastersInState(olds);
    const masters =
      before === undefined
        ? { ...noDepartures, leaves: halfRetiredHosts(world, change) }
        : judgeDepartures(world, change, lastUpIn(olds, before, world, change));
    const members = judgeMemberChanges(world, change, membersBefore(olds), masters.isOpen);
    const isAlone = Object.keys({ ...masters.leaves, ...members.leaves }).length + members.joins.length === 0;
    const { isOpen } = masters;
    const returns = judgeReturns(world, whole, olds, { isAlone, isOpen });
    const adoptions = judgeAdoptions(world, change, membersBefore(olds), { returning: returns.returning, isOpen });
    const nodes = judgeNodeDepartures(world, change, { ...nodesInInputs(olds), ...membersBefore(olds) });
    const company = refuseNodesInCompany(nodes, {
      coming: [...members.joins, ...Object.keys(returns.returning)],
      members: Object.keys(members.leaves),
    });
    const refusals = [...masters.refusals, ...nodes.refusals, ...company];
    return { ...masters, refusals, members: { ...members, ...adoptions }, returns, nodes };
  },
  judge: (world, change, before, olds) => {
    const { known, acknowledged } = lastUpIn(olds, before, world, change);
    const again = refuseDeclaredAgain(world, change, before, {
      retired: (olds["retired"] ?? {}) as HostAddresses,
      known,
    });
    const first =
      again.length > 0 ? again : [...refuseOtherReturn(world, change), ...refuseEmptyMachines(world, change, before)];
    if (first.length > 0) return { refusals: first, passing: [], notes: [] };
    return judgeChange(world, change, before, known, acknowledged);
  },
  notes: formerMemberNotes,
  learns: (inputs) => ({ known: identitiesInState(inputs["known"]) }),
  carry: (world, change, _news, olds) => ({
    known: identitiesToKeep(world, change, lastUpIn(olds, mastersInState(olds), world, change)),
  }),
} satisfies ResourceKind;
