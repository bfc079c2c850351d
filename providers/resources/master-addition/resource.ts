/**
 * Builds a new master on an empty machine, and leaves it as the scale-up playbooks would: with its etcd member, API
 * server, controllers and Node. The later resources adopt it. They come after this one, so in a move the old master is
 * not touched until the new one is healthy.
 */
import type { ResourceDefinition } from "../../engine/lifecycle/resource-definition.ts";
import { writeNeeds } from "../../engine/model/need.ts";
import { controlPlaneRoles } from "../../engine/model/nodes.ts";
import { undefinedIfRefused } from "../../formats/text/refusal.ts";
import { copyMaster, issueCertificates, verifyTls } from "./apply.ts";
import { planAddition, summarizeAddition } from "./plan.ts";
import { withFinishedMaster } from "./predict.ts";

export const masterAddition = {
  type: "MasterAddition",
  name: "addition",
  list: "masters",
  roles: controlPlaneRoles,
  precedesAdoption: true,
  extraFacts: ["backedUpSibling", "returnEgress"],
  plan: (world, change, _inputs, plans) => planAddition(world, change, plans),
  predict: (name, { world, change }, plans) =>
    withFinishedMaster(name, undefinedIfRefused(() => planAddition(world, change, plans)) ?? [], world, change),
  summarize: summarizeAddition,
  actions: {
    "copy-master": {
      apply: copyMaster,
      needs: ({ host, paths }) => writeNeeds(host, ...paths),
      changes: "host",
      settleSeconds: 60,
    },
    "issue-certificates": {
      apply: issueCertificates,
      needs: ({ host, orders, signers }) => [
        ...writeNeeds(host, ...orders.map(({ stem }) => `${stem}.key`)),
        ...Object.values(signers).flatMap((signer) => writeNeeds(signer.host, signer.folder)),
      ],
      changes: "members",
    },
    "verify-tls": { apply: verifyTls, changes: "host" },
  },
} satisfies ResourceDefinition;
