/** Runs API queries on a master. No function here throws: a failed query returns `unknown` with the reason. */
import type { Unknown } from "../../formats/facts.ts";
import { type RemoteHost, queryOrUnknown } from "../../remote/host/host.ts";
import { parseFramedOutput } from "../host/sections.ts";
import type { CapacityFacts } from "./capacity-facts.ts";
import { type EgressFacts, egressProbe, parseEgress } from "./egress.ts";
import { apiReadProbe } from "./probe.ts";
import { type SdnFacts, parseSdnPods, sdnProbe } from "./sdn.ts";
import { type StorageFacts, parseServerAddresses, parseVolumes, storageServersProbe, volumeProbe } from "./storage.ts";

export const probeApiRead = (host: RemoteHost): Promise<object | Unknown> =>
  queryOrUnknown(host, apiReadProbe(), { what: "reading one object through the API", deadline: 4 }, (stdout) =>
    parseFramedOutput(stdout).text("object").includes('"Namespace"') ? {} : { unknown: "oc returned no object" },
  );

export const probeSdnPods = (host: RemoteHost): Promise<SdnFacts | Unknown> =>
  queryOrUnknown(host, sdnProbe(), { what: "listing the SDN pods", deadline: 60, limit: 2 ** 24 }, parseSdnPods);

const queryOptions = (what: string) => ({ what, deadline: 200, limit: 2 ** 26 });

/** Queries the volumes and their servers' addresses. If `capacity` is given, its list of volumes is reused. */
export async function probeStorage(
  host: RemoteHost,
  capacity: CapacityFacts | undefined,
): Promise<StorageFacts | Unknown> {
  const volumes =
    capacity?.volumes ??
    (await queryOrUnknown(host, volumeProbe(), queryOptions("listing the PersistentVolumes"), parseVolumes));
  if ("unknown" in volumes) return volumes;
  const script = storageServersProbe([...volumes, ...(capacity?.pods ?? []).map((pod) => pod.volumes)]);
  if (script === undefined) return { volumes, endpoints: new Map(), resolved: new Map() };
  const options = queryOptions("looking up the addresses of storage servers");
  const addresses = await queryOrUnknown(host, script, options, parseServerAddresses);
  return "unknown" in addresses ? addresses : { volumes, ...addresses };
}

export const probeEgress = (host: RemoteHost): Promise<EgressFacts | Unknown> =>
  queryOrUnknown(host, egressProbe(), queryOptions("listing the egress IPs"), parseEgress);
