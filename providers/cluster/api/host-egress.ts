/** The egress settings of a HostSubnet, which are lost when its Node is deleted. */
import { z } from "zod";

/** An IP address or a CIDR. */
export const egressAddressForm = /^[\da-fA-F.:]{2,45}(?:\/\d{1,3})?$/;

const addressesSchema = z.array(z.string().regex(egressAddressForm)).readonly();

export const hostEgressSchema = z.object({ egressIPs: addressesSchema, egressCIDRs: addressesSchema });

export type HostEgress = z.infer<typeof hostEgressSchema>;

/** The arguments of `oc` that replace these fields of a HostSubnet. */
export const patchSubnetWords = (node: string, fields: Partial<HostEgress>): string[] => [
  "patch",
  "hostsubnet",
  node,
  "--type",
  "merge",
  "-p",
  JSON.stringify(fields),
];
