/**
 * The gate of the chain: asks everything, before anything changes, and refuses with every reason at once.
 * create/update touch nothing on the hosts. It never repairs.
 */
import type { Inputs, ResourceKind } from "../lifecycle/resource-definition.ts";
import type { HostAddresses } from "../openshift/host/facts.ts";
import { type LastUp, identitiesInState, identitiesToKeep } from "./host-identities.ts";
import { judgeChange } from "./judge.ts";
import { refuseDeclaredAgain } from "./list-of-masters/changed-list.ts";
import { judgeDepartures, noDepartures } from "./list-of-masters/departures.ts";
import { halfRetiredHosts } from "./list-of-masters/undeclared/verdicts.ts";

/** @param before its masters, without those who have left for good */
const lastUpIn = (olds: Inputs, before: HostAddresses | undefined): LastUp => ({
  known: identitiesInState(olds["known"]),
  before,
  acknowledged: Array.isArray(olds["acknowledge"]) ? olds["acknowledge"].map(String) : [],
});
const mastersInState = ({ masters }: Inputs): HostAddresses | undefined => masters as HostAddresses | undefined;

export const preflight = {
  type: "Preflight",
  name: "preflight",
  inputs: ({ acknowledge }) => ({ acknowledge }),
  list: "masters",
  also: ["acknowledge"],
  asks: ["budgets", "volumes", "leftovers", "survey", "ansible", "git"],
  plan: () => [],
  departures: (world, change, olds) => {
    const before = mastersInState(olds);
    return before === undefined
      ? { ...noDepartures, leaves: halfRetiredHosts(world, change) }
      : judgeDepartures(world, change, lastUpIn(olds, before));
  },
  judge: (world, change, before, olds) => {
    const { known, acknowledged } = lastUpIn(olds, before);
    const again = refuseDeclaredAgain(world, change, before, {
      retired: (olds["retired"] ?? {}) as HostAddresses,
      known,
    });
    if (again.length > 0) return { refusals: again, passing: [], notes: [] };
    return judgeChange(world, change, before, known, acknowledged);
  },
  learns: (inputs) => ({ known: identitiesInState(inputs["known"]) }),
  carry: (world, change, _news, olds) => ({
    known: identitiesToKeep(world, change, lastUpIn(olds, mastersInState(olds))),
  }),
} satisfies ResourceKind;
