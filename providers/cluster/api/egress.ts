/** Queries the egress IPs of OpenShift SDN: which Node hosts them, and which project uses them. */
import { z } from "zod";
import type { Unknown } from "../../formats/facts.ts";
import { withFramedOutput } from "../host/framed-output.ts";
import { parseFramedOutput } from "../host/sections.ts";
import { listOrEmpty, stringOrEmpty } from "./json.ts";
import { commonFields, listFunction, listSetupShell, listUrl } from "./list-script.ts";
import { parseJsonRows } from "./rows.ts";

export interface HostSubnet extends HostEgress {
  /** The name of the HostSubnet, which is also the name of its Node. */
  readonly name: string;
  readonly hostIP: string;
}

export interface EgressProject {
  readonly name: string;
  readonly egressIPs: readonly string[];
}

/** The egress IP assignments. Both lists are empty if the cluster does not have the OpenShift SDN API. */
export interface EgressFacts {
  readonly subnets: readonly HostSubnet[];
  /** The NetNamespaces that have egress IPs. */
  readonly projects: readonly EgressProject[];
}

/** Lists the HostSubnets, and the NetNamespaces that have egress IPs. A cluster without OpenShift SDN has neither API. */
export const egressProbe = (): string =>
  withFramedOutput(`${listSetupShell}
${listFunction("subnets", commonFields.json)}
${listFunction("projects", `if not item.egressIPs: return${commonFields.json}`)}
checked subnets subnets ${listUrl("hostsubnets.network.openshift.io")} ''
checked projects projects ${listUrl("netnamespaces.network.openshift.io")} ''`);

const lenientAddressesSchema = listOrEmpty(z.string()).transform((addresses) =>
  addresses.filter((address) => egressAddressPattern.test(address)),
);

const egressObjectSchema = z.object({
  metadata: z.object({ name: z.string() }),
  hostIP: stringOrEmpty,
  egressIPs: lenientAddressesSchema,
  egressCIDRs: lenientAddressesSchema,
});

export function parseEgress(stdout: string): EgressFacts | Unknown {
  const sections = parseFramedOutput(stdout);
  const subnets = parseJsonRows(sections.get("subnets"), egressObjectSchema);
  if ("unknown" in subnets) return { unknown: `\`oc get hostsubnets\`: ${subnets.unknown}` };
  const projects = parseJsonRows(sections.get("projects"), egressObjectSchema);
  if ("unknown" in projects) return { unknown: `\`oc get netnamespaces\`: ${projects.unknown}` };
  return {
    subnets: subnets.map(({ metadata, ...rest }) => ({ ...metadata, ...rest })),
    projects: projects.flatMap(({ metadata, egressIPs }) => (egressIPs.length > 0 ? { ...metadata, egressIPs } : [])),
  };
}

const egressAddressPattern = /^[\da-fA-F.:]{2,45}(?:\/\d{1,3})?$/;

const strictAddressesSchema = z.array(z.string().regex(egressAddressPattern)).readonly();

export const hostEgressSchema = z.object({ egressIPs: strictAddressesSchema, egressCIDRs: strictAddressesSchema });

export type HostEgress = z.infer<typeof hostEgressSchema>;

/** Returns the `oc` arguments that replace these fields of a HostSubnet. */
export const patchSubnetArgs = (node: string, fields: Partial<HostEgress>): string[] => [
  "patch",
  "hostsubnet",
  node,
  "--type",
  "merge",
  "-p",
  JSON.stringify(fields),
];
