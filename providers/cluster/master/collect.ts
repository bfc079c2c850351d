/** Collects the facts of a master, an etcd host or a leaving node. */
import { type Unreachable, isReachable, orUnreachable } from "../../formats/facts.ts";
import { type RemoteHost, queryHost } from "../../remote/host/host.ts";
import { parseMachine } from "../host/facts.ts";
import { maxFileBytes, withFramedOutput } from "../host/framed-output.ts";
import { type OnUnknown, parseFramedOutput } from "../host/sections.ts";
import { type MasterFacts, parseMasterFacts, parseStoredData } from "./facts.ts";
import { masterProbe } from "./probe.ts";
import { storedDataShell } from "./stored-data.ts";

export const factQueryOptions = { what: "collecting facts", deadline: 60, limit: 8 * maxFileBytes };

/** Never throws. @param onUnknown accepts unknown facts as empty, which is only safe for taking a backup */
export async function probeMaster(
  host: RemoteHost,
  backupDirectory: string,
  onUnknown?: OnUnknown,
): Promise<MasterFacts | Unreachable> {
  let output = "";
  const script = masterProbe({ address: host.address, backupFolder: `${backupDirectory}/${host.name}` });
  const facts = await queryHost(host, script, factQueryOptions, (stdout) =>
    parseMasterFacts((output = stdout), onUnknown),
  );
  if (isReachable(facts)) return probeConfiguredPaths(host, facts, onUnknown);
  // The identity can still prove that another machine, without systemd for example, has this address.
  const answered = orUnreachable(() => ({ machine: parseMachine(parseFramedOutput(output)) }));
  return isReachable(answered) ? { ...facts, answered } : facts;
}

/** Corrects the facts that `masterProbe` took from the standard paths, if the configuration has others. Never throws. */
export async function probeConfiguredPaths(
  host: RemoteHost,
  facts: MasterFacts,
  onUnknown?: OnUnknown,
): Promise<MasterFacts | Unreachable> {
  const script = storedDataShell(facts);
  if (script === storedDataShell()) return facts;
  const options = { ...factQueryOptions, what: "inspecting the configured paths" };
  return queryHost(host, withFramedOutput(script), options, (stdout) => {
    const parts = parseFramedOutput(stdout, onUnknown);
    const stored = parseStoredData(parts);
    const notChecked = [...new Set([facts, parts.notChecked].flatMap((each) => each.notChecked ?? []))];
    return { ...facts, ...stored, ...(notChecked.length > 0 && { notChecked }) };
  });
}
