/** Queries the egress IPs of OpenShift SDN: which Node hosts them, and which project uses them. */
import { z } from "zod";
import type { Unknown } from "../../formats/facts.ts";
import { withFramedOutput } from "../host/framed-output.ts";
import { parseFramedOutput } from "../host/sections.ts";
import { emptyListCommand, listOrEmpty, parseJsonPart, stringOrEmpty } from "./json.ts";
import { ocSetupShell } from "./oc-environment.ts";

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

/**
 * Lists HostSubnets and NetNamespaces. Prints an empty list if the cluster does not have the OpenShift SDN API. That is
 * checked first, because `oc` repeats its whole discovery for an unknown type, which may time out on a busy master.
 */
export const egressProbe = (): string =>
  withFramedOutput(`${ocSetupShell}
sdn() {
  groups=$(o get --raw /apis) || return
  case $groups in *'"network.openshift.io"'*) ;; *'"groups"'*) ${emptyListCommand}; return ;; esac
  o get "$@" 2>&1; }
checked egress sdn hostsubnets,netnamespaces -o json`);

const lenientAddressesSchema = listOrEmpty(z.string()).transform((addresses) =>
  addresses.filter((address) => egressAddressPattern.test(address)),
);

const egressObjectSchema = z.object({
  kind: z.enum(["HostSubnet", "NetNamespace"]),
  metadata: z.object({ name: z.string() }),
  hostIP: stringOrEmpty,
  egressIPs: lenientAddressesSchema,
  egressCIDRs: lenientAddressesSchema,
});

export function parseEgress(stdout: string): EgressFacts | Unknown {
  const section = parseFramedOutput(stdout).get("egress");
  const list = parseJsonPart(section, z.object({ items: z.array(egressObjectSchema) }));
  if ("unknown" in list) return { unknown: `\`oc get hostsubnets,netnamespaces\`: ${list.unknown}` };
  return {
    subnets: list.items.flatMap(({ kind, metadata, ...rest }) =>
      kind === "HostSubnet" ? { ...metadata, ...rest } : [],
    ),
    projects: list.items
      .filter(({ kind, egressIPs }) => kind === "NetNamespace" && egressIPs.length > 0)
      .map(({ metadata, egressIPs }) => ({ ...metadata, egressIPs })),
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
