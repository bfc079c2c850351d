/**
 * Who holds OpenShift's CA serial and etcd's CA. create/update hand over what a leaving host holds: etcd's CA to the
 * first of the inventory that stays, OpenShift's serial to every master that stays; each is proved by a throw-away
 * certificate before it gets its place, and what was there is kept beside it. read tells a holder that lost it and
 * authorities that are doubled; delete forgets. It never changes the host that hands over.
 */
import type { ResourceKind } from "../lifecycle/resource-definition.ts";
import { stepHostsInBrief } from "../pages/outline.ts";
import { handOver, takeSigner } from "./apply.ts";
import { authorityNotes, keeperOf } from "./keeper.ts";
import { planAuthority } from "./plan.ts";

export const certificateAuthority = {
  type: "CertificateAuthority",
  name: "certificate-authority",
  outputs: ["certificateAuthorities"],
  list: "masters",
  plan: planAuthority,
  brief: (steps, _world, change) => ({
    what: "hand over",
    on: `the certificate authorities, to ${stepHostsInBrief(steps, change)}`,
  }),
  actions: { "hand-over": { apply: handOver, changes: "host" }, "take-signer": { apply: takeSigner, changes: "host" } },
  facts: (world, change, _inputs, before = {}) => {
    const { etcd: last = "" } = (before["certificateAuthorities"] ?? {}) as { readonly etcd?: string };
    const etcd = keeperOf(world, change, "etcd") || (change.down?.includes(last) === true ? last : "");
    return { certificateAuthorities: { openshift: keeperOf(world, change, "openshift"), etcd } };
  },
  notes: (world, change, outputs) => authorityNotes(world, change, outputs["certificateAuthorities"]),
} satisfies ResourceKind;
