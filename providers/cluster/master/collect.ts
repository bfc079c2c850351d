/** Collects the facts of a master, an etcd host or a leaving node. */
import { type Unreachable, isReachable, orUnreachable } from "../../formats/facts.ts";
import { type RemoteHost, queryHost } from "../../remote/host/host.ts";
import { parseMachine } from "../host/facts.ts";
import { maxFileBytes } from "../host/framed-output.ts";
import { type OnUnknown, parseFramedOutput } from "../host/sections.ts";
import { type MasterFacts, parseMasterFacts } from "./facts.ts";
import { masterProbe } from "./probe.ts";

export const factQueryOptions = { what: "collecting facts", deadline: 60, limit: 8 * maxFileBytes };

/** Never throws. @param onUnknown accepts unknown facts as empty, which is only safe for taking a backup */
export async function probeMaster(
  host: RemoteHost,
  backupDirectory: string,
  onUnknown?: OnUnknown,
): Promise<MasterFacts | Unreachable> {
  let output = "";
  const script = masterProbe({ address: host.address, backupDirectory });
  const facts = await queryHost(host, script, factQueryOptions, (stdout) =>
    parseMasterFacts((output = stdout), onUnknown),
  );
  if (isReachable(facts)) return facts;
  // The identity can still prove that another machine, without systemd for example, has this address.
  const answered = orUnreachable(() => ({ machine: parseMachine(parseFramedOutput(output)) }));
  return isReachable(answered) ? { ...facts, answered } : facts;
}
