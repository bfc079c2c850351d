/**
 * The gate of the chain: asks everything, before anything changes, and refuses with every reason at once.
 * create/update touch nothing on the hosts. It never repairs.
 */
import { filterKeys } from "../collections.ts";
import { withRememberedEgress } from "../dependents/remembered-egress.ts";
import { fieldOf, linesIn, withField } from "../ledger/ledger.ts";
import { textListIn } from "../change/inputs.ts";
import { withLeavingNodes } from "../change/nodes.ts";
import type { ResourceKind } from "../lifecycle/resource-definition.ts";
import { addressesOf } from "../openshift/host/roles.ts";
import { mastersWithoutEtcd } from "../settings.ts";
import { decide } from "./decide.ts";
import { resumedRetirements, withRecordedDependents } from "./dependents.ts";
import { formerMemberNotes } from "./etcd/former-members.ts";
import { identitiesToKeep } from "./host-identities.ts";
import { judgeChange } from "./judge.ts";
import { refuseDeclaredAgain } from "./list-of-masters/changed-list.ts";
import { refuseEmptyMachines } from "./list-of-masters/new-machines.ts";
import { refuseOtherReturn } from "./list-of-masters/returning-masters.ts";
import { surveyHosts } from "./look-survey.ts";

export const preflight = {
  type: "Preflight",
  name: "preflight",
  inputs: ({ acknowledge, etcd, masters }) => ({
    acknowledge,
    // an empty input is left out, so that it makes no difference to older states
    ...filterKeys(
      { etcdHosts: addressesOf(etcd.hosts), withoutEtcd: mastersWithoutEtcd({ masters }) },
      (_key, value) => Object.keys(value).length > 0,
    ),
  }),
  list: "masters",
  retiresNodes: "until done",
  also: ["acknowledge", "etcdHosts", "withoutEtcd"],
  asks: [
    "budgets",
    "room",
    "storage",
    "egress",
    "sdn",
    "leftovers",
    "hostsCleanup",
    "hostsRestore",
    "survey",
    "ansible",
    "git",
    "forReturn",
    "profiles",
  ],
  plan: () => [],
  decide: async (session, olds, stored, removals) => {
    const isFirstRun = !("masters" in olds);
    const context = { run: session.set, isFirstRun, acknowledged: textListIn(olds["acknowledge"]) };
    return decide(stored, await surveyHosts(session, stored, removals, isFirstRun), context);
  },
  judge: (world, change, before, { ledger, stored, acknowledged, unclear }) => {
    const again = refuseDeclaredAgain(world, change, before, stored);
    const first =
      again.length > 0 ? again : [...refuseOtherReturn(world, change), ...refuseEmptyMachines(world, change, before)];
    if (first.length > 0) return { refusals: first, passing: [], notes: [] };
    const resumed = resumedRetirements(stored);
    const judged = judgeChange(world, change, before, fieldOf(ledger, "identity"), acknowledged, resumed);
    const isRefused = judged.refusals.length + judged.passing.length > 0;
    return isRefused ? { ...judged, refusals: [...unclear, ...judged.refusals] } : judged;
  },
  bind: (world, change, { ledger, stored, acknowledged }) => {
    const masters = linesIn(stored, "master");
    const before = Object.keys(masters).length === 0 ? undefined : masters;
    const identities = identitiesToKeep(world, change, { known: fieldOf(ledger, "identity"), before, acknowledged });
    const identified = withRememberedEgress(withField(ledger, "identity", identities), world, change);
    return withRecordedDependents(identified, world, withLeavingNodes(change), resumedRetirements(stored));
  },
  notes: formerMemberNotes,
} satisfies ResourceKind;
