/** The probes that only `recover` needs. They never throw. */
import type { Unknown } from "../../formats/facts.ts";
import { queryOrUnknown, type ScriptRunner } from "../../remote/host/host.ts";
import type { EtcdFolders } from "../etcd/folders.ts";
import { memberDiskProbe, openPortsProbe, parseMemberDisk, parseOpenPorts, type MemberDisk } from "./survey-scripts.ts";

export const probeMemberDisk = (host: ScriptRunner, folders: EtcdFolders): Promise<MemberDisk | Unknown> =>
  queryOrUnknown(host, memberDiskProbe(folders), { what: "reading etcd's data", deadline: 60 }, parseMemberDisk);

export function probeOpenPorts(
  host: ScriptRunner,
  endpoints: readonly string[],
): Promise<{ open: string[] } | Unknown> {
  const options = { what: "checking the ports of the unreachable hosts", deadline: 60 };
  return queryOrUnknown(host, openPortsProbe(endpoints), options, (stdout) => parseOpenPorts(stdout, endpoints));
}
