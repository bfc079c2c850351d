/**
 * Copies etcd's CA from a leaving host to the first remaining host, and OpenShift's CA serial to all remaining masters.
 * Each copy is tested by signing a certificate, and replaced files are kept. The new CA holder is then backed up again.
 * The leaving host is never changed. A Pulumi refresh reports lost and duplicate CAs.
 */
import { caDriftNotes, currentCaHolder } from "../../actions/ca-holders.ts";
import { withMastersInInventory } from "../../actions/inventory/plan-return.ts";
import { masterPaths } from "../../cluster/paths.ts";
import type { ResourceDefinition } from "../../engine/lifecycle/resource-definition.ts";
import { membersDown } from "../../engine/model/change-hosts.ts";
import type { OutputsAfterReturn } from "../../engine/model/inputs.ts";
import { writeNeeds } from "../../engine/model/need.ts";
import { controlPlaneRoles } from "../../engine/model/nodes.ts";
import { afterReturn } from "../../engine/model/returns.ts";
import type { Change, World } from "../../engine/model/world.ts";
import { formatStepHosts } from "../../engine/pages/outline.ts";
import { copyAdditionalCa, handOverCa } from "./apply.ts";
import { planCaHolderBackups } from "./plan-backup.ts";
import { planCaHandOvers } from "./plan.ts";

const copiedFiles = { etcd: "etcd's CA", "take-signer": "additional CAs", openshift: "ca.serial.txt" };

export const certificateAuthority = {
  type: "CertificateAuthority",
  name: "certificate-authority",
  outputs: ["certificateAuthorities"],
  list: "masters",
  roles: controlPlaneRoles,
  extraFacts: ["holderArchives"],
  plan: (world, change) => {
    const handOvers = planCaHandOvers(world, change);
    return [...handOvers, ...planCaHolderBackups(world, change, handOvers)];
  },
  summarize: (steps, _world, change) => {
    const backups = steps.filter((step) => step.do === "backup");
    const caHolderList = formatStepHosts(backups, change);
    if (backups.length === steps.length)
      return { what: "back up", on: `${caHolderList}, to include the CAs that it received` };
    const copies = Object.entries(copiedFiles).flatMap(([kind, what]) => {
      const own = steps.filter((step) => (step.do === "hand-over" ? step.authority : step.do) === kind);
      return own.length === 0 ? [] : `${what} to ${formatStepHosts(own, change)}`;
    });
    return { what: "copy CAs", on: [...copies, ...(caHolderList ? [`back up ${caHolderList} again`] : [])].join("; ") };
  },
  actions: {
    "hand-over": {
      apply: handOverCa,
      needs: ({ host, authority }) =>
        writeNeeds(host, authority === "etcd" ? masterPaths.etcdFolder : masterPaths.masterFolder),
      changes: "host",
    },
    "take-signer": { apply: copyAdditionalCa, needs: ({ host, folder }) => writeNeeds(host, folder), changes: "host" },
  },
  renewsOutputs: "until a return",
  liveOutputs: (world, change, _inputs, before) => caOutputs(world, change, before.certificateAuthorities?.etcd),
  outputsAfterReturn: (world, change) => caOutputs(withMastersInInventory(world, change), afterReturn(change)),
  notes: (world, change, skipped, outputs) => caDriftNotes(world, change, outputs.certificateAuthorities, skipped),
} satisfies ResourceDefinition<object, Pick<OutputsAfterReturn, "certificateAuthorities">>;

function caOutputs(world: World, change: Change, oldHolder = ""): Pick<OutputsAfterReturn, "certificateAuthorities"> {
  const etcd = currentCaHolder(world, change, "etcd") || (membersDown(change).includes(oldHolder) ? oldHolder : "");
  return { certificateAuthorities: { openshift: currentCaHolder(world, change, "openshift"), etcd } };
}
