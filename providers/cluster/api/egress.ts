/** Queries the egress IPs of OpenShift SDN: which Node hosts them, and which project uses them. */
import { z } from "zod";
import type { Unknown } from "../../formats/facts.ts";
import { withFramedOutput } from "../host/framed-output.ts";
import { clusterShell } from "./oc-environment.ts";
import { readRows, rowTemplate, rowsByKindFormat } from "./rows.ts";

export interface HostSubnet extends HostEgress {
  /** The name of its Node. */
  readonly name: string;
  readonly hostIP: string;
}

export interface EgressProject {
  readonly name: string;
  readonly egressIPs: readonly string[];
}

/** Both lists are empty on a cluster without the SDN's API. */
export interface EgressFacts {
  readonly subnets: readonly HostSubnet[];
  /** The NetNamespaces that have egress IPs. */
  readonly projects: readonly EgressProject[];
}

const { word, field, within, list } = rowTemplate;

const projectRow = within(".metadata", field("name", word(".name"))) + list("ip", ".egressIPs");
const subnetRow = projectRow + field("host", word(".hostIP")) + list("cidr", ".egressCIDRs");

/**
 * If the query fails, the list of API groups decides whether the API exists: `oc` reports an unknown type for other
 * failures too.
 */
export const egressProbe = (): string =>
  withFramedOutput(`${clusterShell}
sdn() { answer=$(o get "$@" 2>&1); code=$?
  if [ $code != 0 ]; then
    groups=$(o get --raw /apis) || return
    case $groups in *'"network.openshift.io"'*) ;; *'"groups"'*) echo end; return ;; esac
  fi
  printf '%s\\n' "$answer"; return $code; }
checked egress sdn hostsubnets,netnamespaces -o ${rowsByKindFormat({ HostSubnet: subnetRow, NetNamespace: projectRow })}`);

export function parseEgress(stdout: string): EgressFacts | Unknown {
  const rows = readRows(stdout, "egress");
  if ("unknown" in rows) return rows;
  const addresses = (row: URLSearchParams, name: string): string[] =>
    row.getAll(name).filter((address) => egressAddressForm.test(address));
  const parseProject = (row: URLSearchParams): EgressProject => ({
    name: row.get("name") ?? "",
    egressIPs: addresses(row, "ip"),
  });
  const parseSubnet = (row: URLSearchParams): HostSubnet => ({
    ...parseProject(row),
    hostIP: row.get("host") ?? "",
    egressCIDRs: addresses(row, "cidr"),
  });
  return {
    subnets: rows("egress", parseSubnet, ["HostSubnet"]),
    projects: rows("egress", parseProject, ["NetNamespace"]).filter(({ egressIPs }) => egressIPs.length > 0),
  };
}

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
